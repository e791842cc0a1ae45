// The *journal* is the write-ahead log that all partitions of a data directory share. The *writer* appends entries,
// called *frames*, to the journal's files. The *settler* then *settles* the batches: it copies them to the partitions'
// segments. The *catalog* lists the segments of every partition. A *purge* deletes the journal's old files instead of
// reusing them. A *stray* is a partition directory that the broker has set aside instead of deleting it.
//
// The journal also stores the broker epoch. The stored epoch proves to the controller that this directory has lost no
// acknowledged write.
#include "broker/journal/disk_journal.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/paths.h"
#include "base/problem_kinds.h"
#include "broker/journal/catalog/append_times.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/import/log_copy.h"
#include "broker/journal/segments/partition_directories.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate::journal {
namespace {

absl::Status ClosingError() {
  return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the journal is being closed");
}

absl::Status FullError(const std::string& path) {
  return MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                   absl::StrCat("the file system of ", path, " has too little free space for records"));
}

absl::Status StalledError(const std::string& path) {
  return MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                   absl::StrCat("the journal of ", path, " is full, and its records can't be written to segments"));
}

// Returns the stored broker epoch. Returns nullopt instead if the directory may have lost records at unknown offsets.
// Damage at known offsets leaves the epoch valid, because the replica can repair that damage.
std::optional<int64_t> ProvenEpoch(const Catalog& catalog) {
  // Look for damage that has a description but no offsets. Release 0.2.0 stores damage in that form, and the replica
  // then can't tell which records are lost.
  const bool damaged = std::any_of(catalog.partitions.begin(), catalog.partitions.end(), [](const auto& entry) {
    return !entry.second.damage.empty() && entry.second.damaged.empty();
  });
  return damaged || catalog.broker_epoch.value_or(-1) < 0 ? std::nullopt : catalog.broker_epoch;
}

std::vector<absl::string_view> Views(const std::vector<BufferSlice>& slices) {
  std::vector<absl::string_view> views;
  views.reserve(slices.size());
  for (const BufferSlice& slice : slices) views.push_back(slice.memory);
  return views;
}

}  // namespace

// ---- Opening and closing ----

absl::StatusOr<std::unique_ptr<DiskJournal>> DiskJournal::Open(JournalOptions options) {
  if (options.files == nullptr) options.files = PosixFileSystem();
  if (options.executors == nullptr) options.executors = ThreadExecutorFactory();
  if (options.clock == nullptr) options.clock = SystemClock();
  if (options.log_sink == nullptr) options.log_sink = NullLogSink();
  auto segments = std::make_unique<JournalSegments>(options.files, options.path);
  absl::StatusOr<RecoveredJournal> state = RecoverJournal(&options, segments.get());
  if (!state.ok()) return state.status();
  CompleteAppendTimes(options.files, options.path, AppendTime::Now(options.clock, options.stamp), &state->catalog);
  if (options.on_unlisted != nullptr) {
    const auto unlisted = PartitionDirectories(options.files, options.path).FindUnlisted(state->catalog);
    if (!unlisted.ok()) return unlisted.status();
    for (const UnlistedPartition& partition : *unlisted) options.on_unlisted(partition);
  }
  std::unique_ptr<DiskJournal> journal(new DiskJournal(std::move(options), std::move(segments), *std::move(state)));
  // A sole replica isn't opened before its first request, but the log and the health check must show its absent disk.
  for (const KnownPartition& known : journal->Partitions()) journal->damage_.CheckMounted(known.key).IgnoreError();
  return journal;
}

DiskJournal::DiskJournal(JournalOptions options, std::unique_ptr<JournalSegments> segments, RecoveredJournal state)
    : options_(std::move(options)),
      last_broker_epoch_(ProvenEpoch(state.catalog)),
      segments_(std::move(segments)),
      queue_(options_, &catalog_),
      space_(std::make_unique<FreeSpace>(options_, &catalog_)),
      damage_(options_, &catalog_, [this](const PartitionKey& key) { SaveDamage(key); }),
      reader_(options_, segments_.get(), &catalog_, &damage_),
      read_executor_(options_.executors->MakeSerial("quorate-read")),
      settle_executor_(options_.executors->MakeSerial("quorate-settle")),
      executor_(options_.executors->MakeSerial("quorate-journal")),
      loop_(options_, {&queue_, segments_.get(), &catalog_, &reader_, executor_.get(), read_executor_.get()}, state) {
  for (std::unique_ptr<Executor>& lane : far_executors_) lane = options_.executors->MakeSerial("quorate-read");
  catalog_.With([&](Catalog& catalog) {
    catalog = std::move(state.catalog);
    catalog.QueueAll();
  });
  reader_.SetClosingExecutor(settle_executor_.get());
  Settler::Hooks settler_hooks = loop_.SettlerHooks();
  settler_hooks.is_disk_full = [this] { return space_->Check() != FreeSpace::State::kEnough; };
  settler_hooks.is_journal_full = [this] { return loop_.IsJournalFull() || queue_.health().waits_for_disk; };
  settler_ = std::make_unique<Settler>(options_, segments_.get(), &catalog_, &reader_, &damage_, settle_executor_.get(),
                                       std::move(settler_hooks), std::move(state.catalogs));
  loop_.Attach(settler_.get());
  const Compactor::Hooks hooks = CompactorHooks();
  compactor_ = std::make_unique<Compactor>(options_, &catalog_, settle_executor_.get(), hooks);
  repairer_ = std::make_unique<Repairer>(
      options_,
      Repairer::Parts{&catalog_, &damage_, settler_.get(), settle_executor_.get(), hooks.has_free_space, hooks.write});
  scrubber_ = std::make_unique<Scrubber>(
      options_, Scrubber::Parts{&catalog_, &damage_, &reader_, settler_.get(), settle_executor_.get()});
  scrubber_->Start();
  const auto check_clock = [this, before = AppendTime::Now(options_.clock, options_.stamp)]() mutable {
    const AppendTime now = AppendTime::Now(options_.clock, options_.stamp);
    if (WasSetForward(std::exchange(before, now), now)) settler_->WantCatalogs();
  };
  const Purger::Parts purger{segments_.get(), &catalog_, space_.get(), &queue_, settle_executor_.get(), check_clock};
  purger_ = std::make_unique<Purger>(options_, purger);
  purger_->Start();
  settler_->Wake();
  // Erase the stored broker epoch before the first write. The epoch promises that no acknowledged write is lost, but
  // with FlushMode::kNone a crash may lose such writes.
  if (state.must_revoke_epoch || (options_.flush == FlushMode::kNone && last_broker_epoch_.has_value())) {
    DiskJournal::SetBrokerEpoch(kNoEpoch, [](const absl::Status&) {});
  }
}

DiskJournal::~DiskJournal() {
  if (!is_closed_) Close();
}

bool DiskJournal::Close() {
  is_closed_ = true;
  queue_.Stop();
  // Other threads hold the catalog's lock while they check a stop flag and post a task to settle_executor_. Set the
  // flags under the same lock, so that no task is posted afterwards.
  catalog_.With([this](const Catalog& /*catalog*/) {
    settler_->Stop();
    compactor_->Stop();
    repairer_->Stop();
  });
  scrubber_->Stop();
  purger_->Stop();
  reader_.SetClosingExecutor(nullptr);
  settle_executor_.reset();
  executor_.reset();  // drains the queue
  if (!is_offline()) scrubber_->SavePosition();
  read_executor_.reset();
  for (std::unique_ptr<Executor>& lane : far_executors_) lane.reset();
  compactor_->CompleteAll(ClosingError());
  repairer_->CompleteAll(ClosingError());
  return loop_.Close(ClosingError());
}

// ---- Calls ----

bool DiskJournal::Has(PartitionKey key) { return queue_.Has(key); }

void DiskJournal::Create(PartitionKey key, std::string topic, Done done) {
  queue_.Create(key, std::move(topic), std::move(done));
}

void DiskJournal::Remove(PartitionKey key, Done done) { queue_.Remove(key, std::move(done)); }

void DiskJournal::Append(std::vector<PartitionAppend> appends, Done done) {
  settler_->OnAppendWanted();
  const absl::Status obstacle = FindObstacle(appends);
  AppendCall call{std::move(appends), {}, std::move(done), absl::OkStatus()};
  uint64_t bytes = 0;
  for (const PartitionAppend& append : call.appends) {
    std::optional<BatchesSummary> summary = Summarize(Views(append.batches));
    if (!summary.has_value()) {
      call.refusal = InvalidError("an append must consist of complete batches with increasing offsets");
      break;
    }
    bytes += summary->bytes;
    call.summaries.push_back(*std::move(summary));
  }
  if (!queue_.Append(std::move(call), bytes, obstacle)) return;
  space_->Take(bytes);
  loop_.OnAppended(bytes);
}

absl::Status DiskJournal::FindObstacle(const std::vector<PartitionAppend>& appends) const {
  const bool has_space = space_->Check() != FreeSpace::State::kNone ||
                         std::all_of(appends.begin(), appends.end(), [this](const PartitionAppend& append) {
                           return space_->HasReserveFor(append.key);
                         });
  if (!has_space) return FullError(options_.path);
  if (settler_->stalled() && segments_->used_bytes() >= options_.journal_bytes) return StalledError(options_.path);
  for (const PartitionAppend& append : appends) {
    if (absl::Status status = settler_->CheckDirectory(append.key); !status.ok()) return status;
  }
  return absl::OkStatus();
}

void DiskJournal::StartEpoch(PartitionKey key, Epoch epoch, Done done) {
  queue_.StartEpoch(key, epoch, std::move(done));
}

void DiskJournal::AdvanceLogStart(PartitionKey key, Offset start, Done done) {
  queue_.AdvanceLogStart(key, start, std::move(done));
}

void DiskJournal::Truncate(PartitionKey key, Offset offset, OffsetDone done) {
  queue_.Truncate(key, offset, std::move(done));
}

void DiskJournal::Reset(PartitionKey key, Offset offset, Done done) { queue_.Reset(key, offset, std::move(done)); }

void DiskJournal::SaveProducerSnapshot(PartitionKey key, Offset offset, std::string snapshot, Done done) {
  queue_.SaveProducerSnapshot(key, offset, std::move(snapshot), std::move(done));
}

std::optional<int64_t> DiskJournal::LastBrokerEpoch() const {
  const Proof proof = Proof::Unpack(last_broker_epoch_.value_or(kNoEpoch));
  if (proof.broker_epoch < 0 || proof.state == Proof::State::kTorn) return std::nullopt;
  return proof.broker_epoch;
}

void DiskJournal::SetBrokerEpoch(int64_t broker_epoch, Done done) {
  // A tool writes back the epoch that it found. That must not erase how the epoch ended.
  if (broker_epoch == LastBrokerEpoch()) broker_epoch = *last_broker_epoch_;
  broker_epoch_ = broker_epoch;
  // Store no epoch with FlushMode::kNone. A stored epoch promises that no acknowledged write is lost, but in that mode
  // a crash may lose such writes.
  WriteBrokerEpoch(options_.flush == FlushMode::kNone ? kNoEpoch : broker_epoch, std::move(done));
}

void DiskJournal::WriteBrokerEpoch(int64_t broker_epoch, Done done) {
  Change change;
  change.type = Change::Type::kBrokerEpoch;
  change.offset = Offset(broker_epoch);
  queue_.PushChange(PartitionKey(), std::move(change), std::move(done));
}

void DiskJournal::Flush(Done done) { queue_.PushChange(PartitionKey(), std::nullopt, std::move(done)); }

template <typename Callback, typename Work>
void DiskJournal::RunOnReader(size_t lane, Callback done, Work work) {
  const bool is_posted = queue_.RunUnlessStopping([&] {
    Executor& executor = lane == kNearLane ? *read_executor_ : *far_executors_[lane - 1];
    executor.Post([done = std::move(done), work]() mutable { std::move(done)(work()); });
  });
  if (is_posted) return;
  // The journal is stopping. Queue the callback, so that Close completes it in call order.
  // NOLINTNEXTLINE(bugprone-use-after-move): it wasn't posted
  Flush([done = std::move(done)](const absl::Status& /*status*/) mutable { std::move(done)(ClosingError()); });
}

void DiskJournal::RaiseWatermark(PartitionKey key, Offset high_watermark) {
  queue_.RaiseWatermark(key, high_watermark);
}

std::optional<std::vector<BufferSlice>> DiskJournal::ReadTail(PartitionKey key, Offset from, size_t max_bytes) {
  return queue_.ReadTail(key, from, max_bytes);
}

void DiskJournal::Read(PartitionKey key, Offset from, size_t max_bytes, ReadDone done) {
  const size_t lane = reader_.LaneOf(key, from);
  RunOnReader(lane, std::move(done),
              [this, lane, key, from, max_bytes] { return ReadAnywhere(lane, key, from, max_bytes); });
}

absl::StatusOr<std::vector<BufferSlice>> DiskJournal::ReadAnywhere(size_t lane, const PartitionKey& key, Offset from,
                                                                   size_t max_bytes) {
  // A reader that a move has kept from the tail may want batches that aren't on disk yet.
  const bool is_past_disk = catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    return log != nullptr && from > log->end;
  });
  if (auto newest = is_past_disk ? queue_.ReadTail(key, from, max_bytes) : std::nullopt) return *std::move(newest);
  std::optional<Offset> in_memory_from;
  while (true) {
    absl::StatusOr<std::vector<BufferSlice>> slices = reader_.Read(lane, key, from, max_bytes);
    if (!slices.ok() || !slices->empty()) return slices;
    std::optional<std::vector<BufferSlice>> rest = queue_.ReadAfterGap(key, from, max_bytes, &in_memory_from);
    if (rest.has_value()) return *std::move(rest);
  }
}

void DiskJournal::Open(PartitionKey key, StateDone done) { queue_.Open(key, std::move(done)); }

bool DiskJournal::HasQueueSpace() const { return loop_.HasQueueSpace(); }

void DiskJournal::WhenQueueSpace(Task ready) {
  settler_->OnAppendWanted();
  queue_.AddWaiter(std::move(ready));
}

absl::Status DiskJournal::CheckWriter() const {
  const WriteQueue::Health health = queue_.health();
  if (!health.failure.ok()) return health.failure;
  if (settler_->stalled() && loop_.IsJournalFull()) return StalledError(options_.path);
  return health.waits_for_disk ? FullError(options_.path) : absl::OkStatus();
}

absl::Status DiskJournal::CheckAppend() const {
  const bool has_space = space_->Check() == FreeSpace::State::kEnough;
  const absl::Status status = CheckWriter();
  return status.ok() && !has_space ? FullError(options_.path) : status;
}

std::vector<HealthProblem> DiskJournal::Problems() const {
  std::vector<HealthProblem> problems;
  // The health rule disk_offline covers these, and a look at the free space could hang too.
  if (is_offline() || WriteAge() > kHungAfter) return problems;
  if (const absl::Status full = CheckAppend(); ReasonOf(full) == Reason::kDiskFull) {
    problems.push_back(MakeProblem("records_refused", std::string(full.message())));
  }
  if (const absl::Status unusable = settler_->CheckDirectories(); !unusable.ok()) {
    problems.push_back(MakeProblem("records_refused/directory", std::string(unusable.message())));
  }
  return problems;
}

void DiskJournal::AllowReserve(PartitionKey key) { space_->AllowReserve(key); }

absl::Status DiskJournal::CheckAppendTo(PartitionKey key) const {
  if (absl::Status status = settler_->CheckDirectory(key); !status.ok()) return status;
  absl::Status status = CheckAppend();
  if (status.ok() || !space_->HasReserveFor(key, /*is_new=*/true)) return status;
  return CheckWriter();
}

void DiskJournal::Settle(absl::Duration limit, Done done) {
  queue_.PushWatermarks(/*even_if_empty=*/false);  // the high watermark timer may not fire before shutdown
  if (options_.flush == FlushMode::kNone) {
    // In this mode the journal normally stores no broker epoch, because a crash may lose acknowledged writes. Storing
    // the epoch is safe now: Settle is the last call before shutdown, and flushes all acknowledged writes.
    WriteBrokerEpoch(broker_epoch_, [](const absl::Status& /*status*/) {});
  }
  SettleAll(limit, std::move(done), /*is_last=*/true);
}

void DiskJournal::SettleAll(absl::Duration limit, Done done, bool is_last) {
  if (!loop_.may_write_directly()) return settler_->SettleAll(limit, std::move(done), is_last);
  Task settle = [this, limit, is_last, done = std::move(done)]() mutable {
    if (queue_.RunUnlessStopping([&] { settler_->SettleAll(limit, std::move(done), is_last); })) return;
    // NOLINTNEXTLINE(bugprone-use-after-move): it wasn't posted
    Flush([done = std::move(done)](const absl::Status& /*status*/) mutable { std::move(done)(ClosingError()); });
  };
  // NOLINTNEXTLINE(bugprone-use-after-move): it wasn't posted
  if (!queue_.RunUnlessStopping([&] { loop_.StopDirectWrites(std::move(settle)); })) std::move(settle)();
}

// ---- Strays ----

// Settles the partitions, and then adds the suffix "-stray" to their directories. Settling makes each directory
// complete, so recovery after a crash has nothing to write into it.
void DiskJournal::SetAside(std::vector<PartitionKey> keys, Done done) {
  constexpr absl::Duration kSettleMax = absl::Seconds(5);
  Done settled = [this, keys = std::move(keys), done = std::move(done)](absl::Status status) mutable {
    if (queue_.stopping()) status = ClosingError();
    if (!status.ok()) return std::move(done)(std::move(status));
    for (const PartitionKey& key : keys) {
      const absl::Status moved = MoveAside(key);
      if (moved.ok()) Remove(key, [](const absl::Status& /*status*/) {});
      status.Update(moved);
    }
    Flush([status, done = std::move(done)](const absl::Status& removed) mutable {
      std::move(done)(removed.ok() ? status : removed);
    });
  };
  SettleAll(kSettleMax, std::move(settled), /*is_last=*/false);
}

absl::Status DiskJournal::MoveAside(const PartitionKey& key) {
  bool settled = true;
  const std::optional<std::string> topic = catalog_.With([&](const Catalog& catalog) -> std::optional<std::string> {
    const PartitionLog* log = catalog.Find(key);
    if (log == nullptr) return std::nullopt;
    settled =
        log->OldestPosition() == UINT64_MAX && !log->queued && log->pass == 0 && !log->direct && !log->wants_direct;
    return log->topic;
  });
  if (!topic.has_value()) return absl::OkStatus();
  if (!settled) return MakeError(Reason::kOverloaded, Outcome::kNotApplied, "the partition is still being written");
  return PartitionDirectories(options_.files, options_.path).MakeStray(key, *topic);
}

void DiskJournal::CopyAside(PartitionKey key, std::string topic, OffsetRange range, PathDone done) {
  ContinueCopy(std::make_shared<StrayCopy>(options_.files, options_.path, key, std::move(topic), range),
               std::move(done));
}

// Each step is a task of its own, so that other reads and a shutdown needn't wait for the whole copy.
void DiskJournal::ContinueCopy(std::shared_ptr<StrayCopy> copy, PathDone done) {
  const size_t lane = reader_.LaneOf(copy->key(), copy->next());
  Done stepped = [this, copy, done = std::move(done)](absl::Status status) mutable {
    if (!status.ok()) return std::move(done)(std::move(status));
    if (copy->is_complete()) return std::move(done)(copy->Finish());
    ContinueCopy(std::move(copy), std::move(done));
  };
  RunOnReader(lane, std::move(stepped), [this, lane, copy] {
    absl::Status status = CopySome(lane, *copy);
    if (!status.ok()) copy->Discard().IgnoreError();
    return status;
  });
}

absl::Status DiskJournal::CopySome(size_t lane, StrayCopy& copy) {
  constexpr size_t kCopyBytes = 1u << 20;
  copy.Skip(DamagedRanges(copy.key()));
  if (copy.is_complete()) return absl::OkStatus();
  const absl::StatusOr<std::vector<BufferSlice>> slices = ReadAnywhere(lane, copy.key(), copy.next(), kCopyBytes);
  if (!slices.ok()) return slices.status();
  if (!space_->HasFreeSpaceFor(SizeOf(*slices))) {
    return MakeError(
        Reason::kDiskFull, Outcome::kNotApplied,
        absl::StrCat(options_.path, " has no room for a copy of the records that the leader lacks: free some space"));
  }
  return copy.Append(*slices);
}

void DiskJournal::SweepStrays(StrayVisitor is_due, Done done) {
  const bool is_posted = queue_.RunUnlessStopping([&] {
    settle_executor_->Post([this, is_due = std::move(is_due), done = std::move(done)]() mutable {
      std::move(done)(PartitionDirectories(options_.files, options_.path).SweepStrays(is_due));
    });
  });
  // NOLINTNEXTLINE(bugprone-use-after-move): it wasn't posted
  if (!is_posted) queue_.Push(ChangeCall{PartitionKey(), std::nullopt, std::move(done), ClosingError()});
}

// ---- Moves ----

absl::Status DiskJournal::Move(PartitionKey /*key*/, absl::string_view path) {
  if (!IsSameDirectory(path, options_.path)) return UnknownDirectoryError();
  return is_offline() ? MakeKafkaError(kafka_errors::kKafkaStorageError, "the directory is offline") : absl::OkStatus();
}

void DiskJournal::ReadExcerpt(PartitionKey key, Offset from, size_t max_bytes,
                              absl::AnyInvocable<void(absl::StatusOr<LogExcerpt>) &&> done) {
  const size_t lane = reader_.LaneOf(key, from);
  RunOnReader(lane, std::move(done), [this, lane, key, from, max_bytes] {
    return ReadLogExcerpt(catalog_, reader_, lane, key, from, max_bytes);
  });
}

void DiskJournal::ReadFinalState(PartitionKey key, Offset copied_to,
                                 absl::AnyInvocable<void(absl::StatusOr<FinalState>) &&> done) {
  RunOnReader(kNearLane, std::move(done), [this, key, copied_to] {
    absl::StatusOr<FinalState> state = ReadFinalLogState(catalog_, reader_, key, copied_to);
    if (state.ok()) state->high_watermark = std::max(state->high_watermark, queue_.HighWatermarkOf(key));
    return state;
  });
}

absl::Status DiskJournal::TakeSpace(uint64_t bytes, uint64_t needed) {
  if (absl::Status status = CheckWriter(); !status.ok()) return status;
  if (!space_->HasFreeSpaceFor(std::max(bytes, needed))) return FullError(options_.path);
  space_->Take(bytes);
  return absl::OkStatus();
}

std::string DiskJournal::TopicOf(const PartitionKey& key) const {
  return catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    return log == nullptr ? std::string() : log->topic;
  });
}

void DiskJournal::GoOffline(const absl::Status& cause) {
  queue_.RunUnlessStopping([&] { loop_.SettlerHooks().failed(cause); });
  queue_.Fail(cause);
}

void DiskJournal::RevokeProof() {
  last_broker_epoch_.reset();
  WriteBrokerEpoch(kNoEpoch, [](const absl::Status& /*status*/) {});
}

// ---- A partition's segments ----

std::vector<KnownPartition> DiskJournal::Partitions() const {
  return catalog_.With([](const Catalog& catalog) {
    std::vector<KnownPartition> out;
    out.reserve(catalog.partitions.size());
    for (const auto& [key, log] : catalog.partitions) {
      out.push_back({key, log.topic, log.start, log.high_watermark, log.end, log.TotalBytes(), !log.damage.empty(),
                     log.UndamagedEnd(), log.LastBatchEpoch(), log.epochs.empty() ? Epoch(-1) : log.epochs.back().epoch,
                     log.unmounted});
    }
    return out;
  });
}

std::vector<DirectoryState> DiskJournal::Directories() const {
  std::vector<DirectoryState> one(1);
  one.front() = {options_.path, queue_.health().failure, Partitions(),
                 Proof::Unpack(last_broker_epoch_.value_or(kNoEpoch))};
  if (one.front().status.ok() && WriteAge() > kHungAfter) {
    one.front().status = MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "a write hangs");
  }
  return one;
}

std::vector<OffsetRange> DiskJournal::DamagedRanges(PartitionKey key) const {
  return catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    return log == nullptr ? std::vector<OffsetRange>() : log->damaged;
  });
}

// Saves the partition's damaged ranges twice: in the catalog file, and in a frame. The frame is needed because the
// catalog file may be written much later, or not at all if the disk has run out of inodes. The frame becomes durable
// with the journal's next write.
void DiskJournal::SaveDamage(const PartitionKey& key) {
  settler_->SaveCatalogs();
  Change change;
  change.type = Change::Type::kDamage;
  queue_.PushChange(key, std::move(change), [](const absl::Status& /*status*/) {});
}

std::vector<LogPart> DiskJournal::Parts(PartitionKey key) const {
  return catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    return log == nullptr ? std::vector<LogPart>() : log->Parts();
  });
}

void DiskJournal::SeekTime(PartitionKey key, Offset from, int64_t timestamp, OffsetDone done) {
  RunOnReader(reader_.LaneOf(key, from), std::move(done),
              [this, key, from, timestamp] { return reader_.SeekTime(key, from, timestamp); });
}

void DiskJournal::Retain(PartitionKey key, RetentionLimits limits, OffsetDone done) {
  queue_.Retain(key, limits, std::move(done));
}

void DiskJournal::Compact(PartitionKey key, CompactionLimits limits, Done done) {
  compactor_->Compact(key, limits, std::move(done));
}

CompactionState DiskJournal::CompactionOf(PartitionKey key) const {
  return catalog_.With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    if (log == nullptr) return CompactionState();
    return CompactionState{std::max(log->cleaned_to, log->start), log->purged_to, !log->damaged.empty()};
  });
}

void DiskJournal::RaisePurged(PartitionKey key, Offset offset, Done done) {
  Change change;
  change.type = Change::Type::kPurge;
  change.offset = offset;
  queue_.PushChange(key, std::move(change), std::move(done));
}

void DiskJournal::Repair(PartitionKey key, OffsetRange range, std::vector<BufferSlice> batches, OffsetDone done) {
  if (queue_.RunUnlessStopping([&] { repairer_->Repair(key, range, std::move(batches), std::move(done)); })) return;
  // NOLINTNEXTLINE(bugprone-use-after-move): it wasn't posted
  Flush([done = std::move(done)](const absl::Status& /*status*/) mutable { std::move(done)(ClosingError()); });
}

void DiskJournal::SetSegmentLimits(PartitionKey key, SegmentLimits limits) { settler_->SetSegmentLimits(key, limits); }

void DiskJournal::OnSegmentLimitsSet() { settler_->OnSegmentLimitsSet(); }

void DiskJournal::Import(PartitionKey key, const CopiedLog& log, Done done) {
  if (absl::Status refusal = queue_.BeginImport(key); !refusal.ok()) {
    return queue_.Push(ChangeCall{key, std::nullopt, std::move(done), std::move(refusal)});
  }
  // Move the imported segments on the settler's thread. That thread deletes any partition file that the catalog doesn't
  // list, so a move on another thread could race with the deletion.
  settle_executor_->Post([this, key, log, done = std::move(done)]() mutable {
    const AppendTime now = AppendTime::Now(options_.clock, options_.stamp);
    // An earlier log of this name may still await the removal of its directory, which must not hit the imported one.
    const absl::Status cleared = settler_->RemoveEarlierDirectories(key);
    absl::StatusOr<Change> change =
        cleared.ok() ? PlaceCopy(options_.files, options_.path, &catalog_, key, log, now) : cleared;
    ChangeCall call{key, std::nullopt, std::move(done), change.status(), /*imports=*/true};
    if (change.ok()) call.change = *std::move(change);
    queue_.Push(std::move(call));
  });
}

Compactor::Hooks DiskJournal::CompactorHooks() {
  Compactor::Hooks hooks;
  hooks.catalogs_written = [this] { return settler_->catalogs_written(); };
  hooks.want_catalogs = [this] { settler_->WantCatalogs(); };
  hooks.segment_limits = [this](const PartitionKey& key) { return settler_->LimitsOf(key); };
  hooks.has_free_space = [this](uint64_t bytes) { return space_->HasFreeSpaceFor(bytes); };
  hooks.space = [this] { return space_->SpaceForCompaction(); };
  hooks.borrow_space = [this](uint64_t bytes, uint64_t floor) { return space_->Borrow(bytes, floor); };
  hooks.give_space_back = [this](uint64_t bytes) { space_->GiveBack(bytes); };
  hooks.is_disk_full = [this] { return space_->Check() != FreeSpace::State::kEnough; };
  hooks.is_settling = [this](const PartitionKey& key) { return settler_->IsSettling(key); };
  hooks.write = [this](const PartitionKey& key, Change change, Done done) {
    queue_.PushChange(key, std::move(change), std::move(done));
  };
  hooks.damaged = [this](const PartitionKey& key, uint64_t generation, OffsetRange range, const absl::Status& error) {
    damage_.Mark(key, generation, range, error.message());
  };
  hooks.bad_blocks = damage_.bad_blocks();
  return hooks;
}

}  // namespace quorate::journal
