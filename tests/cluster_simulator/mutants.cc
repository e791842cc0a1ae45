#include "cluster_simulator/mutants.h"

#include <utility>

namespace quorate::cluster_simulator {

namespace {

bool IsSingle(const Plan& plan) { return plan.shape == Shape::kSingle; }
bool IsReplicated(const Plan& plan) { return plan.brokers() > 1; }
bool IsDedicated(const Plan& plan) { return plan.shape == Shape::kDedicated; }
bool Syncs(const Plan& plan) { return IsReplicated(plan) && plan.syncs(); }
bool HasShortLag(const Plan& plan) {
  return IsReplicated(plan) && plan.options.broker.replica_lag_time_max <= absl::Seconds(2);
}
bool HasLongTimeouts(const Plan& plan) {
  return IsReplicated(plan) && plan.options.broker.replica_lag_time_max >= absl::Seconds(10) &&
         plan.options.broker_session_timeout >= absl::Seconds(9);
}
bool ReadsFromDisk(const Plan& plan) { return plan.options.broker.tail_bytes <= 4096; }
bool ReplicasReadFromDisk(const Plan& plan) { return IsReplicated(plan) && ReadsFromDisk(plan); }
bool DedicatedReadFromDisk(const Plan& plan) { return IsDedicated(plan) && ReadsFromDisk(plan); }
bool SingleReadsFromDisk(const Plan& plan) { return IsSingle(plan) && ReadsFromDisk(plan); }
bool CleansOften(const Plan& plan) {
  return plan.options.broker.retention_check_interval <= absl::Seconds(1) &&
         plan.options.broker.compaction_check_interval <= absl::Seconds(1);
}
bool SingleSyncs(const Plan& plan) { return IsSingle(plan) && plan.syncs(); }
bool SingleCleansOften(const Plan& plan) { return SingleSyncs(plan) && CleansOften(plan); }
bool ReplicasCleanOften(const Plan& plan) { return IsReplicated(plan) && CleansOften(plan); }

}  // namespace

std::vector<Mutant> AllMutants() {
  using enum EventKind;
  const std::set<std::string> loses = {"durable", "exactly-once", "commit-stands"};
  const std::set<std::string> stalls = {"fails-over", "writable"};
  const std::set<std::string> spins = {"bounded-work", "busy-loop"};
  const absl::Duration lasts = absl::Seconds(3);
  // Some mutants cause OUT_OF_ORDER_SEQUENCE_NUMBER. For its first 5 s, a new leader returns a retriable error instead.
  // Waiting 7 s lets a producer see the real error.
  const absl::Duration settles = absl::Seconds(7);
  const Focus new_disk = {IsReplicated, {{kStopAllReplaceDisk}}};
  const Focus restarts = {IsReplicated, {{kGracefulStop, lasts}, {kRestartAll}, {kGracefulStop, lasts}, {kRestartAll}}};
  const Focus missed_deletion = {IsReplicated, {{kGracefulStop, lasts}, {kDeleteRecords}, {kDeleteRecords}}};
  const Focus flips = {ReadsFromDisk, {{kIdle}, {kFlipBit}, {kFlipBit}, {kFlipBit}, {kFlipBit}}};
  const Focus one_flip = {ReplicasReadFromDisk, {{kIdle}, {kFlipBit}}};
  const Focus power_losses = {Syncs, {{kSlowDisk}, {kSlowDisk}, {kPowerLossAll}, {kSlowDisk}, {kPowerLossAll}}};
  const Focus failovers = {HasLongTimeouts, {{kIsolate, lasts}, {kHeal}, {kIsolate, lasts}, {kHeal}}};
  const Focus::Step deletion = {kDeleteRecords, absl::ZeroDuration()};
  const Focus deleted_producer = {SingleSyncs,
                                  {{kRestartAll, lasts}, deletion, deletion, deletion, {kCrash}, {kStart, settles}}};
  const Focus leader_changes = {
      IsReplicated, {{kGracefulStop, lasts}, {kHeal, lasts}, {kElectPreferred}, {kElectPreferred, settles}}};
  const Focus unclean_leader = {
      IsDedicated, {{kAllowUnclean}, {kDeleteRecords}, {kDeleteRecords}, {kDeleteRecords}, {kStopAllReplaceDisk}}};
  const Focus moves = {IsReplicated, {{kReassign}, {kReassign}, {kReassign}, {kReassign}, {kReassign}, {kReassign}}};
  const std::set<std::string> splits = {"atomic", "read-committed", "stable-advances"};
  const auto transactional = [](Focus focus) {
    focus.transactions = true;
    return focus;
  };
  // This step injects no fault. It lets the clients run for 11 s, which is long enough for records to move from the
  // write-ahead log into segments.
  const Focus::Step traffic = {kHeal, absl::Seconds(11)};
  const Focus late_requests = transactional({IsReplicated, {traffic}});
  const Focus coordinator_changes =
      transactional({Syncs, {{kCrash}, {kHeal, lasts}, {kCrash}, {kHeal, lasts}, {kRestartAll}}});
  const Focus::Step cut = {kIsolate, absl::Seconds(2)};
  const Focus::Step mend = {kHeal, absl::Seconds(2)};
  const Focus truncations = transactional({HasLongTimeouts, {mend, cut, mend, cut, mend, cut, mend, cut, mend}});
  const Focus compactions = transactional({SingleCleansOften, {traffic, traffic, traffic, {kCrash}, {kStart}}});
  // Each row is a deliberate bug: its id, its wrong behavior, the properties that it violates, and a scenario that
  // exposes it. In the descriptions, "eligible" means in the ELR (eligible leader replicas). A "witness" is a broker
  // that reports another broker as unreachable. A "hole" is a range of offsets that the leader lost to disk damage.
  std::vector<Mutant> mutants = {
      {"B-11", "the last member of an ISR stays in it with an empty disk", loses, new_disk},
      {"B-12", "a broker with a new directory id counts as intact", loses, new_disk},
      {"B-13", "a broker with its old directory id counts as intact without proof", loses, new_disk},
      {"B-14", "a replica stays eligible after it has lost its disk", loses, new_disk},
      {"B-15", "a replica stays eligible while the high watermark moves on", loses, restarts},
      {"B-16", "the first replica that reports its log leads, not the best one", loses, new_disk},
      {"B-17", "a follower whose log starts above an unclean leader's end doesn't reset", {"rejoins"}, unclean_leader},
      {"B-21", "a starting node applies retention from its old snapshot", loses, {CleansOften, {{kStalePolicy}}}},
      {"B-22", "a starting node compacts by its old snapshot", loses, {ReplicasCleanOften, {{kStalePolicy}}}},
      {"B-31", "a leader whose disk refuses records keeps leading", stalls, {IsReplicated, {}, kFullDisk}},
      {"B-32", "a failed replica never opens its log again", {"rejoins", "writable"}, {IsReplicated, {}, kFullDisk}},
      {"B-33", "a leader whose disk hangs keeps leading", stalls, {HasLongTimeouts, {}, kHungDisk}},
      {"B-34", "a damaged leader keeps leading", {"readable"}, one_flip},
      {"B-35", "a batch with a wrong checksum is served", {"well-formed"}, flips},
      {"B-36", "a batch with a damaged offset is served", {"well-formed", "durable", "readable"}, flips},
      {"B-37", "a damaged follower doesn't fetch the damaged range", {"repairs"}, one_flip},
      {"B-38", "a sole replica serves nothing behind damage", {"repairs"}, {SingleReadsFromDisk, one_flip.events}},
      {"B-39",
       "a follower copies a hole as a gap while a stopped replica has the records",
       loses,
       {DedicatedReadFromDisk, {{kFlipBit}}}},
      {"B-40", "a repair drops the batches behind the damaged range", {"durable", "repairs"}, one_flip},
      {"B-41", "one witness fences a broker", {"one-witness"}, {IsDedicated, {}}},
      {"B-42", "a silent leader leads until its session ends", stalls, {HasLongTimeouts, {}, kPause}},
      {"B-43", "a stalled follower stays in the ISR until the lag timeout", stalls, {HasLongTimeouts, {}, kHungDisk}},
      {"B-51", "a new log start doesn't wake the fetches of a quiet partition", {"requests-end"}, {IsReplicated, {}}},
      {"B-52", "a returning follower doesn't report its new log start", {"rejoins"}, missed_deletion},
      {"B-53", "a dropped follower rejoins without a fetch, and the ISR flaps", spins, {HasShortLag, {}, kHungDisk}},
      {"B-54", "a follower on a full disk retries and logs without backoff", spins, {IsReplicated, {}, kFullDisk}},
      {"B-55", "a stopped broker stays shutting down", {"requests-end"}, {IsReplicated, {}, kGracefulStop}},
      {"B-61", "producer state is stale after a deletion and a restart", {"in-sequence"}, deleted_producer},
      {"B-71", "a replica that a reassignment adds counts as in sync from the start", loses, moves},
      {"J-early", "an append is answered before its flush", loses, power_losses},
      {"P-03", "the leader counts itself before it is durable", loses, power_losses},
      {"P-06", "a follower acknowledges what isn't durable", loses, power_losses},
      {"P-09", "a follower doesn't learn of producers", {"exactly-once", "in-sequence"}, leader_changes},
      {"P-11", "a follower doesn't name its last epoch, and keeps a diverged tail", {"durable", "rejoins"}, failovers},
      {"T-01", "a write outside a transaction opens one", splits, transactional({IsSingle, {traffic}})},
      {"T-02", "a new coordinator doesn't send the markers of a decided transaction", splits, coordinator_changes},
      {"T-03", "a verification outlives its transaction's marker", splits, late_requests},
      {"T-04", "compaction removes a marker whose records stay", splits, compactions},
      {"T-05", "a truncation loses the aborted transactions", splits, truncations},
  };
  return mutants;
}

std::optional<Plan> DrawFocusedPlan(uint64_t seed, const Focus& focus) {
  Plan plan = DrawPlanWithoutReassignments(seed);
  if (!focus.suits(plan)) return std::nullopt;
  const std::vector<Event> drawn = std::exchange(plan.events, {});
  for (const Focus::Step& step : focus.events) {
    const size_t index = plan.events.size();
    Event& event = plan.events.emplace_back(drawn[index % drawn.size()]);
    event.kind = step.kind;
    event.after = step.after.value_or(event.after);
    event.choice += index;
  }
  plan.lasting_fault.kind = focus.lasting_fault;
  plan.transactions = focus.transactions;
  return plan;
}

}  // namespace quorate::cluster_simulator
