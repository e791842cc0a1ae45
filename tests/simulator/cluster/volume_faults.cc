#include "simulator/cluster/volume_faults.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "simulator/cluster/health.h"

namespace quorate::cluster_simulator {

namespace {

// Whether the piece is a copy that the node can rely on. A segment may begin with frames that the log has trimmed.
bool IsCommittedCopy(Machine& machine, const MetadataPiece& piece) {
  const MetadataWatch::State& log = machine.metadata_log();
  return piece.to <= log.committed_end && (piece.is_snapshot || piece.from >= log.log_start);
}

std::vector<MetadataPiece> CopiesOn(Machine& machine) {
  std::vector<MetadataPiece> pieces = IntactPieces(machine.disk(), machine.metadata_path());
  std::erase_if(pieces, [&](const MetadataPiece& piece) { return !IsCommittedCopy(machine, piece); });
  return pieces;
}

}  // namespace

std::vector<MetadataPiece> VolumeFaults::CopiesOnOtherVoters(const Machine& machine) {
  std::erase_if(blank_, [this](int id) { return IsReady(cluster_->At(id)); });
  std::vector<MetadataPiece> pieces;
  for (const auto& other : cluster_->machines()) {
    if (other.get() == &machine || !other->is_controller() || blank_.contains(other->id())) continue;
    for (MetadataPiece& piece : CopiesOn(*other)) pieces.push_back(std::move(piece));
  }
  return pieces;
}

bool VolumeFaults::Blank(Machine& machine, Random& random) {
  if (machine.is_controller()) {
    if (cluster_->plan().voters() == 1) return false;
    for (const int id : blank_) {
      if (id != machine.id() && !cluster_->Await([&] { return IsReady(cluster_->At(id)); }, absl::Seconds(3))) {
        return false;
      }
    }
    if (ReachOf(CopiesOnOtherVoters(machine)) < damaged_end_) return false;
    blank_ = {machine.id()};
    cluster_->report().Count("voters wiped");
  }
  machine.Kill();
  const bool keep_directory_id = random.Below(2) == 0;
  if (machine.is_controller()) machine.ReplaceMetadataDisk(keep_directory_id);
  if (!machine.is_controller() || random.Below(4) != 0) {
    machine.ReplaceDisk(keep_directory_id);
    ledger_->OnDataDestroyed(machine);
  }
  machine.Start().IgnoreError();
  return true;
}

void VolumeFaults::BlankAndRestart(Machine& machine, Random& random) {
  Machine& lagging = cluster_->At(machine.id() % cluster_->plan().brokers() + 1);
  lagging.Kill();
  for (const EventKind kind : {EventKind::kSnapshot, EventKind::kSnapshot, EventKind::kRecreateTopic}) {
    cluster_->RunFor(absl::Milliseconds(600));
    if (random.Below(3) != 0) events_->Apply({kind, lagging.id() % cluster_->plan().brokers() + 1, random.Next()});
  }
  if (!Blank(machine, random)) return;
  // A catch-up takes only milliseconds, so it needs finer steps than Cluster::Await takes.
  for (int step = 0; step < 2000 && machine.metadata_log().log_end == Offset(0); ++step) {
    cluster_->RunFor(absl::Microseconds(250));
  }
  cluster_->RunFor(absl::Microseconds(Pick(random, {0, 100, 400, 2000})));
  for (const auto& each : cluster_->machines()) {
    events_->Apply({Pick(random, {EventKind::kCrash, EventKind::kPowerLoss}), each->id()});
  }
  machine.Start().IgnoreError();
  lagging.Start().IgnoreError();
  cluster_->RunFor(absl::Seconds(Pick(random, {1, 3, 8})));
  events_->StartAll(random);
}

void VolumeFaults::Damage(EventKind kind, Machine& machine, Random& random) {
  for (uint64_t left = random.Below(3); left > 0; --left) {
    machine.TakeSnapshot();
    cluster_->RunFor(absl::Milliseconds(600));
  }
  const bool restarts = machine.node() != nullptr && random.Below(2) == 0;
  if (restarts) events_->Apply({Pick(random, {EventKind::kCrash, EventKind::kGracefulStop}), machine.id()});
  DamagePiece(kind, machine, CopiesOnOtherVoters(machine), random);
  if (restarts) machine.Start().IgnoreError();
}

void VolumeFaults::DamageCovered(Machine& machine, Random& random) {
  DamagePiece(Pick(random, {EventKind::kFlipMetadata, EventKind::kFlipSnapshot}), machine, {}, random);
}

void VolumeFaults::DamagePiece(EventKind kind, Machine& machine, const std::vector<MetadataPiece>& elsewhere,
                               Random& random) {
  std::vector<MetadataPiece> targets = IntactPieces(machine.disk(), machine.metadata_path());
  std::erase_if(targets,
                [&](const MetadataPiece& piece) { return piece.is_snapshot == (kind == EventKind::kFlipMetadata); });
  for (int attempt = 0; attempt < 4 && !targets.empty(); ++attempt) {
    // Prefer the newest pieces, because a snapshot seldom covers them.
    const size_t among = std::min(targets.size(), Pick<size_t>(random, {2, 10, SIZE_MAX}));
    const MetadataPiece& target = targets[targets.size() - 1 - random.Below(among)];
    std::vector<MetadataPiece> rest = CopiesOn(machine);
    std::erase(rest, target);
    rest.insert(rest.end(), elsewhere.begin(), elsewhere.end());
    if (ReachOf(std::move(rest)) < target.to) continue;
    const uint64_t bit = random.Below(target.bytes * 8);
    cluster_->report().Trace(absl::StrCat("damage on node ", machine.id(), " at ", target.path, ", offsets ",
                                          target.from.value(), " to ", target.to.value(), ", byte ", bit / 8));
    cluster_->report().Count(target.is_snapshot ? "metadata snapshots damaged" : "metadata batches damaged");
    if (machine.is_controller()) damaged_end_ = std::max(damaged_end_, target.to);
    if (target.is_snapshot) machine.OnSnapshotDamaged(target.path, target.to);
    if (!target.is_snapshot) machine.metadata_log().damaged_batches[target.to] = target.from;
    if (kind == EventKind::kRemoveSnapshot) return machine.disk().RemoveTree(target.path);
    return machine.disk().FlipBitAt(target.path, target.position * 8 + bit);
  }
}

std::string VolumeFaults::MissingVoter() {
  for (const auto& machine : cluster_->machines()) {
    if (!machine->is_controller()) continue;
    const QuorumDescription quorum =
        machine->node() == nullptr ? QuorumDescription() : machine->node()->DescribeQuorum();
    if (!quorum.is_voter || quorum.leader == kNoNode || quorum.committed_voters.has_value() ||
        std::ssize(quorum.voters) != cluster_->plan().voters() || quorum.high_watermark <= Offset(0)) {
      return absl::StrCat("node ", machine->id(), " isn't a voter of a whole quorum with a leader");
    }
  }
  return "";
}

std::string VolumeFaults::UnrepairedVolume() {
  for (const auto& machine : cluster_->machines()) {
    const Offset reach = ReachOf(CopiesOn(*machine));
    if (reach >= machine->metadata_log().committed_end) continue;
    return absl::StrCat("the disk of node ", machine->id(), " lacks the metadata at offset ", reach.value());
  }
  return "";
}

void VolumeFaults::OnWhole() {
  blank_.clear();
  damaged_end_ = Offset(0);
}

}  // namespace quorate::cluster_simulator
