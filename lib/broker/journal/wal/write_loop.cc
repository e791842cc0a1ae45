// The write loop writes the journal, which is the write-ahead log that all partitions of a directory share. A call is a
// queued request to the journal, such as an append or a truncation. The loop takes several calls at a time, as one
// group. It first stages each call, which turns the call into journal entries, called frames. It then commits the group
// by writing its frames together, and finally runs the callbacks.
//
// The loop works with these parts:
// * The catalog is the manifest of all partitions. A call takes effect when its frames are applied to the catalog.
// * The settler empties the journal in the background, by copying batches to their partitions' segments.
// * The pacer slows appends down when the settler falls behind.
// * The direct writer writes a busy partition's batches straight to its segment. Such batches form an extent. The
//   journal gets only an extent frame, which says where the batches are.
//
// A pass is one compaction or one repair of a partition. A producer snapshot stores the state of a partition's
// producers.
#include "broker/journal/wal/write_loop.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/descriptor_wait.h"
#include "base/file_errors.h"
#include "base/invariant.h"
#include "base/overloaded.h"
#include "base/send_scope.h"
#include "base/simulation.h"
#include "broker/journal/catalog/damaged_ranges.h"
#include "broker/journal/catalog/partition_log.h"
#include "broker/journal/errors.h"
#include "quorate/status.h"

namespace quorate::journal {
namespace {

constexpr uint64_t kGroupBytes = 4u << 20;          // a group commit takes no more calls once it has this size
constexpr uint64_t kUnflushedBytesMax = 32u << 20;  // with FlushMode::kNone, this many unflushed bytes force a flush
constexpr absl::Duration kTimerInterval = absl::Seconds(1);
constexpr absl::Duration kFullDiskInterval = absl::Milliseconds(200);
// After each group commit, the write loop sends a few responses itself, so that a lightly loaded broker needn't wake an
// I/O thread. Sending many responses would delay the next group, so the I/O threads send all those beyond this limit.
constexpr SendScope::Limit kOwnSends{.sends = 4, .bytes = 128u << 10};

// The pacer limits the append rate to the settler's rate times a factor. The factor lies between these two constants.
constexpr double kPacedRateMax = 2;
constexpr double kPacedRateMin = 0.125;
// Appends may run this far ahead of the allowed rate, because timers are too coarse to enforce a shorter wait.
constexpr absl::Duration kPacerBurst = absl::Milliseconds(2);
constexpr absl::Duration kPacerDebtMax = absl::Seconds(1);  // the longest wait that the pacer imposes

}  // namespace

void AppendPacer::Charge(uint64_t bytes, uint64_t used_bytes, double settler_rate) {
  if (used_bytes <= journal_bytes_ / 2 || settler_rate <= 0) return;
  const double slack = 3 - 4 * static_cast<double>(used_bytes) / static_cast<double>(journal_bytes_);  // 1 if half full
  const double rate = settler_rate * std::max(kPacedRateMax * slack, kPacedRateMin);
  const absl::Duration cost = absl::Seconds(static_cast<double>(bytes) / rate);
  const Instant now = clock_->Now();
  for (int64_t before = paid_until_;;) {
    const Instant until = std::min(std::max(Instant::FromNanos(before), now) + cost, now + kPacerDebtMax);
    if (paid_until_.compare_exchange_weak(before, until.nanos())) return;
  }
}

std::optional<Instant> AppendPacer::ResumeAt() const {
  int64_t paid_until = paid_until_;
  if (paid_until == 0) return std::nullopt;
  const absl::Duration debt = Instant::FromNanos(paid_until) - clock_->Now();
  if (debt > kPacerBurst) return Instant::FromNanos(paid_until - absl::ToInt64Nanoseconds(kPacerBurst));
  if (debt < absl::ZeroDuration()) paid_until_.compare_exchange_strong(paid_until, 0);
  return std::nullopt;
}

WriteLoop::WriteLoop(const JournalOptions& options, const Parts& parts, const RecoveredJournal& state)
    : options_(options),
      queue_(*parts.queue),
      segments_(parts.segments),
      catalog_(*parts.catalog),
      reader_(*parts.reader),
      runner_(parts.runner),
      read_executor_(parts.read_executor),
      pacer_(options.clock, options.journal_bytes),
      direct_(options, parts.catalog, parts.reader),
      writer_(options, parts.segments, parts.catalog, &direct_, state) {
  WriteQueue::Hooks hooks;
  hooks.drain = [this] { runner_->Post([this] { Drain(); }); };
  hooks.watermark_rose = [this] {
    runner_->Post([this] {
      mark_is_old_ = true;
      ArmTimer();
    });
  };
  hooks.waiter_added = [this] { runner_->Post([this] { WakeWaiters(); }); };
  hooks.read_state = [this](OpenCall open) { PostReadState(std::move(open)); };
  queue_.Attach(std::move(hooks));
}

Settler::Hooks WriteLoop::SettlerHooks() {
  Settler::Hooks hooks;
  hooks.durable_end = [this] { return writer_.durable_end(); };
  hooks.freed = [this] {
    runner_->Post([this] {
      MeasureFill();
      WakeWaiters();
    });
  };
  hooks.failed = [this](const absl::Status& status) {
    runner_->Post([this, status] {
      GoOffline(status);
      WakeWaiters();
    });
  };
  hooks.touch = [this] {
    must_flush_ = true;  // the settler polls until the frame is durable
    queue_.Push(WatermarksCall{});
  };
  return hooks;
}

void WriteLoop::OnAppended(uint64_t bytes) {
  if (settler_->stalled()) return;
  pacer_.Charge(bytes, durable_bytes_.load(std::memory_order_relaxed), settler_->bytes_per_second());
}

void WriteLoop::StopDirectWrites(Task next) {
  runner_->Post([this, next = std::move(next)]() mutable {
    if (failure_.ok() && direct_.has_streams()) {
      const InvariantScope invariants;
      absl::Status status = direct_.StopAll();
      if (status.ok()) status = writer_.Flush();
      status.Update(InvariantScope::Take());
      if (!status.ok()) GoOffline(std::move(status));
    }
    std::move(next)();
  });
}

bool WriteLoop::HasQueueSpace() const { return CanTakeCalls() && !pacer_.ResumeAt().has_value(); }

bool WriteLoop::CanTakeCalls() const {
  // A full journal normally makes callers wait. But a stalled or stopped settler may never free space. In that case,
  // let the calls through, so that the callers get an error instead of waiting for ever.
  return queue_.bytes() < options_.queue_bytes && (!IsJournalFull() || settler_->stalled() || is_offline_);
}

bool WriteLoop::IsJournalFull() const { return segments_->used_bytes() > options_.journal_bytes / 4 * 3; }

bool WriteLoop::Close(const absl::Status& closing) {
  if (failure_.ok()) direct_.StopDirectIo();
  bool has_completed = std::exchange(waits_for_disk_, false);
  if (has_completed) {
    GoOffline(
        MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the journal is being closed while its disk is full"));
    for (Call& call : calls_) Complete(&call);
  }
  // Callbacks may have queued more calls. Complete those calls with an error, too.
  GoOffline(closing);
  while (true) {
    queue_.TakeGroup(kGroupBytes, &calls_);
    if (calls_.empty()) break;
    has_completed = true;
    for (Call& call : calls_) Complete(&call);
  }
  for (Task& ready : queue_.TakeWaiters()) std::move(ready)();
  return has_completed;
}

// ---- On the write loop's thread ----

void WriteLoop::Drain() {
  const NoDescriptorWait fails_at_once;  // WaitForDisk closes files, and tries again
  const InvariantScope invariants;       // a broken invariant takes the directory offline, as a failed write does
  const bool has_waited = std::exchange(waits_for_disk_, false);
  if (!has_waited) {
    queue_.TakeGroup(kGroupBytes, &calls_);
    staged_ = 0;
  }
  absl::Status status = StageAll();
  if (status.ok()) status = Commit();
  if (ReasonOf(status) == Reason::kDiskFull) return WaitForDisk(status, has_waited);
  if (!status.ok()) GoOffline(std::move(status));
  queue_.FinishGroup(calls_, /*is_durable=*/writer_.unflushed_bytes() == 0);
  MeasureFill();
  CloseObsoleteFiles();
  if (absl::Status broken = InvariantScope::Take(); !broken.ok()) GoOffline(std::move(broken));
  for (const SendScope sends(kOwnSends); Call & call : calls_) {
    Complete(&call);
    call.body = WatermarksCall{};  // also releases the callback's captures
  }
  ArmTimer();
  ArmReview();
  WakeWaiters();
  settler_->Wake();
  if (queue_.IdleIfEmpty()) return;
  runner_->Post([this] { Drain(); });  // post instead of looping, so that timers get their turn
}

absl::Status WriteLoop::StageAll() {
  if (!failure_.ok()) return failure_;
  for (; staged_ < calls_.size(); ++staged_) {
    if (absl::Status status = Stage(&calls_[staged_]); !status.ok()) return status;
  }
  return absl::OkStatus();
}

// Handles a full disk: the loop retries the current group on a timer until there is space. The journal leaves some disk
// space free (quorate.data.reserve.bytes), but other programs can still fill the disk.
void WriteLoop::WaitForDisk(const absl::Status& full, bool again) {
  waits_for_disk_ = true;
  queue_.WaitForDisk();
  if (IsOutOfDescriptors(full)) reader_.CloseAllFiles();
  if (!again) {
    const char* const event = IsOutOfDescriptors(full) ? "event=out_of_descriptors" : "event=disk_full";
    options_.log_sink->Write(LogLevel::kError, "journal",
                             absl::StrCat(event, " path=", options_.path, " error=\"", full.message(), "\""));
  }
  // Stop direct writes, because they keep segments open, and deleting an open file frees no space.
  if (absl::Status status = direct_.StopAll(); !status.ok()) GoOffline(std::move(status));
  RemoveDirectoriesEarly();
  runner_->PostAt(options_.clock->Now() + kFullDiskInterval, [this] { Drain(); });
}

// Frees disk space by deleting the directories of partitions that are waiting for removal. Normally the journal records
// a removal first, but a full disk has no space for that frame. If the node crashes before the frame is written, the
// partition counts as damaged until it is removed again.
void WriteLoop::RemoveDirectoriesEarly() {
  std::vector<PartitionKey> keys;
  for (size_t i = 0; i < calls_.size(); ++i) {
    // Skip a removal that is already written to the journal, because the partition may have been recreated since.
    const std::optional<PartitionKey> key = RemovedBy(calls_[i]);
    if (key.has_value() && (i >= staged_ || writer_.IsRemoving(*key))) keys.push_back(*key);
  }
  for (const PartitionKey& key : queue_.QueuedRemovals()) keys.push_back(key);
  queue_.RunUnlessStopping([&] {
    for (const PartitionKey& key : keys) settler_->RemoveEarly(key);
  });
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
  if (auto* retention = std::get_if<RetainCall>(&call->body)) return StageRetention(retention);
  if (auto* snapshot = std::get_if<SnapshotCall>(&call->body)) {
    // A producer snapshot needs no flush of its own, because it can be rebuilt from the log's records. A later change
    // may delete those records, but the flush for that change also makes the snapshot durable.
    if (snapshot->refusal.ok()) writer_.AddSnapshot(snapshot->key, snapshot->offset, snapshot->snapshot);
    mark_is_old_ = true;
    return absl::OkStatus();
  }
  must_flush_ = mark_is_old_ = true;
  if (auto* truncation = std::get_if<TruncateCall>(&call->body)) return StageTruncation(truncation);
  if (auto* change = std::get_if<ChangeCall>(&call->body);
      change != nullptr && change->refusal.ok() && change->change.has_value()) {
    const bool replaces =
        change->change->type == Change::Type::kReplace || change->change->type == Change::Type::kImport;
    if (replaces) return StageReplacement(change);
    if (change->change->type == Change::Type::kDamage) return StageDamage(change);
    if (change->change->type == Change::Type::kAdvanceLogStart) {
      LogDeletion(change->key, change->change->offset, "log_start");
    }
    if (change->change->type == Change::Type::kRemove) {
      // The removal needs the topic's name from the catalog. The name may be missing until the partition's earlier
      // calls have taken effect, so flush those calls first. Don't flush just for a producer snapshot, though. Each
      // partition saves a snapshot as it closes, so deleting a large topic would then cost one sync per partition, and
      // would stall all other writes.
      if (writer_.ChangesLogOf(change->key)) {
        if (absl::Status status = FlushAll(); !status.ok()) return status;
      }
      change->change->topic = catalog_.With([&](const Catalog& catalog) {
        const PartitionLog* log = catalog.Find(change->key);
        return log == nullptr ? std::string() : log->topic;
      });
    }
    return StageChange(change->key, *change->change);
  }
  return absl::OkStatus();
}

absl::Status WriteLoop::StageChange(const PartitionKey& key, Change change) {
  // Flush first if the journal may have unsynced extents. `change` may delete an extent's batches, for example by a
  // truncation. Unless recovery knows that the extent was synced, it mistakes the missing batches for a torn write, and
  // drops the rest of the journal.
  //
  // Every frame records how much of the journal was durable when the frame was written. So if the flush comes first,
  // the frame of `change` tells recovery that the extents were synced.
  const bool needs_proof = options_.flush == FlushMode::kNone && writer_.MayHaveExtents();
  if (needs_proof || (direct_.IsStoppedBy(key, change) && writer_.Concerns(key))) {
    if (absl::Status status = FlushAll(); !status.ok()) return status;
  }
  if (direct_.IsStoppedBy(key, change)) {
    if (absl::Status status = direct_.Stop(key); !status.ok()) return status;
  }
  writer_.AddChange(key, std::move(change));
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
  return StageChange(call->key, *truncation);
}

absl::Status WriteLoop::StageReplacement(ChangeCall* call) {
  // Flush this partition's earlier calls first, because one of them may cancel this call. A truncation cancels a
  // compaction, and an append cancels an import.
  if (writer_.Concerns(call->key)) {
    if (absl::Status status = FlushAll(); !status.ok()) return status;
  }
  const bool current = catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(call->key);
    if (log == nullptr || log->pass == 0) return false;
    // Refuse the result of a cancelled pass, even if a new pass has begun since.
    if (const uint64_t pass = call->change->segment.pass; pass != 0 && pass != log->pass) return false;
    return call->change->type == Change::Type::kReplace || log->IsUnused();
  });
  if (current) return StageChange(call->key, *call->change);
  call->refusal = InvalidError("the partition changed while its new segments were being prepared");
  return absl::OkStatus();
}

// Stages a frame that lists the partition's damaged offset ranges. The loop reads the ranges from the catalog only at
// this point, because a truncation may have removed some ranges while the call was queued.
absl::Status WriteLoop::StageDamage(ChangeCall* call) {
  if (writer_.Concerns(call->key)) {
    if (absl::Status status = FlushAll(); !status.ok()) return status;
  }
  call->change->damage = catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(call->key);
    return log == nullptr || log->damaged.empty() ? std::string() : EncodeDamage(log->damaged, log->damage);
  });
  return call->change->damage.empty() ? absl::OkStatus() : StageChange(call->key, *call->change);
}

absl::Status WriteLoop::StageRetention(RetainCall* call) {
  const int64_t now_ms = absl::ToUnixMillis(options_.clock->WallNow());
  const Instant now = options_.clock->Now();
  Change change;
  change.type = Change::Type::kAdvanceLogStart;
  change.offset = kNoOffset;
  bool is_by_size = false;
  const bool rises = catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(call->key);
    if (log == nullptr) return false;
    change.offset = StartAfterRetention(*log, call->limits, call->high_watermark, now_ms, now);
    const RetentionLimits by_size{.bytes = call->limits.bytes};
    is_by_size = StartAfterRetention(*log, by_size, call->high_watermark, now_ms, now) == change.offset;
    return change.offset > log->start;
  });
  // Write a frame only if the log start offset rises, so that retention checks cause no I/O on an idle node.
  if (rises) {
    must_flush_ = mark_is_old_ = true;
    LogDeletion(call->key, change.offset, is_by_size ? "retention.bytes" : "retention.ms");
    if (absl::Status status = StageChange(call->key, change); !status.ok()) return status;
  }
  call->high_watermark = change.offset;  // the field carries the new log start offset to Complete
  return absl::OkStatus();
}

// The line precedes the frame, so that a crash leaves no deletion without its line.
void WriteLoop::LogDeletion(const PartitionKey& key, Offset start, absl::string_view cause) {
  const std::string line = catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    if (log == nullptr || start <= log->start) return std::string();
    return absl::StrCat("event=records_deleted partition=", log->topic, "-", key.partition,
                        " from=", log->start.value(), " to=", start.value(), " cause=", cause);
  });
  if (!line.empty()) options_.log_sink->Write(LogLevel::kInfo, "journal", line);
}

absl::Status WriteLoop::FlushAll() {
  if (absl::Status status = writer_.Write(); !status.ok()) return status;
  return writer_.Flush();
}

absl::Status WriteLoop::Commit() {
  const bool completes_early = options_.flush == FlushMode::kNone;
  if (absl::Status status = writer_.Write(); !status.ok()) return status;
  const bool must_flush = completes_early && must_flush_.exchange(false);
  if (completes_early && !must_flush && writer_.unflushed_bytes() < kUnflushedBytesMax) return absl::OkStatus();
  return writer_.Flush();
}

void WriteLoop::CloseObsoleteFiles() {
  const bool has_changes = std::any_of(calls_.begin(), calls_.end(), [](const Call& call) {
    return std::holds_alternative<ChangeCall>(call.body) || std::holds_alternative<TruncateCall>(call.body) ||
           std::holds_alternative<RetainCall>(call.body);
  });
  if (has_changes) read_executor_->Post([this] { reader_.CloseObsoleteFiles(); });
}

void WriteLoop::Complete(Call* call) {
  const auto status_of = [&](const absl::Status& refusal) { return refusal.ok() ? failure_ : refusal; };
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
                          std::move(retain.done)(offset_of(known ? absl::OkStatus() : UnknownPartitionError(retain.key),
                                                           retain.high_watermark));
                        },
                        [&](OpenCall& open) { CompleteOpen(&open); }, [](WatermarksCall&) {}},
             call->body);
}

void WriteLoop::CompleteOpen(OpenCall* open) {
  if (!failure_.ok()) {
    std::move(open->done)(failure_);
    return;
  }
  PostReadState(std::move(*open));
}

// The producer snapshot may be in a file, so the state is read on `read_executor_`. Any thread may call this method.
void WriteLoop::PostReadState(OpenCall open) {
  read_executor_->Post([this, open = std::move(open)]() mutable { std::move(open.done)(reader_.ReadState(open.key)); });
}

void WriteLoop::GoOffline(absl::Status status) {
  if (!failure_.ok()) return;
  failure_ = status;
  is_offline_ = true;
  // Stop the settler, because its view of the journal may be incomplete. A frame can reach the disk even though its
  // write has failed. Recovery would replay that frame, but the settler doesn't know about it.
  settler_->Stop();
  queue_.Fail(status);
  if (ReasonOf(status) == Reason::kShuttingDown) return;
  options_.log_sink->Write(
      LogLevel::kError, "journal",
      absl::StrCat("event=directory_out_of_service path=", options_.path, " error=\"", status.message(), "\""));
  if (options_.on_offline != nullptr) options_.on_offline(std::move(status));
}

// Schedules an extra frame, to be written a second after the last batches. That frame records that the batches are
// durable, and stores the current high watermarks.
void WriteLoop::ArmTimer() {
  const bool wanted = mark_is_old_ || writer_.unflushed_bytes() > 0;
  if (!wanted || !failure_.ok() || std::exchange(timer_armed_, true)) return;
  runner_->PostAt(options_.clock->Now() + kTimerInterval, [this] { OnTimer(); });
}

void WriteLoop::OnTimer() {
  timer_armed_ = false;
  // Check that the journal's current file still exists, because writes and syncs succeed even on a deleted file.
  if (absl::Status status = writer_.CheckSegmentExists(); !status.ok()) return GoOffline(std::move(status));
  const bool needs_frame = std::exchange(mark_is_old_, false) || writer_.unflushed_bytes() > 0;
  if (queue_.PushWatermarks(needs_frame)) must_flush_ = true;
}

// Schedules DirectWriter::Review, which ends direct writes for partitions that aren't busy any more. The review needs a
// timer, because an idle partition makes no calls.
void WriteLoop::ArmReview() {
  if (!direct_.has_streams() || !failure_.ok() || std::exchange(review_armed_, true)) return;
  runner_->PostAt(options_.clock->Now() + DirectWriter::kWindow, [this] {
    review_armed_ = false;
    if (!failure_.ok()) return;
    if (absl::Status status = direct_.Review(); !status.ok()) GoOffline(std::move(status));
    ArmReview();
  });
}

void WriteLoop::MeasureFill() {
  durable_bytes_.store(segments_->BytesBelow(writer_.durable_end()), std::memory_order_relaxed);
}

void WriteLoop::WakeWaiters() {
  if (!CanTakeCalls()) return;
  if (const std::optional<Instant> resume_at = pacer_.ResumeAt()) {
    if (std::exchange(waits_for_pacer_, true)) return;
    runner_->PostAt(*resume_at, [this] {
      waits_for_pacer_ = false;
      WakeWaiters();
    });
    return;
  }
  for (Task& task : queue_.TakeWaiters()) std::move(task)();
}

}  // namespace quorate::journal
