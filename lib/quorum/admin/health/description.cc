#include "quorum/admin/health/description.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

namespace quorate::quorum {
namespace {

void DescribeReplicas(const StateContext& context, QuorumDescription* out) {
  const Instant now = context.Now();
  const absl::Time wall = context.dependencies.clock->WallNow();
  auto to_wall = [&](const std::optional<Instant>& when) {
    return when.has_value() ? wall - (now - *when) : absl::InfinitePast();
  };
  for (const Voter& voter : context.core->voters()) {
    out->voters.push_back({voter.key, kNoOffset, absl::InfinitePast(), absl::InfinitePast(), voter.endpoints});
  }
  if (context.core->role() == ReplicaRole::kLeader) {  // the leader's own row is always current
    for (ReplicaStatus& voter : out->voters) {
      if (voter.key.Matches(context.options.self)) {
        voter = {voter.key, out->log_end, wall, wall, std::move(voter.endpoints)};
      }
    }
  }
  for (const raft::ReplicaProgress& progress : context.core->Progress()) {
    ReplicaStatus status{
        progress.key, progress.durable_end, to_wall(progress.last_fetch), to_wall(progress.last_caught_up), {}};
    if (progress.asleep) status.last_fetch = status.last_caught_up = wall;
    auto voter = std::find_if(out->voters.begin(), out->voters.end(),
                              [&](const ReplicaStatus& known) { return known.key.Matches(progress.key); });
    if (voter == out->voters.end()) {
      out->observers.push_back(status);
    } else {
      std::vector<Endpoint> endpoints = std::move(voter->endpoints);
      *voter = status;
      voter->endpoints = std::move(endpoints);
    }
  }
}

}  // namespace

QuorumDescription DescribeQuorum(const StateContext& context, const CommitFeed& feed) {
  QuorumDescription out;
  out.cluster_id = context.options.cluster_id;
  out.self = context.options.self;
  out.fault = context.fault;
  out.damage = context.damage.empty() ? context.snapshot_damage : context.damage;
  if (!context.fault.ok()) out.role = ReplicaRole::kHalted;
  if (context.core == nullptr) return out;
  out.role = context.fault.ok() ? context.core->role() : ReplicaRole::kHalted;
  out.is_voter = context.core->is_voter();
  out.epoch = context.core->epoch();
  const LeaderInfo leader = context.core->leader();
  out.leader = leader.id;
  out.leader_endpoint = DefaultEndpoint(leader);
  out.silence_timeout = context.core->silence_timeout();
  out.log_start = context.core->log_start().end;
  out.log_end = context.core->log_end().end;
  out.log_epoch = context.core->log_end().epoch;
  out.durable_end = context.core->durable_end();
  out.high_watermark = context.core->high_watermark();
  out.applied_end = feed.applied_end();
  out.snapshot = context.core->snapshot();
  out.voter_change = context.core->voter_change();
  const std::optional<Instant> disk_since = context.core->disk_waits_since();
  if (disk_since.has_value() && context.fault.ok()) out.disk_age = context.Now() - *disk_since;
  if (context.fault.ok()) out.apply_age = feed.ApplyAge();
  out.apply_stalled = feed.apply_stalled();
  out.asleep = context.fault.ok() && context.core->asleep();
  if (const std::vector<Voter>* committed = context.core->committed_voters()) out.committed_voters = *committed;
  raft::HistoryStatus history = context.core->history();
  out.history = history.id;
  out.parent_history = history.parent;
  out.is_restored = history.is_restored;
  out.history_conflict = std::move(history.conflict);
  out.not_ready = std::move(history.not_ready);
  DescribeReplicas(context, &out);
  return out;
}

}  // namespace quorate::quorum
