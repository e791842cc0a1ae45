#include "journal/wal/write_loop.h"

#include <algorithm>
#include <mutex>
#include <string>
#include <utility>
#include <variant>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/file_errors.h"
#include "base/invariant.h"
#include "base/overloaded.h"
#include "base/simulation.h"
#include "journal/catalog/damaged_ranges.h"
#include "journal/catalog/partition_log.h"
#include "journal/errors.h"
#include "quorate/status.h"

namespace quorate::journal {
namespace {

constexpr uint64_t kCallBytes = 256;                // a call's overhead besides its batches
constexpr uint64_t kGroupBytes = 4u << 20;          // a group takes no further call beyond this
constexpr uint64_t kUnflushedBytesMax = 32u << 20;  // with FlushMode::kNone
constexpr absl::Duration kTimerInterval = absl::Seconds(1);
constexpr absl::Duration kFullDiskInterval = absl::Milliseconds(200);

}  // namespace

WriteLoop::WriteLoop(const JournalOptions& options, const Parts& parts, const RecoveredJournal& state)
    : options_(options),
      queue_(*parts.queue),
      segments_(parts.segments),
      catalog_(*parts.catalog),
      reader_(*parts.reader),
      runner_(parts.runner),
      read_executor_(parts.read_executor),
      writer_(options, parts.segments, parts.catalog, state) {}

Settler::Hooks WriteLoop::SettlerHooks() {
  Settler::Hooks hooks;
  hooks.durable_end = [this] { return writer_.durable_end(); };
  hooks.freed = [this] { runner_->Post([this] { WakeWaiters(); }); };
  hooks.failed = [this](const absl::Status& status) { runner_->Post([this, status] { GoOffline(status); }); };
  hooks.touch = [this] {
    std::lock_guard<std::mutex> lock(queue_.mutex);
    Enqueue(WatermarksCall{}, 0);
  };
  return hooks;
}

void WriteLoop::Enqueue(CallBody body, uint64_t bytes) {
  Call call{std::move(body), ++queue_.last_call, bytes + kCallBytes};
  queue_.bytes += call.bytes;
  queue_.calls.push_back(std::move(call));
  if (queue_.stopping || std::exchange(queue_.scheduled, true)) return;  // the destructor drains the rest
  runner_->Post([this] { Drain(); });
}

bool WriteLoop::HasRoomLocked() const {
  // Waiting for a stalled settler might never end, so callers go on and are refused.
  return queue_.bytes < options_.queue_bytes && (!IsJournalFull() || settler_->stalled());
}

bool WriteLoop::IsJournalFull() const { return segments_->used_bytes() > options_.journal_bytes / 4 * 3; }

void WriteLoop::NoteRisen(const PartitionKey& key) {
  queue_.risen.push_back(key);
  if (queue_.risen.size() > 1 || queue_.stopping) return;
  runner_->Post([this] {
    mark_is_old_ = true;
    ArmTimer();
  });
}

void WriteLoop::WhenQueueSpace(Task ready) {
  queue_.waiting_for_room.push_back(std::move(ready));
  if (!queue_.stopping) runner_->Post([this] { WakeWaiters(); });
}

void WriteLoop::Close(const absl::Status& closing) {
  if (waits_for_disk_) {
    GoOffline(
        MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the journal is being closed while its disk is full"));
    for (Call& call : calls_) Complete(&call);
  }
  // The last callbacks may have made further calls.
  GoOffline(closing);
  while (true) {
    TakeCalls();
    if (calls_.empty()) break;
    for (Call& call : calls_) Complete(&call);
  }
  for (Task& ready : queue_.waiting_for_room) std::move(ready)();
}

// ---- On the thread ----

void WriteLoop::TakeCalls() {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  calls_.clear();
  for (uint64_t bytes = 0; !queue_.calls.empty() && bytes < kGroupBytes; queue_.calls.pop_front()) {
    bytes += queue_.calls.front().bytes;
    calls_.push_back(std::move(queue_.calls.front()));
  }
}

void WriteLoop::Drain() {
  const InvariantScope invariants;  // a broken one takes the directory offline, as a failed write does
  const bool has_waited = std::exchange(waits_for_disk_, false);
  if (!has_waited) {
    TakeCalls();
    staged_ = 0;
  }
  absl::Status status = StageAll();
  if (status.ok()) status = Commit();
  if (ReasonOf(status) == Reason::kDiskFull) return WaitForDisk(status, has_waited);
  if (!status.ok()) GoOffline(std::move(status));
  Finish();
  CloseObsoleteFiles();
  if (absl::Status broken = InvariantScope::Take(); !broken.ok()) GoOffline(std::move(broken));
  for (Call& call : calls_) {
    Complete(&call);
    call.body = WatermarksCall{};  // also releases the callback's captures
  }
  ArmTimer();
  WakeWaiters();
  settler_->Wake();
  {
    std::lock_guard<std::mutex> lock(queue_.mutex);
    queue_.scheduled = !queue_.calls.empty();
    if (!queue_.scheduled) return;
  }
  runner_->Post([this] { Drain(); });  // instead of a loop, so that timers get their turn
}

absl::Status WriteLoop::StageAll() {
  if (!queue_.dead.ok()) return queue_.dead;
  for (; staged_ < calls_.size(); ++staged_) {
    if (absl::Status status = Stage(&calls_[staged_]); !status.ok()) return status;
  }
  return absl::OkStatus();
}

// Others filled the disk, in spite of the reserve. The waiting calls are written as soon as there is space.
void WriteLoop::WaitForDisk(const absl::Status& full, bool again) {
  waits_for_disk_ = true;
  {
    const std::lock_guard<std::mutex> lock(queue_.mutex);
    queue_.waits_for_disk = true;
  }
  if (IsOutOfDescriptors(full)) reader_.CloseAllFiles();
  if (!again) {
    options_.log_sink->Write(LogLevel::kError, "journal",
                             absl::StrCat("event=disk_full path=", options_.path, " error=\"", full.message(), "\""));
  }
  RemoveDirectoriesEarly();
  runner_->PostAt(options_.clock->Now() + kFullDiskInterval, [this] { Drain(); });
}

// A removal makes room, and its frame needs room: so its directory goes first. After a crash in between the partition
// counts as damaged until it is removed again.
void WriteLoop::RemoveDirectoriesEarly() {
  const std::lock_guard<std::mutex> lock(queue_.mutex);
  if (queue_.stopping) return;
  const auto remove = [&](const Call& call) {
    const auto* change = std::get_if<ChangeCall>(&call.body);
    if (change == nullptr || !change->change.has_value() || change->change->type != Change::Type::kRemove) return;
    settler_->RemoveEarly(change->key);
  };
  for (size_t i = 0; i < calls_.size(); ++i) {
    // A staged call may have taken effect, and the partition may be a new one by now.
    const auto* change = std::get_if<ChangeCall>(&calls_[i].body);
    if (i >= staged_ || (change != nullptr && writer_.IsRemoving(change->key))) remove(calls_[i]);
  }
  for (const Call& call : queue_.calls) remove(call);
}

absl::Status WriteLoop::Stage(Call* call) {
  if (auto* append = std::get_if<AppendCall>(&call->body)) {
    if (!append->refusal.ok()) return absl::OkStatus();
    for (size_t i = 0; i < append->appends.size(); ++i) {
      const PartitionAppend& one = append->appends[i];
      writer_.AddBatches(one.key, one.high_watermark, &one.batches, std::move(append->summaries[i]));
    }
    mark_is_old_ = true;
    return absl::OkStatus();
  }
  if (auto* watermarks = std::get_if<WatermarksCall>(&call->body)) {
    writer_.AddWatermarks(std::move(watermarks->watermarks));
    return absl::OkStatus();
  }
  if (auto* retention = std::get_if<RetainCall>(&call->body)) {
    if (StageRetention(retention)) must_flush_ = mark_is_old_ = true;
    return absl::OkStatus();
  }
  must_flush_ = mark_is_old_ = true;
  if (auto* truncation = std::get_if<TruncateCall>(&call->body)) return StageTruncation(truncation);
  if (auto* snapshot = std::get_if<SnapshotCall>(&call->body); snapshot != nullptr && snapshot->refusal.ok()) {
    writer_.AddSnapshot(snapshot->key, snapshot->offset, snapshot->snapshot);
  } else if (auto* change = std::get_if<ChangeCall>(&call->body);
             change != nullptr && change->refusal.ok() && change->change.has_value()) {
    const bool replaces =
        change->change->type == Change::Type::kReplace || change->change->type == Change::Type::kImport;
    if (replaces) return StageReplacement(change);
    if (change->change->type == Change::Type::kDamage) return StageDamage(change);
    if (change->change->type == Change::Type::kRemove) {
      // The topic's name is in the catalog only after the partition's earlier calls have taken effect.
      if (writer_.Concerns(change->key)) {
        if (absl::Status status = FlushAll(); !status.ok()) return status;
      }
      change->change->topic = catalog_.With([&](const Catalog& catalog) {
        const PartitionLog* log = catalog.Find(change->key);
        return log == nullptr ? std::string() : log->topic;
      });
    }
    writer_.AddChange(change->key, *change->change);
  }
  return absl::OkStatus();
}

absl::Status WriteLoop::StageTruncation(TruncateCall* call) {
  if (!call->refusal.ok()) return absl::OkStatus();
  // Flush the partition's earlier calls first, because FindTruncation sees only batches that have taken effect.
  if (writer_.Concerns(call->key)) {
    if (absl::Status status = FlushAll(); !status.ok()) return status;
  }
  const auto set_truncating = [&](bool truncating) {
    catalog_.With([&](Catalog& catalog) {
      PartitionLog* log = catalog.Find(call->key);
      if (log != nullptr) log->truncating = truncating;
    });
  };
  set_truncating(true);
  const absl::StatusOr<Change> truncation = reader_.FindTruncation(call->key, call->offset);
  if (!truncation.ok()) {
    set_truncating(false);
    call->refusal = MakeError(ReasonOf(truncation.status()), Outcome::kNotApplied, truncation.status().message());
    return absl::OkStatus();
  }
  call->offset = truncation->offset;
  writer_.AddChange(call->key, *truncation);
  return absl::OkStatus();
}

absl::Status WriteLoop::StageReplacement(ChangeCall* call) {
  // Flush this partition's earlier calls first. An earlier truncation cancels a compaction, and an earlier append an
  // import.
  if (writer_.Concerns(call->key)) {
    if (absl::Status status = FlushAll(); !status.ok()) return status;
  }
  const bool current = catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(call->key);
    if (log == nullptr || log->pass == 0) return false;
    return call->change->type == Change::Type::kReplace || log->IsUnused();
  });
  if (current) {
    writer_.AddChange(call->key, *call->change);
  } else {
    call->refusal = InvalidError("the partition has changed meanwhile");
  }
  return absl::OkStatus();
}

// The frame has the ranges as they are at its place in the journal: a truncation may have removed some since the call.
absl::Status WriteLoop::StageDamage(ChangeCall* call) {
  if (writer_.Concerns(call->key)) {
    if (absl::Status status = FlushAll(); !status.ok()) return status;
  }
  call->change->damage = catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(call->key);
    return log == nullptr || log->damaged.empty() ? std::string() : EncodeDamage(log->damaged, log->damage);
  });
  if (!call->change->damage.empty()) writer_.AddChange(call->key, *call->change);
  return absl::OkStatus();
}

bool WriteLoop::StageRetention(RetainCall* call) {
  const int64_t now_ms = absl::ToUnixMillis(options_.clock->WallNow());
  Change change;
  change.type = Change::Type::kAdvanceLogStart;
  change.offset = kNoOffset;
  const bool rises = catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(call->key);
    if (log == nullptr) return false;
    change.offset = StartAfterRetention(*log, call->limits, call->high_watermark, now_ms);
    return change.offset > log->start;
  });
  call->high_watermark = change.offset;  // the result
  // An idle node writes nothing, however many partitions it checks.
  if (rises) writer_.AddChange(call->key, std::move(change));
  return rises;
}

absl::Status WriteLoop::FlushAll() {
  if (absl::Status status = writer_.Write(); !status.ok()) return status;
  return writer_.Flush();
}

absl::Status WriteLoop::Commit() {
  const bool completes_early = options_.flush == FlushMode::kNone;
  if (absl::Status status = writer_.Write(); !status.ok()) return status;
  if (completes_early && !must_flush_ && writer_.unflushed_bytes() < kUnflushedBytesMax) return absl::OkStatus();
  must_flush_ = false;
  return writer_.Flush();
}

void WriteLoop::Finish() {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  queue_.waits_for_disk = false;
  for (Call& call : calls_) {
    // Calls complete in order, each once.
    QUORATE_INVARIANT(call.number > written_call_, "call=", call.number, " after=", written_call_);
    QUORATE_INVARIANT(queue_.bytes >= call.bytes, "call=", call.bytes, " of=", queue_.bytes);
    written_call_ = std::max(written_call_, call.number);
    queue_.bytes -= call.bytes;
    if (const auto* truncation = std::get_if<TruncateCall>(&call.body)) {
      Tail::Partition* partition = queue_.tail.Find(truncation->key);
      // A partition that was removed or recreated meanwhile has no truncation in flight.
      if (partition == nullptr || partition->changing == 0) continue;
      --partition->changing;
      if (!queue_.dead.ok() || !truncation->refusal.ok() || truncation->offset >= partition->end) continue;
      queue_.tail.Truncate(partition, truncation->offset);
      partition->high_watermark = std::min(partition->high_watermark, partition->end);
    } else if (const auto* change = std::get_if<ChangeCall>(&call.body)) {
      Tail::Partition* partition = queue_.tail.Find(change->key);
      if (partition == nullptr) continue;
      if (change->refusal.ok() && change->change.has_value() && change->change->type == Change::Type::kReplace) {
        // The tail still has records that compaction has removed.
        queue_.tail.Forget(partition, change->change->offset);
      }
      // After an import, only the catalog knows where the partition ends.
      const bool is_over = partition->removed ? partition->call == call.number : change->imports;
      if (is_over) queue_.tail.Erase(change->key);
    }
  }
  if (writer_.unflushed_bytes() == 0) queue_.tail.SetDurable(written_call_);
}

void WriteLoop::CloseObsoleteFiles() {
  const bool has_changes = std::any_of(calls_.begin(), calls_.end(), [](const Call& call) {
    return std::holds_alternative<ChangeCall>(call.body) || std::holds_alternative<TruncateCall>(call.body) ||
           std::holds_alternative<RetainCall>(call.body);
  });
  if (has_changes) read_executor_->Post([this] { reader_.CloseObsoleteFiles(); });
}

void WriteLoop::Complete(Call* call) {
  const auto status_of = [&](const absl::Status& refusal) { return refusal.ok() ? queue_.dead : refusal; };
  const auto offset_of = [&](const absl::Status& refusal, Offset offset) {
    const absl::Status status = status_of(refusal);
    return status.ok() ? absl::StatusOr<Offset>(offset) : absl::StatusOr<Offset>(status);
  };
  std::visit(Overloaded{[&](AppendCall& append) { std::move(append.done)(status_of(append.refusal)); },
                        [&](ChangeCall& change) { std::move(change.done)(status_of(change.refusal)); },
                        [&](SnapshotCall& snapshot) { std::move(snapshot.done)(status_of(snapshot.refusal)); },
                        [&](TruncateCall& truncation) {
                          std::move(truncation.done)(offset_of(truncation.refusal, truncation.offset));
                        },
                        [&](RetainCall& retain) {
                          const bool known = retain.high_watermark != kNoOffset;
                          std::move(retain.done)(offset_of(known ? absl::OkStatus() : InvalidError("no such partition"),
                                                           retain.high_watermark));
                        },
                        [&](OpenCall& open) { CompleteOpen(&open); }, [](WatermarksCall&) {}},
             call->body);
}

void WriteLoop::CompleteOpen(OpenCall* open) {
  if (!queue_.dead.ok()) {
    std::move(open->done)(queue_.dead);
    return;
  }
  // The producer snapshot may be in a file, so the reader's thread does this.
  read_executor_->Post(
      [this, key = open->key, done = std::move(open->done)]() mutable { std::move(done)(reader_.ReadState(key)); });
}

void WriteLoop::GoOffline(absl::Status status) {
  {
    std::lock_guard<std::mutex> lock(queue_.mutex);
    if (!queue_.dead.ok()) return;
    queue_.dead = status;
    settler_->Stop();  // the next start may read a failed frame, so nothing may move after it
  }
  if (ReasonOf(status) == Reason::kShuttingDown) return;
  options_.log_sink->Write(
      LogLevel::kError, "journal",
      absl::StrCat("event=directory_out_of_service path=", options_.path, " error=\"", status.message(), "\""));
  if (options_.on_offline != nullptr) options_.on_offline(std::move(status));
}

// A second after the last batches, one more frame records that they are durable, and the current high watermarks.
void WriteLoop::ArmTimer() {
  const bool wanted = mark_is_old_ || writer_.unflushed_bytes() > 0;
  if (!wanted || !queue_.dead.ok() || std::exchange(timer_armed_, true)) return;
  runner_->PostAt(options_.clock->Now() + kTimerInterval, [this] { OnTimer(); });
}

void WriteLoop::OnTimer() {
  timer_armed_ = false;
  // Writes and syncs succeed on a file that was removed.
  if (absl::Status status = writer_.CheckSegmentExists(); !status.ok()) return GoOffline(std::move(status));
  std::unique_lock<std::mutex> lock(queue_.mutex);
  WatermarksCall call;
  for (const PartitionKey& key : std::exchange(queue_.risen, {})) {
    Tail::Partition* partition = queue_.tail.Find(key);
    if (partition == nullptr || !std::exchange(partition->watermark_is_new, false)) continue;
    call.watermarks.push_back(Watermark{key, partition->high_watermark});
  }
  const bool needed = std::exchange(mark_is_old_, false) || !call.watermarks.empty() || writer_.unflushed_bytes() > 0;
  if (needed) {
    must_flush_ = true;
    Enqueue(std::move(call), 0);
  } else {
    lock.unlock();
    ArmTimer();
  }
}

void WriteLoop::WakeWaiters() {
  std::vector<Task> ready;
  {
    std::lock_guard<std::mutex> lock(queue_.mutex);
    if (queue_.waiting_for_room.empty() || !HasRoomLocked()) return;
    ready.swap(queue_.waiting_for_room);
  }
  for (Task& task : ready) std::move(task)();
}

}  // namespace quorate::journal
