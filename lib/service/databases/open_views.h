// File: service/databases/open_views.h
//
// The lifetime of a database's views (docs/internals/views.md). A view holds a resource of the database, such as a read
// transaction or a snapshot. Its holder or the database may end it at any time, on any thread. The thread that ends it
// releases the resource, unless calls are running: then the last of those does.
//
// Both adapters use it, and neither links the other, so it is all inline. Thread-safe.
#ifndef QUORATE_SERVICE_DATABASES_OPEN_VIEWS_H_
#define QUORATE_SERVICE_DATABASES_OPEN_VIEWS_H_

#include <atomic>
#include <memory>
#include <unordered_map>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "quorate/status.h"

namespace quorate::databases {

class RevocableView;

// The views of one database that haven't released their resource yet.
class OpenViews {
 public:
  void Add(std::shared_ptr<RevocableView> view) {
    const MutexLock lock(mutex_);
    const RevocableView* const key = view.get();
    views_.emplace(key, std::move(view));
  }
  [[nodiscard]] size_t size() const {
    const MutexLock lock(mutex_);
    return views_.size();
  }
  // Doesn't wait for running calls.
  void RevokeAll(const absl::Status& cause);
  // After RevokeAll, this waits only for the calls that were running.
  void AwaitNone(absl::Duration timeout) {
    const MutexLock lock(mutex_);
    while (!views_.empty() && emptied_.WaitFor(mutex_, timeout)) {
    }
  }

 private:
  friend class RevocableView;

  void Remove(const RevocableView* view) {
    const MutexLock lock(mutex_);
    views_.erase(view);
    if (views_.empty()) emptied_.NotifyAll();
  }

  mutable Mutex mutex_;
  CondVar emptied_;
  std::unordered_map<const RevocableView*, std::shared_ptr<RevocableView>> views_ QUORATE_GUARDED_BY(mutex_);
};

// Each caller of a method owns a share of the object.
class RevocableView {
 public:
  explicit RevocableView(std::shared_ptr<OpenViews> open) : open_(std::move(open)) {}
  virtual ~RevocableView() = default;
  RevocableView(const RevocableView&) = delete;
  RevocableView& operator=(const RevocableView&) = delete;

  // Only `body` may use the resource. A call that a revocation overtakes fails, whatever `body` has made of it.
  absl::Status Call(absl::FunctionRef<absl::Status()> body) {
    {
      const MutexLock lock(mutex_);
      if (is_revoked_) return cause_;
      ++calls_;
    }
    const absl::Cleanup leave = [this] { Leave(); };
    absl::Status status = body();
    return is_revoked_ ? cause() : status;
  }

  // The first cause counts.
  void Revoke(const absl::Status& cause) {
    {
      const MutexLock lock(mutex_);
      if (is_revoked_) return;
      cause_ = cause.ok() ? absl::CancelledError("the view was revoked") : cause;
      is_revoked_ = true;
      if (calls_ > 0) return Interrupt();
    }
    Finish();
  }

  [[nodiscard]] bool is_revoked() const { return is_revoked_; }
  [[nodiscard]] absl::Status cause() const {
    const MutexLock lock(mutex_);
    return cause_;
  }

 private:
  // Makes the running calls end soon. It must not block.
  virtual void Interrupt() {}
  // Runs once, when no call runs or can begin.
  virtual void Release() = 0;

  void Leave() {
    {
      const MutexLock lock(mutex_);
      if (--calls_ > 0 || !is_revoked_) return;
    }
    Finish();
  }
  void Finish() {
    Release();
    open_->Remove(this);
  }

  const std::shared_ptr<OpenViews> open_;
  mutable Mutex mutex_;
  int calls_ QUORATE_GUARDED_BY(mutex_) = 0;
  absl::Status cause_ QUORATE_GUARDED_BY(mutex_);
  std::atomic<bool> is_revoked_{false};  // set under `mutex_`
};

inline void OpenViews::RevokeAll(const absl::Status& cause) {
  RelockableLock lock(mutex_);
  const auto views = views_;
  lock.Unlock();
  for (const auto& entry : views) entry.second->Revoke(cause);
}

// Returns a pointer for the holder, whose destruction ends the view.
template <typename View>
std::shared_ptr<View> HoldView(OpenViews& open, std::shared_ptr<View> view) {
  open.Add(view);
  View* const held = view.get();
  return {held, [view = std::move(view)](View*) { view->Revoke(absl::CancelledError()); }};
}

// ---- Errors ----

inline absl::Status ViewIsEmpty() { return absl::InvalidArgumentError("this view is empty, or was moved away"); }

inline absl::Status ViewNeedsCommit() {
  return absl::FailedPreconditionError(
      "a view shows only committed data: take it in a read or a query, and not in ApplyRecord or LoadSnapshot");
}

inline absl::Status TooManyViews(absl::string_view limit) {
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                   absl::StrCat("the database has too many open views; the limit is ", limit));
}

inline absl::Status ViewWasReplaced() {
  return MakeError(Reason::kNotCaughtUp, Outcome::kNotApplied,
                   "the view was revoked, because a checkpoint replaces this member's database");
}

inline absl::Status ViewWasClosed() {
  return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the view was revoked, because its database closes");
}

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_OPEN_VIEWS_H_
