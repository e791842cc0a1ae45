#include "simulator/cluster/mutants.h"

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
bool HasNoSlowPart(const Plan& plan) { return plan.distance->slowness == Slowness::kNone; }
bool HasSlowDataDisk(const Plan& plan) { return plan.distance->slowness == Slowness::kDataDisk; }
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
  const std::set<std::string> reuses = {"durable", "commit-stands", "fresh-ids", "healthy"};
  const std::set<std::string> stalls = {"fails-over", "writable"};
  const std::set<std::string> stays_out = {"rejoins", "fails-over", "writable"};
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
  const auto sharded = [](Focus focus) {
    focus.shards = true;
    return focus;
  };
  const auto grouped = [](std::vector<Focus::Step> events) {
    return Focus{.suits = IsReplicated, .events = std::move(events), .raft = true};
  };
  const auto sending = [](std::vector<Focus::Step> events) {
    return Focus{.suits = IsReplicated, .events = std::move(events), .has_messages = true};
  };
  const Focus group_moves = grouped({{kHeal, lasts}, {kReassign, lasts}, {kReassign, lasts}, {kReassign}});
  const std::set<std::string> forks = {"founded-once", "linearizable"};
  const std::set<std::string> lost_messages = {"messages-once", "messages-arrive"};
  const std::set<std::string> returns = {"accept-stands", "counts-rise"};
  const auto shared = [](Focus focus) {
    focus.shares = true;
    return focus;
  };
  const auto moving = [](std::vector<Focus::Step> events) {
    return Focus{.suits = SingleSyncs, .events = std::move(events), .moves = true};
  };
  const Focus::Step move = {kMoveReplicas, absl::Milliseconds(300)};
  const std::set<std::string> spoils = {"durable", "exactly-once", "readable", "in-sequence", "moves-end"};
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
  // exposes it. ELR stands for eligible leader replicas. In the property "one-witness", a witness is a broker that
  // reports another broker as unreachable.
  std::vector<Mutant> mutants = {
      {"B-11", "the last ISR member stays in the ISR after losing its disk", loses, new_disk},
      {"B-12", "a broker with a new directory id is assumed to have kept its data", loses, new_disk},
      {"B-13", "an unchanged directory id is taken as proof that a broker kept its data", loses, new_disk},
      {"B-14", "a replica stays in the ELR after losing its disk", loses, new_disk},
      {"B-15", "a replica stays in the ELR while the high watermark advances", loses, restarts},
      {"B-16", "unclean recovery elects the first replica to respond, not the best log", loses, new_disk},
      {"B-17", "a follower keeps a log that starts past an unclean leader's log end", {"rejoins"}, unclean_leader},
      {"B-21", "a starting broker applies retention using stale metadata", loses, {CleansOften, {{kStalePolicy}}}},
      {"B-22", "a starting broker compacts using stale metadata", loses, {ReplicasCleanOften, {{kStalePolicy}}}},
      // Only records from before a start age by the wall clock.
      {"B-23",
       "each replica applies retention by its own clock",
       loses,
       {IsReplicated, {{kIdle}, {kIdle}, {kRestartAll}, {kClockLeap}, {kClockLeap}}}},
      {"B-31", "a leader doesn't resign when its disk writes fail", stalls, {IsReplicated, {}, kFullDisk}},
      {"B-32", "a failed replica never opens its log again", {"rejoins", "writable"}, {IsReplicated, {}, kFullDisk}},
      {"B-33", "a leader whose disk hangs keeps leading", stalls, {HasLongTimeouts, {}, kHungDisk}},
      {"B-34", "a leader with a corrupt log doesn't hand over leadership", {"readable"}, one_flip},
      {"B-35", "a batch with a wrong checksum is served", {"well-formed"}, flips},
      {"B-36", "a batch with a corrupt base offset is served", {"well-formed", "durable", "readable"}, flips},
      {"B-37", "a follower doesn't refetch a corrupt range of its log", {"repairs"}, one_flip},
      {"B-38",
       "a sole replica fails fetches at a corrupt range instead of skipping it",
       {"repairs"},
       {SingleReadsFromDisk, one_flip.events}},
      {"B-39",
       "a leader lets followers skip corrupt records that a replica outside the ISR has",
       loses,
       {DedicatedReadFromDisk, {{kFlipBit}}}},
      {"B-40", "a log repair drops the batches after the corrupt range", {"durable", "repairs"}, one_flip},
      {"B-41", "a broker is fenced after a single report that it is unreachable", {"one-witness"}, {IsDedicated, {}}},
      {"B-42", "an unreachable leader leads until its session expires", stalls, {HasLongTimeouts, {}, kPause}},
      {"B-43", "a stalled follower stays in the ISR until the lag timeout", stalls, {HasLongTimeouts, {}, kHungDisk}},
      {"B-51", "a new log start offset doesn't wake waiting fetches", {"requests-end"}, {IsReplicated, {}}},
      {"B-52", "a follower doesn't fetch to report its new log start offset", {"rejoins"}, missed_deletion},
      {"B-53",
       "a follower removed from the ISR rejoins without fetching, so the ISR flaps",
       spins,
       {HasShortLag, {}, kHungDisk}},
      {"B-54", "a follower on a full disk retries and logs without backoff", spins, {IsReplicated, {}, kFullDisk}},
      {"B-55",
       "a broker stays marked as in controlled shutdown after it has stopped",
       {"requests-end"},
       {IsReplicated, {}, kGracefulStop}},
      {"B-61", "producer state is stale after DeleteRecords and a restart", {"in-sequence"}, deleted_producer},
      {"B-71", "a reassignment puts new replicas in the ISR before they catch up", loses, moves},
      {"B-81",
       "a broker serves a request that was meant for another broker",
       stays_out,
       {IsDedicated, {{kSwapAddresses, lasts}}}},
      {"B-91",
       "without min.insync.replicas, the last of three replicas acknowledges alone",
       loses,
       {.suits = IsReplicated,
        .events = {{kGracefulStop, lasts}, {kGracefulStop, lasts}, {kReplaceDisk}},
        .has_defaults = true}},
      {"B-92",
       "a leader answers acks=1 before its successors have the record",
       {"hand-over-keeps"},
       {.suits = IsReplicated, .events = {}, .has_defaults = true}},
      {"H-03",
       "a recovered quorum keeps its ISRs, and reuses epochs and producer ids",
       reuses,
       {IsReplicated, {{kRestoreBackups}}}},
      {"J-early", "an append is acknowledged before it is flushed", loses, power_losses},
      {"P-03", "a leader advances the high watermark over records it hasn't flushed", loses, power_losses},
      {"P-06", "a follower acknowledges records it hasn't flushed", loses, power_losses},
      {"P-09", "a follower doesn't track producer state", {"exactly-once", "in-sequence"}, leader_changes},
      {"P-11", "a follower omits LastFetchedEpoch and keeps divergent records", {"durable", "rejoins"}, failovers},
      {"P-12",
       "a follower counts as stalled while its records cross a long link",
       {"keeps-leaders"},
       {.suits = HasNoSlowPart, .events = {}, .far = true}},
      {"P-13",
       "a slow follower stays in the ISR for as long as it fetches",
       {"keeps-pace"},
       {.suits = HasSlowDataDisk, .events = {}, .far = true}},
      {"O-01",
       "a successor waits only half a lease",
       {"one-owner"},
       sharded({IsReplicated, {{kHeal, lasts}, {kIsolate, settles}, {kHeal, lasts}, {kIsolate, settles}}})},
      {"O-02",
       "a restarted node leads with its earlier process's token",
       {"tokens-rise"},
       sharded({IsReplicated, {{kCrash, absl::ZeroDuration()}, {kStart, lasts}, {kPowerLossAll, settles}}})},
      {"O-03", "an application's leader commits without its followers", {"shards-durable"}, sharded(failovers)},
      {"O-04",
       "an application's replica leads with less than it has acknowledged",
       {"shards-durable"},
       sharded({IsReplicated, {{kLoseShardLogs}, {kLoseShardLogs}}})},
      {"O-05",
       "an application's replica stays eligible after a start without its log",
       {"shards-durable"},
       sharded({Syncs, {{kBlankShardVolumes}, {kBlankShardVolumes}}})},
      {"T-01", "a leader appends a transactional batch without verifying the transaction", splits,
       transactional({IsSingle, {traffic}})},
      {"T-02", "a new coordinator completes a prepared transaction without markers", splits, coordinator_changes},
      {"T-03", "a leader accepts a verified batch after its transaction's end marker", splits, late_requests},
      {"T-04", "compaction removes a transaction marker while the transaction's records remain", splits, compactions},
      {"T-05", "a log truncation discards the list of aborted transactions", splits, truncations},
      {"T-06", "a stale marker ends the producer's next transaction", splits,
       transactional({IsReplicated, {{kStallRequests, settles}, {kStallRequests, settles}}})},
      {"U-01", "a share group's state counts as stored when it is sent", returns,
       shared({Syncs, {{kSlowDisk}, {kHeal, lasts}, {kCrash}, {kHeal, lasts}, {kPowerLossAll, lasts}}})},
      {"U-02",
       "a stored state skips the records that are acquired",
       {"shares-deliver"},
       shared({IsReplicated, {{kHeal, lasts}, {kRestartAll, lasts}, {kRestartAll}}})},
      {"U-03",
       "a stored state lacks the delivery counts",
       {"counts-rise"},
       shared({IsReplicated, {{kHeal, lasts}, {kRestartAll, lasts}, {kRestartAll, lasts}}})},
      {"U-04",
       "a share group skips new records at offsets that the log has lost",
       {"shares-deliver"},
       shared({IsDedicated, {{kAllowUnclean, lasts}, {kStopAllReplaceDisk, lasts}, {kHeal, lasts}}})},
      {"V-01", "a move doesn't hold a partition's appends back while it switches", spoils,
       moving({{kSlowDisk}, {kMoveReplicas, settles}, {kMoveReplicas, settles}})},
      {"V-02", "a move switches to a copy that isn't synced", spoils,
       moving({{kInterruptMove}, {kInterruptMove}, move, {kPowerLossAll}})},
      {"V-03",
       "a start ignores the marks of an interrupted move",
       {"starts"},
       moving({{kInterruptMove}, {kInterruptMove}, {kInterruptMove}})},
      {"V-04", "recovery repeats a log's removal after the partition has moved back", spoils,
       moving({move, move, {kCrash}, {kStart}})},
      {"X-01", "a founder's new disk founds its partition again", forks,
       grouped({{kHeal, lasts}, {kLoseMajority}, {kLoseMajority}})},
      {"X-02", "a node that is assigned a partition alone founds it", forks, group_moves},
      {"X-03", "a node deletes a replica as soon as the assignment drops it", {"keeps-replicas"}, group_moves},
      {"X-04", "a topic that the metadata lack counts as deleted", {"keeps-replicas"}, grouped({{kRecoverFromBehind}})},
      {"X-05", "a move removes a voter before it adds one", {"keeps-voters"}, group_moves},
      {"X-50",
       "an instance on a new disk is ready before its replicas are back",
       {"ready-has-copies"},
       {.suits = IsReplicated, .events = {{kBlankVolume}}, .has_operator = true}},
      {"X-51",
       "a missing voter counts while the metadata list it as being added",
       {"in-sync-has-copies"},
       {.suits = IsReplicated, .events = {{kReassign}}, .has_operator = true}},
      {"X-70", "a recovery skips the partitions", {"linearizable"}, grouped({{kRestoreBackups}})},
      {"M-223", "a query overtakes the write before it", {"calls-in-order"}, sending({{kHeal}})},
      {"M-250",
       "a receiver takes what a new leader delivers again",
       {"messages-once"},
       sending({{kPowerLossAll, lasts}, {kPowerLossAll, lasts}, {kPowerLossAll}})},
      {"M-251", "a snapshot loses the queued messages", lost_messages,
       sending({{kRecreateTopic, lasts}, {kPowerLossAll, lasts}, {kPowerLossAll}})},
  };
  return mutants;
}

std::optional<Plan> DrawFocusedPlan(uint64_t seed, const Focus& focus) {
  Plan plan = focus.far ? DrawFarPlan(seed) : DrawBasicPlan(seed);
  if (focus.raft) plan = DrawRaftPlan(seed);
  if (focus.has_operator) plan = DrawOperatorPlan(seed);
  if (focus.has_messages) plan = DrawMessagesPlan(seed);
  if (focus.has_defaults) UseDefaults(&plan);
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
  plan.shards = focus.shards;
  plan.ends_after_recovery = focus.shares || focus.moves;
  plan.moves = focus.moves;
  if (focus.moves) plan.data_directories = 2;
  if (focus.shares) AddShareGroup(&plan);
  FitSettingsToEvents(&plan);
  return plan;
}

}  // namespace quorate::cluster_simulator
