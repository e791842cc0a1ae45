#include "journal/disk_journal.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "journal/errors.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate::journal {
namespace {

constexpr uint64_t kCallBytes = 256;     // what a call takes beside its batches
constexpr uint64_t kQueueOverdraft = 4;  // times queue_bytes: who doesn't ask HasRoom is refused there

absl::Status UnknownPartition(const PartitionKey& key) {
  return InvalidError(absl::StrCat("the journal has no partition ", key.topic.ToString(), "-", key.partition));
}

absl::Status FullError(const std::string& path) {
  return MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                   absl::StrCat("the file system of ", path, " has too little room for records"));
}

// nullopt: a broker can't vouch for what this directory has, because something of it is lost or may be.
std::optional<int64_t> ProvenEpoch(const Catalog& catalog) {
  const bool damaged = std::any_of(catalog.partitions.begin(), catalog.partitions.end(),
                                   [](const auto& entry) { return !entry.second.damage.empty(); });
  return damaged || catalog.broker_epoch.value_or(-1) < 0 ? std::nullopt : catalog.broker_epoch;
}

std::vector<absl::string_view> Views(const std::vector<Piece>& pieces) {
  std::vector<absl::string_view> views;
  views.reserve(pieces.size());
  for (const Piece& piece : pieces) views.push_back(piece.memory);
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
  options.segment_bytes = RoundUp(std::max(options.segment_bytes, 2 * kBlockBytes), kBlockBytes);
  auto segments = std::make_unique<JournalSegments>(options.files, options.path, options.segment_bytes);
  absl::StatusOr<RecoveredJournal> state = RecoverJournal(options, segments.get());
  if (!state.ok()) return state.status();
  return std::unique_ptr<Journal>(new DiskJournal(std::move(options), std::move(segments), *std::move(state)));
}

DiskJournal::DiskJournal(JournalOptions options, std::unique_ptr<JournalSegments> segments, RecoveredJournal state)
    : options_(std::move(options)),
      last_broker_epoch_(ProvenEpoch(state.catalog)),
      segments_(std::move(segments)),
      tail_(options_.tail_bytes),
      space_(std::make_unique<FreeSpace>(options_, &catalog_)),
      writer_(options_, segments_.get(), &catalog_, state),
      reader_(options_, segments_.get(), &catalog_),
      read_executor_(options_.executors->MakeSerial("quorate-read")),
      settle_executor_(options_.executors->MakeSerial("quorate-settle")),
      executor_(options_.executors->MakeSerial("quorate-journal")),
      runner_(executor_.get()) {
  catalog_.With([&](Catalog& catalog) {
    catalog = std::move(state.catalog);
    catalog.QueueAll();
  });
  settler_ = std::make_unique<Settler>(options_, segments_.get(), &catalog_, &reader_, settle_executor_.get(),
                                       SettlerHooks(), std::move(state.catalogs));
  compactor_ = std::make_unique<Compactor>(options_, &catalog_, settle_executor_.get(), CompactorHooks());
  settler_->Wake();
  // Nothing that this life acknowledges is certain to survive it: that has to be on disk before.
  if (options_.flush == FlushMode::kNone && last_broker_epoch_.has_value()) {
    DiskJournal::SetBrokerEpoch(kNoEpoch, [](const absl::Status&) {});
  }
}

Settler::Hooks DiskJournal::SettlerHooks() {
  Settler::Hooks hooks;
  hooks.durable_end = [this] { return writer_.durable_end(); };
  hooks.freed = [this] { runner_->Post([this] { WakeWaiters(); }); };
  hooks.failed = [this](const absl::Status& status) { runner_->Post([this, status] { Die(status); }); };
  hooks.touch = [this] {
    std::lock_guard<std::mutex> lock(mutex_);
    Enqueue(WatermarksCall{}, 0);
  };
  return hooks;
}

DiskJournal::~DiskJournal() {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    stopping_ = true;
  }
  settler_->Stop();
  compactor_->Stop();
  settle_executor_.reset();
  executor_.reset();  // works off the queue
  read_executor_.reset();
  const absl::Status closing = MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the journal is being closed");
  compactor_->AnswerAll(closing);
  if (waits_for_disk_) {
    Die(MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the journal is being closed while its disk is full"));
    for (Call& call : calls_) Answer(&call);
  }
  // A callback of the last ones may have made further calls.
  Die(closing);
  while (true) {
    TakeCalls();
    if (calls_.empty()) break;
    for (Call& call : calls_) Answer(&call);
  }
  for (Task& ready : waiting_for_room_) std::move(ready)();
}

// ---- The callers' side ----

Tail::Partition* DiskJournal::FindPartition(const PartitionKey& key) {
  Tail::Partition* partition = tail_.Find(key);
  if (partition != nullptr) return partition->removed ? nullptr : partition;
  return catalog_.With([&](Catalog& catalog) -> Tail::Partition* {
    const PartitionLog* log = catalog.Find(key);
    return log == nullptr ? nullptr : tail_.Add(key, log->end, log->high_watermark);
  });
}

void DiskJournal::Enqueue(Body body, uint64_t bytes) {
  Call call{std::move(body), ++last_call_, bytes + kCallBytes};
  queue_bytes_ += call.bytes;
  queue_.push_back(std::move(call));
  if (stopping_ || std::exchange(scheduled_, true)) return;  // the destructor works the rest off
  runner_->Post([this] { Drain(); });
}

bool DiskJournal::Has(PartitionKey key) {
  std::lock_guard<std::mutex> lock(mutex_);
  return FindPartition(key) != nullptr;
}

void DiskJournal::Create(PartitionKey key, std::string topic, Done done) {
  std::lock_guard<std::mutex> lock(mutex_);
  ChangeCall call{key, std::nullopt, std::move(done), dead_};
  if (topic.empty() || topic.size() > limits::kTopicNameBytesMax || key.partition < 0) {
    call.refusal = InvalidError(absl::StrCat("no partition can be called ", topic, "-", key.partition));
  }
  if (call.refusal.ok() && FindPartition(key) == nullptr) {
    tail_.Add(key, Offset(0), Offset(0));
    call.change = Change{};
    call.change->type = Change::Type::kCreate;
    call.change->topic = std::move(topic);
  }
  Enqueue(std::move(call), 0);
}

void DiskJournal::Remove(PartitionKey key, Done done) {
  std::lock_guard<std::mutex> lock(mutex_);
  ChangeCall call{key, std::nullopt, std::move(done), dead_};
  Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition != nullptr) {
    partition = tail_.Add(key, Offset(0), Offset(0));
    partition->removed = true;
    partition->call = last_call_ + 1;
    call.change = Change{};
    call.change->type = Change::Type::kRemove;
  }
  Enqueue(std::move(call), 0);
}

void DiskJournal::Append(std::vector<PartitionAppend> appends, Done done) {
  const FreeSpace::State space = space_->Look();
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
  std::lock_guard<std::mutex> lock(mutex_);
  if (call.refusal.ok() && dead_.ok() && space == FreeSpace::State::kNone) call.refusal = FullError(options_.path);
  if (call.refusal.ok()) call.refusal = CheckAppends(call.appends, call.summaries);
  if (call.refusal.ok()) {
    AppendToTail(call.appends, call.summaries);
    space_->Take(bytes);
  }
  const bool refused = !call.refusal.ok();
  Enqueue(std::move(call), refused ? 0 : bytes);
}

absl::Status DiskJournal::CheckAppends(const std::vector<PartitionAppend>& appends,
                                       const std::vector<BatchesSummary>& summaries) {
  if (!dead_.ok()) return dead_;
  if (queue_bytes_ > kQueueOverdraft * options_.queue_bytes) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat("more than ", kQueueOverdraft * options_.queue_bytes, " bytes wait for the journal"));
  }
  for (size_t i = 0; i < appends.size(); ++i) {
    const PartitionKey& key = appends[i].key;
    Tail::Partition* partition = FindPartition(key);
    if (partition == nullptr) return UnknownPartition(key);
    if (summaries[i].bytes > kFrameBodyBytesMax) {
      return MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                       absl::StrCat("one append to a partition has at most ", kFrameBodyBytesMax, " bytes"));
    }
    const bool twice = std::exchange(partition->call, last_call_ + 1) == last_call_ + 1;
    if (twice || partition->changing > 0 || summaries[i].first < partition->end) {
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
    Tail::Partition* partition = tail_.Find(append.key);
    if (!QUORATE_INVARIANT(partition != nullptr, "partition=", append.key.partition)) continue;
    for (const Piece& piece : append.batches) {
      Offset first = summaries[i].first;
      Offset last = summaries[i].last;
      if (append.batches.size() > 1) {
        const BatchesSummary of_piece = Summarize({piece.memory}).value_or(BatchesSummary());
        if (of_piece.bytes == 0) continue;  // an empty piece
        first = of_piece.first;
        last = of_piece.last;
      }
      tail_.Append(append.key, partition, Tail::Entry{first, last, last_call_ + 1, piece});
    }
    QUORATE_INVARIANT(partition->end == summaries[i].last + 1, "end=", partition->end.value(),
                      " last=", summaries[i].last.value());
    partition->high_watermark = std::max(partition->high_watermark, std::min(append.high_watermark, partition->end));
  }
}

void DiskJournal::StartEpoch(PartitionKey key, Epoch epoch, Done done) {
  std::lock_guard<std::mutex> lock(mutex_);
  ChangeCall call{key, std::nullopt, std::move(done), dead_};
  const Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartition(key);
  if (call.refusal.ok() && partition->changing > 0) call.refusal = InvalidError("the partition is being truncated");
  if (call.refusal.ok()) {
    call.change = Change{};
    call.change->type = Change::Type::kStartEpoch;
    call.change->epoch = epoch;
    call.change->offset = partition->end;
  }
  Enqueue(std::move(call), 0);
}

void DiskJournal::RaiseStart(PartitionKey key, Offset start, Done done) {
  std::lock_guard<std::mutex> lock(mutex_);
  ChangeCall call{key, std::nullopt, std::move(done), dead_};
  Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartition(key);
  if (call.refusal.ok() && start > partition->end) {
    call.refusal = InvalidError(
        absl::StrCat("the start can't be ", start.value(), " when the partition ends at ", partition->end.value()));
  }
  if (call.refusal.ok()) {
    partition->high_watermark = std::max(partition->high_watermark, start);
    tail_.Forget(partition, start);
    call.change = Change{};
    call.change->type = Change::Type::kRaiseStart;
    call.change->offset = start;
  }
  Enqueue(std::move(call), 0);
}

void DiskJournal::Truncate(PartitionKey key, Offset offset, OffsetDone done) {
  std::lock_guard<std::mutex> lock(mutex_);
  TruncateCall call{key, offset, std::move(done), dead_};
  Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartition(key);
  if (call.refusal.ok() && offset.value() < 0) call.refusal = InvalidError("an offset isn't negative");
  if (call.refusal.ok()) ++partition->changing;
  Enqueue(std::move(call), 0);
}

void DiskJournal::Reset(PartitionKey key, Offset offset, Done done) {
  std::lock_guard<std::mutex> lock(mutex_);
  ChangeCall call{key, std::nullopt, std::move(done), dead_};
  Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartition(key);
  if (call.refusal.ok() && offset.value() < 0) call.refusal = InvalidError("an offset isn't negative");
  if (call.refusal.ok()) {
    tail_.Cut(partition, Offset(0));
    partition->end = partition->known_from = partition->high_watermark = offset;
    call.change = Change{};
    call.change->type = Change::Type::kReset;
    call.change->offset = offset;
  }
  Enqueue(std::move(call), 0);
}

void DiskJournal::SaveNote(PartitionKey key, Offset offset, std::string note, Done done) {
  std::lock_guard<std::mutex> lock(mutex_);
  NoteCall call{key, offset, std::move(note), std::move(done), dead_};
  const Tail::Partition* partition = FindPartition(key);
  if (call.refusal.ok() && partition == nullptr) call.refusal = UnknownPartition(key);
  if (call.refusal.ok() && call.note.size() > kNoteBytesMax) {
    call.refusal = MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                             absl::StrCat("a note has at most ", kNoteBytesMax, " bytes"));
  }
  if (call.refusal.ok() && (offset.value() < 0 || offset > partition->end)) {
    call.refusal = InvalidError(absl::StrCat("there is no offset ", offset.value(), " to note something at"));
  }
  const uint64_t bytes = call.note.size();
  Enqueue(std::move(call), bytes);
}

void DiskJournal::SetBrokerEpoch(int64_t broker_epoch, Done done) {
  std::lock_guard<std::mutex> lock(mutex_);
  broker_epoch_ = broker_epoch;
  ChangeCall call{PartitionKey(), Change(), std::move(done), dead_};
  call.change->type = Change::Type::kBrokerEpoch;
  // Without a flush a crash may lose what was acknowledged: then this directory can't vouch for its broker.
  call.change->offset = Offset(options_.flush == FlushMode::kNone ? kNoEpoch : broker_epoch);
  Enqueue(std::move(call), 0);
}

void DiskJournal::RaiseWatermark(PartitionKey key, Offset high_watermark) {
  std::lock_guard<std::mutex> lock(mutex_);
  Tail::Partition* partition = FindPartition(key);
  if (partition == nullptr || high_watermark <= partition->high_watermark) return;
  partition->high_watermark = std::min(high_watermark, partition->end);
  if (std::exchange(partition->watermark_is_new, true)) return;
  risen_.push_back(key);
  if (risen_.size() > 1 || stopping_) return;
  runner_->Post([this] {
    mark_is_old_ = true;
    ArmTimer();
  });
}

std::optional<std::vector<Piece>> DiskJournal::ReadTail(PartitionKey key, Offset from, size_t max_bytes) {
  std::lock_guard<std::mutex> lock(mutex_);
  const Tail::Partition* partition = FindPartition(key);
  if (partition == nullptr) return std::nullopt;
  return tail_.Read(*partition, from, max_bytes);
}

void DiskJournal::Read(PartitionKey key, Offset from, size_t max_bytes, ReadDone done) {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    if (!stopping_) {
      read_executor_->Post([this, key, from, max_bytes, done = std::move(done)]() mutable {
        std::move(done)(ReadAnywhere(key, from, max_bytes));
      });
      return;
    }
  }
  // Answered by the destructor, in its turn.
  const absl::Status closing = MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the journal is being closed");
  std::lock_guard<std::mutex> lock(mutex_);
  Enqueue(
      ChangeCall{key, std::nullopt,
                 [done = std::move(done), closing](const absl::Status&) mutable { std::move(done)(closing); }, closing},
      0);
}

absl::StatusOr<std::vector<Piece>> DiskJournal::ReadAnywhere(const PartitionKey& key, Offset from, size_t max_bytes) {
  std::optional<Offset> in_memory_from;
  while (true) {
    absl::StatusOr<std::vector<Piece>> pieces = reader_.Read(key, from, max_bytes);
    if (ReasonOf(pieces.status()) == Reason::kCorruption) NoteDamage(key, pieces.status());
    if (!pieces.ok() || !pieces->empty()) return pieces;
    std::lock_guard<std::mutex> lock(mutex_);
    const Tail::Partition* partition = FindPartition(key);
    if (partition == nullptr) return pieces;
    // Nothing is on disk from `from` on, unless it left the memory after we looked.
    if (std::exchange(in_memory_from, partition->known_from) != partition->known_from) continue;
    return tail_.Read(*partition, std::max(from, partition->known_from), max_bytes).value_or(std::vector<Piece>());
  }
}

// Open says so from now on, and after the next start the broker doesn't vouch for this directory.
void DiskJournal::NoteDamage(const PartitionKey& key, const absl::Status& damage) {
  const bool is_new = catalog_.With([&](Catalog& catalog) {
    PartitionLog* log = catalog.Find(key);
    if (log == nullptr || !log->damage.empty()) return false;
    log->damage = std::string(damage.message());
    return true;
  });
  if (!is_new) return;
  options_.log_sink->Write(LogLevel::kError, "journal",
                           absl::StrCat("event=batch_damaged error=\"", damage.message(), "\""));
}

void DiskJournal::Open(PartitionKey key, StateDone done) {
  std::lock_guard<std::mutex> lock(mutex_);
  Enqueue(OpenCall{key, std::move(done)}, 0);
}

bool DiskJournal::HasRoomLocked() const {
  return queue_bytes_ < options_.queue_bytes && segments_->used_bytes() <= options_.journal_bytes / 4 * 3;
}

bool DiskJournal::HasRoom() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return HasRoomLocked();
}

void DiskJournal::WhenRoom(Task ready) {
  std::lock_guard<std::mutex> lock(mutex_);
  waiting_for_room_.push_back(std::move(ready));
  if (!stopping_) runner_->Post([this] { WakeWaiters(); });
}

absl::Status DiskJournal::CheckAppend() const {
  const FreeSpace::State space = space_->Look();
  std::lock_guard<std::mutex> lock(mutex_);
  return dead_.ok() && space != FreeSpace::State::kEnough ? FullError(options_.path) : dead_;
}

void DiskJournal::Settle(absl::Duration limit, Done done) {
  if (options_.flush == FlushMode::kNone) {
    // All that was acknowledged is flushed with this, and nothing else comes: now the directory has everything.
    std::lock_guard<std::mutex> lock(mutex_);
    ChangeCall call{PartitionKey(), Change(), [](const absl::Status&) {}, dead_};
    call.change->type = Change::Type::kBrokerEpoch;
    call.change->offset = Offset(broker_epoch_);
    Enqueue(std::move(call), 0);
  }
  settler_->SettleAll(limit, std::move(done));
}

}  // namespace quorate::journal
