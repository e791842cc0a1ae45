#include "quorum/state/apply/completions.h"

#include <algorithm>
#include <system_error>

namespace quorate::quorum {
namespace {

constexpr absl::Duration kReadSlice = absl::Milliseconds(20);

}  // namespace

void Completions::Post(Instant deadline, Completion completion, Instant refuse_at) {
  std::lock_guard<std::mutex> lock(mutex_);
  Add({deadline, std::move(completion), refuse_at});
  PostTurn();
}

void Completions::Post(std::shared_ptr<Group> group) {
  std::lock_guard<std::mutex> lock(mutex_);
  stalled_ ? AddSingly(*group) : Add({Instant::Infinite(), nullptr, Instant::Infinite(), std::move(group)});
  PostTurn();
}

void Completions::Add(Waiting waiting) {
  queue_.push_back(std::move(waiting));
  if (!stalled_) return;
  Index(first_ + queue_.size() - 1);
  ArmRelief();
}

void Completions::AddSingly(Group& group) {
  while (const std::optional<size_t> index = group.Claim()) {
    auto [deadline, completion] = group.Detach(*index);
    Add({deadline, std::move(completion)});
  }
}

void Completions::PostTurn() {
  if (reads_resume_ || std::exchange(turn_posted_, true)) return;
  apply_->Post([this] { RunPosted(); });
}

bool Completions::SplitGroups() {
  if (std::ranges::none_of(queue_, [](const Waiting& waiting) { return waiting.group != nullptr; })) return false;
  for (Waiting& waiting : std::exchange(queue_, {}))
    waiting.group != nullptr ? AddSingly(*waiting.group) : Add(std::move(waiting));
  return true;
}

void Completions::ApplyStalled(bool stalled) {
  std::lock_guard<std::mutex> lock(mutex_);
  // The turn that is stuck has counted a group as one.
  if (stalled && SplitGroups()) PostTurn();
  if (std::exchange(stalled_, stalled) == stalled) return;
  by_deadline_.clear();
  if (!stalled) return;
  try {
    if (relief_ == nullptr) relief_ = executors_->MakeSerial("quorate-relief");
  } catch (const std::system_error&) {
    // The system refuses the thread, so completions wait for the apply thread. The next stall tries again.
    stalled_ = false;
    return;
  }
  for (size_t i = 0; i < queue_.size(); ++i) Index(first_ + i);
  ArmRelief();
}

void Completions::Index(uint64_t number) {
  const Waiting& waiting = queue_[number - first_];
  if (waiting.run) by_deadline_.emplace(waiting.deadline, number);
}

void Completions::ArmRelief() {
  if (by_deadline_.empty()) return;
  const Instant next = by_deadline_.begin()->first;
  // One that looks earlier finds nothing, and arms the next.
  if (next.is_infinite() || armed_for_ <= next) return;
  armed_for_ = next;
  relief_->PostAt(next, [this] { RunOverdue(); });
}

void Completions::RunOverdue() {
  std::unique_lock<std::mutex> lock(mutex_);
  armed_for_ = Instant::Infinite();
  while (stalled_ && !by_deadline_.empty() && by_deadline_.begin()->first <= clock_->Now()) {
    const uint64_t number = by_deadline_.begin()->second;
    by_deadline_.erase(by_deadline_.begin());
    RunAt(number - first_, /*late=*/true, lock);
  }
  if (!stalled_) return;
  // Drop the completions that have run, so that a callback that is stuck for days doesn't make the queue grow.
  if (taken_ > queue_.size() / 2) Compact();
  ArmRelief();
}

void Completions::Compact() {
  std::erase_if(queue_, [](const Waiting& waiting) { return !waiting.run; });
  taken_ = 0;
  by_deadline_.clear();
  for (size_t i = 0; i < queue_.size(); ++i) Index(first_ + i);
}

void Completions::RunPosted(bool reads_yield) {
  std::unique_lock<std::mutex> lock(mutex_);
  turn_posted_ = false;
  Instant slice_end = Instant::Infinite();
  // What comes meanwhile has another turn: a host that answers each completion with a call must not keep the thread.
  for (size_t left = queue_.size(); left > 0 && !queue_.empty(); --left) {
    if (reads_yield && queue_.front().run && !queue_.front().refuse_at.is_infinite()) {
      const Instant now = clock_->Now();
      if (now > slice_end) return OvertakeReads(lock);
      // The reads get as much time as the work that has passed them, so Apply can't starve them either.
      if (slice_end.is_infinite()) slice_end = now + std::max(kReadSlice, now - reads_yielded_at_.value_or(now));
    }
    if (const std::shared_ptr<Group> group = queue_.front().group) {
      lock.unlock();
      group->RunRest();
      lock.lock();
      if (queue_.empty() || queue_.front().group != group) continue;
      queue_.pop_front();
      ++first_;
      continue;
    }
    Waiting next = std::move(queue_.front());
    queue_.pop_front();
    if (stalled_) by_deadline_.erase({next.deadline, first_});
    ++first_;
    if (!next.run) {
      --taken_;
      continue;
    }
    lock.unlock();
    std::move(next.run)(/*late=*/false);
    next.run = nullptr;  // what it holds is the host's, too
    lock.lock();
  }
  lock.unlock();
  reads_yielded_at_.reset();
  if (std::exchange(refuses_reads_, false)) on_overload_(false);
}

void Completions::OvertakeReads(std::unique_lock<std::mutex>& lock) {
  const Instant now = clock_->Now();
  // One slow read is no overload.
  const bool may_refuse = std::exchange(reads_yielded_at_, now).has_value();
  bool has_refused = false;
  SplitGroups();
  for (size_t i = 0, count = queue_.size(); !stalled_ && i < std::min(count, queue_.size()); ++i) {
    if (!queue_[i].run) continue;
    const bool refuses = may_refuse && queue_[i].refuse_at <= now;
    has_refused |= refuses;
    if (refuses || queue_[i].refuse_at.is_infinite()) RunAt(i, /*late=*/refuses, lock);
  }
  if (!std::exchange(reads_resume_, true)) {
    apply_->Post([this] {
      std::unique_lock<std::mutex> resuming(mutex_);
      reads_resume_ = false;
      resuming.unlock();
      RunPosted();
    });
  }
  lock.unlock();
  if (has_refused && !std::exchange(refuses_reads_, true)) on_overload_(true);
}

void Completions::RunLate() {
  std::unique_lock<std::mutex> lock(mutex_);
  const Instant now = clock_->Now();
  SplitGroups();
  // While the apply thread counts as stuck, the relief does this work, and rearranges the queue.
  for (size_t i = 0, count = queue_.size(); !stalled_ && i < std::min(count, queue_.size()); ++i) {
    if (queue_[i].run && queue_[i].deadline <= now) RunAt(i, /*late=*/true, lock);
  }
}

void Completions::RunAt(size_t index, bool late, std::unique_lock<std::mutex>& lock) {
  ++taken_;
  {
    Completion next = std::exchange(queue_[index].run, nullptr);
    lock.unlock();
    std::move(next)(late);
  }
  lock.lock();
}

void Completions::AfterRelief(Task done) {
  Executor* relief = nullptr;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    relief = relief_.get();
  }
  if (relief == nullptr) return std::move(done)();
  relief->Post(std::move(done));
}

void Completions::Stop() {
  std::unique_ptr<Executor> relief;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    stalled_ = false;
    by_deadline_.clear();
    relief = std::move(relief_);
  }
}

}  // namespace quorate::quorum
