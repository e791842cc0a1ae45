#include "simulator/cluster/directory_moves.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/journal/file_names.h"
#include "simulator/cluster/group_member.h"
#include "wire/messages/partition_admin.h"

namespace quorate::cluster_simulator {

namespace {

// A move of a short log makes fewer file operations than this, from its first mark to the removal of its last.
constexpr uint64_t kFileCallsOfMove = 100;

size_t DirectoryOfReplica(Machine& broker, const PartitionHistory& partition) {
  return DataDirectoryOf(broker.disk().PathOf(partition.name)).value_or(0);
}

}  // namespace

void DirectoryMoves::Apply(EventKind kind, Machine& broker, Random& random) {
  std::vector<PartitionHistory*> partitions = ledger_->LivePartitions();
  std::erase_if(partitions, [&](const PartitionHistory* one) {
    return std::ranges::count(one->brokers, NodeId(broker.id())) == 0;
  });
  if (partitions.empty() || broker.directories() < 2) return;
  const PartitionHistory& chosen = *partitions[random.Below(partitions.size())];
  if (kind == EventKind::kInterruptMove) return Interrupt(broker, Request(broker, chosen, random), random);
  switch (random.Below(6)) {
    case 0:
      admin_.ConfigureBrokers(kMoveThrottle, Pick(random, {"0", "2000", "50000"}));
      break;
    case 1:
      admin_.ConfigureBrokers(kMoveThrottle, std::nullopt);
      break;
    default:
      break;
  }
  // The later requests cancel the chosen partition's move, redirect it, or bring the partition back.
  for (const PartitionHistory* partition : partitions) Request(broker, *partition, random);
  for (uint64_t left = random.Below(4); left > 0; --left) {
    cluster_->RunFor(absl::Milliseconds(Pick(random, {2, 10, 50, 300})));
    Send(broker, chosen, random.Below(broker.directories()));
  }
}

DirectoryMoves::Move DirectoryMoves::Request(Machine& broker, const PartitionHistory& partition, Random& random) {
  Move move{DirectoryOfReplica(broker, partition)};
  move.target = (move.source + 1 + random.Below(broker.directories() - 1)) % broker.directories();
  Send(broker, partition, move.target);
  return move;
}

// Doesn't wait for the response, because the move might be over by then.
void DirectoryMoves::Send(const Machine& broker, const PartitionHistory& partition, size_t target) {
  cluster_->report().Trace(
      absl::StrCat("node ", broker.id(), " is asked to move ", partition.name, " to ", kDataPaths[target]));
  wire::AlterReplicaLogDirsRequest request;
  request.dirs = {{kDataPaths[target], {{partition.topic, {partition.id.partition}}}}};
  cluster_->Send<wire::AlterReplicaLogDirsResponse>(broker.id(), request, 2, absl::Seconds(3),
                                                    [](const wire::AlterReplicaLogDirsResponse* /*response*/) {});
}

void DirectoryMoves::Interrupt(Machine& broker, Move move, Random& random) {
  enum class Fault : uint8_t { kCrash, kPowerLoss, kFailingDisk, kFullDisk, kHungDisk };
  using enum Fault;
  const Fault fault =
      Pick(random, {kCrash, kCrash, kPowerLoss, kPowerLoss, kPowerLoss, kFailingDisk, kFullDisk, kHungDisk});
  const size_t directory = Pick(random, {move.source, move.target});
  const std::string first_file(random.Below(4) == 0 ? journal::kMoveDraftName : ".incoming");
  broker.ArmTrap({first_file, 1 + random.Below(kFileCallsOfMove), /*freezes=*/fault == kCrash || fault == kPowerLoss});
  // A node whose disk has frozen must not run on for long.
  const Instant end = cluster_->scheduler().Now() + absl::Milliseconds(300);
  while (!broker.disk().has_trapped() && cluster_->scheduler().Now() < end && !cluster_->report().failed())
    cluster_->RunFor(absl::Microseconds(100));
  if (broker.disk().has_trapped()) cluster_->report().Count("moves interrupted");
  broker.disk().DisarmTrap();

  const bool syncs = cluster_->plan().syncs();
  if (fault == kFullDisk) return broker.FillDisk(directory);
  if (fault == kHungDisk) return broker.HangDisk();
  if (fault == kCrash) broker.Kill();
  if (fault == kPowerLoss) broker.CutPower();
  const uint64_t sequel = random.Below(6);
  if (fault == kFailingDisk || sequel == 0) {
    broker.FailDisk(directory);
  } else if (sequel == 1) {
    broker.ReplaceDirectory(directory, random.Below(2) == 0);
  }
  if ((!syncs && (fault != kCrash || sequel == 0)) || (fault != kFailingDisk && sequel == 1))
    ledger_->OnDataDestroyed(broker);
  broker.Start().IgnoreError();
}

std::string DirectoryMoves::Finish() {
  const std::vector<PartitionHistory*> partitions = ledger_->LivePartitions();
  const auto first = std::ranges::find(partitions, absl::StrCat(kPermanentTopic, "-0"), &PartitionHistory::name);
  std::string problem;
  for (const auto& machine : cluster_->machines()) {
    if (!machine->is_broker() || machine->directories() < 2) continue;
    for (size_t directory = 0; directory < machine->directories(); ++directory) {
      for (const std::string& name : machine->disk().List(kDataPaths[directory]).value_or(std::vector<std::string>())) {
        if (absl::StartsWith(name, journal::kMovePrefix))
          problem = absl::StrCat("node ", machine->id(), " still has ", kDataPaths[directory], "/", name);
      }
    }
    if (first == partitions.end() || machine->IsDamaged((*first)->name) ||
        std::ranges::count((*first)->brokers, NodeId(machine->id())) == 0) {
      continue;
    }
    // A log without records may have no directory. The search finds the first one, so the source must be gone, too.
    const std::string path = machine->disk().PathOf((*first)->name);
    const size_t last = machine->directories() - 1;
    if (path.empty() || DataDirectoryOf(path) == last) continue;
    Send(*machine, **first, last);
    problem = absl::StrCat("node ", machine->id(), " still has ", path);
  }
  if (!problem.empty()) cluster_->RunFor(absl::Milliseconds(500));
  return problem;
}

}  // namespace quorate::cluster_simulator
