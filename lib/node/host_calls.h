// File: node/host_calls.h
//
// A queue of application callbacks that are due. They run one after the other, on the thread for application code.
// Their owner may be destroyed before their turn comes, together with the objects that they refer to; Finish then runs
// them at once.
//
//   struct Told { void operator()() &&; };   // movable; runs the application's function
//   auto calls = std::make_shared<HostCalls<Told>>(access);
//   calls->Add(std::move(told));
//   calls->Finish();                         // none runs from here on
//
// Thread-safe.
#ifndef QUORATE_NODE_HOST_CALLS_H_
#define QUORATE_NODE_HOST_CALLS_H_

#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "node/record_access.h"
#include "quorum/host_code.h"

namespace quorate::node {

template <typename Call>
class HostCalls : public std::enable_shared_from_this<HostCalls<Call>> {
 public:
  explicit HostCalls(std::shared_ptr<RecordAccess> access) : access_(std::move(access)) {}

  // Queues a callback. It runs after the earlier ones, once Start is called.
  void Put(Call call) {
    const std::lock_guard<std::mutex> lock(mutex_);
    due_.push_back(std::move(call));
  }
  // Call without a lock held: after the node's end, the callbacks run inside this call.
  void Start() {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      if (due_.empty() || std::exchange(scheduled_, true)) return;
    }
    access_->CallHost([self = this->shared_from_this()] { self->Run(); });
  }
  void Add(Call call) {
    Put(std::move(call));
    Start();
  }

  // Runs the remaining callbacks here, and returns when none runs on another thread.
  void Finish() {
    Run();
    while (!host_.AwaitOthers(absl::Hours(1))) {
    }
  }

  // Whether the calling thread is inside one of the callbacks.
  [[nodiscard]] bool RunsHere() const { return host_.RunsHere(); }

 private:
  void Run() {
    const auto what = [] { return std::string("a completion of records"); };
    const absl::Status status = host_.Run(what, [this] {
      absl::Status failed;
      while (std::optional<Call> call = Next()) {
        // A callback that throws doesn't keep the others from running.
        const absl::Status called = quorum::Guarded("", [&] {
          std::move (*call)();
          return absl::OkStatus();
        });
        if (failed.ok()) failed = called;
      }
      return failed;
    });
    if (!status.ok()) access_->ReportException(status);
  }

  std::optional<Call> Next() {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (due_.empty()) {
      scheduled_ = false;
      return std::nullopt;
    }
    std::optional<Call> next(std::move(due_.front()));
    due_.pop_front();
    return next;
  }

  const std::shared_ptr<RecordAccess> access_;
  quorum::HostCode host_;
  std::mutex mutex_;  // guards what follows
  std::deque<Call> due_;
  bool scheduled_ = false;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_HOST_CALLS_H_
