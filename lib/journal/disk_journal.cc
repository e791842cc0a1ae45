#include "journal/disk_journal.h"

#include <algorithm>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/invariant.h"
#include "base/overloaded.h"
#include "journal/errors.h"
#include "journal/import/log_copy.h"
#include "journal/segments/partition_directories.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate::journal {
namespace {

constexpr uint64_t kJournalSegmentsMin = 8;
constexpr uint64_t kQueueOverdraft = 4;  // times queue_bytes: a caller that ignores HasQueueSpace is refused there

absl::Status UnknownPartition(const PartitionKey& key) {
  return InvalidError(absl::StrCat("the journal has no partition ", key.topic.ToString(), "-", key.partition));
}

absl::Status FullError(const std::string& path) {
  return MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                   absl::StrCat("the file system of ", path, " has too little room for records"));
}

absl::Status StalledError(const std::string& path) {
  return MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                   absl::StrCat("the journal of ", path, " is full, and its records can't be written to segments"));
}

// nullopt: the broker can't vouch for this directory's data, because some of it is lost or may be.
std::optional<int64_t> ProvenEpoch(const Catalog& catalog) {
  const bool damaged = std::any_of(catalog.partitions.begin(), catalog.partitions.end(),
                                   [](const auto& entry) { return !entry.second.damage.empty(); });
  return damaged || catalog.broker_epoch.value_or(-1) < 0 ? std::nullopt : catalog.broker_epoch;
}

std::vector<absl::string_view> Views(const std::vector<BufferSlice>& slices) {
  std::vector<absl::string_view> views;
  views.reserve(slices.size());
  for (const BufferSlice& slice : slices) views.push_back(slice.memory);
  return views;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Journal>> Journal::Open(JournalOptions options) {
  return DiskJournal::Open(std::move(options));
}

absl::StatusOr<std::unique_ptr<Journal>> DiskJournal::Open(JournalOptions options) {
  if (options.files == nullptr) options.files = PosixFileSystem();
  if (options.executors == nullptr) options.executors = ThreadExecutorFactory();
  if (options.clock == nullptr) options.clock = SystemClock();
  if (options.log_sink == nullptr) options.log_sink = NullLogSink();
  // Space is freed segment by segment, and never the active one's.
  options.segment_bytes = std::min(options.segment_bytes, options.journal_bytes / kJournalSegmentsMin);
  options.segment_bytes = RoundUp(std::max(options.segment_bytes, 2 * kBlockBytes), kBlockBytes);
  auto segments =
      std::make_unique<JournalSegments>(options.files, options.path, options.segment_bytes, options.journal_bytes);
  absl::StatusOr<RecoveredJournal> state = RecoverJournal(options, segments.get());
  if (!state.ok()) return state.status();
  return std::unique_ptr<Journal>(new DiskJournal(std::move(options), std::move(segments), *std::move(state)));
}

DiskJournal::DiskJournal(JournalOptions options, std::unique_ptr<JournalSegments> segments, RecoveredJournal state)
    : options_(std::move(options)),
      last_broker_epoch_(ProvenEpoch(state.catalog)),
      segments_(std::move(segments)),
      queue_(options_.tail_bytes),
      space_(std::make_unique<FreeSpace>(options_, &catalog_)),
      damage_(options_, &catalog_, [this](const PartitionKey& key) { SaveDamage(key); }),
      reader_(options_, segments_.get(), &catalog_, &damage_),
      read_executor_(options_.executors->MakeSerial("quorate-read")),
      settle_executor_(options_.executors->MakeSerial("quorate-settle")),
      executor_(options_.executors->MakeSerial("quorate-journal")),
      loop_(options_, {&queue_, segments_.get(), &catalog_, &reader_, executor_.get(), read_executor_.get()}, state) {
  catalog_.With([&](Catalog& catalog) {
    catalog = std::move(state.catalog);
    catalog.QueueAll();
  });
  settler_ = std::make_unique<Settler>(options_, segments_.get(), &catalog_, &reader_, &damage_, settle_executor_.get(),
                                       loop_.SettlerHooks(), std::move(state.catalogs));
  loop_.Attach(settler_.get());
  compactor_ = std::make_unique<Compactor>(options_, &catalog_, settle_executor_.get(), CompactorHooks());
  scrubber_ = std::make_unique<Scrubber>(
      options_, Scrubber::Parts{&catalog_, &damage_, &reader_, settler_.get(), settle_executor_.get()});
  scrubber_->Start();
  settler_->Wake();
  // Without flushes, this incarnation's acknowledged writes may not survive it. The disk must record that first.
  if (options_.flush == FlushMode::kNone && last_broker_epoch_.has_value()) {
    DiskJournal::SetBrokerEpoch(kNoEpoch, [](const absl::Status&) {});
  }
}

DiskJournal::~DiskJournal() {
  {
    std::lock_guard<std::mutex> lock(queue_.mutex);
    queue_.stopping = true;
  }
  settler_->Stop();
  compactor_->Stop();
  scrubber_->Stop();
  settle_executor_.reset();
  executor_.reset();  // drains the queue
  read_executor_.reset();
  const absl::Status closing = MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the journal is being closed");
  compactor_->CompleteAll(closing);
  loop_.Close(closing);
}

// ---- Calls ----

Tail::Partition* DiskJournal::FindPartition(const PartitionKey& key) {
  Tail::Partition* partition = queue_.tail.Find(key);
  if (partition != nullptr) return partition->removed ? nullptr : partition;
  return catalog_.With([&](Catalog& catalog) -> Tail::Partition* {
    const PartitionLog* log = catalog.Find(key);
    return log == nullptr ? nullptr : queue_.tail.Add(key, log->end, log->high_watermark);
  });
}

bool DiskJournal::Has(PartitionKey key) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  return FindPartition(key) != nullptr;
}

void DiskJournal::Create(PartitionKey key, std::string topic, Done done) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  ChangeCall call{key, std::nullopt, std::move(done), queue_.dead};
  if (topic.empty() || topic.size() > limits::kTopicNameBytesMax || key.partition < 0) {
    call.refusal = InvalidError(absl::StrCat("no partition can be called ", topic, "-", key.partition));
  }
  if (call.refusal.ok() && FindPartition(key) == nullptr) {
    queue_.tail.Add(key, Offset(0), Offset(0));
    call.change = Change{};
    call.change->type = Change::Type::kCreate;
    call.change->topic = std::move(topic);
  }
  loop_.Enqueue(std::move(call), 0);
}

void DiskJournal::Remove(PartitionKey key, Done done) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  ChangeCall call{key, std::nullopt, std::move(done), queue_.dead};
  Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition != nullptr) {
    partition = queue_.tail.Add(key, Offset(0), Offset(0));
    partition->removed = true;
    partition->call = queue_.last_call + 1;
    call.change = Change{};
    call.change->type = Change::Type::kRemove;
  }
  loop_.Enqueue(std::move(call), 0);
}

void DiskJournal::Append(std::vector<PartitionAppend> appends, Done done) {
  const bool has_space = space_->Check() != FreeSpace::State::kNone ||
                         std::all_of(appends.begin(), appends.end(), [this](const PartitionAppend& append) {
                           return space_->HasReserveFor(append.key);
                         });
  AppendCall call{std::move(appends), {}, std::move(done), absl::OkStatus()};
  uint64_t bytes = 0;
  for (const PartitionAppend& append : call.appends) {
    std::optional<BatchesSummary> summary = Summarize(Views(append.batches));
    if (!summary.has_value()) {
      call.refusal = InvalidError("an append must consist of whole batches whose offsets rise");
      break;
    }
    bytes += summary->bytes;
    call.summaries.push_back(*std::move(summary));
  }
  std::lock_guard<std::mutex> lock(queue_.mutex);
  if (call.refusal.ok() && queue_.dead.ok() && !has_space) call.refusal = FullError(options_.path);
  if (call.refusal.ok()) call.refusal = CheckAppends(call.appends, call.summaries);
  if (call.refusal.ok()) {
    AppendToTail(call.appends, call.summaries);
    space_->Take(bytes);
  }
  const bool refused = !call.refusal.ok();
  loop_.Enqueue(std::move(call), refused ? 0 : bytes);
}

absl::Status DiskJournal::CheckAppends(const std::vector<PartitionAppend>& appends,
                                       const std::vector<BatchesSummary>& summaries) {
  if (!queue_.dead.ok()) return queue_.dead;
  if (settler_->stalled() && segments_->used_bytes() >= options_.journal_bytes) return StalledError(options_.path);
  if (queue_.bytes > kQueueOverdraft * options_.queue_bytes) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat("more than ", kQueueOverdraft * options_.queue_bytes, " bytes wait for the journal"));
  }
  for (size_t i = 0; i < appends.size(); ++i) {
    const PartitionKey& key = appends[i].key;
    Tail::Partition* partition = FindPartition(key);
    if (partition == nullptr) return UnknownPartition(key);
    if (absl::Status status = settler_->CheckDirectory(key); !status.ok()) return status;
    if (summaries[i].bytes > kFrameBodyBytesMax) {
      return MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                       absl::StrCat("one append to a partition has at most ", kFrameBodyBytesMax, " bytes"));
    }
    const bool twice = std::exchange(partition->call, queue_.last_call + 1) == queue_.last_call + 1;
    const bool lacks_predecessor = appends[i].previous_end != kNoOffset && appends[i].previous_end != partition->end;
    if (twice || lacks_predecessor || partition->changing > 0 || summaries[i].first < partition->end) {
      return InvalidError(absl::StrCat("a batch at offset ", summaries[i].first.value(), " doesn't continue ",
                                       key.topic.ToString(), "-", key.partition, ", which ",
                                       partition->changing > 0 ? "is being truncated" : "ends at ",
                                       partition->changing > 0 ? 0 : partition->end.value()));
    }
  }
  return absl::OkStatus();
}

void DiskJournal::AppendToTail(const std::vector<PartitionAppend>& appends,
                               const std::vector<BatchesSummary>& summaries) {
  for (size_t i = 0; i < appends.size(); ++i) {
    const PartitionAppend& append = appends[i];
    Tail::Partition* partition = queue_.tail.Find(append.key);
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
      queue_.tail.Append(append.key, partition, Tail::Entry{first, last, queue_.last_call + 1, slice});
    }
    QUORATE_INVARIANT(partition->end == summaries[i].last + 1, "end=", partition->end.value(),
                      " last=", summaries[i].last.value());
    partition->high_watermark = std::max(partition->high_watermark, std::min(append.high_watermark, partition->end));
  }
}

void DiskJournal::StartEpoch(PartitionKey key, Epoch epoch, Done done) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  ChangeCall call{key, std::nullopt, std::move(done), queue_.dead};
  const Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartition(key);
  if (call.refusal.ok() && partition->changing > 0) call.refusal = InvalidError("the partition is being truncated");
  if (call.refusal.ok()) {
    call.change = Change{};
    call.change->type = Change::Type::kStartEpoch;
    call.change->epoch = epoch;
    call.change->offset = partition->end;
  }
  loop_.Enqueue(std::move(call), 0);
}

void DiskJournal::AdvanceLogStart(PartitionKey key, Offset start, Done done) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  ChangeCall call{key, std::nullopt, std::move(done), queue_.dead};
  Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartition(key);
  if (call.refusal.ok() && start > partition->end) {
    call.refusal = InvalidError(
        absl::StrCat("the start can't be ", start.value(), " when the partition ends at ", partition->end.value()));
  }
  if (call.refusal.ok()) {
    partition->high_watermark = std::max(partition->high_watermark, start);
    queue_.tail.Forget(partition, start);
    call.change = Change{};
    call.change->type = Change::Type::kAdvanceLogStart;
    call.change->offset = start;
  }
  loop_.Enqueue(std::move(call), 0);
}

void DiskJournal::Truncate(PartitionKey key, Offset offset, OffsetDone done) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  TruncateCall call{key, offset, std::move(done), queue_.dead};
  Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartition(key);
  if (call.refusal.ok() && offset.value() < 0) call.refusal = InvalidError("an offset isn't negative");
  if (call.refusal.ok()) ++partition->changing;
  loop_.Enqueue(std::move(call), 0);
}

void DiskJournal::Reset(PartitionKey key, Offset offset, Done done) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  ChangeCall call{key, std::nullopt, std::move(done), queue_.dead};
  Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartition(key);
  if (call.refusal.ok() && offset.value() < 0) call.refusal = InvalidError("an offset isn't negative");
  if (call.refusal.ok()) {
    queue_.tail.Truncate(partition, Offset(0));
    partition->end = partition->known_from = partition->high_watermark = offset;
    call.change = Change{};
    call.change->type = Change::Type::kReset;
    call.change->offset = offset;
  }
  loop_.Enqueue(std::move(call), 0);
}

void DiskJournal::SaveProducerSnapshot(PartitionKey key, Offset offset, std::string snapshot, Done done) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  SnapshotCall call{key, offset, std::move(snapshot), std::move(done), queue_.dead};
  const Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartition(key);
  if (call.refusal.ok() && call.snapshot.size() > kProducerSnapshotBytesMax) {
    call.refusal = MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                             absl::StrCat("a note has at most ", kProducerSnapshotBytesMax, " bytes"));
  }
  if (call.refusal.ok() && (offset.value() < 0 || offset > partition->end)) {
    call.refusal = InvalidError(absl::StrCat("there is no offset ", offset.value(), " to note something at"));
  }
  const uint64_t bytes = call.snapshot.size();
  loop_.Enqueue(std::move(call), bytes);
}

void DiskJournal::SetBrokerEpoch(int64_t broker_epoch, Done done) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  broker_epoch_ = broker_epoch;
  ChangeCall call{PartitionKey(), Change(), std::move(done), queue_.dead};
  call.change->type = Change::Type::kBrokerEpoch;
  // Without a flush a crash may lose acknowledged writes, so this directory can't vouch for its broker.
  call.change->offset = Offset(options_.flush == FlushMode::kNone ? kNoEpoch : broker_epoch);
  loop_.Enqueue(std::move(call), 0);
}

void DiskJournal::RaiseWatermark(PartitionKey key, Offset high_watermark) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  Tail::Partition* partition = FindPartition(key);
  if (partition == nullptr || high_watermark <= partition->high_watermark) return;
  partition->high_watermark = std::min(high_watermark, partition->end);
  if (std::exchange(partition->watermark_is_new, true)) return;
  loop_.NoteRisen(key);
}

std::optional<std::vector<BufferSlice>> DiskJournal::ReadTail(PartitionKey key, Offset from, size_t max_bytes) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  const Tail::Partition* partition = FindPartition(key);
  if (partition == nullptr) return std::nullopt;
  return queue_.tail.Read(*partition, from, max_bytes);
}

void DiskJournal::Read(PartitionKey key, Offset from, size_t max_bytes, ReadDone done) {
  {
    std::lock_guard<std::mutex> lock(queue_.mutex);
    if (!queue_.stopping) {
      read_executor_->Post([this, key, from, max_bytes, done = std::move(done)]() mutable {
        std::move(done)(ReadAnywhere(key, from, max_bytes));
      });
      return;
    }
  }
  // The destructor completes it, in call order.
  const absl::Status closing = MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the journal is being closed");
  std::lock_guard<std::mutex> lock(queue_.mutex);
  loop_.Enqueue(
      ChangeCall{key, std::nullopt,
                 [done = std::move(done), closing](const absl::Status&) mutable { std::move(done)(closing); }, closing},
      0);
}

absl::StatusOr<std::vector<BufferSlice>> DiskJournal::ReadAnywhere(const PartitionKey& key, Offset from,
                                                                   size_t max_bytes) {
  std::optional<Offset> in_memory_from;
  while (true) {
    absl::StatusOr<std::vector<BufferSlice>> slices = reader_.Read(key, from, max_bytes);
    if (!slices.ok() || !slices->empty()) return slices;
    std::lock_guard<std::mutex> lock(queue_.mutex);
    const Tail::Partition* partition = FindPartition(key);
    if (partition == nullptr) return slices;
    // Nothing from `from` on is on disk, unless it was evicted from the tail after the read above.
    if (std::exchange(in_memory_from, partition->known_from) != partition->known_from) continue;
    return queue_.tail.Read(*partition, std::max(from, partition->known_from), max_bytes)
        .value_or(std::vector<BufferSlice>());
  }
}

void DiskJournal::Open(PartitionKey key, StateDone done) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  loop_.Enqueue(OpenCall{key, std::move(done)}, 0);
}

bool DiskJournal::HasQueueSpace() const {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  return loop_.HasRoomLocked();
}

void DiskJournal::WhenQueueSpace(Task ready) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  loop_.WhenQueueSpace(std::move(ready));
}

absl::Status DiskJournal::CheckAppend() const {
  const FreeSpace::State space = space_->Check();
  std::lock_guard<std::mutex> lock(queue_.mutex);
  if (queue_.dead.ok() && settler_->stalled() && loop_.IsJournalFull()) return StalledError(options_.path);
  const bool is_full = queue_.waits_for_disk || space != FreeSpace::State::kEnough;
  return queue_.dead.ok() && is_full ? FullError(options_.path) : queue_.dead;
}

void DiskJournal::AllowReserve(PartitionKey key) { space_->AllowReserve(key); }

absl::Status DiskJournal::CheckAppendTo(PartitionKey key) const {
  if (absl::Status status = settler_->CheckDirectory(key); !status.ok()) return status;
  absl::Status status = CheckAppend();
  if (status.ok() || !space_->HasReserveFor(key, /*is_new=*/true)) return status;
  const std::lock_guard<std::mutex> lock(queue_.mutex);
  return queue_.waits_for_disk || (settler_->stalled() && loop_.IsJournalFull()) ? status : queue_.dead;
}

void DiskJournal::Settle(absl::Duration limit, Done done) {
  if (options_.flush == FlushMode::kNone) {
    // This flushes all acknowledged writes, and no more follow, so the directory is complete again.
    std::lock_guard<std::mutex> lock(queue_.mutex);
    ChangeCall call{PartitionKey(), Change(), [](const absl::Status&) {}, queue_.dead};
    call.change->type = Change::Type::kBrokerEpoch;
    call.change->offset = Offset(broker_epoch_);
    loop_.Enqueue(std::move(call), 0);
  }
  settler_->SettleAll(limit, std::move(done));
}

// ---- Strays ----

// The batches settle first, so that the directory has them all, and a start after a crash writes nothing into it.
void DiskJournal::SetAside(std::vector<PartitionKey> keys, Done done) {
  constexpr absl::Duration kSettleMax = absl::Seconds(5);
  Done settled = [this, keys = std::move(keys), done = std::move(done)](absl::Status status) mutable {
    {
      const std::lock_guard<std::mutex> lock(queue_.mutex);
      if (queue_.stopping)
        status = MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the journal is being closed");
    }
    if (!status.ok()) return std::move(done)(std::move(status));
    for (const PartitionKey& key : keys) {
      const absl::Status moved = MoveAside(key);
      if (moved.ok()) Remove(key, [](const absl::Status& /*status*/) {});
      status.Update(moved);
    }
    // This call removes nothing. Changes complete in order, so it waits for the removals above.
    Remove(PartitionKey{}, [status, done = std::move(done)](const absl::Status& removed) mutable {
      std::move(done)(removed.ok() ? status : removed);
    });
  };
  settler_->SettleAll(kSettleMax, std::move(settled), /*is_last=*/false);
}

absl::Status DiskJournal::MoveAside(const PartitionKey& key) {
  bool settled = true;
  const std::optional<std::string> topic = catalog_.With([&](const Catalog& catalog) -> std::optional<std::string> {
    const PartitionLog* log = catalog.Find(key);
    if (log == nullptr) return std::nullopt;
    settled = log->OldestPosition() == UINT64_MAX && !log->queued && log->pass == 0;
    return log->topic;
  });
  if (!topic.has_value()) return absl::OkStatus();
  if (!settled) return MakeError(Reason::kOverloaded, Outcome::kNotApplied, "the partition has not settled yet");
  return PartitionDirectories(options_.files, options_.path).MakeStray(key, *topic);
}

void DiskJournal::SweepStrays(StrayVisitor is_due, Done done) {
  settle_executor_->Post([this, is_due = std::move(is_due), done = std::move(done)]() mutable {
    std::move(done)(PartitionDirectories(options_.files, options_.path).SweepStrays(is_due));
  });
}

// ---- A partition's segments ----

std::vector<KnownPartition> DiskJournal::Partitions() const {
  return catalog_.With([](const Catalog& catalog) {
    std::vector<KnownPartition> out;
    out.reserve(catalog.partitions.size());
    for (const auto& [key, log] : catalog.partitions) {
      out.push_back({key, log.topic, log.start, log.high_watermark, log.end, log.TotalBytes(), !log.damage.empty(),
                     log.UndamagedEnd(), log.LastBatchEpoch()});
    }
    return out;
  });
}

std::vector<OffsetRange> DiskJournal::DamagedRanges(PartitionKey key) const {
  return catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    return log == nullptr ? std::vector<OffsetRange>() : log->damaged;
  });
}

// A catalog may be long in coming, or impossible without an inode. A frame is durable with the next group.
void DiskJournal::SaveDamage(const PartitionKey& key) {
  settler_->SaveCatalogs();
  const std::lock_guard<std::mutex> lock(queue_.mutex);
  ChangeCall call{key, Change(), [](const absl::Status& /*status*/) {}, queue_.dead};
  call.change->type = Change::Type::kDamage;
  loop_.Enqueue(std::move(call), 0);
}

std::vector<LogPart> DiskJournal::Parts(PartitionKey key) const {
  return catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    return log == nullptr ? std::vector<LogPart>() : log->Parts();
  });
}

void DiskJournal::SeekTime(PartitionKey key, Offset from, int64_t timestamp, OffsetDone done) {
  const std::lock_guard<std::mutex> lock(queue_.mutex);
  if (!queue_.stopping) {
    read_executor_->Post([this, key, from, timestamp, done = std::move(done)]() mutable {
      std::move(done)(reader_.SeekTime(key, from, timestamp));
    });
    return;
  }
  // The destructor completes it, in call order.
  const absl::Status closing = MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the journal is being closed");
  Done refuse = [done = std::move(done)](const absl::Status& status) mutable { std::move(done)(status); };
  loop_.Enqueue(ChangeCall{key, std::nullopt, std::move(refuse), closing}, 0);
}

void DiskJournal::Retain(PartitionKey key, RetentionLimits limits, OffsetDone done) {
  std::lock_guard<std::mutex> lock(queue_.mutex);
  const Tail::Partition* partition = FindPartition(key);
  loop_.Enqueue(RetainCall{key, limits, std::move(done), partition == nullptr ? kNoOffset : partition->high_watermark},
                0);
}

void DiskJournal::Compact(PartitionKey key, CompactionLimits limits, Done done) {
  compactor_->Compact(key, limits, std::move(done));
}

void DiskJournal::SetSegmentLimits(PartitionKey key, SegmentLimits limits) { settler_->SetSegmentLimits(key, limits); }

void DiskJournal::Import(PartitionKey key, const CopiedLog& log, Done done) {
  const std::lock_guard<std::mutex> lock(queue_.mutex);
  ChangeCall call{key, std::nullopt, std::move(done), queue_.dead};
  Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = InvalidError("there is no such partition");
  if (call.refusal.ok() && (partition->end > Offset(0) || partition->changing > 0)) {
    call.refusal = InvalidError("the partition has records, or had some");
  }
  if (!call.refusal.ok()) return loop_.Enqueue(std::move(call), 0);
  ++partition->changing;
  call.imports = true;
  // The partition's directory is swept on the settler's thread, so the segments are moved into it on that thread.
  settle_executor_->Post([this, log, call = std::move(call)]() mutable {
    absl::StatusOr<Change> change = PlaceCopy(options_.files, options_.path, &catalog_, call.key, log);
    const std::lock_guard<std::mutex> lock(queue_.mutex);
    call.refusal = change.ok() ? queue_.dead : change.status();
    if (call.refusal.ok()) call.change = *std::move(change);
    loop_.Enqueue(std::move(call), 0);
  });
}

Compactor::Hooks DiskJournal::CompactorHooks() {
  Compactor::Hooks hooks;
  hooks.catalogs_written = [this] { return settler_->catalogs_written(); };
  hooks.want_catalogs = [this] { settler_->WantCatalogs(); };
  hooks.segment_limits = [this](const PartitionKey& key) { return settler_->LimitsOf(key); };
  hooks.has_free_space = [this](uint64_t bytes) { return space_->HasFreeSpaceFor(bytes); };
  hooks.write = [this](const PartitionKey& key, Change change, Done done) {
    std::lock_guard<std::mutex> lock(queue_.mutex);
    loop_.Enqueue(ChangeCall{key, std::move(change), std::move(done), queue_.dead}, 0);
  };
  hooks.damaged = [this](const PartitionKey& key, uint64_t generation, OffsetRange range, const absl::Status& error) {
    damage_.Mark(key, generation, range, error.message());
  };
  return hooks;
}

}  // namespace quorate::journal
