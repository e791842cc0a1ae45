#include "simulator/cluster/simulation.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/invariant.h"
#include "cluster/reports/broker_probes.h"
#include "simulator/cluster/defaults.h"
#include "simulator/cluster/directory_moves.h"
#include "simulator/cluster/disasters.h"
#include "simulator/cluster/empty_partitions.h"
#include "simulator/cluster/events.h"
#include "simulator/cluster/far_cluster.h"
#include "simulator/cluster/fencing.h"
#include "simulator/cluster/fleet_checks.h"
#include "simulator/cluster/health.h"
#include "simulator/cluster/hosted_consumers.h"
#include "simulator/cluster/message_events.h"
#include "simulator/cluster/operator.h"
#include "simulator/cluster/repairs.h"
#include "simulator/cluster/shard_topics.h"
#include "simulator/cluster/store_events.h"
#include "wire/errors.h"

namespace quorate::cluster_simulator {

namespace {

// The time that the cluster gets to recover. It is longer than any timeout that a plan can configure.
constexpr absl::Duration kRecoveryLimit = absl::Seconds(75);
// A failover may take this much longer than the failure-detection timeout. The margin covers a controller election, a
// leader election and a client retry.
constexpr absl::Duration kFailoverMargin = absl::Seconds(2);
// The adaptive failure-detection timeout shrinks while the cluster is idle. Within kCalmTime it halves six times.
constexpr absl::Duration kCalmTime = absl::Seconds(30);

Report* current_report = nullptr;  // global, because the hook passed to SetInvariantHook can't capture state

class Simulation {
 public:
  Simulation(const Plan& plan, const RunOptions& options)
      : cluster_(plan, options),
        ledger_(&cluster_),
        workload_(&cluster_, &ledger_),
        events_(&cluster_, &ledger_, &workload_),
        volumes_(&cluster_, &ledger_, &events_),
        disasters_(&cluster_, &ledger_, &workload_, &events_, &volumes_),
        shards_(&cluster_, &ledger_, &events_),
        moves_(&cluster_, &ledger_),
        hosted_(&cluster_),
        defaults_(&cluster_, &ledger_),
        empty_(&cluster_, &ledger_),
        report_(cluster_.report()) {}
  ~Simulation() { cluster_.Stop(); }

  Verdict Run() {
    current_report = &report_;
    cluster_.plan().workers ? RunWorkers() : RunBrokers();
    current_report = nullptr;
    report_.Count("requests delivered late", cluster_.network().late_requests());
    report_.Count("connections to the wrong node", cluster_.network().wrong_connections());
    for (const auto& machine : cluster_.machines())
      report_.Count("segments recycled", machine->disk().recycled_segments());
    report_.Count("tasks", cluster_.scheduler().tasks_run());
    report_.Count("virtual seconds", static_cast<uint64_t>(cluster_.scheduler().Now().nanos() / 1'000'000'000));
    return report_.verdict();
  }

 private:
  void RunBrokers() {
    RunPhases({&Simulation::Begin, &Simulation::RunEvents, &Simulation::Recover, &Simulation::CheckShards,
               &Simulation::CheckShares, &Simulation::CheckMoves, &Simulation::CheckHosted});
    if (cluster_.plan().ends_after_recovery) return;
    RunPhases({&Simulation::CheckVolumes, &Simulation::CheckProgress, &Simulation::CheckLastingFault,
               &Simulation::CheckDeleteRecords, &Simulation::ReadEveryReplica, &Simulation::CheckOfflineCause});
  }

  void RunWorkers() {
    const bool has_kafka = cluster_.plan().has_kafka_clients;
    Fleet fleet(&cluster_, &ledger_, &events_);
    if (has_kafka) Begin();
    AwaitOwners(cluster_, fleet);
    for (const Event& event : cluster_.plan().events) {
      if (report_.failed()) return;
      report_.Count(absl::StrCat("event ", NameOf(event.kind)));
      fleet.Apply(event);
      cluster_.RunFor(event.after);
    }
    fleet.Heal();
    if (has_kafka) RunPhases({&Simulation::Recover, &Simulation::CheckProgress});
    Admin(&cluster_, &ledger_).ConfirmLossyElections();
    if (!report_.failed()) CheckFleet(cluster_, fleet);
  }

  void RunPhases(std::initializer_list<void (Simulation::*)()> phases) {
    for (const auto phase : phases) {
      if (!report_.failed()) (this->*phase)();
    }
  }

  // Runs the cluster until `problem` returns an empty string. Reports a violation of `property` if `limit` passes
  // first.
  bool Require(const std::string& property, absl::Duration limit, absl::FunctionRef<std::string()> problem) {
    std::string last;
    const bool holds = cluster_.Await(
        [&] {
          if (faulty_node_ == 0) events_.Supervise();
          empty_.GiveUpLostRecords();
          last = problem();
          return last.empty();
        },
        limit);
    if (!holds) report_.Violate(property, absl::StrCat(last, " after ", absl::FormatDuration(limit)));
    return holds;
  }

  void Begin() {
    report_.Trace("SETTINGS " + absl::StrJoin(cluster_.plan().options.properties, " ", absl::PairFormatter("=")));
    Require("rejoins", kRecoveryLimit, [this] { return MissingReplica(); });
    const bool checks_defaults = cluster_.plan().has_defaults && cluster_.plan().brokers() > 1;
    if (checks_defaults) defaults_.CheckHandOvers([this] { EndFaults(); });
    events_.CreateTopics();
    shards_.Create();
    if (cluster_.plan().shares) workload_.shares().Start();
    if (cluster_.plan().hosted) hosted_.Start();
    workload_.set_traffic(true);
    cluster_.RunFor(absl::Seconds(1.5));
    if (checks_defaults && cluster_.plan().seed % 3 == 0) defaults_.BeginGrowth();
    if (cluster_.plan().transactions) {
      workload_.transactions().Start();
      cluster_.RunFor(absl::Seconds(1));
    }
    if (cluster_.plan().seed % 2 == 1 || !cluster_.plan().has_kafka_clients) return;
    // Most disk faults target segments, so the records should be in segments first. A node moves records there from its
    // journal (the write-ahead log) after ten seconds.
    workload_.set_traffic(false);
    cluster_.RunFor(absl::Seconds(12));
    workload_.set_traffic(true);
  }

  void RunEvents() {
    for (const Event& event : cluster_.plan().events) {
      if (report_.failed()) return;
      report_.Count(absl::StrCat("event ", NameOf(event.kind)));
      shards_.Accompany(event);
      Apply(event);
      cluster_.RunFor(event.after);
    }
  }

  void Apply(const Event& event) {
    if (event.kind == EventKind::kForgetWrites) return ForgetWrites(event);
    if (event.kind < EventKind::kMoveReplicas) return events_.Apply(event);
    report_.Trace("EVENT " + Describe(event));
    Xoshiro random(event.choice);
    Machine& machine = cluster_.At(event.node);
    switch (event.kind) {
      case EventKind::kMoveReplicas:
      case EventKind::kInterruptMove:
        return moves_.Apply(event.kind, machine.is_broker() ? machine : cluster_.At(1), random);
      case EventKind::kShortenShardLogs:
      case EventKind::kLoseShardLogs:
      case EventKind::kBlankShardVolumes:
      case EventKind::kMoveToLostLog:
        return LoseShardLogs(event.kind, machine.is_broker() ? machine : cluster_.At(1), random);
      case EventKind::kBlankVolume:
        volumes_.Blank(machine, random);
        return;
      case EventKind::kBlankAndRestart:
        return volumes_.BlankAndRestart(machine, random);
      case EventKind::kFlipMetadata:
      case EventKind::kFlipSnapshot:
      case EventKind::kRemoveSnapshot:
        return volumes_.Damage(event.kind, machine, random);
      default:
        return ApplyDisaster(event.kind, machine.is_controller() ? machine : *cluster_.machines().back(), random);
    }
  }

  // Only another member of the ISR can expose a disk that has lied, so this fault comes alone.
  void ForgetWrites(const Event& event) {
    if (cluster_.has_damage()) return;
    EndFaults();
    CheckShards();
    events_.Apply(event);
    EndFaults();
  }

  // Nothing exposes a loss that restarts hide on all replicas. So earlier losses heal first, and a loss of two at once.
  void LoseShardLogs(EventKind kind, Machine& broker, Random& random) {
    events_.Heal();
    CheckShards();
    if (kind == EventKind::kBlankShardVolumes) return shards_.BlankVolumesBeside(broker, random);
    if (kind == EventKind::kShortenShardLogs) {
      shards_.ShortenLogsBeside(broker, random);
    } else if (kind == EventKind::kMoveToLostLog) {
      shards_.MoveToLostLogs(broker, random);
    } else {
      const bool hits_two = random.Below(3) == 0;
      shards_.LoseLogs(broker, hits_two, random);
      if (!hits_two) return;
    }
    events_.Heal();
    CheckShards();
  }

  void ApplyDisaster(EventKind kind, Machine& voter, Random& random) {
    events_.Heal();
    cluster_.RunFor(absl::Seconds(1));
    if (!RequireWholeQuorum()) return;
    const Shape shape = cluster_.plan().shape;
    if (kind == EventKind::kRecoverFromBehind) return disasters_.RecoverFromBehind(voter, random);
    if (kind == EventKind::kRestoreBackups || shape == Shape::kSingle) return disasters_.RestoreBackups(random);
    if (shape == Shape::kDedicated) return disasters_.LoseController(voter, random);
    disasters_.LoseMajority(voter, random);
  }

  bool RequireWholeQuorum() {
    const auto unrepaired = [this] {
      std::string problem = volumes_.UnrepairedVolume();
      if (!problem.empty()) cluster_.RunFor(absl::Seconds(1));  // reading the disks at every step is too slow
      return problem;
    };
    if (!Require("rejoins", kRecoveryLimit, [this] { return volumes_.MissingVoter(); })) return false;
    if (!Require("repairs", kRecoveryLimit, unrepaired)) return false;
    volumes_.OnWhole();
    return true;
  }

  void CheckVolumes() {
    if (!cluster_.plan().hits_metadata || !RequireWholeQuorum()) return;
    Admin(&cluster_, &ledger_).ConfirmLossyElections();
    CheckHealthyCluster(cluster_, ledger_, workload_, kRecoveryLimit);
  }

  // Ends all faults and stops the traffic. Every replica must then return to its ISR, even though no client writes.
  void Recover() {
    report_.Trace("PHASE recover");
    workload_.transactions().Stop();
    workload_.set_traffic(false);
    for (Workload::Clients& clients : workload_.clients()) clients.producer.Abandon();
    faulty_node_ = 0;
    EndFaults();
  }

  void EndFaults() {
    events_.Heal();
    // Wait first, because the metadata may still show the state from before the last fault.
    cluster_.RunFor(absl::Seconds(1));
    cluster_.network().DropAbandonedRequests();
    events_.EndThrottles();
    Require("rejoins", kRecoveryLimit, [this] { return MissingReplica(); });
  }

  std::string MissingReplica() {
    for (const auto& machine : cluster_.machines()) {
      if (machine->is_broker() && !cluster_.IsActive(*machine)) {
        return absl::StrCat("broker ", machine->id(), " is fenced");
      }
    }
    for (const PartitionHistory* partition : ledger_.LivePartitions()) {
      const std::optional<PartitionInfo> info = cluster_.Find(partition->id);
      if (!info.has_value() || MayBeStuck(*partition)) continue;
      if (info->leader == kNoNode) return partition->name + " has no leader";
      for (const NodeId replica : info->replicas) {
        if (!info->InIsr(replica)) return absl::StrCat(partition->name, " lacks node ", replica.value(), " in its ISR");
      }
      if (!info->adding_replicas.empty() || !info->removing_replicas.empty())
        return partition->name + " is still being reassigned";
      if (defaults_.MustGrow(*partition, *info)) return partition->name + " hasn't grown with the cluster";
    }
    return "";
  }

  // Whether the partition is allowed to stay unavailable. That is the case when the only copy of a record is damaged,
  // because an operator must then decide how to continue.
  bool MayBeStuck(const PartitionHistory& partition) {
    return !ledger_.HasIntactReplica(partition) || partition.lacks_whole_copy;
  }

  bool MustBeWritable(const PartitionHistory& partition) {
    const std::optional<PartitionInfo> info = cluster_.Find(partition.id);
    if (!info.has_value() || MayBeStuck(partition)) return false;
    const auto healthy = std::count_if(info->replicas.begin(), info->replicas.end(), [&](NodeId replica) {
      return replica.value() != faulty_node_ &&
             (faulty_node_ == 0 || !cluster_.At(replica.value()).IsDamaged(partition.name));
    });
    return healthy >= std::min(partition.min_isr, partition.replicas);
  }

  // Whether the controller has made the faulty node the partition's leader. That can happen with kRejectingLinks:
  // 1. The node can't reach the controller, but still responds to liveness probes.
  // 2. The controller elects the node, and the node never learns of its election.
  // 3. The partition stays unavailable until the node's session expires.
  bool WasGivenToFaultyNode(const PartitionHistory& partition) {
    const PartitionId& id = partition.id;
    const std::optional<PartitionInfo> before = image_before_fault_->FindPartition(id.topic, id.partition);
    const std::optional<PartitionInfo> now = cluster_.Find(id);
    return cluster_.plan().lasting_fault.kind == EventKind::kRejectingLinks && before.has_value() && now.has_value() &&
           now->leader.value() == faulty_node_ && now->leader_epoch != before->leader_epoch;
  }

  // Describes a write that should have completed, or returns "". `early_failover_only` limits the check to partitions
  // that can fail over before the leader's session expires. Such a failover needs two ISR members besides the leader,
  // so the partition must have at least three replicas.
  std::string PendingWrite(bool early_failover_only) {
    for (Workload::Clients& clients : workload_.clients()) {
      const PartitionHistory& partition = *clients.partition;
      if (!clients.producer.busy() || !MustBeWritable(partition)) continue;
      if (early_failover_only && (partition.replicas < 3 || WasGivenToFaultyNode(partition))) continue;
      return absl::StrCat(partition.name, " still fails a write with error ", clients.producer.last_error());
    }
    return "";
  }

  void WriteEverywhere() {
    for (Workload::Clients& clients : workload_.clients()) {
      if (MustBeWritable(*clients.partition)) clients.producer.Produce();
    }
  }

  void CheckShards() {
    if (!cluster_.plan().shards) return;
    report_.Trace("PHASE shards");
    shards_.ExpectWrites();
    Require("shards-serve", kRecoveryLimit, [this] {
      workload_.WorkOnShards();
      return shards_.MissingService();
    });
    cluster_.shards().NoteRepairs(cluster_.image());
  }

  void CheckShares() {
    if (!cluster_.plan().shares) return;
    report_.Trace("PHASE shares");
    std::vector<PartitionHistory*> readable;
    for (PartitionHistory* partition : ledger_.LivePartitions()) {
      const bool is_needed = partition->topic == kShareStateTopic || partition->topic == kOffsetsTopic;
      if (is_needed && !MustBeWritable(*partition)) return;
      if (IsOrdinaryTopic(partition->topic) && MustBeReadable(*partition)) readable.push_back(partition);
    }
    report_.Count("share checks");
    Require("shares-deliver", kRecoveryLimit, [&] { return workload_.shares().Finish(readable); });
  }

  void CheckMoves() {
    if (!cluster_.plan().moves) return;
    report_.Trace("PHASE moves");
    if (Require("moves-end", kRecoveryLimit, [this] { return moves_.Finish(); })) ReadEverything();
  }

  void CheckHosted() {
    if (!cluster_.plan().hosted) return;
    report_.Trace("PHASE hosted");
    for (const PartitionHistory* partition : ledger_.LivePartitions()) {
      if (partition->topic == kOffsetsTopic && !MustBeWritable(*partition)) return;
    }
    report_.Count("checks of hosted consumers");
    Require("no-orphans", kRecoveryLimit, [this] { return hosted_.FindOrphan(); });
  }

  void CheckProgress() {
    report_.Trace("PHASE progress");
    ReadEverything();
    WriteEverywhere();
    Require("writable", kRecoveryLimit, [this] { return PendingWrite(false); });
    for (const PartitionHistory* partition : ledger_.LivePartitions()) {
      if (partition->topic == kOffsetsTopic && MayBeStuck(*partition)) return;
    }
    GroupMember& member = workload_.members().front();
    Require("group-commits", kRecoveryLimit, [&, before = member.commits()] {
      if (member.commits() > before) return std::string();
      member.Poll();
      return absl::StrCat("the group's commits still fail with error ", member.last_error());
    });
  }

  void CheckLastingFault() {
    // This check assumes a single fault. Skip it if a disk is damaged, because the damage may not be detected yet.
    if (cluster_.plan().brokers() == 1 || cluster_.has_damage()) return CheckIdleWork();
    report_.Trace("PHASE lasting fault");
    if (cluster_.plan().calms_down) cluster_.RunFor(kCalmTime);
    if (!Require("rejoins", kRecoveryLimit, [this] { return MissingReplica(); })) return;
    const Event& fault = cluster_.plan().lasting_fault;
    report_.Count(absl::StrCat("lasting ", NameOf(fault.kind)));
    faulty_node_ = fault.node;
    image_before_fault_ = cluster_.At(fault.node).node()->image();
    events_.Apply(fault);
    WriteEverywhere();
    // Followers that can't reach their leader normally trigger a failover (docs/internals/failure-detection.md). But if
    // replica.lag.time.max.ms is short, the leader removes those followers from the ISR first, as in Kafka. No failover
    // happens in that case, so skip the failover check.
    const bool has_short_lag = cluster_.plan().options.broker.replica_lag_time_max <= absl::Seconds(5);
    if (!has_short_lag || fault.kind != EventKind::kRejectingLinks) {
      const partition::SilenceBounds bounds = node::SilenceBoundsOf(cluster_.plan().options);
      const absl::Duration timeout = cluster_.plan().calms_down ? bounds.min : bounds.max;
      Require("fails-over", timeout + kFailoverMargin, [this] { return PendingWrite(true); });
    }
    // Writes may have to wait for replica.lag.time.max.ms twice:
    // 1. A follower hangs, and too few other replicas exist to report it to the controller as unreachable. The follower
    //    stays in the ISR and blocks writes.
    // 2. Just before the timeout would remove that follower from the ISR, the controller elects it leader. Writes then
    //    wait a second time.
    const absl::Duration limit = kRecoveryLimit + 2 * cluster_.plan().options.broker.replica_lag_time_max;
    Require("writable", limit, [this] { return PendingWrite(false); });
    // Give the broker time to notice a full disk. Then write to every partition, even where a write may fail.
    cluster_.RunFor(absl::Milliseconds(300));
    for (Workload::Clients& clients : workload_.clients()) clients.producer.Produce();
    Require("writable", limit, [this] { return PendingWrite(false); });
    CheckIdleWork();
    CheckShutdownsHaveEnded(cluster_);
    Recover();
  }

  void CheckIdleWork() {
    struct Meter {
      const char* name;
      uint64_t per_second_max;
      uint64_t value;
    };
    const auto read = [this] {
      uint64_t lines = 0;
      uint64_t writes = 0;
      for (const auto& machine : cluster_.machines()) {
        lines += machine->log_lines();
        writes += machine->disk().writes();
      }
      return std::vector<Meter>{
          {"requests", 300, cluster_.network().calls_between_nodes()},
          {"metadata records", 20, static_cast<uint64_t>(cluster_.image().provenance().end.value())},
          {"log lines", 40, lines},
          {"disk writes", 150, writes}};
    };
    constexpr uint64_t kSeconds = 3;
    for (Workload::Clients& clients : workload_.clients()) clients.producer.Abandon();
    cluster_.RunFor(absl::Seconds(1));
    // Pass if the work in any one period is within the limits. A healthy idle node may exceed a limit while it moves
    // earlier records from its write-ahead log into segments, which it does ten seconds after their arrival. So the
    // last period begins later than that. A node in a busy loop exceeds a limit in every period.
    std::string excess;
    for (int period = 0; period < 5; ++period) {
      const std::vector<Meter> before = read();
      cluster_.RunFor(absl::Seconds(kSeconds));
      const std::vector<Meter> after = read();
      excess.clear();
      for (size_t i = 0; i < after.size(); ++i) {
        const uint64_t rate = (after[i].value - before[i].value) / kSeconds;
        if (rate > after[i].per_second_max) excess = absl::StrCat(rate, " ", after[i].name, " per idle second");
      }
      if (excess.empty()) return;
    }
    report_.Violate("bounded-work", excess);
  }

  void CheckDeleteRecords() {
    report_.Trace("PHASE delete records");
    Admin admin(&cluster_, &ledger_);
    for (PartitionHistory* partition : ledger_.LivePartitions()) {
      if (partition->topic != kPermanentTopic || partition->compaction || MayBeStuck(*partition)) continue;
      const int64_t below = partition->log_start + 1;
      if (below >= ledger_.RequiredEnd(*partition)) continue;
      // Retry, because the leader may change during an attempt.
      for (int attempt = 0; attempt < 3; ++attempt) {
        if (admin.DeleteRecords(partition, below) != wire::kRequestTimedOut) return;
      }
      return report_.Violate("requests-end", "DeleteRecords times out on the healthy partition " + partition->name);
    }
  }

  void ReadEverything() {
    // Copy the pointers, because the workload may add clients for new partitions while this function runs.
    std::vector<Workload::Clients*> readers;
    for (Workload::Clients& clients : workload_.clients()) readers.push_back(&clients);
    for (Workload::Clients* clients : readers) clients->consumer.Rewind();
    const auto unread = [&](bool need_records) {
      std::string problem;
      for (Workload::Clients* clients : readers) {
        const PartitionHistory& partition = *clients->partition;
        ConsumerClient& consumer = clients->consumer;
        if (!MustBeReadable(partition)) continue;
        const int64_t end = need_records ? ledger_.RequiredEnd(partition) : 0;
        if (consumer.at_end() && consumer.position() >= end) continue;
        consumer.Poll();
        problem = absl::StrCat(partition.name, " is readable only up to offset ", consumer.position(), " of ",
                               ledger_.RequiredEnd(partition), ", with error ", consumer.last_error());
      }
      return problem;
    };
    // A new leader's high watermark may lag for a while, so wait for the last records before reporting them as lost.
    if (Require("readable", kRecoveryLimit, [&] { return unread(false); })) {
      Require("durable", kRecoveryLimit, [&] { return unread(true); });
    }
    CheckTransactions();
  }

  // The transactional producers have been killed by this time, so the coordinator must end their open transactions.
  void CheckTransactions() {
    TransactionLoops& loops = workload_.transactions();
    if (!cluster_.plan().transactions || report_.failed()) return;
    for (const PartitionHistory* partition : ledger_.LivePartitions()) {
      const bool is_needed = !IsOrdinaryTopic(partition->topic) && partition->topic != kShareStateTopic;
      if (is_needed && !MustBeReadable(*partition)) return;
    }
    report_.Count("transaction checks");
    const auto holds = [&](const std::string& property, std::string (TransactionLoops::*problem)()) {
      return Require(property, kRecoveryLimit, [&] { return loops.HasExcusedLoop() ? "" : (loops.*problem)(); });
    };
    if (!holds("transactions-end", &TransactionLoops::OpenTransaction)) return;
    loops.Rewind();
    if (loops.may_hang() && !cluster_.Await([&] { return loops.UnstableOffset().empty(); }, absl::Seconds(10))) return;
    if (holds("stable-advances", &TransactionLoops::UnstableOffset))
      holds("atomic", &TransactionLoops::PartialTransaction);
  }

  bool MustBeReadable(const PartitionHistory& partition) {
    const std::optional<PartitionInfo> info = cluster_.Find(partition.id);
    if (!info.has_value() || MayBeStuck(partition)) return false;
    return std::any_of(info->replicas.begin(), info->replicas.end(), [&](NodeId replica) {
      const Machine& machine = cluster_.At(replica.value());
      return !machine.drained() && !machine.IsDamaged(partition.name) && (faulty_node_ == 0 || info->InIsr(replica));
    });
  }

  // Begins a controlled shutdown on one broker after another. Each shutdown turns followers into leaders, and the new
  // leaders must serve the same records.
  void ReadEveryReplica() {
    CheckRepairs(cluster_, workload_, kRecoveryLimit);
    CheckOneWitness(cluster_);
    report_.Trace("PHASE read every replica");
    ReadEverything();
    const int brokers = cluster_.plan().brokers();
    cluster_.RunFor(absl::Seconds(1));  // followers learn the high watermark
    for (int step = 1; step < brokers && !report_.failed(); ++step) {
      Machine& machine = cluster_.At((cluster_.plan().lasting_fault.node + step) % brokers + 1);
      faulty_node_ = machine.id();
      report_.Trace(absl::StrCat("node ", machine.id(), " is drained"));
      machine.Drain();
      Require("requests-end", kRecoveryLimit,
              [&] { return machine.drained() ? "" : "a controlled shutdown is still running"; });
      ReadEverything();
    }
  }

  // Checks that a log line names the cause when a partition is offline:
  // 1. ReadEveryReplica has left only one broker (`last`) active. This broker now does a controlled shutdown too.
  // 2. The broker that shut down first (`first`) restarts. It may have missed writes, so it can't prove that its logs
  //    are complete, and partitions may stay without a leader.
  void CheckOfflineCause() {
    const int brokers = cluster_.plan().brokers();
    if (brokers == 1) return;
    report_.Trace("PHASE offline cause");
    Machine& last = cluster_.At(cluster_.plan().lasting_fault.node % brokers + 1);
    Machine& first = cluster_.At(last.id() % brokers + 1);
    if (last.has_damage() || first.has_damage()) return;
    const uint64_t logged_before = report_.CountOf(kOfflineCausesLogged);
    last.Drain();
    Require("requests-end", kRecoveryLimit,
            [&] { return last.drained() ? "" : "a controlled shutdown is still running"; });
    first.Exit();
    first.Start().IgnoreError();
    Require("names-cause", kRecoveryLimit, [&] {
      for (const PartitionHistory* partition : ledger_.LivePartitions()) {
        const std::optional<PartitionInfo> info = cluster_.Find(partition->id);
        if (partition->replicas < brokers || !info.has_value() || info->leader != kNoNode) continue;
        if (report_.CountOf(kOfflineCausesLogged) == logged_before)
          return partition->name + " is offline, and no log line names the cause,";
      }
      return std::string();
    });
  }

  Cluster cluster_;
  Ledger ledger_;
  Workload workload_;
  Events events_;
  VolumeFaults volumes_;
  Disasters disasters_;
  ShardTopics shards_;
  DirectoryMoves moves_;
  HostedConsumers hosted_;
  Defaults defaults_;
  EmptyPartitions empty_;
  Report& report_;
  MetadataImagePtr image_before_fault_;  // the faulty node's metadata just before its fault began
  // The id of the node that CheckLastingFault keeps faulty, or that ReadEveryReplica shut down last. 0 means no node.
  // Require() restarts halted nodes only while this field is 0.
  int faulty_node_ = 0;
};

}  // namespace

Verdict Simulate(const Plan& plan, const RunOptions& options) {
  SetInvariantHook([](const char* text) {
    if (current_report != nullptr) current_report->Violate("invariant", text);
  });
  if (!plan.distance.has_value() && !plan.raft) return Simulation(plan, options).Run();
  Cluster cluster(plan, options);
  current_report = &cluster.report();
  if (plan.has_operator) {
    RunOperator(cluster);
  } else if (plan.has_messages) {
    RunMessages(cluster);
  } else {
    plan.raft ? RunStore(cluster) : RunFarCluster(cluster);
  }
  current_report = nullptr;
  return cluster.report().verdict();
}

Plan Shrink(Plan plan, const RunOptions& options, const std::string& property) {
  for (size_t i = plan.events.size(); i-- > 0;) {
    Plan smaller = plan;
    smaller.events.erase(smaller.events.begin() + static_cast<ptrdiff_t>(i));
    if (Simulate(smaller, options).property == property) plan = std::move(smaller);
  }
  return plan;
}

}  // namespace quorate::cluster_simulator
