#include "simulator/cluster/disasters.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/quorum_recovery.h"
#include "simulator/cluster/health.h"

namespace quorate::cluster_simulator {

namespace {
constexpr int kOperatorAttempts = 60;
constexpr absl::Duration kOperatorPause = absl::Milliseconds(500);
}  // namespace

void Disasters::LoseMajority(Machine& survivor, Random& random) {
  Report& report = cluster_->report();
  const bool is_silent = random.Below(2) == 0;
  if (is_silent)
    events_->Apply({Pick(random, {EventKind::kCrash, EventKind::kPowerLoss, EventKind::kIsolate}), survivor.id()});
  if (random.Below(2) == 0) MakeHistory(random);
  StopClients();
  const std::vector<Machine*> lost = AllBut(survivor);
  for (Machine* machine : lost) machine->Kill();
  cluster_->RunFor(absl::Seconds(2));  // a survivor that leads resigns
  const Offset survivors_end = survivor.metadata_log().log_end;
  for (Machine* machine : lost) WipeForeign(*machine, random);
  for (Machine* machine : lost) machine->Start().IgnoreError();
  if (is_silent) cluster_->RunFor(absl::Seconds(Pick(random, {1, 8, 20})));
  RunInConflict();
  std::vector<Machine*> rejoining;
  for (Machine* machine : lost) {
    if (machine->metadata_log().committed_end == Offset(0)) continue;
    report.Count("voters of second histories");
    if (!is_silent || cluster_->plan().founding_needs_all) {
      report.Violate("one-history", absl::StrCat("the blank node ", machine->id(), " commits, and doesn't wait"));
    }
    if (random.Below(2) == 0) rejoining.push_back(machine);
  }
  if (survivor.metadata_log().log_end > survivors_end) {
    report.Violate("one-history", absl::StrCat("the log of node ", survivor.id(), " has grown without its majority"));
  }
  StopAll(random);
  for (Machine* machine : lost) {
    // A volume that has only waited may stay as it is.
    const bool stays = machine->metadata_log().log_end == Offset(0) && random.Below(2) == 0;
    if (!stays && std::ranges::count(rejoining, machine) == 0) WipeForeign(*machine, random);
    machine->metadata_log() = {};
  }
  Recover(survivor, rejoining, random);
}

void Disasters::LoseController(Machine& controller, Random& random) {
  StopClients();
  controller.Kill();
  const Machine::Backup old_volume = controller.BackUp();
  WipeForeign(controller, random);
  RunInConflict();
  controller.Kill();
  controller.Restore(old_volume);
  cluster_->RunFor(absl::Milliseconds(100));
  events_->Supervise();
  for (const auto& machine : cluster_->machines()) machine->set_in_conflict(false);
  workload_->set_traffic(true);
}

void Disasters::RecoverFromBehind(Machine& voter, Random& random) {
  voter.Kill();
  for (uint64_t left = 1 + random.Below(3); left > 0; --left) MakeHistory(random);
  StopAll(random);
  Recover(voter, AllBut(voter), random);
}

void Disasters::RestoreBackups(Random& random) {
  std::map<int, Machine::Backup> backups;
  for (Machine* machine : events_->Shuffled(random)) {
    if (random.Below(2) == 0) events_->Apply({EventKind::kGracefulStop, machine->id()});
    Machine::Backup backup = machine->BackUp();
    for (const RecordId id : backup.disk.copies.records()) {
      if (!ledger_->IsCommittedOn(id, machine->id())) backup.disk.copies.Forget(id);
    }
    backups.emplace(machine->id(), std::move(backup));
    machine->Start().IgnoreError();
    if (random.Below(4) != 0) MakeHistory(random);
  }
  for (int left = Pick(random, {1, 1, 1, 2}); left > 0 && !cluster_->report().failed(); --left) {
    StopAll(random);
    for (const auto& [id, backup] : backups) cluster_->At(id).Restore(backup);
    for (const auto& machine : cluster_->machines()) ledger_->OnDataDestroyed(*machine);
    cluster_->report().Count("clusters restored");
    if (Machine* best = BestVoter()) Recover(*best, AllBut(*best), random);
  }
}

void Disasters::MakeHistory(Random& random) {
  using enum EventKind;
  const int broker = cluster_->AnyBroker();
  const EventKind kind = Pick(random, {kCrash, kGracefulStop, kGracefulStop, kElectPreferred, kRecreateTopic,
                                       kRetention, kSnapshot, kDeleteRecords, kReassign});
  cluster_->RunFor(absl::Milliseconds(500));
  if (cluster_->At(broker).node() == nullptr) return;
  events_->Apply({kind, broker, random.Next()});
  cluster_->At(broker).Start().IgnoreError();
  for (Workload::Clients& clients : workload_->clients()) clients.producer.Restart();
  cluster_->RunFor(absl::Milliseconds(Pick(random, {300, 1000, 3000})));
}

void Disasters::StopClients() {
  workload_->set_traffic(false);
  for (Workload::Clients& clients : workload_->clients()) {
    clients.producer.Restart();
    clients.consumer.Rewind();
  }
}

void Disasters::StopAll(Random& random) {
  const EventKind kind = Pick(random, {EventKind::kCrash, EventKind::kCrash, EventKind::kGracefulStop});
  for (Machine* machine : events_->Shuffled(random)) events_->Apply({kind, machine->id()});
  for (const auto& machine : cluster_->machines()) machine->set_in_conflict(false);
  StopClients();
  cluster_->RunFor(absl::Seconds(5));  // the requests in flight end
}

void Disasters::WipeForeign(Machine& machine, Random& random) {
  const bool keep_directory_id = random.Below(2) == 0;
  machine.ReplaceMetadataDisk(keep_directory_id);
  machine.metadata_log().is_foreign = true;
  if (!machine.is_broker()) return;
  machine.ReplaceDisk(keep_directory_id);
  ledger_->OnDataDestroyed(machine);
}

void Disasters::RunInConflict() {
  for (const auto& machine : cluster_->machines()) machine->set_in_conflict(true);
  events_->Heal();
  for (int round = 0; round < 3; ++round) {
    events_->Supervise();
    cluster_->RunFor(absl::Seconds(3));
  }
  if (IsCalledHealthy(*cluster_)) {
    cluster_->report().Violate("healthy", "the cluster is called healthy, although most voters have lost its history");
  }
}

Machine* Disasters::BestVoter() {
  std::map<LogPosition, Machine*> voters;
  for (const auto& machine : cluster_->machines()) {
    if (!machine->is_controller()) continue;
    const absl::StatusOr<StoredQuorum> stored = InspectQuorumDirectory(machine->MetadataStorage());
    if (!Succeeds(*machine, stored.status())) return nullptr;
    voters[stored->log_end] = machine.get();
  }
  return voters.rbegin()->second;
}

void Disasters::Recover(Machine& chosen, const std::vector<Machine*>& rejoining, Random& random) {
  if (cluster_->report().failed()) return;
  if (random.Below(4) == 0) volumes_->DamageCovered(chosen, random);
  const absl::StatusOr<Epoch> epoch = FormNewQuorum(chosen.MetadataStorage(), random);
  if (!Succeeds(chosen, epoch.status())) return;
  cluster_->report().Trace(absl::StrCat("node ", chosen.id(), " forms a quorum in epoch ", epoch->value()));
  cluster_->report().Count("quorums recovered");
  for (Machine* machine : rejoining) {
    cluster_->report().Trace(absl::StrCat("node ", machine->id(), " rejoins"));
    if (!Succeeds(*machine, RejoinQuorum(machine->MetadataStorage(), *epoch).status())) return;
    machine->metadata_log() = {};
  }
  cluster_->BeginHistory(*epoch);
  ledger_->OnRecovery();
  // A node that refuses its damaged journal or catalog needs a new data disk, as its message says.
  if (!chosen.Start().ok() && chosen.IsDamaged("")) events_->Apply({EventKind::kReplaceDisk, chosen.id()});
  if (!cluster_->Await([&] { return !cluster_->awaits_history(); }, absl::Seconds(10))) {
    return cluster_->report().Violate("recovers", "the recovered node commits nothing");
  }
  workload_->set_traffic(true);
  events_->StartAll(random);
  if (random.Below(3) == 0)
    events_->Apply({Pick(random, {EventKind::kCrash, EventKind::kPowerLoss}), cluster_->AnyBroker()});
  AddVoters();
  cluster_->RunFor(absl::Seconds(Pick(random, {1, 1, 3, 12})));
  Confirm();
}

void Disasters::AddVoters() {
  for (int attempt = 0; attempt < kOperatorAttempts; ++attempt) {
    events_->Supervise();
    cluster_->RunFor(kOperatorPause);
    if (volumes_->MissingVoter().empty()) return;
    if (cluster_->plan().voter_setup != VoterSetup::kInitialControllers) continue;  // the nodes join by themselves
    for (const auto& machine : cluster_->machines()) {
      if (!machine->is_controller() || machine->node() == nullptr) continue;
      const QuorumDescription quorum = machine->node()->DescribeQuorum();
      if (quorum.is_voter) continue;
      machine->node()->AddController({quorum.self, {ControllerEndpointOf(machine->id())}, 0, 1},
                                     {.timeout = kOperatorPause}, [](const absl::Status&) {});
    }
  }
  cluster_->report().Violate("recovers", volumes_->MissingVoter());
}

void Disasters::Confirm() {
  // A cluster that never asks for the confirmation is left to the other properties.
  if (cluster_->image().has_unconfirmed_recovery() && IsCalledHealthy(*cluster_)) {
    cluster_->report().Violate("healthy", "the cluster is called healthy before its recovery is confirmed");
  }
  ledger_->OnConfirming();
  for (int attempt = 0; attempt < kOperatorAttempts; ++attempt) {
    if (!cluster_->image().has_unconfirmed_recovery()) return;
    events_->Supervise();
    Admin(cluster_, ledger_).ConfirmRecovery();
    cluster_->RunFor(kOperatorPause);
  }
  cluster_->report().Violate("recovers", "the recovery can't be confirmed");
}

std::vector<Machine*> Disasters::AllBut(const Machine& machine) {
  std::vector<Machine*> others;
  for (const auto& other : cluster_->machines()) {
    if (other.get() != &machine) others.push_back(other.get());
  }
  return others;
}

bool Disasters::Succeeds(const Machine& machine, const absl::Status& step) {
  if (!step.ok()) cluster_->report().Violate("recovers", absl::StrCat("node ", machine.id(), ": ", step.message()));
  return step.ok();
}

}  // namespace quorate::cluster_simulator
