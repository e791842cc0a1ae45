#include "quorum/flow/shared_window.h"

#include <algorithm>

namespace quorate::quorum {

// All hosts apply each record, so their windows meet the same wait and shrink by the same factor. The added record for
// each thread lets a host with a small window regain its share.
SharedWindow::State SharedWindow::Read(Instant now) {
  const MutexLock lock(mutex_);
  if (open_.records == 0) {
    records_.RestartIfIdle(now);
    bytes_.RestartIfIdle(now);
  }
  // The least share pauses for three times a batch's work. After a whole window, that alone would be an overload.
  const int64_t records = now < for_all_.until() ? records_.limit() / 2 : records_.limit();
  const WriteLoad limit{records + apply_threads_, bytes_.limit()};
  return {.room = limit - open_,
          .records_per_turn = limit.records / apply_threads_,
          .is_half_empty = (limit - open_ - open_).is_positive(),
          .seconds_needed = open_.records == 0 ? 0 : records_.SecondsNeeded(open_.records + 1),
          .throttled_until = std::min({for_all_.until(), for_leaders_.until(), awaited_until_.load()})};
}

SharedWindow::Ticket SharedWindow::OnAppend(Instant now, WriteLoad batch) {
  const MutexLock lock(mutex_);
  const WriteLoad before = std::exchange(open_, open_ + batch);
  counted_.push_back({now, batch});
  return {first_number_ + counted_.size() - 1, records_.OnAppend(now, before.records, batch.records),
          bytes_.OnAppend(now, before.bytes, batch.bytes)};
}

// A probe wakes a thread, so a batch gets one only if that could raise the limit.
void SharedWindow::OnCommit(Instant now, const Ticket& ticket) {
  {
    const MutexLock lock(mutex_);
    bytes_.OnFinish(now, ticket.bytes, now.nanos() - ticket.bytes.at.nanos());
    if (2 * ticket.records.ahead <= records_.limit()) return;
  }
  Probe(ticket.records, now);
}

void SharedWindow::OnFinish(const Ticket& ticket) {
  {
    const MutexLock lock(mutex_);
    if (ticket.number < first_number_) return;
    open_ = open_ - std::exchange(counted_[ticket.number - first_number_].batch, {});
    for (; !counted_.empty() && counted_.front().batch.records == 0; ++first_number_) counted_.pop_front();
  }
  on_room_();
}

void SharedWindow::Tick() {
  RelockableLock lock(mutex_);
  if (counted_.empty()) return;
  const WriteWindow::Ticket ticket{clock_->Now(), open_.records};
  lock.Unlock();
  Probe(ticket, ticket.at);
}

// A batch that is much older than the probe has had its thread. It waits for something of its own group, such as a hung
// state machine or a majority, and must not hold the others up.
void SharedWindow::Probe(WriteWindow::Ticket ticket, Instant posted_at) {
  if (is_probing_.exchange(true)) return;
  apply_->Post([this, ticket, posted_at] {
    {
      const MutexLock lock(mutex_);
      const Instant now = clock_->Now();
      records_.OnFinish(now, ticket, now.nanos() - posted_at.nanos());
      if (now - posted_at > records_.target() / 4) contended_until_ = now + kHoldMax;
      for (; !counted_.empty() && posted_at - counted_.front().since > bytes_.target(); ++first_number_) {
        open_ = open_ - counted_.front().batch;
        counted_.pop_front();
      }
    }
    is_probing_ = false;
    on_room_();
  });
}

// The other hosts' leaders may keep the threads busy. This host's may always use the rest, or they would starve.
void SharedWindow::NoteWork(Instant now, absl::Duration work, bool leads) {
  if (now >= engaged_until_.load(std::memory_order_relaxed)) return;
  const MutexLock lock(mutex_);
  for_all_.Charge(now, work / apply_threads_, now < tight_until_.load() ? kLeastShare : kThrottledShare);
  if (leads) for_leaders_.Charge(now, work / apply_threads_, kLeastShare);
}

}  // namespace quorate::quorum
