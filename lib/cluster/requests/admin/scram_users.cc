// AlterScramUsers. The controller validates and decides it in controller/security.cc.
#include <algorithm>
#include <cstdint>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "cluster/requests/admin/security_outcomes.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/v1/admin.pb.h"

namespace quorate::requests {

std::string EncodeAlterScramUsers(const controller::AlterScramUsersRequest& request) {
  v1::AlterScramUsersRequest out;
  for (const metadata::ScramCredentialRecord& change : request.changes) {
    v1::ScramUserChange* to = out.add_changes();
    to->set_name(change.name);
    to->set_mechanism(static_cast<uint8_t>(change.mechanism));
    if (!change.credential.has_value()) continue;
    v1::ScramUserChange::Credential* credential = to->mutable_credential();
    credential->set_salt(change.credential->salt);
    credential->set_stored_key(change.credential->stored_key);
    credential->set_server_key(change.credential->server_key);
    credential->set_iterations(change.credential->iterations);
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::AlterScramUsersRequest> DecodeAlterScramUsers(absl::string_view bytes, bool* forwarded) {
  v1::AlterScramUsersRequest in;
  if (absl::Status bad = ParseChanges(bytes, &in, &v1::AlterScramUsersRequest::changes_size, forwarded); !bad.ok()) {
    return bad;
  }
  controller::AlterScramUsersRequest request;
  for (const v1::ScramUserChange& change : in.changes()) {
    request.changes.push_back({change.name(), EnumFromWire<ScramMechanism>(change.mechanism())});
    if (!change.has_credential()) continue;
    const v1::ScramUserChange::Credential& from = change.credential();
    request.changes.back().credential = {from.salt(), from.stored_key(), from.server_key(), from.iterations()};
  }
  return request;
}

std::string EncodeScramUsersAltered(const controller::AlterScramUsersResponse& response) {
  v1::SecurityOutcomes out;
  for (const auto& [name, status] : response.users) AddOutcome(status, &out)->set_user(name);
  return out.SerializeAsString();
}

absl::StatusOr<controller::AlterScramUsersResponse> DecodeScramUsersAltered(absl::string_view bytes) {
  v1::SecurityOutcomes in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::AlterScramUsersResponse response;
  for (const v1::SecurityOutcome& one : in.outcomes()) response.users.push_back({one.user(), StatusOfOutcome(one)});
  return response;
}

namespace {

void AuditScramUsers(const controller::AlterScramUsersRequest& request,
                     const controller::AlterScramUsersResponse& response, AuditLines* lines) {
  std::set<absl::string_view> altered;
  for (const auto& [name, status] : response.users) {
    if (status.ok()) altered.insert(name);
  }
  for (const metadata::ScramCredentialRecord& change : request.changes) {
    if (!altered.contains(change.name)) continue;
    lines->push_back(absl::StrCat("event=scram_credential_", change.credential.has_value() ? "set" : "deleted",
                                  " user=", LoggedText(change.name),
                                  " mechanism=", ScramMechanismName(change.mechanism)));
  }
}

// The deletion of a credential isn't retried, because it would fail if the first attempt succeeded.
bool DeletesNoCredential(const controller::AlterScramUsersRequest& request) {
  return std::all_of(request.changes.begin(), request.changes.end(),
                     [](const auto& change) { return change.credential.has_value(); });
}

}  // namespace

void AddScramUsers(RequestTable* table) {
  AddProtoRequest<controller::AlterScramUsersRequest>(table,
                                                      {kAlterScramUsers, &EncodeAlterScramUsers, &DecodeAlterScramUsers,
                                                       &Alone<&EncodeScramUsersAltered>, &DecodeScramUsersAltered},
                                                      {.level = kQuorateVersionMin,
                                                       .needs = OnCluster(AclOperation::kAlter),
                                                       .decide = &controller::Controller::AlterScramUsers,
                                                       .audit = &AuditScramUsers,
                                                       .repeatable = &DeletesNoCredential,
                                                       .flags = {.awaits_image = true}});
}

}  // namespace quorate::requests
