#include "simulator/cluster/plan.h"

#include <algorithm>
#include <array>

#include "absl/strings/str_cat.h"
#include "base/xoshiro.h"
#include "simulator/cluster/settings.h"

namespace quorate::cluster_simulator {

namespace {

absl::Duration PickMillis(Random& random, std::initializer_list<int> values) {
  return absl::Milliseconds(Pick(random, values));
}

NodeOptions OptionsFor(int brokers) {
  NodeOptions options;
  options.broker.auto_create_topics = false;
  options.broker.offsets_topic_partitions = 1;
  options.broker.transaction_log_partitions = 1;
  options.broker.offsets_topic_replication_factor = static_cast<int16_t>(brokers);
  return options;
}

void InsertEvent(EventKind kind, int node, Random& random, Plan* plan) {
  const Event event{kind, node, random.Next(), PickMillis(random, {0, 0, 5, 50, 300, 1000})};
  plan->events.insert(plan->events.begin() + static_cast<ptrdiff_t>(random.Below(plan->events.size() + 1)), event);
}

void AddReassignments(Plan* plan) {
  using enum EventKind;
  Xoshiro random(~plan->seed);
  if (plan->brokers() == 1 || random.Below(2) == 0) return;
  for (uint64_t left = 2 + random.Below(8); left > 0; --left) {
    InsertEvent(Pick(random, {kReassign, kReassign, kReassign, kReassign, kCancelReassignment, kThrottle}), 1, random,
                plan);
  }
}

void AddMetadataEvents(Plan* plan) {
  using enum EventKind;
  Xoshiro random(plan->seed * 0x9e3779b97f4a7c15 + 2);
  plan->hits_metadata = random.Below(3) < (plan->voters() > 1 ? 2u : 1u);
  if (!plan->hits_metadata) return;
  plan->supervised = random.Below(2) == 0;
  plan->voter_setup = Pick(random, {VoterSetup::kInitialControllers, VoterSetup::kAutoJoin, VoterSetup::kStatic});
  plan->founding_needs_all = random.Below(2) == 0;
  ApplySettings({{"quorate.quorum.founding", plan->founding_needs_all ? "all" : "majority"},
                 {"quorate.quorum.scrub.interval.ms", plan->seed % 3 == 0 ? "2000" : "15000"}},
                &plan->options);
  const auto insert = [&](uint64_t count, std::initializer_list<EventKind> kinds) {
    for (; count > 0; --count) {
      const int node = 1 + static_cast<int>(random.Below(static_cast<uint64_t>(plan->nodes())));
      InsertEvent(Pick(random, kinds), node, random, plan);
    }
  };
  const uint64_t families = 1 + random.Below(7);  // one bit for each
  if ((families & 1) != 0) insert(1 + random.Below(3), {kBlankVolume, kBlankVolume, kBlankAndRestart});
  if ((families & 2) != 0) insert(1 + random.Below(5), {kFlipMetadata, kFlipMetadata, kFlipSnapshot, kRemoveSnapshot});
  if ((families & 4) != 0) insert(Pick(random, {1u, 1u, 1u, 2u}), {kLoseMajority, kRecoverFromBehind, kRestoreBackups});
}

bool HasEvent(const Plan& plan, EventKind kind) { return std::ranges::count(plan.events, kind, &Event::kind) > 0; }

void AddEnvironmentEvents(Plan* plan) {
  using enum EventKind;
  Xoshiro random(plan->seed * 0x9e3779b97f4a7c15 + 3);
  plan->data_directories = Pick(random, {1, 1, 1, 1, 2, 3});
  for (const EventKind kind :
       {kStallRequests, kSwapAddresses, kClockLeap, kAddDirectory, kReplaceDirectory, kRecycle, kForgetWrites}) {
    if (random.Below(kind == kReplaceDirectory && plan->data_directories > 1 ? 3 : 8) != 0) continue;
    for (int left = Pick(random, {1, 1, 2}); left > 0; --left) {
      InsertEvent(kind, 1 + static_cast<int>(random.Below(static_cast<uint64_t>(plan->nodes()))), random, plan);
    }
  }
  plan->transactions |= HasEvent(*plan, kStallRequests) && random.Below(2) == 0;
}

// Two brokers stop in order, and the third then loses its disk. The random events seldom do just that.
void AddLossOfLastReplica(Plan* plan) {
  using enum EventKind;
  Xoshiro random(plan->seed * 0x9e3779b97f4a7c15 + 11);
  if (plan->brokers() == 1 || random.Below(3) != 0) return;
  const int last = 1 + static_cast<int>(random.Below(3));
  plan->events.insert(
      plan->events.begin(),
      {{kGracefulStop, last % 3 + 1, random.Next(), PickMillis(random, {0, 1000})},
       {Pick(random, {kGracefulStop, kGracefulStop, kCrash}), (last + 1) % 3 + 1, random.Next(),
        PickMillis(random, {1000, 4000})},
       {Pick(random, {kReplaceDisk, kReformatDisk}), last, random.Next(), PickMillis(random, {0, 1000})},
       {kHeal, last, random.Next(), absl::Seconds(4)}});
}

// With the default timeouts, most of a run's work is the idle nodes' fetches and probes.
void LengthenTimeouts(Plan* plan) {
  ApplySettings({{"controller.quorum.fetch.timeout.ms", "3000"},
                 {"controller.quorum.election.timeout.ms", "1500"},
                 {"controller.quorum.request.timeout.ms", "3000"},
                 {"quorate.quorum.silence.min.ms", "3000"},
                 {"quorate.broker.silence.min.ms", "4000"},
                 {"quorate.broker.silence.max.ms", "5000"}},
                &plan->options);
}

}  // namespace

absl::string_view NameOf(EventKind kind) {
  static constexpr absl::string_view kNames[] = {"crash",
                                                 "power-loss",
                                                 "graceful-stop",
                                                 "start",
                                                 "restart-all",
                                                 "power-loss-all",
                                                 "replace-disk",
                                                 "reformat-disk",
                                                 "stop-all-replace-disk",
                                                 "full-disk",
                                                 "slow-disk",
                                                 "hung-disk",
                                                 "failing-disk",
                                                 "flip-bit",
                                                 "remove-file",
                                                 "remove-directory",
                                                 "isolate",
                                                 "cut-link",
                                                 "one-way-link",
                                                 "rejecting-links",
                                                 "pause",
                                                 "clock-jump",
                                                 "recreate-topic",
                                                 "delete-topic",
                                                 "min-isr",
                                                 "retention",
                                                 "compaction",
                                                 "allow-unclean",
                                                 "elect-unclean",
                                                 "elect-preferred",
                                                 "delete-records",
                                                 "snapshot",
                                                 "stale-policy",
                                                 "extreme-settings",
                                                 "idle",
                                                 "heal",
                                                 "reassign",
                                                 "cancel-reassignment",
                                                 "throttle",
                                                 "stall-requests",
                                                 "swap-addresses",
                                                 "clock-leap",
                                                 "add-directory",
                                                 "replace-directory",
                                                 "recycle",
                                                 "forget-writes",
                                                 "move-replicas",
                                                 "interrupt-move",
                                                 "shorten-shard-logs",
                                                 "lose-shard-logs",
                                                 "blank-shard-volumes",
                                                 "move-to-lost-log",
                                                 "blank-volume",
                                                 "blank-and-restart",
                                                 "flip-metadata",
                                                 "flip-snapshot",
                                                 "remove-snapshot",
                                                 "lose-majority",
                                                 "recover-from-behind",
                                                 "restore-backups",
                                                 "throw",
                                                 "hang",
                                                 "resign",
                                                 "crash-loop",
                                                 "replace-workers",
                                                 "grow-topic",
                                                 "raise-lease",
                                                 "change-controller",
                                                 "upgrade",
                                                 "stale-metadata",
                                                 "lose-instance",
                                                 "back-up-topic",
                                                 "restore-topic"};
  return kNames[static_cast<size_t>(kind)];
}

Plan DrawPlan(uint64_t seed) {
  Plan plan = DrawBasicPlan(seed);
  // Simulated batches are small, and would rarely reach the size threshold for direct I/O. So half of the seeds lower
  // that threshold to one byte.
  Xoshiro direct(seed * 0x9e3779b97f4a7c15 + 1);
  const int64_t direct_bytes = direct.Below(2) == 0 ? 1 : DrawNumber(direct, 0, INT32_MAX);
  ApplySettings({{"quorate.data.direct.bytes", absl::StrCat(direct_bytes)},
                 {"quorate.data.direct.io", direct.Below(4) == 0 ? "false" : "true"}},
                &plan.options);
  AddReassignments(&plan);
  AddMetadataEvents(&plan);
  AddEnvironmentEvents(&plan);
  if (seed % 4 < 2) {
    UseDefaults(&plan);
    AddLossOfLastReplica(&plan);
  }
  FitSettingsToEvents(&plan);
  return plan;
}

Plan DrawFarPlan(uint64_t seed) {
  using enum Slowness;
  Xoshiro random(seed * 0x9e3779b97f4a7c15 + 7);
  Plan plan;
  plan.seed = seed;
  plan.latency = absl::Microseconds(50);
  Distance& distance = plan.distance.emplace();
  distance.round_trip = PickMillis(random, {2, 30, 30, 150, 150, 300});
  const bool is_narrow = distance.round_trip > absl::Milliseconds(2) && random.Below(3) != 0;
  distance.bytes_per_second = is_narrow ? 1'250'000 : 12'500'000;
  distance.handshakes = Pick(random, {2, 6});
  distance.slowness = Pick(random, {kNone, kNone, kNone, kDataDisk, kMetadataDisk, kStateMachine});
  distance.wide_node = Pick(random, {0, 1, 2, 3});
  return plan;
}

Plan DrawWorkersPlan(uint64_t seed) {
  using enum EventKind;
  Xoshiro random(seed * 0x9e3779b97f4a7c15 + 8);
  Plan plan;
  plan.seed = seed;
  plan.workers = true;
  plan.has_kafka_clients = seed % 2 == 1;
  plan.shape = plan.has_kafka_clients ? Shape::kCombined : Shape::kMembers;
  plan.latency = absl::Microseconds(Pick(random, {50, 500, 3000, 15'000}));
  plan.options = OptionsFor(plan.brokers());
  plan.options.broker_session_timeout = PickMillis(random, {6000, 9000});
  plan.options.metadata_idle_interval = PickMillis(random, {0, 0, 5000});
  plan.options.data_plane_stall = absl::Seconds(random.Below(8) == 0 ? 20 : 5);

  if (random.Below(16) != 0) LengthenTimeouts(&plan);

  std::vector<EventKind> kinds = {kStart, kHeal};
  for (int round = 0; round < 2; ++round) {
    kinds.push_back(Pick(random, {kGrowTopic, kGrowTopic, kRecreateTopic, kRecreateTopic, kReassign, kRaiseLease}));
    kinds.push_back(Pick(random, {kIsolate, kCutLink, kOneWayLink, kPause, kPause, kStallRequests, kSnapshot}));
    kinds.push_back(Pick(random, {kCrash, kPowerLoss, kGracefulStop, kReplaceWorkers, kChangeController}));
  }
  const auto insert = [&](EventKind kind) {
    InsertEvent(kind, 1 + static_cast<int>(random.Below(kSoundHost)), random, &plan);
  };
  for (uint64_t left = 5 + random.Below(10); left > 0; --left) insert(kinds[random.Below(kinds.size())]);
  for (int left = Pick(random, {0, 1, 1, 2, 3}); left > 0; --left)
    insert(Pick(random, {kThrow, kHang, kResign, kCrashLoop}));
  if (!plan.has_kafka_clients && random.Below(4) == 0) {
    plan.options.quorate_version_max = kQuorateVersionMin;
    insert(kUpgrade);
  }
  for (Event& event : plan.events) event.after = PickMillis(random, {0, 5, 50, 300, 300, 1000, 1000, 4000});
  return plan;
}

Plan DrawRaftPlan(uint64_t seed) {
  using enum EventKind;
  Xoshiro random(seed * 0x9e3779b97f4a7c15 + 9);
  Plan plan;
  plan.seed = seed;
  plan.raft = true;
  plan.shape = Shape::kMembers;
  plan.latency = absl::Microseconds(Pick(random, {50, 500, 3000, 15'000}));
  plan.options.broker_session_timeout = absl::Seconds(6);
  plan.options.metadata_idle_interval = absl::ZeroDuration();
  plan.options.replace_absent_replicas_after = PickMillis(random, {2000, 10'000});
  if (random.Below(16) != 0) LengthenTimeouts(&plan);

  std::vector<EventKind> kinds = {kReassign, kHeal};
  for (int round = 0; round < 2; ++round) {
    kinds.push_back(Pick(random, {kReassign, kCancelReassignment, kRecreateTopic, kRecreateTopic, kSnapshot, kIdle}));
    kinds.push_back(Pick(random, {kIsolate, kCutLink, kOneWayLink, kPause, kSlowDisk, kStallRequests, kStaleMetadata}));
  }
  kinds.push_back(Pick(random, {kCrash, kCrash, kPowerLoss, kGracefulStop, kPowerLossAll}));
  const auto insert = [&](EventKind kind) {
    InsertEvent(kind, 1 + static_cast<int>(random.Below(kStoreHosts)), random, &plan);
  };
  for (uint64_t left = 4 + random.Below(9); left > 0; --left) insert(kinds[random.Below(kinds.size())]);
  for (int left = Pick(random, {0, 1, 1, 2}); left > 0; --left)
    insert(Pick(random, {kBlankVolume, kReplaceDirectory, kLoseInstance}));
  for (int left = Pick(random, {0, 0, 0, 0, 0, 1, 1, 2}); left > 0; --left) insert(kRecoverFromBehind);
  if (random.Below(8) == 0) insert(kLoseMajority);
  for (Event& event : plan.events) event.after = PickMillis(random, {0, 5, 100, 250, 250, 1000, 1000, 4000});
  return plan;
}

void AddStoredState(Plan* plan) {
  using enum EventKind;
  if (plan->seed % 6 != 1 && plan->seed % 6 != 3) return;  // the first kind is under strain too
  Xoshiro random(plan->seed * 0x9e3779b97f4a7c15 + 10);
  plan->has_databases = random.Below(3) != 0;
  const uint64_t families = 1 + random.Below(3);  // one bit for each
  plan->damages_replicas = (families & 1) != 0;
  const auto insert = [&](uint64_t count, std::initializer_list<EventKind> kinds) {
    for (; count > 0; --count) InsertEvent(Pick(random, kinds), 1, random, plan);
  };
  const EventKind of_state = plan->has_databases ? kRemoveFile : kFlipBit;
  if (plan->damages_replicas)
    insert(1 + random.Below(2), {kFlipBit, kFlipBit, kFlipSnapshot, kRemoveSnapshot, of_state, of_state});
  if ((families & 2) == 0) return;
  insert(2, {kBackUpTopic});
  insert(Pick(random, {1u, 1u, 2u}), {kRestoreTopic});
}

Plan DrawMessagesPlan(uint64_t seed) {
  using enum EventKind;
  Plan plan = DrawRaftPlan(seed);
  Xoshiro random(seed * 0x9e3779b97f4a7c15 + 12);
  plan.has_messages = true;
  plan.has_databases = random.Below(3) == 0;
  for (Event& event : plan.events) {
    for (const EventKind loss : {kBlankVolume, kReplaceDirectory, kLoseInstance, kLoseMajority, kRecoverFromBehind}) {
      if (event.kind == loss) event.kind = kCrash;
    }
  }
  if (random.Below(3) != 0) return plan;
  for (const EventKind kind : {kBackUpTopic, kRestoreTopic}) InsertEvent(kind, 1, random, &plan);
  return plan;
}

Plan DrawOperatorPlan(uint64_t seed) {
  using enum EventKind;
  Xoshiro random(seed * 0x9e3779b97f4a7c15 + 50);
  Plan plan = DrawRaftPlan(seed);
  plan.has_operator = true;
  plan.options.replace_absent_replicas_after = PickMillis(random, {2000, 600'000, 600'000});
  plan.events.resize(2 + random.Below(2));
  for (Event& event : plan.events) {
    const EventKind outage = Pick(random, {kCrash, kPause, kIsolate, kSlowDisk});
    event.kind = Pick(random, {kGracefulStop, kBlankVolume, kReplaceDirectory, kReassign, outage});
  }
  return plan;
}

void UseDefaults(Plan* plan) {
  const NodeOptions defaults;
  plan->has_defaults = true;
  plan->options.properties.erase("quorate.quorum.founding");
  plan->options.founding = defaults.founding;
  plan->founding_needs_all = true;
  plan->options.properties.erase("quorate.data.flush");
  plan->options.broker.flush = defaults.broker.flush;
}

void AddShards(Plan* plan) {
  using enum EventKind;
  Xoshiro random(plan->seed * 0x9e3779b97f4a7c15 + 6);
  plan->shards = true;
  for (int left = Pick(random, {0, 1, 1, 2}); left > 0; --left) {
    const int node = 1 + static_cast<int>(random.Below(static_cast<uint64_t>(plan->brokers())));
    InsertEvent(Pick(random, {kLoseShardLogs, kLoseShardLogs, kBlankShardVolumes, kShortenShardLogs, kMoveToLostLog}),
                node, random, plan);
  }
}

void AddShareGroup(Plan* plan) {
  Xoshiro random(plan->seed * 0x9e3779b97f4a7c15 + 4);
  plan->shares = true;
  ApplySettings({{"share.coordinator.state.topic.num.partitions", "1"},
                 {"share.coordinator.state.topic.replication.factor", absl::StrCat(plan->brokers())},
                 {"share.coordinator.state.topic.min.isr", absl::StrCat(std::min(plan->brokers(), 2))},
                 {"share.coordinator.write.timeout.ms", Pick(random, {"300", "1500", "5000"})},
                 {"group.share.record.lock.duration.ms", Pick(random, {"1000", "1000", "5000"})},
                 {"group.share.delivery.count.limit", Pick(random, {"2", "5", "10", "10"})},
                 {"group.share.partition.max.record.locks", Pick(random, {"100", "2000"})}},
                &plan->options);
}

void AddDirectoryMoves(Plan* plan) {
  using enum EventKind;
  Xoshiro random(plan->seed * 0x9e3779b97f4a7c15 + 5);
  plan->moves = true;
  plan->data_directories = std::max(plan->data_directories, 2);
  for (uint64_t left = 2 + random.Below(4); left > 0; --left) {
    const int node = 1 + static_cast<int>(random.Below(static_cast<uint64_t>(plan->brokers())));
    InsertEvent(Pick(random, {kMoveReplicas, kInterruptMove, kInterruptMove}), node, random, plan);
  }
}

void FitSettingsToEvents(Plan* plan) {
  const bool leaps = HasEvent(*plan, EventKind::kClockLeap);
  if (leaps) ApplySettings({{"log.retention.check.interval.ms", "500"}}, &plan->options);
  if (leaps && plan->nodes() == 1) {
    // A single node trusts its clock. The ledger doesn't model expiry, so producers and commits must outlast the leaps.
    const std::string longest = absl::StrCat(INT32_MAX);
    ApplySettings({{"producer.id.expiration.ms", longest},
                   {"transactional.id.expiration.ms", longest},
                   {"offsets.retention.minutes", longest}},
                  &plan->options);
  }
  if (HasEvent(*plan, EventKind::kRecycle)) {
    // Only direct I/O recycles segments, and only while the readers are served from memory.
    ApplySettings({{"log.retention.check.interval.ms", "500"},
                   {"quorate.data.flush", "journal"},
                   {"quorate.data.direct.bytes", "1"},
                   {"quorate.data.direct.io", "true"},
                   {"quorate.data.tail.bytes", "16777216"}},
                  &plan->options);
  }
}

Plan DrawBasicPlan(uint64_t seed) {
  Xoshiro random(seed);
  Plan plan;
  plan.seed = seed;
  plan.shape = random.Below(10) == 0 ? Shape::kSingle : Pick(random, {Shape::kCombined, Shape::kDedicated});
  plan.options = OptionsFor(plan.brokers());
  ApplySettings(DrawBrokerSettings(random), &plan.options);
  plan.latency = absl::Microseconds(Pick(random, {50, 500, 3000}));

  std::vector<EventKind> kinds = {EventKind::kStart, EventKind::kHeal};
  for (uint64_t left = 2 + random.Below(7); left > 0; --left) {
    kinds.push_back(static_cast<EventKind>(random.Below(kEventKinds)));
  }
  const auto draw = [&](EventKind kind, int nodes) {
    Event event;
    event.kind = kind;
    event.node = 1 + static_cast<int>(random.Below(static_cast<uint64_t>(nodes)));
    event.choice = random.Next();
    event.after = PickMillis(random, {0, 5, 50, 300, 300, 1000, 1000, 4000});
    return event;
  };
  for (uint64_t left = 4 + random.Below(14); left > 0; --left) {
    plan.events.push_back(draw(kinds[random.Below(kinds.size())], plan.nodes()));
  }
  plan.lasting_fault = draw(Pick(random, {EventKind::kCrash, EventKind::kPowerLoss, EventKind::kGracefulStop,
                                          EventKind::kPause, EventKind::kIsolate, EventKind::kRejectingLinks,
                                          EventKind::kFullDisk, EventKind::kHungDisk, EventKind::kFailingDisk}),
                            plan.brokers());
  plan.calms_down = random.Below(8) == 0;
  plan.transactions = random.Below(4) == 0;
  return plan;
}

std::string Describe(const Event& event) { return absl::StrCat(NameOf(event.kind), "(", event.node, ")"); }

std::string Describe(const Plan& plan) {
  if (const std::optional<Distance>& far = plan.distance; far.has_value()) {
    static constexpr std::array<absl::string_view, 4> kSlow = {"none", "data-disk", "metadata-disk", "state-machine"};
    return absl::StrCat("round-trip=", absl::FormatDuration(far->round_trip), " bytes/s=", far->bytes_per_second,
                        " wide=", far->wide_node, " handshakes=", far->handshakes,
                        " slow=", kSlow[static_cast<size_t>(far->slowness)]);
  }
  static constexpr std::array<absl::string_view, 4> kShapes = {"single", "combined", "dedicated", "members"};
  static constexpr std::array<absl::string_view, 3> kSetups = {"", " auto-join", " static"};
  std::string text = absl::StrCat(
      kShapes[static_cast<size_t>(plan.shape)], plan.has_defaults ? " defaults" : "", plan.syncs() ? "" : " flush=none",
      plan.transactions ? " transactions" : "", plan.shards ? " shards" : "", plan.shares ? " shares" : "",
      plan.moves ? " moves" : "", plan.hosted ? " hosted" : "", plan.has_databases ? " databases" : "",
      plan.has_timers ? " timers" : "", kSetups[static_cast<size_t>(plan.voter_setup)],
      plan.founding_needs_all ? " founding=all" : "", plan.supervised ? " supervised" : "",
      " directories=", plan.data_directories, " session=", absl::FormatDuration(plan.options.broker_session_timeout),
      " lag=", absl::FormatDuration(plan.options.broker.replica_lag_time_max), ":");
  for (const Event& event : plan.events) absl::StrAppend(&text, " ", Describe(event));
  return plan.workers || plan.raft ? text : absl::StrCat(text, "; lasting ", Describe(plan.lasting_fault));
}

}  // namespace quorate::cluster_simulator
