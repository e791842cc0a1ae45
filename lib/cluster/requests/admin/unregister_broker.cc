// UnregisterBroker. The controller decides it in controller/registry.cc.
#include <string>

#include "absl/strings/str_cat.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/v1/admin.pb.h"

namespace quorate::requests {

std::string EncodeUnregisterBroker(const controller::UnregisterBrokerRequest& request) {
  v1::UnregisterBrokerRequest out;
  out.set_broker(request.broker.value());
  return out.SerializeAsString();
}

absl::StatusOr<controller::UnregisterBrokerRequest> DecodeUnregisterBroker(absl::string_view bytes, bool* forwarded) {
  v1::UnregisterBrokerRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  *forwarded = in.forwarded();
  if (in.broker() < 0) return Invalid(absl::StrCat("broker is ", in.broker(), "; the id must be 0 or more"));
  return controller::UnregisterBrokerRequest{NodeId(in.broker())};
}

std::string EncodeUnregistered(const controller::UnregisterBrokerResponse&) { return std::string(); }

absl::StatusOr<controller::UnregisterBrokerResponse> DecodeUnregistered(absl::string_view bytes) {
  v1::UnregisterBrokerResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  return controller::UnregisterBrokerResponse{};
}

namespace {

void AuditUnregisterBroker(const controller::UnregisterBrokerRequest& request,
                           const controller::UnregisterBrokerResponse& /*response*/, AuditLines* lines) {
  lines->push_back(absl::StrCat("event=broker_unregistered broker=", request.broker.value()));
}

}  // namespace

// The request isn't retried, because a retry would fail if the first attempt succeeded.
void AddUnregisterBroker(RequestTable* table) {
  AddProtoRequest<controller::UnregisterBrokerRequest>(
      table,
      {kUnregisterBroker, &EncodeUnregisterBroker, &DecodeUnregisterBroker, &Alone<&EncodeUnregistered>,
       &DecodeUnregistered},
      {.level = kQuorateVersionMin,
       .needs = OnCluster(AclOperation::kAlter),
       .decide = &controller::Controller::UnregisterBroker,
       .audit = &AuditUnregisterBroker});
}

}  // namespace quorate::requests
