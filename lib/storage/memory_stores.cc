// Log and election state in memory: the contract of quorate/storage.h without the disk.
//
// Everything takes effect inside the call, which is allowed, since only callbacks tell; reads hand out what
// was there at the time of the call. No lock guards the data: the contract has one caller at a time.
#include <algorithm>
#include <condition_variable>
#include <deque>
#include <iterator>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/strings/str_cat.h"
#include "quorate/environment.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "storage/refusal.h"

namespace quorate::storage {

// ---- Ordered callbacks ----------------------------------------------------------------------------------------------
//
// Runs callbacks on somebody else's executor, in order, each exactly once: the memory adapters' half of the
// contract of quorate/storage.h. The executor may run tasks concurrently and may outlive us; so one drain
// task runs at a time, and what is left when we are destroyed runs there, told that it is the end.

class OrderedCallbacks {
 public:
  // Called with true when the store is being destroyed.
  using Callback = absl::AnyInvocable<void(bool closing) &&>;

  // `executor` outlives this object.
  explicit OrderedCallbacks(Executor* executor) : executor_(executor), state_(std::make_shared<State>()) {}
  // Waits for a callback that runs, then runs the rest. Not to be called from a callback.
  ~OrderedCallbacks();
  OrderedCallbacks(const OrderedCallbacks&) = delete;
  OrderedCallbacks& operator=(const OrderedCallbacks&) = delete;

  void Post(Callback callback);

 private:
  // Shared with the drain task, which may come to run after us: it then finds nothing.
  struct State {
    std::mutex mutex;
    std::condition_variable stopped_running;
    std::deque<Callback> queue;  // guarded by mutex
    bool scheduled = false;      // guarded by mutex
    bool running = false;        // guarded by mutex
    bool closing = false;        // guarded by mutex
  };
  static void Drain(State& state);

  Executor* const executor_;
  const std::shared_ptr<State> state_;
};

OrderedCallbacks::~OrderedCallbacks() {
  {
    std::unique_lock<std::mutex> lock(state_->mutex);
    state_->closing = true;
    state_->stopped_running.wait(lock, [this] { return !state_->running; });
  }
  // A callback may post another one: it comes to run here as well, after it.
  while (true) {
    Callback callback;
    {
      std::lock_guard<std::mutex> lock(state_->mutex);
      if (state_->queue.empty()) return;
      callback = std::move(state_->queue.front());
      state_->queue.pop_front();
    }
    std::move(callback)(/*closing=*/true);
  }
}

void OrderedCallbacks::Post(Callback callback) {
  {
    std::lock_guard<std::mutex> lock(state_->mutex);
    state_->queue.push_back(std::move(callback));
    if (state_->scheduled || state_->closing) return;
    state_->scheduled = true;
  }
  executor_->Post([state = state_] { Drain(*state); });
}

void OrderedCallbacks::Drain(State& state) {
  while (true) {
    Callback callback;
    {
      std::lock_guard<std::mutex> lock(state.mutex);
      state.running = false;
      if (state.closing) {
        state.stopped_running.notify_all();
        return;
      }
      if (state.queue.empty()) {
        state.scheduled = false;
        return;
      }
      callback = std::move(state.queue.front());
      state.queue.pop_front();
      state.running = true;
    }
    std::move(callback)(/*closing=*/false);
  }
}

}  // namespace quorate::storage

namespace quorate {

// ---- Memory stores --------------------------------------------------------------------------------------------------

namespace storage {
namespace {

absl::Status Closing() { return MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the store is being closed"); }

class MemoryLogStore final : public LogStore {
 public:
  explicit MemoryLogStore(Executor* executor) : callbacks_(executor) {}

  absl::StatusOr<LogBounds> Open(absl::FunctionRef<absl::Status(const Batch&)> visit) override {
    for (const Batch& batch : batches_) {
      if (absl::Status status = visit(batch); !status.ok()) return status;
    }
    return LogBounds{start_, End()};
  }

  void Append(std::vector<Batch> batches, AppendDone done) override {
    const size_t old_size = batches_.size();
    absl::StatusOr<Offset> result = Offset(0);
    for (Batch& batch : batches) {
      const LogPosition end = End();
      if (batch.size() == 0 || batch.base_offset() != end.end || batch.epoch() < end.epoch) {
        result = Refuse(absl::StrCat("the log ends at offset ", end.end.value(), " in epoch ", end.epoch.value(),
                                     "; a batch at offset ", batch.base_offset().value(), " in epoch ",
                                     batch.epoch().value(), " doesn't continue it"));
        batches_.resize(old_size);
        break;
      }
      batches_.push_back(std::move(batch));
    }
    if (result.ok()) result = End().end;
    callbacks_.Post([done = std::move(done), result = std::move(result)](bool closing) mutable {
      std::move(done)(closing ? absl::StatusOr<Offset>(Closing()) : std::move(result));
    });
  }

  void TruncateSuffix(Offset new_end, Done done) override { Complete(Truncate(new_end), std::move(done)); }
  void TrimPrefix(LogPosition start, Done done) override { Complete(Trim(start), std::move(done)); }
  void ResetTo(LogPosition start, Done done) override { Complete(Reset(start), std::move(done)); }

  void Read(Offset from, size_t max_bytes, ReadDone done) override {
    absl::StatusOr<std::vector<Batch>> result = ReadNow(from, max_bytes);
    callbacks_.Post([done = std::move(done), result = std::move(result)](bool closing) mutable {
      std::move(done)(closing ? absl::StatusOr<std::vector<Batch>>(Closing()) : std::move(result));
    });
  }

 private:
  void Complete(absl::Status status, Done done) {
    callbacks_.Post([done = std::move(done), status = std::move(status)](bool closing) mutable {
      std::move(done)(closing ? Closing() : std::move(status));
    });
  }

  LogPosition End() const {
    if (batches_.empty()) return start_;
    return LogPosition{batches_.back().epoch(), batches_.back().end_offset()};
  }

  // The batch that holds `offset`, or the end.
  std::deque<Batch>::const_iterator Find(Offset offset) const {
    return std::upper_bound(batches_.begin(), batches_.end(), offset,
                            [](Offset wanted, const Batch& batch) { return wanted < batch.end_offset(); });
  }

  absl::Status Truncate(Offset new_end) {
    const Offset end = End().end;
    if (new_end == end) return absl::OkStatus();
    if (absl::Status status = CheckBoundary(new_end); !status.ok()) return status;
    batches_.erase(Find(new_end), batches_.end());
    return absl::OkStatus();
  }

  absl::Status Trim(LogPosition start) {
    if (start.end <= start_.end) return absl::OkStatus();
    if (absl::Status status = CheckBoundary(start.end); !status.ok()) return status;
    const auto first = Find(start.end);
    const Epoch epoch = std::prev(first)->epoch();
    if (epoch != start.epoch) {
      return Refuse(absl::StrCat("the log can't start at offset ", start.end.value(), " behind epoch ",
                                 start.epoch.value(), ": the record before it is of epoch ", epoch.value()));
    }
    batches_.erase(batches_.begin(), first);
    start_ = start;
    return absl::OkStatus();
  }

  absl::Status Reset(LogPosition start) {
    if (start.end.value() < 0 || start.epoch.value() < 0) {
      return Refuse(absl::StrCat("a log can't begin at offset ", start.end.value(), " in epoch ", start.epoch.value(),
                                 "; both count from 0"));
    }
    batches_.clear();
    start_ = start;
    return absl::OkStatus();
  }

  absl::Status CheckBoundary(Offset offset) const {
    const Offset end = End().end;
    if (offset < start_.end || offset > end) {
      return Refuse(absl::StrCat("the log can't be cut at offset ", offset.value(), ": it reaches from ",
                                 start_.end.value(), " to ", end.value()));
    }
    const auto batch = Find(offset);
    if (batch == batches_.end() || batch->base_offset() == offset) return absl::OkStatus();
    return Refuse(absl::StrCat("offset ", offset.value(), " is inside a batch; a log is cut at a batch boundary"));
  }

  absl::StatusOr<std::vector<Batch>> ReadNow(Offset from, size_t max_bytes) const {
    const Offset end = End().end;
    if (from < start_.end || from >= end) {
      return absl::OutOfRangeError(absl::StrCat("offset ", from.value(), " is not in the log, which reaches from ",
                                                start_.end.value(), " to ", end.value()));
    }
    auto batch = Find(from);
    if (batch->base_offset() != from) {
      return Refuse(absl::StrCat("offset ", from.value(), " is inside a batch; reads begin at a batch boundary"));
    }
    std::vector<Batch> out;
    size_t bytes = 0;
    for (; batch != batches_.end() && (out.empty() || bytes + batch->size() <= max_bytes); ++batch) {
      bytes += batch->size();
      out.push_back(*batch);
    }
    return out;
  }

  LogPosition start_;
  std::deque<Batch> batches_;
  OrderedCallbacks callbacks_;  // last: its callbacks may still call us
};

class MemoryElectionStateStore final : public ElectionStateStore {
 public:
  explicit MemoryElectionStateStore(Executor* executor) : callbacks_(executor) {}

  absl::StatusOr<std::optional<std::string>> Load() override { return bytes_; }

  void Store(const std::string& bytes, absl::AnyInvocable<void(absl::Status) &&> done) override {
    bytes_ = bytes;
    callbacks_.Post(
        [done = std::move(done)](bool closing) mutable { std::move(done)(closing ? Closing() : absl::OkStatus()); });
  }

 private:
  std::optional<std::string> bytes_;
  OrderedCallbacks callbacks_;  // last: its callbacks may still call us
};

}  // namespace
}  // namespace storage

std::unique_ptr<LogStore> NewMemoryLogStore(Executor* executor) {
  if (executor == nullptr) return nullptr;
  return std::make_unique<storage::MemoryLogStore>(executor);
}

std::unique_ptr<ElectionStateStore> NewMemoryElectionStateStore(Executor* executor) {
  if (executor == nullptr) return nullptr;
  return std::make_unique<storage::MemoryElectionStateStore>(executor);
}

}  // namespace quorate
