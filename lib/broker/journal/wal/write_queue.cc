#include "broker/journal/wal/write_queue.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "broker/journal/errors.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::journal {
namespace {

constexpr uint64_t kCallBytes = 256;     // a call's overhead besides its batches
constexpr uint64_t kQueueOverdraft = 4;  // appends are refused once the queue exceeds this many times queue_bytes

}  // namespace

std::optional<PartitionKey> RemovedBy(const Call& call) {
  const auto* one = std::get_if<ChangeCall>(&call.body);
  if (one == nullptr || !one->change.has_value() || one->change->type != Change::Type::kRemove) return std::nullopt;
  return one->key;
}

WriteQueue::WriteQueue(const JournalOptions& options, const SharedCatalog* catalog)
    : bytes_max_(kQueueOverdraft * options.queue_bytes),
      clock_(options.clock),
      catalog_(catalog),
      tail_(options.tail_bytes) {}

// ---- For callers ----

Tail::Partition* WriteQueue::FindPartition(const PartitionKey& key) {
  Tail::Partition* partition = tail_.Find(key);
  if (partition != nullptr) return partition->removed ? nullptr : partition;
  return catalog_->With([&](const Catalog& catalog) -> Tail::Partition* {
    mutex_.AssertHeld();
    const PartitionLog* log = catalog.Find(key);
    return log == nullptr ? nullptr : tail_.Add(key, log->end, log->high_watermark);
  });
}

bool WriteQueue::IsEndUnknown(const Tail::Partition& partition) const {
  return partition.importing || partition.truncated_by > written_call_;
}

bool WriteQueue::Has(PartitionKey key) {
  const MutexLock lock(mutex_);
  return FindPartition(key) != nullptr;
}

void WriteQueue::Create(PartitionKey key, std::string topic, Journal::Done done) {
  const MutexLock lock(mutex_);
  ChangeCall call{key, std::nullopt, std::move(done), failure_};
  if (topic.empty() || topic.size() > limits::kTopicNameBytesMax || key.partition < 0) {
    call.refusal = InvalidError(absl::StrCat(topic, "-", key.partition, " is not a valid partition name"));
  }
  if (call.refusal.ok() && FindPartition(key) == nullptr) {
    tail_.Add(key, Offset(0), Offset(0))->emptied_by = last_call_ + 1;
    call.change = Change{};
    call.change->type = Change::Type::kCreate;
    call.change->topic = std::move(topic);
  }
  PushLocked(std::move(call));
}

void WriteQueue::Remove(PartitionKey key, Journal::Done done) {
  const MutexLock lock(mutex_);
  ChangeCall call{key, std::nullopt, std::move(done), failure_};
  Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition != nullptr) {
    partition = tail_.Add(key, Offset(0), Offset(0));
    partition->removed = true;
    partition->call = last_call_ + 1;
    call.change = Change{};
    call.change->type = Change::Type::kRemove;
  }
  PushLocked(std::move(call));
}

bool WriteQueue::Append(AppendCall call, uint64_t bytes, const absl::Status& obstacle) {
  const MutexLock lock(mutex_);
  if (call.refusal.ok()) call.refusal = failure_.ok() ? obstacle : failure_;
  if (call.refusal.ok()) call.refusal = CheckAppends(call.appends, call.summaries);
  const bool is_accepted = call.refusal.ok();
  if (is_accepted) AppendToTail(call.appends, call.summaries);
  PushLocked(std::move(call), is_accepted ? bytes : 0);
  return is_accepted;
}

absl::Status WriteQueue::CheckAppends(const std::vector<PartitionAppend>& appends,
                                      const std::vector<BatchesSummary>& summaries) {
  if (bytes_ > bytes_max_) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat("more than ", bytes_max_, " bytes are queued for the journal"));
  }
  for (size_t i = 0; i < appends.size(); ++i) {
    const PartitionKey& key = appends[i].key;
    Tail::Partition* partition = FindPartition(key);
    if (partition == nullptr) return UnknownPartitionError(key);
    if (summaries[i].bytes > kFrameBodyBytesMax) {
      return MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                       absl::StrCat("one append to a partition must not exceed ", kFrameBodyBytesMax, " bytes"));
    }
    const bool twice = std::exchange(partition->call, last_call_ + 1) == last_call_ + 1;
    const bool lacks_predecessor = appends[i].previous_end != kNoOffset && appends[i].previous_end != partition->end;
    if (twice || lacks_predecessor || IsEndUnknown(*partition) || summaries[i].first < partition->end) {
      return InvalidError(absl::StrCat("a batch at offset ", summaries[i].first.value(), " doesn't continue ",
                                       key.topic.ToString(), "-", key.partition, ", which ",
                                       IsEndUnknown(*partition) ? "is being truncated or imported"
                                                                : absl::StrCat("ends at ", partition->end.value())));
    }
  }
  return absl::OkStatus();
}

void WriteQueue::AppendToTail(const std::vector<PartitionAppend>& appends,
                              const std::vector<BatchesSummary>& summaries) {
  for (size_t i = 0; i < appends.size(); ++i) {
    const PartitionAppend& append = appends[i];
    Tail::Partition* partition = tail_.Find(append.key);
    if (!QUORATE_INVARIANT(partition != nullptr, "partition=", append.key.partition)) continue;
    for (const BufferSlice& slice : append.batches) {
      Offset first = summaries[i].first;
      Offset last = summaries[i].last;
      if (append.batches.size() > 1) {
        const BatchesSummary of_slice = Summarize({slice.memory}).value_or(BatchesSummary());
        if (of_slice.bytes == 0) continue;  // an empty slice
        first = of_slice.first;
        last = of_slice.last;
      }
      tail_.Append(append.key, partition, Tail::Entry{first, last, last_call_ + 1, slice});
    }
    QUORATE_INVARIANT(partition->end == summaries[i].last + 1, "end=", partition->end.value(),
                      " last=", summaries[i].last.value());
    partition->high_watermark = std::max(partition->high_watermark, std::min(append.high_watermark, partition->end));
    partition->changed_by = last_call_ + 1;
  }
}

void WriteQueue::StartEpoch(PartitionKey key, Epoch epoch, Journal::Done done) {
  const MutexLock lock(mutex_);
  ChangeCall call{key, std::nullopt, std::move(done), failure_};
  const Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartitionError(key);
  if (call.refusal.ok() && IsEndUnknown(*partition))
    call.refusal = InvalidError("the partition is being truncated or imported");
  if (call.refusal.ok()) {
    call.change = Change{};
    call.change->type = Change::Type::kStartEpoch;
    call.change->epoch = epoch;
    call.change->offset = partition->end;
  }
  PushLocked(std::move(call));
}

void WriteQueue::AdvanceLogStart(PartitionKey key, Offset start, Journal::Done done) {
  const MutexLock lock(mutex_);
  ChangeCall call{key, std::nullopt, std::move(done), failure_};
  Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartitionError(key);
  if (call.refusal.ok() && start > partition->end) {
    call.refusal = InvalidError(absl::StrCat("the log start offset can't be ", start.value(),
                                             " when the partition ends at ", partition->end.value()));
  }
  if (call.refusal.ok()) {
    partition->high_watermark = std::max(partition->high_watermark, start);
    tail_.Forget(partition, start);
    call.change = Change{};
    call.change->type = Change::Type::kAdvanceLogStart;
    call.change->offset = start;
  }
  PushLocked(std::move(call));
}

void WriteQueue::Truncate(PartitionKey key, Offset offset, Journal::OffsetDone done) {
  const MutexLock lock(mutex_);
  TruncateCall call{key, offset, std::move(done), failure_};
  Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartitionError(key);
  if (call.refusal.ok() && offset.value() < 0) call.refusal = InvalidError("the offset must not be negative");
  if (call.refusal.ok()) partition->truncated_by = last_call_ + 1;
  PushLocked(std::move(call));
}

void WriteQueue::Reset(PartitionKey key, Offset offset, Journal::Done done) {
  const MutexLock lock(mutex_);
  ChangeCall call{key, std::nullopt, std::move(done), failure_};
  Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartitionError(key);
  if (call.refusal.ok() && offset.value() < 0) call.refusal = InvalidError("the offset must not be negative");
  if (call.refusal.ok()) {
    tail_.Truncate(partition, Offset(0));
    partition->end = partition->known_from = partition->high_watermark = offset;
    partition->emptied_by = last_call_ + 1;
    call.change = Change{};
    call.change->type = Change::Type::kReset;
    call.change->offset = offset;
  }
  PushLocked(std::move(call));
}

void WriteQueue::SaveProducerSnapshot(PartitionKey key, Offset offset, std::string snapshot, Journal::Done done) {
  const MutexLock lock(mutex_);
  SnapshotCall call{key, offset, std::move(snapshot), std::move(done), failure_};
  const Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartitionError(key);
  if (call.refusal.ok() && call.snapshot.size() > kProducerSnapshotBytesMax) {
    call.refusal = MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                             absl::StrCat("a producer snapshot must not exceed ", kProducerSnapshotBytesMax, " bytes"));
  }
  if (call.refusal.ok() && (offset.value() < 0 || offset > partition->end)) {
    call.refusal = InvalidError(absl::StrCat("the producer snapshot's offset ", offset.value(), " is outside the log"));
  }
  const uint64_t bytes = call.snapshot.size();
  PushLocked(std::move(call), bytes);
}

void WriteQueue::Retain(PartitionKey key, RetentionLimits limits, Journal::OffsetDone done) {
  const MutexLock lock(mutex_);
  const Tail::Partition* partition = FindPartition(key);
  // Don't mark the partition as changed while the disk is full. Open waits for the writer if a partition is marked, and
  // the writer waits for disk space. Retain runs for every partition, so no partition could be opened.
  if (!waits_for_disk_) MarkChanged(key);
  PushLocked(RetainCall{key, limits, std::move(done), partition == nullptr ? kNoOffset : partition->high_watermark});
}

// If the partition has no pending changes, Open doesn't wait for the writer. So the partition's records stay readable
// on a full disk.
void WriteQueue::Open(PartitionKey key, Journal::StateDone done) {
  const MutexLock lock(mutex_);
  const Tail::Partition* partition = FindPartition(key);
  const bool is_unchanged = partition != nullptr && !IsEndUnknown(*partition) && partition->changed_by <= durable_call_;
  OpenCall call{key, std::move(done)};
  if (is_unchanged && failure_.ok() && !stopping_) return hooks_.read_state(std::move(call));
  PushLocked(std::move(call));
}

void WriteQueue::RaiseWatermark(PartitionKey key, Offset high_watermark) {
  const MutexLock lock(mutex_);
  Tail::Partition* partition = FindPartition(key);
  if (partition == nullptr || high_watermark <= partition->high_watermark) return;
  partition->high_watermark = std::min(high_watermark, partition->end);
  if (std::exchange(partition->watermark_is_new, true)) return;
  risen_.push_back(key);
  if (risen_.size() == 1 && !stopping_) hooks_.watermark_rose();
}

std::optional<std::vector<BufferSlice>> WriteQueue::ReadTail(PartitionKey key, Offset from, size_t max_bytes) {
  const MutexLock lock(mutex_);
  const Tail::Partition* partition = FindPartition(key);
  if (partition == nullptr) return std::nullopt;
  return tail_.Read(*partition, from, max_bytes);
}

std::optional<std::vector<BufferSlice>> WriteQueue::ReadAfterGap(const PartitionKey& key, Offset from, size_t max_bytes,
                                                                 std::optional<Offset>* tail_from) {
  const MutexLock lock(mutex_);
  const Tail::Partition* partition = FindPartition(key);
  if (partition == nullptr) return std::vector<BufferSlice>();
  if (std::exchange(*tail_from, partition->known_from) != partition->known_from) return std::nullopt;
  return tail_.Read(*partition, std::max(from, partition->known_from), max_bytes).value_or(std::vector<BufferSlice>());
}

bool WriteQueue::Knows(const PartitionKey& key) const {
  const MutexLock lock(mutex_);
  return tail_.Has(key) || catalog_->With([&](const Catalog& catalog) { return catalog.Find(key) != nullptr; });
}

Offset WriteQueue::HighWatermarkOf(const PartitionKey& key) {
  const MutexLock lock(mutex_);
  const Tail::Partition* partition = FindPartition(key);
  return partition == nullptr ? kNoOffset : partition->high_watermark;
}

absl::Status WriteQueue::BeginImport(const PartitionKey& key) {
  const MutexLock lock(mutex_);
  if (!failure_.ok()) return failure_;
  Tail::Partition* partition = FindPartition(key);
  if (partition == nullptr) return UnknownPartitionError(key);
  if (partition->end > Offset(0) || IsEndUnknown(*partition)) {
    return InvalidError("can't import the log: the partition has records, or had records earlier");
  }
  partition->importing = true;
  return absl::OkStatus();
}

void WriteQueue::Push(CallBody body) {
  const MutexLock lock(mutex_);
  PushLocked(std::move(body));
}

void WriteQueue::PushChange(const PartitionKey& key, std::optional<Change> change, Journal::Done done) {
  Push(ChangeCall{key, std::move(change), std::move(done), absl::OkStatus()});
}

void WriteQueue::MarkChanged(const PartitionKey& key) {
  if (Tail::Partition* partition = FindPartition(key)) partition->changed_by = last_call_ + 1;
}

void WriteQueue::PushLocked(CallBody body, uint64_t bytes) {
  if (const auto* change = std::get_if<ChangeCall>(&body); change != nullptr && change->change.has_value()) {
    MarkChanged(change->key);
  } else if (const auto* truncation = std::get_if<TruncateCall>(&body)) {
    MarkChanged(truncation->key);
  } else if (const auto* snapshot = std::get_if<SnapshotCall>(&body)) {
    MarkChanged(snapshot->key);
  }
  Call call{std::move(body), ++last_call_, bytes + kCallBytes};
  bytes_ += call.bytes;
  calls_.push_back(std::move(call));
  if (stopping_ || std::exchange(scheduled_, true)) return;
  progress_at_ = clock_->Now();
  hooks_.drain();
}

void WriteQueue::AddWaiter(Task ready) {
  const MutexLock lock(mutex_);
  waiters_.push_back(std::move(ready));
  if (!stopping_) hooks_.waiter_added();
}

absl::Duration WriteQueue::WriteAge() const {
  const MutexLock lock(mutex_);
  return scheduled_ && !waits_for_disk_ ? clock_->Now() - progress_at_ : absl::ZeroDuration();
}

WriteQueue::Health WriteQueue::health() const {
  if (is_healthy_) return {};
  const MutexLock lock(mutex_);
  return {failure_, waits_for_disk_};
}

void WriteQueue::Stop() {
  const MutexLock lock(mutex_);
  stopping_ = true;
}

bool WriteQueue::stopping() const {
  const MutexLock lock(mutex_);
  return stopping_;
}

bool WriteQueue::RunUnlessStopping(absl::FunctionRef<void()> post) const {
  const MutexLock lock(mutex_);
  if (!stopping_) post();
  return !stopping_;
}

// ---- For the writer ----

void WriteQueue::TakeGroup(uint64_t bytes_max, std::vector<Call>* calls) {
  calls->clear();
  const MutexLock lock(mutex_);
  for (uint64_t bytes = 0; !calls_.empty() && bytes < bytes_max; calls_.pop_front()) {
    bytes += calls_.front().bytes;
    calls->push_back(std::move(calls_.front()));
  }
}

void WriteQueue::FinishGroup(const std::vector<Call>& calls, bool is_durable) {
  const MutexLock lock(mutex_);
  waits_for_disk_ = false;
  is_healthy_ = failure_.ok();
  progress_at_ = clock_->Now();
  for (const Call& call : calls) {
    // Calls complete in order, each once.
    QUORATE_INVARIANT(call.number > written_call_, "call=", call.number, " after=", written_call_);
    QUORATE_INVARIANT(bytes_ >= call.bytes, "call=", call.bytes, " of=", bytes_.load());
    written_call_ = std::max(written_call_, call.number);
    bytes_ -= call.bytes;
    if (const auto* truncation = std::get_if<TruncateCall>(&call.body)) {
      Tail::Partition* partition = tail_.Find(truncation->key);
      // Create and Reset change the cache as soon as they are queued. An earlier truncation must not undo that change.
      if (partition == nullptr || call.number < partition->emptied_by) continue;
      if (!failure_.ok() || !truncation->refusal.ok() || truncation->offset >= partition->end) continue;
      tail_.Truncate(partition, truncation->offset);
      partition->high_watermark = std::min(partition->high_watermark, partition->end);
    } else if (const auto* change = std::get_if<ChangeCall>(&call.body)) {
      Tail::Partition* partition = tail_.Find(change->key);
      if (partition == nullptr) continue;
      if (change->refusal.ok() && change->change.has_value() && change->change->type == Change::Type::kReplace) {
        // Drop the replaced range from the in-memory cache (`tail_`). Otherwise the cache would keep serving records
        // that compaction removed.
        tail_.Forget(partition, change->change->offset);
      }
      // Erase the partition's cache entry once its removal has completed. Do the same after an import, so that
      // FindPartition reloads the new log end offset from the catalog.
      const bool is_over = partition->removed ? partition->call == call.number : change->imports;
      if (is_over) tail_.Erase(change->key);
    }
  }
  if (!is_durable) return;
  durable_call_ = written_call_;
  tail_.SetDurable(written_call_);
}

bool WriteQueue::IdleIfEmpty() {
  const MutexLock lock(mutex_);
  scheduled_ = !calls_.empty();
  return !scheduled_;
}

bool WriteQueue::PushWatermarks(bool even_if_empty) {
  const MutexLock lock(mutex_);
  WatermarksCall call;
  for (const PartitionKey& key : std::exchange(risen_, {})) {
    Tail::Partition* partition = tail_.Find(key);
    if (partition == nullptr || !std::exchange(partition->watermark_is_new, false)) continue;
    call.watermarks.push_back(Watermark{key, partition->high_watermark});
  }
  if (call.watermarks.empty() && !even_if_empty) return false;
  PushLocked(std::move(call));
  return true;
}

std::vector<Task> WriteQueue::TakeWaiters() {
  const MutexLock lock(mutex_);
  return std::exchange(waiters_, {});
}

std::vector<PartitionKey> WriteQueue::QueuedRemovals() const {
  const MutexLock lock(mutex_);
  std::vector<PartitionKey> keys;
  for (const Call& call : calls_) {
    if (const std::optional<PartitionKey> key = RemovedBy(call)) keys.push_back(*key);
  }
  return keys;
}

void WriteQueue::WaitForDisk() {
  const MutexLock lock(mutex_);
  waits_for_disk_ = true;
  is_healthy_ = false;
}

void WriteQueue::Fail(absl::Status cause) {
  const MutexLock lock(mutex_);
  failure_ = std::move(cause);
  is_healthy_ = false;
}

}  // namespace quorate::journal
