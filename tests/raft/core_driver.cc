#include "raft/core_driver.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/raft/recovery.h"

namespace quorate::raft {
namespace {

bool Runs(const DrivenCore& node) { return node.core != nullptr && !node.halt.has_value(); }

absl::StatusOr<std::vector<Batch>> BatchesFrom(const CoreDisk& disk, const ReadLog& read) {
  std::vector<Batch> batches;
  size_t bytes = 0;
  for (const Batch& batch : disk.log) {
    if (batch.base_offset() < read.from) continue;
    if (batches.empty() && batch.base_offset() != read.from) break;
    if (!batches.empty() && bytes + batch.size() > read.bytes_max) break;
    bytes += batch.size();
    batches.push_back(batch);
  }
  if (batches.empty()) return absl::OutOfRangeError("no batch begins at the requested offset");
  return batches;
}

}  // namespace

RecoveredState CoreDriver::Recover(DrivenCore& node) {
  CoreDisk& disk = node.disk;
  Recovery recovery;
  for (const Batch& batch : disk.log) {
    const absl::Status visited = recovery.Visit(batch);
    if (!visited.ok()) referee_.Blame("R-04", absl::StrCat("node ", node.id, " can't recover: ", visited.message()));
  }
  std::optional<RecoveredState::Snapshot> newest;
  std::optional<LogPosition> end;
  if (!disk.snapshots.empty()) {
    newest = RecoveredState::Snapshot{disk.snapshots.back().info, disk.snapshots.back().voters};
    end = newest->info.id;
  }
  const absl::StatusOr<bool> reset = recovery.MustReset({disk.start, disk.End()}, end);
  if (!reset.ok()) referee_.Blame("I-11", absl::StrCat("node ", node.id, ": ", reset.status().message()));
  if (reset.ok() && *reset) {
    disk.log.clear();
    disk.start = *end;
  }
  disk.synced = disk.End().end;
  RecoveredState state = recovery.Finish({disk.start, disk.End()}, disk.election, std::move(newest));
  if (disk.partial.has_value()) {
    state.partial_snapshot = disk.partial->info;
    state.partial_snapshot_bytes = disk.partial->bytes.size();
  }
  return state;
}

void CoreDriver::Absorb(DrivenCore& node) {
  node.slow_leader->Step(*node.core, {[] { return false; }, [](const ReplicaKey&) { return std::optional<bool>(); }});
  const Effects effects = node.core->TakeEffects();
  if (effects.halt.has_value()) node.halt = effects.halt;
  OnEffects(node, effects);
  PerformLog(node, effects);
  if (effects.high_watermark.has_value()) OnCommit(node, *effects.high_watermark);
  if (effects.store.has_value()) PerformStore(node, *effects.store);
  for (const ReadLog& read : effects.read_log) PerformRead(node, read);
  PerformSnapshots(node, effects);
  for (const ReadOutcome& outcome : effects.reads) referee_.OnReadAnswered(outcome.id, outcome.offset);
  OnAnswers(node, effects);
  for (const PeerAddress& peer : effects.peers) OnPeer(node, peer);
  for (const Message& message : effects.send) {
    referee_.OnSend(node, message);
    OnSend(node, message);
  }
  referee_.OnStep(node);
}

void CoreDriver::PerformLog(DrivenCore& node, const Effects& effects) {
  CoreDisk& disk = node.disk;
  for (const LogOperation& operation : effects.log) {
    referee_.OnLogOperation(node, operation);
    OnLogOperation(node, operation);
    if (const auto* append = std::get_if<AppendLog>(&operation)) {
      disk.log.push_back(append->batch);
      referee_.OnAppended(node, append->batch);
      continue;
    }
    ++node.truncations;
    if (const auto* truncate = std::get_if<TruncateLog>(&operation)) {
      while (!disk.log.empty() && disk.log.back().end_offset() > truncate->new_end) disk.log.pop_back();
      disk.synced = std::min(disk.synced, truncate->new_end);
      continue;
    }
    if (!disk.former.has_value()) disk.former = CoreDisk::FormerLog{disk.start, disk.log, disk.synced};
    disk.log.clear();
    disk.start = std::get<ResetLog>(operation).start;
    disk.synced = disk.start.end;
  }
  if (effects.log.empty()) return;
  OnTask(node, &effects.log,
         [&node, end = disk.End().end, truncations = node.truncations, generation = effects.log_generation] {
           if (node.truncations == truncations) {
             node.disk.synced = std::max(node.disk.synced, end);
             node.disk.former.reset();
           }
           if (Runs(node)) node.core->LogDurable(node.now, end, generation);
         });
}

void CoreDriver::PerformStore(DrivenCore& node, const StoreElectionState& store) {
  OnTask(node, &store, [this, &node, store] {
    referee_.OnStore(node, store.state);
    node.disk.election = store.state;
    if (Runs(node)) node.core->ElectionStateStored(node.now, store.sequence);
  });
}

void CoreDriver::PerformRead(DrivenCore& node, const ReadLog& read) {
  // The read completes later. As on a real disk, the read sees any truncations and appends that happen meanwhile.
  OnTask(node, &read, [&node, read] {
    if (Runs(node)) node.core->LogRead(node.now, read.id, BatchesFrom(node.disk, read));
  });
}

void CoreDriver::PerformSnapshots(DrivenCore& node, const Effects& effects) {
  for (const ReadSnapshotChunk& read : effects.read_snapshot) ReadChunk(node, read);
  if (effects.abandon_snapshot) {
    if (node.disk.partial.has_value()) OnSnapshotDropped(node);
    node.disk.partial.reset();
  }
  if (effects.write_snapshot.has_value()) WriteChunk(node, *effects.write_snapshot);
  if (effects.verify_snapshot.has_value()) Verify(node, *effects.verify_snapshot);
  if (effects.install_snapshot.has_value()) {
    const SnapshotInfo& info = effects.install_snapshot->info;
    referee_.OnInstall(node, info);
    OnSnapshotInstalled(node, info);
    std::erase_if(node.disk.snapshots, [&](const SnapshotFile& file) { return file.info.id.end < info.id.end; });
  }
}

void CoreDriver::ReadChunk(DrivenCore& node, const ReadSnapshotChunk& read) {
  OnTask(node, &read, [this, &node, read] {
    if (!Runs(node)) return;
    absl::StatusOr<SnapshotChunk> chunk = absl::NotFoundError("no such snapshot");
    for (const SnapshotFile& file : node.disk.snapshots) {
      if (file.info.id != read.snapshot) continue;
      if (read.position > file.bytes.size()) {
        chunk = absl::OutOfRangeError("behind its end");
        continue;
      }
      const size_t bytes = std::min<size_t>(read.bytes_max, snapshot_piece_);
      chunk = SnapshotChunk{file.info, Bytes::FromString(file.bytes.substr(read.position, bytes))};
    }
    node.core->SnapshotChunkRead(node.now, read.id, std::move(chunk));
  });
}

void CoreDriver::WriteChunk(DrivenCore& node, const WriteSnapshotChunk& write) {
  OnTask(node, &write, [this, &node, write] {
    std::optional<SnapshotFile>& partial = node.disk.partial;
    absl::Status written = DiskFails(node) ? absl::ResourceExhaustedError("no space left") : absl::OkStatus();
    if (written.ok()) {
      const bool goes_on = partial.has_value() && partial->info == write.info && write.position > 0;
      if (write.begin && !goes_on) partial = SnapshotFile{write.info, "", {}};
      const bool fits = partial.has_value() && partial->bytes.size() == write.position;
      if (fits) partial->bytes += std::string(write.data.view());
      if (!fits) written = absl::DataLossError("the snapshot chunk doesn't start at the end of the file");
    }
    if (Runs(node)) node.core->SnapshotChunkWritten(node.now, write.id, std::move(written));
  });
}

void CoreDriver::Verify(DrivenCore& node, const VerifySnapshot& verify) {
  OnTask(node, &verify, [this, &node, verify] {
    const std::optional<SnapshotFile> received = std::exchange(node.disk.partial, std::nullopt);
    const auto known = known_.find(verify.info.digest);
    absl::StatusOr<RecoveredState::VotersAt> voters = absl::DataLossError("the digest is wrong");
    const bool whole = received.has_value() && known != known_.end() && received->bytes == known->second.bytes;
    if (whole && !DiskFails(node)) {
      voters = known->second.voters;
      node.disk.Keep(known->second);
    }
    if (Runs(node)) node.core->SnapshotVerified(node.now, verify.id, std::move(voters));
  });
}

}  // namespace quorate::raft
