#include "simulator/cluster/events.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "simulator/cluster/settings.h"

namespace quorate::cluster_simulator {

namespace {
constexpr char kChangingTopic[] = "changing";
constexpr const char* kThrottledSides[] = {"leader", "follower"};
}  // namespace

void Events::CreateTopics() {
  Xoshiro random(cluster_->plan().seed + 1);
  const Plan& plan = cluster_->plan();
  admin_.CreateTopic(kPermanentTopic, 2, plan.has_defaults ? kUnnamedFactor : static_cast<int16_t>(plan.brokers()),
                     random);
  CreateTopic(kChangingTopic, random);
}

void Events::CreateTopic(const std::string& name, Random& random) {
  const auto replicas = static_cast<int16_t>(std::min(cluster_->plan().brokers(), Pick(random, {1, 2, 3, 3})));
  admin_.CreateTopic(name, Pick(random, {1, 2}), cluster_->plan().has_defaults ? kUnnamedFactor : replicas, random);
}

void Events::Apply(const Event& event) {
  cluster_->report().Trace("EVENT " + Describe(event));
  Xoshiro random(event.choice);
  Machine& machine = cluster_->At(event.node);
  const int other = event.node % cluster_->plan().nodes() + 1;
  switch (event.kind) {
    case EventKind::kCrash:
      return machine.Kill();
    case EventKind::kPowerLoss:
      return CutPower(machine);
    case EventKind::kGracefulStop:
      return StopGracefully(machine);
    case EventKind::kStart:
      return machine.Start().IgnoreError();
    case EventKind::kRestartAll:
      for (Machine* each : Shuffled(random)) StopGracefully(*each);
      return StartAll(random);
    case EventKind::kPowerLossAll:
      for (Machine* each : Shuffled(random)) CutPower(*each);
      return StartAll(random);
    case EventKind::kIsolate:
      return SetLinks(event.node, Link::kDropping, Link::kDropping);
    case EventKind::kCutLink:
      if (other == event.node) return;
      cluster_->network().SetLink(other, event.node, Link::kDropping);
      return cluster_->network().SetLink(event.node, other, Link::kDropping);
    case EventKind::kOneWayLink:
      if (other != event.node) cluster_->network().SetLink(event.node, other, Link::kDropping);
      return;
    case EventKind::kRejectingLinks:
      return random.Below(2) == 0 ? SetLinks(event.node, Link::kRejecting, Link::kUp)
                                  : SetLinks(event.node, Link::kUp, Link::kRejecting);
    case EventKind::kPause:
      return machine.Pause();
    case EventKind::kClockJump: {
      const absl::Duration offset = absl::Seconds(Pick(random, {-1800, -5, 5, 1800}));
      ledger_->AllowClockLead(offset);
      return machine.SetClockOffset(offset);
    }
    case EventKind::kClockLeap:
      if (leaper_ == nullptr) leaper_ = &machine;
      return LeapClock(*leaper_, random);
    case EventKind::kStallRequests:
      cluster_->network().StallRequests(absl::Seconds(10), random.Next());
      return cluster_->RunFor(absl::Seconds(Pick(random, {0, 3, 8})));
    case EventKind::kSwapAddresses:
      return SwapAddresses(machine, cluster_->At(other), random);
    case EventKind::kRecycle:
      return RecycleSegments(random);
    case EventKind::kRecreateTopic:
      admin_.DeleteTopic(kChangingTopic);
      return CreateTopic(kChangingTopic, random);
    case EventKind::kDeleteTopic:
      return admin_.DeleteTopic(kChangingTopic);
    case EventKind::kSnapshot:
      return machine.TakeSnapshot();
    case EventKind::kStalePolicy:
      return RestartFromStalePolicy(random);
    case EventKind::kExtremeSettings:
      return RestartWithExtremeSettings(machine, random);
    case EventKind::kIdle:
      workload_->set_traffic(false);
      cluster_->RunFor(absl::Seconds(Pick(random, {3, 12, 40})));
      return workload_->set_traffic(true);
    case EventKind::kHeal:
      return Heal();
    case EventKind::kReassign:
    case EventKind::kCancelReassignment:
    case EventKind::kThrottle:
      return ApplyToReassignments(event.kind, random);
    case EventKind::kMinIsr:
    case EventKind::kRetention:
    case EventKind::kCompaction:
    case EventKind::kAllowUnclean:
    case EventKind::kElectUnclean:
    case EventKind::kElectPreferred:
    case EventKind::kDeleteRecords: {
      std::vector<PartitionHistory*> partitions = ledger_->LivePartitions();
      std::erase_if(partitions, [](const PartitionHistory* partition) { return !IsOrdinaryTopic(partition->topic); });
      if (!partitions.empty()) ApplyToPartition(event.kind, partitions[random.Below(partitions.size())], random);
      return;
    }
    default:
      // The remaining events are disk faults. They hit only a broker's data directory.
      return ApplyToBroker(event.kind, machine.is_broker() ? machine : cluster_->At(1), random);
  }
}

void Events::ApplyToBroker(EventKind kind, Machine& broker, Random& random) {
  const auto one_or_all = [&]() -> std::optional<size_t> {
    if (random.Below(3) == 0) return std::nullopt;
    return random.Below(broker.directories());
  };
  switch (kind) {
    case EventKind::kAddDirectory:
      StopGracefully(broker);
      broker.Heal();
      broker.AddDirectory();
      return broker.Start().IgnoreError();
    case EventKind::kReplaceDirectory: {
      random.Below(2) == 0 ? broker.Kill() : StopGracefully(broker);
      const size_t index = random.Below(broker.directories());
      broker.ReplaceDirectory(index, random.Below(2) == 0);
      ledger_->OnDataDestroyed(broker);
      return broker.Start().IgnoreError();
    }
    case EventKind::kForgetWrites:
      return ForgetWrites(broker, random);
    case EventKind::kReplaceDisk:
    case EventKind::kReformatDisk:
      ReplaceDisk(broker, kind == EventKind::kReformatDisk);
      return broker.Start().IgnoreError();
    case EventKind::kStopAllReplaceDisk:
      for (Machine* each : Shuffled(random)) StopGracefully(*each);
      ReplaceDisk(broker, random.Below(2) == 0);
      return StartAll(random);
    case EventKind::kFullDisk:
      return broker.FillDisk(one_or_all());
    case EventKind::kSlowDisk:
      return broker.SlowDisk(absl::Milliseconds(Pick(random, {20, 200, 1000})));
    case EventKind::kHungDisk:
      return broker.HangDisk();
    case EventKind::kFailingDisk:
      broker.FailDisk(one_or_all());
      if (!cluster_->plan().syncs()) ledger_->OnDataDestroyed(broker);
      return;
    case EventKind::kFlipBit:
      if (cluster_->plan().brokers() > 1 && random.Below(4) == 0) return DamageLastReplica(broker, random);
      return Damage(kind, broker, random);
    default:
      return Damage(kind, broker, random);
  }
}

void Events::ApplyToPartition(EventKind kind, PartitionHistory* partition, Random& random) {
  const std::string& topic = partition->topic;
  switch (kind) {
    case EventKind::kMinIsr:
      return admin_.Configure(
          topic, {{"min.insync.replicas", absl::StrCat(1 + random.Below(static_cast<uint64_t>(partition->replicas)))}});
    case EventKind::kRetention:
      if (partition->retention != Retention())
        return admin_.Configure(topic, {{"retention.ms", "-1"}, {"retention.bytes", "-1"}});
      return admin_.Configure(topic, {{Pick(random, {"retention.bytes", "retention.ms", "retention.ms"}),
                                       absl::StrCat(DrawNumber(random, 0, INT64_MAX))}});
    case EventKind::kCompaction:
      return admin_.Configure(
          topic, {{"cleanup.policy", partition->compaction ? "delete" : Pick(random, {"compact", "compact,delete"})}});
    case EventKind::kAllowUnclean:
      return admin_.Configure(topic, {{"unclean.leader.election.enable", "true"}});
    case EventKind::kDeleteRecords:
      if (partition->by_offset.empty()) return;
      // Sometimes delete all records. The partition must then remember its producers, although their batches are gone.
      if (random.Below(3) == 0) {
        admin_.DeleteRecords(partition, partition->by_offset.rbegin()->first + 1);
        return;
      }
      admin_.DeleteRecords(
          partition,
          static_cast<int64_t>(random.Below(static_cast<uint64_t>(partition->by_offset.rbegin()->first) + 2)));
      return;
    default:
      return admin_.Elect(partition, kind == EventKind::kElectUnclean);
  }
}

void Events::ApplyToReassignments(EventKind kind, Random& random) {
  const std::vector<PartitionHistory*> partitions = ledger_->LivePartitions();
  if (partitions.empty()) return;
  if (kind == EventKind::kThrottle) {
    const std::string prefix = absl::StrCat(kThrottledSides[random.Below(2)], ".replication.throttled.");
    admin_.ConfigureBrokers(prefix + "rate", Pick(random, {"0", "2000", "50000"}));
    for (const char* topic : {kPermanentTopic, kChangingTopic}) admin_.Configure(topic, {{prefix + "replicas", "*"}});
    return;
  }
  if (kind == EventKind::kCancelReassignment) {
    for (const PartitionHistory* partition : partitions) {
      const std::optional<PartitionInfo> info = cluster_->Find(partition->id);
      if (!info.has_value() || (info->adding_replicas.empty() && info->removing_replicas.empty())) continue;
      cluster_->report().Count("cancellations requested");
      admin_.Reassign(*partition, std::nullopt);
    }
    return;
  }
  // Reassign one partition up to three times in a row. A partition that starts on all three brokers can then gain a
  // replica too: for example, it moves from brokers {1, 2, 3} to {1}, and then to {1, 2}.
  const PartitionHistory& partition = *partitions[random.Below(partitions.size())];
  for (uint64_t steps = 1 + random.Below(3); steps > 0; --steps) {
    std::vector<int32_t> target;
    for (const Machine* machine : Shuffled(random)) {
      if (machine->is_broker()) target.push_back(machine->id());
    }
    target.resize(1 + random.Below(target.size()));
    admin_.Reassign(partition, std::move(target));
    if (steps > 1) cluster_->RunFor(absl::Milliseconds(Pick(random, {0, 0, 300, 300, 13000})));
  }
}

void Events::EndThrottles() {
  constexpr int kAttemptsMax = 30;
  for (const char* key : {"leader.replication.throttled.rate", "follower.replication.throttled.rate", kMoveThrottle}) {
    for (int attempt = 0; attempt < kAttemptsMax && cluster_->image().ClusterConfigs().contains(key); ++attempt) {
      Supervise();
      admin_.ConfigureBrokers(key, std::nullopt);
      cluster_->RunFor(absl::Seconds(1));
    }
  }
}

void Events::RestartFromStalePolicy(Random& random) {
  admin_.Configure(kPermanentTopic, {random.Below(2) == 0 ? Admin::Setting("retention.ms", "1")
                                                          : Admin::Setting("cleanup.policy", "compact")});
  cluster_->RunFor(absl::Milliseconds(100));
  for (const auto& machine : cluster_->machines()) machine->TakeSnapshot();
  cluster_->RunFor(absl::Milliseconds(100));
  admin_.Configure(kPermanentTopic, {{"retention.ms", "-1"}, {"cleanup.policy", "delete"}});
  // Retention and compaction work only on segments. So run for long enough that the nodes move new records from their
  // journals (write-ahead logs) into segments.
  cluster_->RunFor(absl::Seconds(14));
  for (Machine* each : Shuffled(random)) each->Kill();
  Shuffled(random).front()->Start().IgnoreError();
  cluster_->RunFor(absl::Seconds(3));
  StartAll(random);
}

void Events::RestartWithExtremeSettings(Machine& machine, Random& random) {
  const config::Values settings = DrawExtremeSettings(random);
  for (Machine* each : random.Below(2) == 0 ? Shuffled(random) : std::vector<Machine*>{&machine}) {
    StopGracefully(*each);
    each->SetExtremeSettings(settings);
    each->Start().IgnoreError();
  }
}

void Events::DamageLastReplica(Machine& last, Random& random) {
  cluster_->report().Count("last replicas damaged");
  Machine& stale = cluster_->At(last.id() % cluster_->plan().brokers() + 1);
  Machine& intact = cluster_->At(stale.id() % cluster_->plan().brokers() + 1);
  StopGracefully(stale);
  cluster_->RunFor(absl::Seconds(3));
  workload_->set_traffic(false);
  cluster_->RunFor(absl::Seconds(22));  // waits until the records have moved from the write-ahead log into segments
  workload_->set_traffic(true);
  StopGracefully(intact);
  const std::string directory = absl::StrCat(kPermanentTopic, "-0");
  const std::string path = last.disk().PathOf(directory);
  if (const std::vector<std::string> segments = last.disk().SegmentsIn(path); !path.empty() && !segments.empty()) {
    last.disk().FlipBit(segments.back(), directory, random.Next());
    ledger_->OnDataDestroyed(last, directory);
  }
  stale.Start().IgnoreError();
  cluster_->RunFor(absl::Seconds(2));
}

void Events::Damage(EventKind kind, Machine& broker, Random& random) {
  // Usually damage a partition's own files. One bit flip in four hits a file that all partitions share: the journal
  // (write-ahead log) or the catalog (manifest of segments).
  const bool shared = kind == EventKind::kFlipBit && random.Below(4) == 0;
  std::vector<std::pair<std::string, std::string>> candidates;  // pairs of partition directory and file path
  for (std::string& path : broker.disk().FilesBelow("")) {
    const std::string relative = path.substr(path.find('/', 1) + 1);
    if (shared && IsSharedFile(path)) candidates.emplace_back("", path);
    for (const PartitionHistory* partition : ledger_->LivePartitions()) {
      if (!shared && absl::StartsWith(relative, partition->name + "/")) candidates.emplace_back(partition->name, path);
    }
  }
  if (random.Below(2) == 0 && !shared) {
    std::erase_if(candidates, [](const auto& candidate) { return !absl::EndsWith(candidate.second, ".log"); });
  }
  if (candidates.empty()) return;
  const auto& [directory, path] = candidates[random.Below(candidates.size())];
  cluster_->report().Trace(absl::StrCat("damage on node ", broker.id(), " at ", path));
  cluster_->report().Count("files damaged");
  if (kind == EventKind::kFlipBit) {
    broker.disk().FlipBit(path, directory, random.Next());
  } else if (kind == EventKind::kRemoveFile) {
    broker.disk().RemoveFile(path, directory);
  } else {
    broker.disk().RemovePartition(directory);
  }
  ledger_->OnDataDestroyed(broker, directory);
}

void Events::SwapAddresses(Machine& one, Machine& other, Random& random) {
  for (Machine* machine : {&one, &other}) random.Below(2) == 0 ? machine->Kill() : StopGracefully(*machine);
  cluster_->network().SwapAddresses(one.id(), other.id(), absl::Seconds(Pick(random, {1, 3, 8})));
  for (Machine* machine : {&one, &other}) machine->Start().IgnoreError();
  cluster_->RunFor(absl::Seconds(1));
}

void Events::LeapClock(Machine& machine, Random& random) {
  admin_.Configure(kPermanentTopic, {{"retention.ms", "604800000"}});
  const absl::Duration leap = absl::Hours(24) * Pick(random, {-8, 2, 8, 8});
  // A single node has no other clock to compare with.
  if (cluster_->plan().nodes() == 1) ledger_->AllowClockLead(leap + absl::Hours(1));
  machine.SetClockLeap(leap);
  cluster_->scheduler().After(absl::Seconds(Pick(random, {1, 3, 12})), [&machine] { machine.SetClockLeap({}); });
  cluster_->RunFor(absl::Seconds(1));
}

void Events::RecycleSegments(Random& random) {
  admin_.Configure(kPermanentTopic, {{"segment.ms", "700"}, {"retention.ms", Pick(random, {"500", "2000"})}});
  cluster_->RunFor(absl::Seconds(6));
}

void Events::ForgetWrites(Machine& broker, Random& random) {
  const Machine::Backup earlier = broker.BackUp();
  cluster_->RunFor(absl::Milliseconds(Pick(random, {50, 200, 500})));
  for (Machine* each : Shuffled(random)) CutPower(*each);
  broker.RollBackRecords(earlier);
  if (!cluster_->plan().syncs()) broker.copies().ForgetRecords();
  ledger_->OnDataDestroyed(broker);
  cluster_->report().Count("disks rolled back");
  broker.Start().IgnoreError();
  for (Machine* each : Shuffled(random)) {
    each->Start().IgnoreError();
    cluster_->RunFor(absl::Milliseconds(Pick(random, {0, 2000, 6000})));
  }
}

void Events::StopGracefully(Machine& machine) {
  if (machine.node() == nullptr) return;
  machine.Drain();
  cluster_->Await([&] { return machine.drained(); }, absl::Seconds(4));
  machine.Exit();
}

void Events::CutPower(Machine& machine) {
  machine.CutPower();
  if (!cluster_->plan().syncs()) ledger_->OnDataDestroyed(machine);
}

void Events::ReplaceDisk(Machine& broker, bool keep_directory_id) {
  broker.Kill();
  broker.ReplaceDisk(keep_directory_id);
  ledger_->OnDataDestroyed(broker);
}

std::vector<Machine*> Events::Shuffled(Random& random) {
  std::vector<Machine*> order;
  for (const auto& machine : cluster_->machines()) {
    order.push_back(machine.get());
    std::swap(order.back(), order[random.Below(order.size())]);
  }
  return order;
}

void Events::StartAll(Random& random) {
  for (Machine* machine : Shuffled(random)) {
    machine->Start().IgnoreError();
    cluster_->RunFor(absl::Milliseconds(Pick(random, {0, 100, 2000})));
  }
}

void Events::SetLinks(int node, Link out, Link in) {
  for (int other = 1; other <= cluster_->plan().nodes(); ++other) {
    if (other == node) continue;
    cluster_->network().SetLink(node, other, out);
    cluster_->network().SetLink(other, node, in);
  }
}

void Events::Heal() {
  cluster_->network().HealLinks();
  for (const auto& machine : cluster_->machines()) machine->Heal();
  cluster_->EndExtremeSettings();
  Supervise();
}

void Events::Supervise() {
  for (const auto& machine : cluster_->machines()) {
    if (machine->halted() || machine->needs_restart()) machine->Kill();
    if (machine->Start().ok() || !machine->IsDamaged("")) continue;
    cluster_->report().Count("disks replaced after a refused start");
    ReplaceDisk(*machine, false);
    machine->Start().IgnoreError();
  }
}

}  // namespace quorate::cluster_simulator
