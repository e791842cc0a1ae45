#include "broker/journal/move/mover.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/retry.h"
#include "base/text.h"
#include "broker/journal/errors.h"
#include "broker/journal/move/move_marks.h"

namespace quorate::journal {
namespace {

constexpr int64_t kExcerptBytes = 1 << 20;
// A hold ends before kHungAfter, when the broker would count as hung.
constexpr absl::Duration kHoldMax = absl::Seconds(4);
// A move keeps its turn at least this long, so that a burst of its producers doesn't cost it the copy.
constexpr absl::Duration kTurnMin = absl::Minutes(1);
constexpr int kSetbacksMax = 100;
// The estimate of the free space lags, so a move waits for about three seconds before it believes in a full disk.
constexpr int kSetbacksForSpace = 8;
constexpr absl::Duration kSetbackWaitMin = absl::Milliseconds(10);
constexpr absl::Duration kSetbackWaitMax = absl::Seconds(1);

}  // namespace

Mover::Mover(const JournalOptions& options, CallGate* gate, PlacementFile* placement, Hooks hooks,
             std::deque<Cleanup> cleanups)
    : files_(options.files),
      clock_(options.clock),
      stamp_(options.stamp),
      log_sink_(options.log_sink),
      gate_(gate),
      placement_(placement),
      hooks_(std::move(hooks)),
      cleanups_(std::move(cleanups)),
      executor_(options.executors->MakeSerial("quorate-move")),
      copy_executor_(options.executors->MakeSerial("quorate-copy")) {
  if (!cleanups_.empty()) Post([this] { BeginNext(); });
}

// ---- Calls ----

void Mover::Request(const PartitionKey& key, DiskJournal* target) {
  {
    const MutexLock lock(mutex_);
    failures_.erase(key);
    if (std::exchange(requests_[key], target) == target) return;
    if (placement_ != nullptr) placement_->SetMove(key, target->directory_id());
  }
  Post([this] { BeginNext(); });
}

void Mover::Cancel(const PartitionKey& key) {
  const MutexLock lock(mutex_);
  failures_.erase(key);
  if (requests_.erase(key) > 0 && placement_ != nullptr) placement_->SetMove(key, std::nullopt);
}

void Mover::DropRequest(const PartitionKey& key, const DiskJournal* target) {
  const MutexLock lock(mutex_);
  const auto request = requests_.find(key);
  if (request == requests_.end() || request->second != target) return;
  requests_.erase(request);
  if (placement_ != nullptr) placement_->SetMove(key, std::nullopt);
}

void Mover::SetRate(int64_t bytes_per_second) {
  const MutexLock lock(mutex_);
  rate_ = std::max<int64_t>(bytes_per_second, 1);
}

void Mover::SetEnabled(bool enabled) {
  {
    const MutexLock lock(mutex_);
    is_enabled_ = enabled;
    if (requests_.empty()) return;
  }
  Post([this] { BeginNext(); });
}

void Mover::Stop() {
  // The executors are destroyed after the lock is released, because their tasks take the lock.
  std::unique_ptr<Executor> executor;
  std::unique_ptr<Executor> copy_executor;
  const MutexLock lock(mutex_);
  executor = std::move(executor_);
  copy_executor = std::move(copy_executor_);
}

bool Mover::IsMoving(const PartitionKey& key) const {
  const MutexLock lock(mutex_);
  return progress_.has_value() && progress_->key == key;
}

std::vector<Mover::Progress> Mover::Requests() const {
  const MutexLock lock(mutex_);
  std::vector<Progress> all;
  for (const auto& [key, target] : requests_) {
    const bool has_begun = progress_.has_value() && progress_->key == key && progress_->target == target;
    all.push_back(has_begun ? *progress_ : Progress{key, target});
  }
  return all;
}

void Mover::NoteFailure(const PartitionKey& key, absl::string_view topic, absl::string_view cause) {
  const MutexLock lock(mutex_);
  failures_[key] = absl::StrCat("the move of ", topic, "-", key.partition, " to another directory has failed: ", cause);
}

std::vector<HealthProblem> Mover::Problems() const {
  const MutexLock lock(mutex_);
  if (failures_.empty()) return {};
  const std::string more = failures_.size() > 1 ? absl::StrCat("; so have ", failures_.size() - 1, " more") : "";
  return {MakeProblem("move_failed", failures_.begin()->second + more)};
}

// ---- From one step to the next ----

void Mover::Post(Task task) {
  const MutexLock lock(mutex_);
  if (executor_ != nullptr) executor_->Post(std::move(task));
}

void Mover::PostAfter(absl::Duration delay, Step step) {
  const Instant when = clock_->Now() + delay;
  const MutexLock lock(mutex_);
  if (executor_ != nullptr) executor_->PostAt(when, [this, step] { Continue(absl::OkStatus(), step); });
}

void Mover::RunBlocking(absl::AnyInvocable<absl::Status() &&> work, Journal::Done done) {
  const MutexLock lock(mutex_);
  if (copy_executor_ == nullptr) return;
  copy_executor_->Post(
      [work = std::move(work), done = std::move(done)]() mutable { std::move(done)(std::move(work)()); });
}

Journal::Done Mover::Then(Step next) {
  return [this, next](absl::Status status) {
    Post([this, next, status = std::move(status)]() mutable { Continue(std::move(status), next); });
  };
}

template <typename T>
auto Mover::Then(T Move::*result, Step next) {
  return [this, result, next](absl::StatusOr<T> value) {
    Post([this, result, next, value = std::move(value)]() mutable {
      absl::Status status = value.status();
      if (value.ok()) (*move_).*result = *std::move(value);
      Continue(std::move(status), next);
    });
  };
}

void Mover::Continue(absl::Status status, Step next) {
  if (absl::Status interruption = FindInterruption(); !interruption.ok()) status = std::move(interruption);
  status.ok() ? (this->*next)() : Abort(status);
}

absl::Status Mover::FindInterruption() const {
  const MutexLock lock(mutex_);
  if (!is_enabled_ || executor_ == nullptr)
    return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the broker is stopping");
  const auto request = requests_.find(move_->key);
  if (request == requests_.end() || request->second != move_->target) return absl::CancelledError();
  if (!move_->is_overdue) return absl::OkStatus();
  return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                   absl::StrCat("the disks took more than ", absl::FormatDuration(kHoldMax), " for the last steps"));
}

// ---- Copying ----

void Mover::BeginNext() {
  while (move_ == nullptr && !is_cleaning_) {
    if (!cleanups_.empty()) return Clean(cleanups_.front());
    RelockableLock lock(mutex_);
    if (!is_enabled_ || requests_.empty()) return;
    const auto next = yielded_.has_value() ? requests_.upper_bound(*yielded_) : requests_.end();
    const auto [key, target] = *(next == requests_.end() ? requests_.begin() : next);
    lock.Unlock();
    DiskJournal* source = hooks_.home(key);
    if (source == nullptr || source == target) {
      DropRequest(key, target);
      continue;
    }
    move_ = std::make_unique<Move>(Move{key, source, target, LogDraft(files_, target->path()), source->TopicOf(key)});
    move_->began = clock_->Now();
    {
      const MutexLock again(mutex_);
      progress_ = Progress{key, target};
    }
    Continue(absl::OkStatus(), &Mover::AwaitSource);
  }
}

// Excerpts show only the changes that are on disk. Open completes once the partition's earlier calls are.
void Mover::AwaitSource() {
  move_->source->Open(move_->key, [next = Then(&Mover::Read)](const absl::StatusOr<PartitionState>& state) mutable {
    std::move(next)(state.status());
  });
}

void Mover::Read() {
  RelockableLock lock(mutex_);
  const int64_t rate = rate_;
  lock.Unlock();
  int64_t bytes = kExcerptBytes;
  if (move_->hold_timer == Executor::kNoTimer && move_->draft.next() != kNoOffset) {
    const absl::Duration wait = throttle_.Wait(clock_->Now(), rate);
    if (wait > absl::ZeroDuration()) return PostAfter(wait, &Mover::Read);
    bytes = std::min(bytes, Throttle::BytesIn(Throttle::kBurst, rate));
  }
  move_->source->ReadExcerpt(move_->key, move_->draft.next(), static_cast<size_t>(bytes),
                             Then(&Move::excerpt, &Mover::Write));
}

void Mover::Write() {
  Move& move = *move_;
  move.topic = move.excerpt.topic;  // a log that was just being created had no name yet
  if (move.draft.next() == kNoOffset)
    Log(LogLevel::kInfo, "replica_move_started", absl::StrCat("bytes=", move.excerpt.log_bytes));
  const auto write = [&move, now = AppendTime::Now(clock_, stamp_)] {
    const uint64_t missing = move.excerpt.log_bytes - std::min(move.excerpt.log_bytes, move.draft.bytes());
    absl::Status space;
    if (!move.excerpt.batches.empty()) space = move.target->TakeSpace(SizeOf(move.excerpt.batches), missing);
    if (ReasonOf(space) == Reason::kDiskFull && move.setbacks < kSetbacksForSpace)
      space = MakeError(Reason::kOverloaded, Outcome::kNotApplied, space.message());
    return space.ok() ? move.draft.Append(move.excerpt, move.source->SegmentLimitsOf(move.key), now) : space;
  };
  RunBlocking(write, Then(&Mover::OnWritten));
}

void Mover::OnWritten() {
  Move& move = *move_;
  {
    const Instant now = clock_->Now();
    const MutexLock lock(mutex_);
    progress_ = Progress{move.key, move.target, move.draft.next(), move.draft.bytes()};
    throttle_.Charge(now, rate_, static_cast<int64_t>(SizeOf(std::exchange(move.excerpt.batches, {}))));
  }
  if (YieldsTurn()) {
    yielded_ = move.key;
    return Abort(absl::AbortedError("it gains nothing on its producers, so the other moves go first"));
  }
  if (move.excerpt.starts_over) {
    move.is_prepared = false;
    EndHold();
    return Read();
  }
  if (move.draft.next() < move.excerpt.end) return Read();
  if (!move.is_prepared) return Prepare();
  if (move.hold_timer == Executor::kNoTimer) return Hold();
  move.source->ReadFinalState(move.key, move.draft.next(), Then(&Move::state, &Mover::Seal));
}

bool Mover::YieldsTurn() {
  Move& move = *move_;
  if (move.hold_timer != Executor::kNoTimer) return false;
  // A draft that starts over has lost all that it had gained.
  const int64_t lag = move.excerpt.starts_over ? INT64_MAX : move.excerpt.end - move.draft.next();
  if (!move.first_lag.has_value() && !move.excerpt.starts_over) move.first_lag = lag;
  if (lag <= 0 || lag < move.first_lag.value_or(0) || clock_->Now() - move.began < kTurnMin) return false;
  const MutexLock lock(mutex_);
  return requests_.size() > 1;
}

// Does all that needn't wait for the hold.
void Mover::Prepare() {
  Move& move = *move_;
  if (!move.is_marked && !hooks_.claim(move.key, move.source, move.target))
    return Abort(InvalidError("the target has another copy of this partition, which the next start removes"));
  move.is_marked = true;
  const auto prepare = [this, &move] {
    absl::Status status = move.draft.Sync();
    if (status.ok()) status = WriteMoveMark(files_, move.target->path(), move.key, MoveMark::kIncoming);
    if (status.ok()) status = WriteMoveMark(files_, move.source->path(), move.key, MoveMark::kOutgoing);
    return status;
  };
  RunBlocking(prepare, Then(&Mover::CreateCopy));
}

void Mover::CreateCopy() {
  move_->is_prepared = true;
  move_->target->Create(move_->key, move_->topic, Then(&Mover::Read));
}

// ---- Switching ----

void Mover::Hold() {
  {
    const Instant deadline = clock_->Now() + kHoldMax;
    const MutexLock lock(mutex_);
    if (executor_ == nullptr) return;
    move_->hold_timer = executor_->PostAt(deadline, [this] {
      move_->is_overdue = true;
      EndHold();
    });
  }
  gate_->Hold(move_->key, [next = Then(&Mover::AwaitSource)]() mutable { std::move(next)(absl::OkStatus()); });
}

void Mover::EndHold() {
  const Executor::TimerId timer = std::exchange(move_->hold_timer, Executor::kNoTimer);
  {
    const MutexLock lock(mutex_);
    if (executor_ != nullptr && timer != Executor::kNoTimer) executor_->Cancel(timer);
  }
  gate_->Release();
}

void Mover::Seal() {
  Move& move = *move_;
  move.is_sealed = true;
  const auto finish = [&move] {
    absl::StatusOr<CopiedLog> copy = move.draft.Finish(move.state);
    if (!copy.ok()) return copy.status();
    move.copy = *std::move(copy);
    return absl::OkStatus();
  };
  RunBlocking(finish, Then(&Mover::Import));
}

void Mover::Import() { move_->target->Import(move_->key, move_->copy, Then(&Mover::RestoreState)); }

// These calls can fail only with their directory, and the flush then fails too.
void Mover::RestoreState() {
  Move& move = *move_;
  const auto ignore = [](const absl::Status& /*status*/) {};
  if (move.state.purged_to > Offset(0)) move.target->RaisePurged(move.key, move.state.purged_to, ignore);
  for (auto& [offset, snapshot] : move.state.producer_snapshots)
    move.target->SaveProducerSnapshot(move.key, offset, std::move(snapshot), ignore);
  move.target->Flush(Then(&Mover::Commit));
}

// From here on, the next start may choose either log. So the source must take no more writes, whatever happens.
void Mover::Commit() {
  Move& move = *move_;
  {
    const MutexLock lock(mutex_);
    if (executor_ != nullptr) executor_->Cancel(std::exchange(move.hold_timer, Executor::kNoTimer));
  }
  Journal::Done unmark = [this, &move](absl::Status placed) {
    const auto remove = [this, &move, placed = std::move(placed)] {
      return placed.ok() ? RemoveMoveMarks(files_, move.target->path(), move.key) : placed;
    };
    RunBlocking(remove, [this](absl::Status status) { Post([this, status = std::move(status)] { Switch(status); }); });
  };
  if (placement_ == nullptr) return std::move(unmark)(absl::OkStatus());
  placement_->Add(move.key, move.target->directory_id(), move.topic);
  placement_->WhenStored(move.key, std::move(unmark));
}

void Mover::Switch(const absl::Status& committed) {
  const Move& move = *move_;
  if (committed.ok()) {
    Log(LogLevel::kInfo, "replica_moved",
        absl::StrCat("bytes=", move.draft.bytes(),
                     " held=", absl::FormatDuration(absl::Trunc(gate_->Age(), absl::Microseconds(100)))));
    cleanups_.push_back({move.key, move.source, Cleanup::Log::kRemove});
  } else {
    // Neither log may take writes now. Both stay, and the next start chooses one.
    move.target->GoOffline(committed);
    Log(LogLevel::kWarning, "replica_move_failed",
        absl::StrCat("cause=\"", ShownStatus(committed), "\" effect=\"the replica is offline until the next start\""));
  }
  hooks_.reroute(move.key, move.source, move.target);
  Finish(/*keeps_request=*/false);
}

// ---- Ending ----

void Mover::Abort(const absl::Status& cause) {
  Move& move = *move_;
  if (ReasonOf(cause) == Reason::kOverloaded && !move.is_sealed && move.setbacks < kSetbacksMax) {
    EndHold();
    return PostAfter(ExponentialBackoff(kSetbackWaitMin, kSetbackWaitMax, move.setbacks++), &Mover::Read);
  }
  const bool is_stopping = ReasonOf(cause) == Reason::kShuttingDown;
  const bool yields = absl::IsAborted(cause) && ReasonOf(cause) == Reason::kUnspecified;
  if (yields) {
    Log(LogLevel::kWarning, "replica_move_postponed", absl::StrCat("cause=\"", cause.message(), "\""));
  } else if (is_stopping || absl::IsCancelled(cause)) {
    Log(LogLevel::kInfo, is_stopping ? "replica_move_postponed" : "replica_move_cancelled", "");
  } else {
    NoteFailure(move.key, move.topic, cause.message());
    Log(LogLevel::kWarning, "replica_move_failed",
        absl::StrCat("cause=\"", ShownStatus(cause), "\" effect=\"the replica stays where it is\""));
  }
  // The source loses its mark first. With only that mark left, the next start would doubt the source's log.
  if (move.is_marked) cleanups_.push_back({move.key, move.source, Cleanup::Log::kKeep});
  cleanups_.push_back(move.is_marked ? Cleanup{move.key, move.target, Cleanup::Log::kRemove}
                                     : Cleanup{PartitionKey(), move.target, Cleanup::Log::kKeep});
  Finish(/*keeps_request=*/yields || is_stopping || absl::IsCancelled(cause));
}

void Mover::Finish(bool keeps_request) {
  EndHold();
  if (!keeps_request) DropRequest(move_->key, move_->target);
  move_.reset();
  {
    const MutexLock lock(mutex_);
    progress_.reset();
  }
  Post([this] { BeginNext(); });
}

void Mover::Clean(const Cleanup& cleanup) {
  is_cleaning_ = true;
  Journal::Done cleaned = [this, cleanup](const absl::Status& status) {
    if (status.ok()) {
      hooks_.on_leftover_gone(cleanup.key, cleanup.journal);
    } else if (ReasonOf(status) != Reason::kShuttingDown) {
      log_sink_->Write(LogLevel::kWarning, "journal",
                       absl::StrCat("event=move_not_cleaned_up path=", cleanup.journal->path(), " cause=\"",
                                    ShownStatus(status), "\" effect=\"the next start tries again\""));
    }
    Post([this] {
      cleanups_.pop_front();
      is_cleaning_ = false;
      BeginNext();
    });
  };
  Journal::Done unmark = [this, cleanup, cleaned = std::move(cleaned)](absl::Status of_log) mutable {
    const auto remove = [this, cleanup, of_log = std::move(of_log)] {
      const std::string& path = cleanup.journal->path();
      const absl::Status of_draft = RemoveLogDraft(files_, path);
      absl::Status status = of_log.ok() ? RemoveMoveMarks(files_, path, cleanup.key) : of_log;
      status.Update(of_draft);
      return status;
    };
    RunBlocking(remove, std::move(cleaned));
  };
  switch (cleanup.log) {
    case Cleanup::Log::kKeep:
      return std::move(unmark)(absl::OkStatus());
    case Cleanup::Log::kFlush:
      return cleanup.journal->Flush(std::move(unmark));
    case Cleanup::Log::kRemove:
      return cleanup.journal->Remove(cleanup.key, std::move(unmark));
    case Cleanup::Log::kSetAside:
      return cleanup.journal->SetAside({cleanup.key}, std::move(unmark));
  }
}

void Mover::Log(LogLevel level, absl::string_view event, absl::string_view details) const {
  log_sink_->Write(level, "journal",
                   absl::StrCat("event=", event, " topic=", move_->topic, " partition=", move_->key.partition,
                                " topic_id=", move_->key.topic.ToString(), " from=", move_->source->path(),
                                " to=", move_->target->path(), details.empty() ? "" : " ", details));
}

}  // namespace quorate::journal
