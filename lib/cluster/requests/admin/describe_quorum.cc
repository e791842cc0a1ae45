// DescribeQuorum. The quorum's leader responds, because only it knows the progress of the other replicas.
#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/status.h"
#include "quorate/v1/admin.pb.h"
#include "quorum/engine.h"

namespace quorate::requests {

absl::StatusOr<DescribeQuorumRequest> DecodeDescribeQuorum(absl::string_view bytes, bool* forwarded) {
  v1::DescribeQuorumRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  *forwarded = in.forwarded();
  return DescribeQuorumRequest{};
}

namespace {

constexpr ReplicaRole kRoles[] = {ReplicaRole::kUnattached, ReplicaRole::kProspective, ReplicaRole::kCandidate,
                                  ReplicaRole::kLeader,     ReplicaRole::kFollower,    ReplicaRole::kResigned,
                                  ReplicaRole::kHalted};

int64_t TimeToWire(absl::Time time) { return time == absl::InfinitePast() ? -1 : absl::ToUnixMillis(time); }
absl::Time TimeFromWire(int64_t ms) { return ms < 0 ? absl::InfinitePast() : absl::FromUnixMillis(ms); }

// Ages are for showing: what is under a millisecond old is not worth a word, and no node is older than ten years.
int64_t AgeToWire(absl::Duration age) { return absl::ToInt64Milliseconds(age); }
absl::Duration AgeFromWire(int64_t ms) {
  constexpr int64_t kMax = int64_t{10} * 365 * 24 * 3600 * 1000;
  return absl::Milliseconds(std::clamp<int64_t>(ms, 0, kMax));
}

void ReplicaToWire(const ReplicaStatus& replica, v1::QuorumReplica* out) {
  out->set_id(replica.key.id.value());
  out->set_directory_id(replica.key.directory.ToString());
  out->set_log_end(replica.log_end.value());
  out->set_last_fetch_ms(TimeToWire(replica.last_fetch));
  out->set_last_caught_up_ms(TimeToWire(replica.last_caught_up));
  for (const Endpoint& endpoint : replica.endpoints)
    ToWire(endpoint, SecurityProtocol::kPlaintext, out->add_addresses());
}

void VoterToWire(const Voter& voter, v1::QuorumVoter* out) {
  out->set_id(voter.key.id.value());
  out->set_directory_id(voter.key.directory.ToString());
  for (const Endpoint& endpoint : voter.endpoints) ToWire(endpoint, SecurityProtocol::kPlaintext, out->add_addresses());
  out->set_kraft_version_min(voter.kraft_version_min);
  out->set_kraft_version_max(voter.kraft_version_max);
}

absl::Status VoterFromWire(const v1::QuorumVoter& voter, Voter* out) {
  absl::StatusOr<DirectoryId> directory = DirectoryId::Parse(voter.directory_id());
  if (!directory.ok()) return directory.status();
  out->key = {NodeId(voter.id()), *directory};
  for (const v1::NodeAddress& address : voter.addresses()) out->endpoints.push_back(FromWire(address));
  out->kraft_version_min = static_cast<int16_t>(voter.kraft_version_min());
  out->kraft_version_max = static_cast<int16_t>(voter.kraft_version_max());
  return absl::OkStatus();
}

void ChangeToWire(const PendingVoterChange& pending, v1::PendingVoterChange* out) {
  const absl::string_view kind = ToString(pending.change.kind);
  out->set_kind(kind.data(), kind.size());
  VoterToWire(pending.change.voter, out->mutable_voter());
  out->set_automatic(pending.change.automatic);
  const absl::string_view phase = ToString(pending.phase);
  out->set_phase(phase.data(), phase.size());
  out->set_record(pending.record.value());
  out->set_caught_up_to(pending.caught_up_to.value());
  out->set_catch_up_target(pending.catch_up_target.value());
}

// The one of `values` that is called so.
template <typename T>
absl::Status FromName(const std::string& name, std::initializer_list<T> values, T* out) {
  for (const T value : values) {
    if (ToString(value) != name) continue;
    *out = value;
    return absl::OkStatus();
  }
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   absl::StrCat("the node tells of a voter change with the word '", name, "', which isn't known here"));
}

absl::Status ChangeFromWire(const v1::PendingVoterChange& pending, PendingVoterChange* out) {
  using Kind = VoterChange::Kind;
  if (absl::Status bad = FromName(pending.kind(), {Kind::kAdd, Kind::kRemove, Kind::kUpdate}, &out->change.kind);
      !bad.ok()) {
    return bad;
  }
  if (absl::Status bad = VoterFromWire(pending.voter(), &out->change.voter); !bad.ok()) return bad;
  out->change.automatic = pending.automatic();
  using Phase = PendingVoterChange::Phase;
  if (absl::Status bad =
          FromName(pending.phase(), {Phase::kProbing, Phase::kCatchingUp, Phase::kCommitting}, &out->phase);
      !bad.ok()) {
    return bad;
  }
  out->record = Offset(pending.record());
  out->caught_up_to = Offset(pending.caught_up_to());
  out->catch_up_target = Offset(pending.catch_up_target());
  return absl::OkStatus();
}

absl::Status ReplicaFromWire(const v1::QuorumReplica& replica, std::vector<ReplicaStatus>* out) {
  absl::StatusOr<DirectoryId> directory = DirectoryId::Parse(replica.directory_id());
  if (!directory.ok()) return directory.status();
  ReplicaStatus to;
  to.key = {NodeId(replica.id()), *directory};
  to.log_end = Offset(replica.log_end());
  to.last_fetch = TimeFromWire(replica.last_fetch_ms());
  to.last_caught_up = TimeFromWire(replica.last_caught_up_ms());
  for (const v1::NodeAddress& address : replica.addresses()) to.endpoints.push_back(FromWire(address));
  out->push_back(std::move(to));
  return absl::OkStatus();
}

}  // namespace

std::string EncodeQuorum(const QuorumDescription& quorum) {
  v1::DescribeQuorumResponse out;
  out.set_cluster_id(quorum.cluster_id.ToString());
  out.set_answered_by(quorum.self.id.value());
  out.set_answered_by_directory_id(quorum.self.directory.ToString());
  const absl::string_view role = ToString(quorum.role);
  out.set_role(role.data(), role.size());
  out.set_is_voter(quorum.is_voter);
  out.set_leader_epoch(quorum.epoch.value());
  out.set_leader_id(quorum.leader.value());
  ToWire(quorum.leader_endpoint, SecurityProtocol::kPlaintext, out.mutable_leader_address());
  out.set_log_start(quorum.log_start.value());
  out.set_log_end(quorum.log_end.value());
  out.set_durable_end(quorum.durable_end.value());
  out.set_high_watermark(quorum.high_watermark.value());
  out.set_applied_end(quorum.applied_end.value());
  for (const ReplicaStatus& voter : quorum.voters) ReplicaToWire(voter, out.add_voters());
  for (const ReplicaStatus& observer : quorum.observers) ReplicaToWire(observer, out.add_observers());
  if (quorum.committed_voters.has_value()) {
    v1::VoterSet* committed = out.mutable_committed_voters();
    for (const Voter& voter : *quorum.committed_voters) VoterToWire(voter, committed->add_voters());
  }
  if (quorum.voter_change.has_value()) ChangeToWire(*quorum.voter_change, out.mutable_voter_change());
  out.set_snapshot_end(quorum.snapshot.end.value());
  out.set_snapshot_epoch(quorum.snapshot.epoch.value());
  out.set_disk_age_ms(AgeToWire(quorum.disk_age));
  out.set_apply_age_ms(AgeToWire(quorum.apply_age));
  out.set_apply_stalled(quorum.apply_stalled);
  return out.SerializeAsString();
}

absl::StatusOr<QuorumDescription> DecodeQuorum(absl::string_view bytes) {
  v1::DescribeQuorumResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  QuorumDescription out;
  absl::StatusOr<ClusterId> cluster = ClusterId::Parse(in.cluster_id());
  if (!cluster.ok()) return cluster.status();
  absl::StatusOr<DirectoryId> directory = DirectoryId::Parse(in.answered_by_directory_id());
  if (!directory.ok()) return directory.status();
  out.cluster_id = *cluster;
  out.self = {NodeId(in.answered_by()), *directory};
  for (const ReplicaRole role : kRoles) {
    if (ToString(role) == in.role()) out.role = role;
  }
  out.is_voter = in.is_voter();
  out.epoch = Epoch(in.leader_epoch());
  out.leader = NodeId(in.leader_id());
  out.leader_endpoint = FromWire(in.leader_address());
  out.log_start = Offset(in.log_start());
  out.log_end = Offset(in.log_end());
  out.durable_end = Offset(in.durable_end());
  out.high_watermark = Offset(in.high_watermark());
  out.applied_end = Offset(in.applied_end());
  for (const v1::QuorumReplica& voter : in.voters()) {
    if (absl::Status bad = ReplicaFromWire(voter, &out.voters); !bad.ok()) return bad;
  }
  for (const v1::QuorumReplica& observer : in.observers()) {
    if (absl::Status bad = ReplicaFromWire(observer, &out.observers); !bad.ok()) return bad;
  }
  if (in.has_committed_voters()) {
    out.committed_voters.emplace();
    for (const v1::QuorumVoter& voter : in.committed_voters().voters()) {
      if (absl::Status bad = VoterFromWire(voter, &out.committed_voters->emplace_back()); !bad.ok()) return bad;
    }
  }
  if (in.has_voter_change()) {
    if (absl::Status bad = ChangeFromWire(in.voter_change(), &out.voter_change.emplace()); !bad.ok()) return bad;
  }
  out.snapshot = {Epoch(in.snapshot_epoch()), Offset(in.snapshot_end())};
  out.disk_age = AgeFromWire(in.disk_age_ms());
  out.apply_age = AgeFromWire(in.apply_age_ms());
  out.apply_stalled = in.apply_stalled();
  return out;
}

namespace {

std::string EncodeDescribeQuorum(const DescribeQuorumRequest& /*request*/) { return std::string(); }

void DescribeAsLeader(quorum::Engine& engine, const DescribeQuorumRequest& /*request*/, absl::Duration /*timeout*/,
                      Done<QuorumDescription> done) {
  std::move(done)(engine.Describe());
}

}  // namespace

void AddDescribeQuorum(RequestTable* table) {
  AddProtoRequest<DescribeQuorumRequest>(
      table, {kDescribeQuorum, &EncodeDescribeQuorum, &DecodeDescribeQuorum, &Alone<&EncodeQuorum>, &DecodeQuorum},
      {.level = kQuorateVersionMin,
       .needs = OnCluster(AclOperation::kDescribe),
       .decide = &DescribeAsLeader,
       .audit = nullptr,
       .repeatable = true});
}

}  // namespace quorate::requests
