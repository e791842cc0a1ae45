#include "quorum/state/readers/reader_pool.h"

#include <algorithm>
#include <exception>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "base/caught.h"
#include "base/final_error.h"
#include "base/threads.h"
#include "quorate/status.h"

namespace quorate::quorum {
namespace {

constexpr absl::string_view kDeferredWork = "a deferred answer";
constexpr absl::string_view kDeferredDone = "a deferred answer's completion";

absl::StatusOr<std::string> RunDeferred(DeferredAnswer work) {
  return Caught([&] { return std::move(work)(); },
                [](const std::exception* thrown) {
                  return MakeError(Reason::kRefused, Outcome::kNotApplied,
                                   absl::StrCat(kDeferredWork, " ", ThrownText(thrown)));
                });
}

}  // namespace

absl::Status ReadersClosed() {
  return FinalHere(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node is shutting down"));
}

// The threads end after the lock is released, because their last tasks take it.
ReaderPool::~ReaderPool() {
  std::vector<std::unique_ptr<Executor>> threads;
  const MutexLock lock(mutex_);
  for (Reader& reader : readers_) threads.push_back(std::move(reader.thread));
  threads.push_back(std::move(relief_));
}

void ReaderPool::Run(Tenant& tenant, Job job) {
  const auto entry = std::make_shared<Entry>(Entry{&tenant, std::move(job)});
  RelockableLock lock(mutex_);
  const absl::Status refusal = Admit(entry);
  lock.Unlock();
  if (refusal.ok()) return;
  tenant.call_(kDeferredDone, [&] {
    entry->job.work = nullptr;
    std::exchange(entry->job.done, nullptr)(refusal);
  });
}

absl::Status ReaderPool::Admit(const EntryPtr& entry) {
  Tenant& tenant = *entry->tenant;
  if (tenant.is_closed_) return ReadersClosed();
  const size_t scale = entry->job.is_digest ? 2 : 1;
  if (tenant.waiting_ >= scale * kWaitingJobsOfTenantMax || queue_.size() >= scale * kWaitingJobsMax) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat(queue_.size(), " deferred answers wait for this node's reader threads"));
  }
  // Beyond its share, the tenant's job is left to a reader that finishes another one.
  absl::Status woken = tenant.running_ + tenant.waiting_ < kReadersOfTenantMax ? WakeReader() : absl::OkStatus();
  tenant.on_supply_(readers_.size() > hanging_.size());
  if (!woken.ok()) return woken;
  ++tenant.waiting_;
  const auto is_query = [](const EntryPtr& other) { return !other->job.is_digest; };
  queue_.insert(entry->job.is_digest ? std::ranges::find_if(queue_, is_query) : queue_.end(), entry);
  if (!entry->job.deadline.is_infinite())
    entry->timer = relief_->PostAt(entry->job.deadline, [this, entry] { Expire(entry); });
  return absl::OkStatus();
}

absl::Status ReaderPool::WakeReader() {
  const auto index = static_cast<size_t>(std::ranges::find(readers_, false, &Reader::is_awake) - readers_.begin());
  if (index == readers_max_) return absl::OkStatus();
  try {
    if (relief_ == nullptr) relief_ = executors_->MakeSerial("quorate-relief");
    if (index == readers_.size()) readers_.push_back({executors_->MakeSerial("quorate-reader")});
  } catch (const std::system_error& error) {
    // Any reader that exists gets to the job.
    return readers_.empty() ? NoThreadError(error) : absl::OkStatus();
  }
  readers_[index].is_awake = true;
  readers_[index].thread->Post([this, index] { Serve(index); });
  return absl::OkStatus();
}

ReaderPool::EntryPtr ReaderPool::Take(absl::FunctionRef<bool(const Entry&)> fits) {
  const auto found = std::ranges::find_if(queue_, [&](const EntryPtr& entry) { return fits(*entry); });
  if (found == queue_.end()) return nullptr;
  EntryPtr entry = std::move(*found);
  queue_.erase(found);
  --entry->tenant->waiting_;
  entry->tenant->inside_.push_back(std::this_thread::get_id());
  return entry;
}

ReaderPool::EntryPtr ReaderPool::TakeNext() {
  const auto oldest = std::ranges::find_if(queue_, [](const EntryPtr& waiting) {
    return !waiting->tenant->is_closed_ && waiting->tenant->running_ < kReadersOfTenantMax;
  });
  if (oldest == queue_.end()) return nullptr;
  const Entry* next = oldest->get();
  if (next->tenant->is_overloaded_ && !next->job.is_digest) {
    const auto is_of_tenant = [&](const EntryPtr& waiting) { return waiting->tenant == next->tenant; };
    next = std::find_if(queue_.rbegin(), queue_.rend(), is_of_tenant)->get();
  }
  return Take([next](const Entry& waiting) { return &waiting == next; });
}

void ReaderPool::Serve(size_t reader) {
  RelockableLock lock(mutex_);
  const EntryPtr entry = TakeNext();
  readers_[reader].is_awake = entry != nullptr;
  if (entry == nullptr) return;
  readers_[reader].thread->Post([this, reader] { Serve(reader); });
  Tenant& tenant = *entry->tenant;
  ++tenant.running_;
  entry->runs = true;
  lock.Unlock();
  absl::StatusOr<std::string> result;
  tenant.call_(kDeferredWork, [&] { result = RunDeferred(std::exchange(entry->job.work, nullptr)); });
  lock.Lock();
  --tenant.running_;
  entry->runs = false;
  const bool has_hung = entry->hangs;
  if (has_hung) {
    if (--tenant.hanging_ == 0) tenant.has_blocked_pool_ = false;
    hanging_.erase(std::ranges::find(hanging_, &tenant));
  }
  // The shutdown has revoked the job's view, so its caller should ask another member.
  if (tenant.is_closed_ && !result.ok()) result = ReadersClosed();
  lock.Unlock();
  End(*entry, std::move(result));
  if (has_hung) tenant.on_trouble_();
  Leave(tenant);
}

void ReaderPool::Expire(const EntryPtr& entry) {
  const auto late = [](absl::string_view why) {
    return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied, why);
  };
  NoteMiss(*entry);
  DropWaiting([&](const Entry& waiting) { return &waiting == entry.get(); },
              late("the deadline passed while this node's reader threads were busy with other work"));
  RelockableLock lock(mutex_);
  // Otherwise the job runs, which keeps its tenant alive.
  if (!entry->job.done) return;
  entry->tenant->inside_.push_back(std::this_thread::get_id());
  lock.Unlock();
  End(*entry, late("the deadline passed while the deferred answer was still running"));
  lock.Lock();
  if (entry->runs)
    entry->timer = relief_->PostAt(entry->job.deadline + kReaderPatience, [this, entry] { NoteHang(entry); });
  lock.Unlock();
  Leave(*entry->tenant);
}

// A job that has its callback still waits or runs, which keeps its tenant alive.
void ReaderPool::NoteMiss(const Entry& entry) {
  RelockableLock lock(mutex_);
  if (!entry.job.done) return;
  Tenant& tenant = *entry.tenant;
  if (tenant.waiting_ == 0 || std::exchange(tenant.is_overloaded_, true)) return;
  tenant.inside_.push_back(std::this_thread::get_id());
  lock.Unlock();
  tenant.on_trouble_();
  Leave(tenant);
}

void ReaderPool::NoteHang(const EntryPtr& entry) {
  RelockableLock lock(mutex_);
  if (!entry->runs) return;
  Tenant& tenant = *entry->tenant;
  entry->hangs = true;
  ++tenant.hanging_;
  hanging_.push_back(&tenant);
  // The first tenant's revocation frees a reader, so the others must learn now that they have blocked the pool.
  const bool is_blocked = hanging_.size() >= readers_max_;
  const std::vector<Tenant*> told = is_blocked ? hanging_ : std::vector{&tenant};
  for (Tenant* const each : told) each->has_blocked_pool_ |= is_blocked;
  for (Tenant* const each : told) {
    if (std::ranges::count(hanging_, each) == 0) continue;  // only a running job keeps it alive
    each->inside_.push_back(std::this_thread::get_id());
    lock.Unlock();
    each->on_trouble_();
    Leave(*each);
    lock.Lock();
  }
}

ReaderPool::Trouble ReaderPool::TroubleOf(const Tenant& tenant) {
  const MutexLock lock(mutex_);
  return {tenant.hanging_, tenant.hanging_ >= kReadersOfTenantMax || tenant.has_blocked_pool_, tenant.is_overloaded_};
}

// The jobs leave the queue one at a time, because a completion may destroy the node, and Join must then find the rest.
void ReaderPool::DropWaiting(absl::FunctionRef<bool(const Entry&)> fits, const absl::Status& why) {
  while (true) {
    RelockableLock lock(mutex_);
    const EntryPtr entry = Take(fits);
    lock.Unlock();
    if (entry == nullptr) return;
    entry->tenant->call_(kDeferredWork, [&] { entry->job.work = nullptr; });
    End(*entry, why);
    Leave(*entry->tenant);
  }
}

void ReaderPool::End(Entry& entry, absl::StatusOr<std::string> result) {
  RelockableLock lock(mutex_);
  DeferredDone done = std::exchange(entry.job.done, nullptr);
  if (entry.timer != Executor::kNoTimer) relief_->Cancel(std::exchange(entry.timer, Executor::kNoTimer));
  lock.Unlock();
  if (done) entry.tenant->call_(kDeferredDone, [&] { std::exchange(done, nullptr)(std::move(result)); });
}

void ReaderPool::Leave(Tenant& tenant) {
  RelockableLock lock(mutex_);
  if (tenant.waiting_ == 0 && std::exchange(tenant.is_overloaded_, false)) {
    lock.Unlock();
    tenant.on_trouble_();
    lock.Lock();
  }
  while (tenant.inside_.size() == 1 && tenant.waiting_ == 0 && !tenant.when_idle_.empty()) {
    std::vector<Task> tasks = std::exchange(tenant.when_idle_, {});
    lock.Unlock();
    for (Task& task : tasks) std::exchange(task, nullptr)();
    lock.Lock();
  }
  tenant.inside_.erase(std::ranges::find(tenant.inside_, std::this_thread::get_id()));
  left_.NotifyAll();
}

bool ReaderPool::Close(Tenant& tenant) {
  const MutexLock lock(mutex_);
  if (std::exchange(tenant.is_closed_, true)) return false;
  if (tenant.waiting_ > 0) {
    relief_->Post(
        [this] { DropWaiting([](const Entry& waiting) { return waiting.tenant->is_closed_; }, ReadersClosed()); });
  }
  return true;
}

void ReaderPool::WhenIdle(Tenant& tenant, Task task) {
  RelockableLock lock(mutex_);
  if (tenant.waiting_ > 0 || !tenant.inside_.empty()) return tenant.when_idle_.push_back(std::move(task));
  lock.Unlock();
  std::move(task)();
}

void ReaderPool::Join(Tenant& tenant) {
  DropWaiting([&](const Entry& waiting) { return waiting.tenant == &tenant; }, ReadersClosed());
  const auto is_other = [](std::thread::id thread) { return thread != std::this_thread::get_id(); };
  const MutexLock lock(mutex_);
  while (std::ranges::any_of(tenant.inside_, is_other)) left_.Wait(mutex_);
}

}  // namespace quorate::quorum
