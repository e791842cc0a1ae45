// AddController, RemoveController and TransferLeadership (KIP-853). The quorum's leader decides them.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/voter_check.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/limits.h"
#include "quorate/v1/admin.pb.h"
#include "quorum/engine.h"

namespace quorate::requests {
namespace {

absl::StatusOr<ReplicaKey> TakeKey(int32_t id, const std::string& directory_id) {
  if (id < 0) return Invalid(absl::StrCat("a controller's id is 0 or more, not ", id));
  absl::StatusOr<DirectoryId> directory = DirectoryId::Parse(directory_id);
  if (!directory.ok() || directory->value().is_reserved()) {
    return Invalid(absl::StrCat("the directory id of controller ", id,
                                " must be that of its meta.properties (22 characters of base64), not '",
                                directory_id.substr(0, limits::kListenerNameBytesMax), "'"));
  }
  return ReplicaKey{NodeId(id), *directory};
}

absl::StatusOr<Endpoint> TakeEndpoint(const v1::NodeAddress& address) {
  if (address.listener().empty() || address.listener().size() > limits::kListenerNameBytesMax) {
    return Invalid(absl::StrCat("a controller's endpoint needs a listener's name of 1 to ",
                                limits::kListenerNameBytesMax, " bytes, not ", address.listener().size()));
  }
  if (address.port() < 1 || address.port() > 65535) {
    return Invalid(absl::StrCat("a controller's endpoint needs a port from 1 to 65535, not ", address.port()));
  }
  if (address.security_protocol() != static_cast<int32_t>(SecurityProtocol::kPlaintext)) {
    return Invalid("a controller's endpoint must be PLAINTEXT (0): this version of quorate speaks nothing else");
  }
  const Endpoint endpoint = FromWire(address);
  const std::string fault = FindAddressFault(endpoint);
  if (!fault.empty()) return Invalid(absl::StrCat("the controller ", fault));
  return endpoint;
}

}  // namespace

std::string EncodeAddController(const AddControllerRequest& call) {
  v1::AddControllerRequest out;
  out.set_id(call.voter.key.id.value());
  out.set_directory_id(call.voter.key.directory.ToString());
  for (const Endpoint& endpoint : call.voter.endpoints)
    ToWire(endpoint, SecurityProtocol::kPlaintext, out.add_addresses());
  out.set_dry_run(call.dry_run);
  return out.SerializeAsString();
}

absl::StatusOr<AddControllerRequest> DecodeAddController(absl::string_view bytes, bool* forwarded) {
  v1::AddControllerRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  *forwarded = in.forwarded();
  absl::StatusOr<ReplicaKey> key = TakeKey(in.id(), in.directory_id());
  if (!key.ok()) return key.status();
  if (in.addresses_size() < 1 || in.addresses_size() > static_cast<int>(limits::kEndpointsMax)) {
    return Invalid(absl::StrCat("controller ", in.id(), " needs from 1 to ", limits::kEndpointsMax, " endpoints, not ",
                                in.addresses_size()));
  }
  AddControllerRequest call;
  call.voter.key = *key;
  for (const v1::NodeAddress& address : in.addresses()) {
    absl::StatusOr<Endpoint> endpoint = TakeEndpoint(address);
    if (!endpoint.ok()) return endpoint.status();
    for (const Endpoint& other : call.voter.endpoints) {
      if (other.listener == endpoint->listener) {
        return Invalid(absl::StrCat("controller ", in.id(), " has two endpoints for the listener ", other.listener));
      }
    }
    call.voter.endpoints.push_back(*std::move(endpoint));
  }
  call.dry_run = in.dry_run();
  return call;
}

std::string EncodeRemoveController(const RemoveControllerRequest& call) {
  v1::RemoveControllerRequest out;
  out.set_id(call.key.id.value());
  out.set_directory_id(call.key.directory.ToString());
  out.set_dry_run(call.dry_run);
  return out.SerializeAsString();
}

absl::StatusOr<RemoveControllerRequest> DecodeRemoveController(absl::string_view bytes, bool* forwarded) {
  v1::RemoveControllerRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  *forwarded = in.forwarded();
  absl::StatusOr<ReplicaKey> key = TakeKey(in.id(), in.directory_id());
  if (!key.ok()) return key.status();
  return RemoveControllerRequest{*key, in.dry_run()};
}

std::string EncodeTransferLeadership(const TransferLeadershipRequest& call) {
  v1::TransferLeadershipRequest out;
  if (call.to.has_value()) out.set_to(call.to->value());
  return out.SerializeAsString();
}

absl::StatusOr<TransferLeadershipRequest> DecodeTransferLeadership(absl::string_view bytes, bool* forwarded) {
  v1::TransferLeadershipRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  *forwarded = in.forwarded();
  TransferLeadershipRequest call;
  if (in.has_to()) {
    if (in.to() < 0) return Invalid(absl::StrCat("a controller's id is 0 or more, not ", in.to()));
    call.to = NodeId(in.to());
  }
  return call;
}

absl::StatusOr<Nothing> DecodeNothing(absl::string_view bytes) {
  v1::AddControllerResponse in;  // as empty as the others
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  return Nothing{};
}

namespace {

std::string EncodeNothing(const Nothing& /*response*/) { return std::string(); }

// Shortens the timeout, so that the operation's result reaches the caller before the caller itself times out.
absl::Duration BeforeDeadline(absl::Duration timeout) {
  return timeout - std::min(timeout / 10, absl::Milliseconds(200));
}

quorum::CallDone Bare(Done<Nothing> done) {
  return [done = std::move(done)](absl::Status status) mutable {
    if (status.ok()) {
      std::move(done)(Nothing{});
    } else {
      std::move(done)(std::move(status));
    }
  };
}

void AddAsLeader(quorum::Engine& engine, const AddControllerRequest& request, absl::Duration timeout,
                 Done<Nothing> done) {
  engine.ChangeVoters({VoterChange::Kind::kAdd, request.voter}, {BeforeDeadline(timeout), request.dry_run},
                      Bare(std::move(done)));
}

void RemoveAsLeader(quorum::Engine& engine, const RemoveControllerRequest& request, absl::Duration timeout,
                    Done<Nothing> done) {
  VoterChange change;
  change.kind = VoterChange::Kind::kRemove;
  change.voter.key = request.key;
  engine.ChangeVoters(std::move(change), {BeforeDeadline(timeout), request.dry_run}, Bare(std::move(done)));
}

void TransferAsLeader(quorum::Engine& engine, const TransferLeadershipRequest& request, absl::Duration timeout,
                      Done<Nothing> done) {
  engine.TransferLeadership(request.to, BeforeDeadline(timeout), Bare(std::move(done)));
}

void AuditAddController(const AddControllerRequest& request, const Nothing& /*response*/, AuditLines* lines) {
  if (!request.dry_run) lines->push_back(absl::StrCat("event=controller_added voter=", request.voter.key.ToString()));
}

void AuditRemoveController(const RemoveControllerRequest& request, const Nothing& /*response*/, AuditLines* lines) {
  if (!request.dry_run) lines->push_back(absl::StrCat("event=controller_removed voter=", request.key.ToString()));
}

// A transfer without a target isn't idempotent: a retry would move the leadership again.
bool NamesSuccessor(const TransferLeadershipRequest& request) { return request.to.has_value(); }

}  // namespace

void AddQuorumChanges(RequestTable* table) {
  AddProtoRequest<AddControllerRequest>(
      table, {kAddController, &EncodeAddController, &DecodeAddController, &Alone<&EncodeNothing>, &DecodeNothing},
      {.level = kQuorateVersionMin,
       .needs = OnCluster(AclOperation::kAlter),
       .decide = &AddAsLeader,
       .audit = &AuditAddController,
       .repeatable = true});
  AddProtoRequest<RemoveControllerRequest>(
      table,
      {kRemoveController, &EncodeRemoveController, &DecodeRemoveController, &Alone<&EncodeNothing>, &DecodeNothing},
      {.level = kQuorateVersionMin,
       .needs = OnCluster(AclOperation::kAlter),
       .decide = &RemoveAsLeader,
       .audit = &AuditRemoveController,
       .repeatable = true});
  AddProtoRequest<TransferLeadershipRequest>(table,
                                             {kTransferLeadership, &EncodeTransferLeadership, &DecodeTransferLeadership,
                                              &Alone<&EncodeNothing>, &DecodeNothing},
                                             {.level = kQuorateVersionMin,
                                              .needs = OnCluster(AclOperation::kAlter),
                                              .decide = &TransferAsLeader,
                                              .audit = nullptr,
                                              .repeatable = &NamesSuccessor});
}

}  // namespace quorate::requests
