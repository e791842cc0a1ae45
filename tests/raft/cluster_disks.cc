#include "raft/cluster_disks.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "quorate/raft/recovery.h"

namespace quorate::raft {
namespace {

uint64_t DigestOf(const std::string& bytes) {
  return (static_cast<uint64_t>(Crc32c(bytes)) << 32 | Crc32c(absl::StrCat("again", bytes))) | 1;
}

// A snapshot file has one line for the voters, then one line for each batch.
std::string VotersLine(const RecoveredState::VotersAt& voters) {
  std::string line = absl::StrCat("voters ", voters.offset.value());
  for (const Voter& voter : voters.voters) {
    absl::StrAppend(&line, " ", voter.key.ToString());
    for (const Endpoint& endpoint : voter.endpoints) absl::StrAppend(&line, "@", endpoint.Address());
  }
  for (const ReplicaKey& key : voters.removed) absl::StrAppend(&line, " -", key.ToString());
  return line + "\n";
}

std::string BatchLine(Offset base, Epoch epoch, uint32_t crc) {
  return absl::StrCat("batch ", base.value(), " ", epoch.value(), " ", crc, "\n");
}

std::string WithoutFirstLine(const std::string& bytes) { return bytes.substr(bytes.find('\n') + 1); }

}  // namespace

void ClusterDisks::HoldDisk(int id, bool hold) {
  nodes_.at(id).hold_disk = hold;
  if (hold) return;
  for (auto& event : std::exchange(nodes_.at(id).held, {})) event();
}

void ClusterDisks::HoldStores(int id, bool hold) {
  nodes_.at(id).hold_stores = hold;
  if (hold) return;
  for (auto& event : std::exchange(nodes_.at(id).held_stores, {})) event();
}

void ClusterDisks::SetLog(int id, std::vector<Batch> log, std::optional<ElectionState> election) {
  CoreDisk& disk = nodes_.at(id).disk;
  disk.log = std::move(log);
  disk.synced = disk.End().end;
  disk.election = std::move(election);
  driver_.referee().OnGivenLog(nodes_.at(id));
}

void ClusterDisks::RollBack(int id, size_t batches) {
  CoreDisk& disk = nodes_.at(id).disk;
  disk.log.resize(std::min(batches, disk.log.size()));
  disk.synced = disk.End().end;
}

absl::Duration ClusterDisks::DiskTime() {
  const auto spread =
      static_cast<uint64_t>(absl::ToInt64Nanoseconds(nodes_.options().disk_max - nodes_.options().disk));
  return nodes_.options().disk + absl::Nanoseconds(nodes_.random().Below(spread + 1));
}

void ClusterDisks::OnTask(DrivenCore& driven, const DiskTask& task, std::function<void()> done) {
  ClusterNode& n = nodes_.at(driven.id);
  const bool stores = std::holds_alternative<const StoreElectionState*>(task);
  const bool appends = std::holds_alternative<const std::vector<LogOperation>*>(task);
  const bool reads =
      std::holds_alternative<const ReadLog*>(task) || std::holds_alternative<const ReadSnapshotChunk*>(task);
  Instant when = nodes_.now() + DiskTime();
  if (!reads) {
    Instant& last = stores ? n.store_done_at : appends ? n.log_done_at : n.snapshot_done_at;
    when = last = std::max(last, when);
  }
  auto complete = [this, id = n.id, life = n.life, done = std::move(done)] {
    nodes_.OnNode(id, life, [done](ClusterNode&) { done(); });
  };
  nodes_.At(when, [this, id = n.id, stores, appends, complete = std::move(complete)] {
    if (stores && nodes_.at(id).hold_stores) {
      nodes_.at(id).held_stores.push_back(complete);
    } else if (appends && nodes_.at(id).hold_disk) {
      nodes_.at(id).held.push_back(complete);
    } else {
      complete();
    }
  });
}

void ClusterDisks::OnCrash(ClusterNode& n) {
  // A random prefix of the unsynced batches survives (F-P02).
  std::vector<Batch> kept;
  for (const Batch& batch : n.disk.log) {
    if (batch.end_offset() > n.disk.synced && nodes_.random().Below(2) == 0) break;
    kept.push_back(batch);
  }
  n.disk.log = std::move(kept);
  n.taking_snapshot = false;
  // If a reset of the log is in flight, the crash either completes the reset or restores the old log.
  CoreDisk& disk = n.disk;
  if (auto old = std::exchange(disk.former, std::nullopt); old.has_value() && nodes_.random().Below(2) == 0) {
    disk.log = std::move(old->log);
    disk.start = old->start;
    disk.synced = old->synced;
  }
  // A partial snapshot isn't synced until it is complete, so the crash may shorten it.
  if (disk.partial.has_value()) disk.partial->bytes.resize(nodes_.random().Below(disk.partial->bytes.size() + 1));
}

std::string ClusterDisks::HistoryOf(const ClusterNode& n, Offset end) const {
  std::string history;
  Offset from = n.disk.start.end;
  for (const SnapshotFile& file : n.disk.snapshots) {
    if (file.info.id.end > end) continue;
    history = WithoutFirstLine(file.bytes);
    from = file.info.id.end;
  }
  for (const Batch& batch : n.disk.log) {
    if (batch.base_offset() < from || batch.end_offset() > end) continue;
    absl::StrAppend(&history, BatchLine(batch.base_offset(), batch.epoch(), batch.crc()));
  }
  return history;
}

void ClusterDisks::MaybeTakeSnapshot(ClusterNode& n) {
  if (nodes_.options().snapshot_every == 0 || n.taking_snapshot || n.core->role() == ReplicaRole::kHalted) return;
  if (n.core->high_watermark() - n.core->snapshot().end >= nodes_.options().snapshot_every) TakeSnapshot(n.id);
}

void ClusterDisks::TakeSnapshot(int id) {
  ClusterNode& n = nodes_.at(id);
  const Offset end = n.core->high_watermark();
  if (end <= n.core->snapshot().end) return;
  n.taking_snapshot = true;
  const RecoveredState::VotersAt voters = n.core->VotersAsOf(end);
  const std::string history = HistoryOf(n, end);
  std::string truth;
  for (const auto& [base, record] : driver_.referee().committed()) {
    if (base < end) absl::StrAppend(&truth, BatchLine(base, record.epoch, record.crc));
  }
  if (history != truth) {
    driver_.referee().Blame(
        "I-18", absl::StrCat("the state of node ", n.id, " at ", end.value(), " doesn't match the committed records"));
  }
  if (voters.offset >= end)
    driver_.referee().Blame("M-40", "a snapshot has a voter set from beyond the snapshot's end offset");

  SnapshotFile file;
  file.voters = voters;
  file.bytes = std::string(nodes_.options().snapshot_padding, ' ') + VotersLine(voters) + history;
  file.info = {{n.core->EpochAt(end - 1), end}, file.bytes.size(), DigestOf(file.bytes)};
  driver_.Know(file);
  n.snapshot_done_at = std::max(n.snapshot_done_at, nodes_.now() + DiskTime());
  const auto keep = [this, file = std::move(file)](ClusterNode& target) {
    target.taking_snapshot = false;
    // The new snapshot is dropped if the disk is full (F-D11), or if a newer snapshot was installed meanwhile.
    if (SnapshotFails() || file.info.id.end <= target.core->snapshot().end) return;
    const LogPosition trim_to = target.core->snapshot();
    CoreDisk& disk = target.disk;
    disk.Keep(file);
    target.core->SnapshotTaken(nodes_.now(), file.info, trim_to);
    if (trim_to.end <= disk.start.end) return;
    disk.start = trim_to;
    std::erase_if(disk.log, [&](const Batch& batch) { return batch.end_offset() <= trim_to.end; });
  };
  nodes_.At(n.snapshot_done_at, [this, id = n.id, life = n.life, keep] { nodes_.OnNode(id, life, keep); });
}

}  // namespace quorate::raft
