// File: node/consumer_calls.h
//
// A consumer's pending calls. Each completes once: with its result, at its timeout, or when the consumer ends. Their
// number is bounded, and the callbacks run on the thread for application code.
//
// Thread-safe.
#ifndef QUORATE_NODE_CONSUMER_CALLS_H_
#define QUORATE_NODE_CONSUMER_CALLS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "node/host_calls.h"
#include "node/record_access.h"

namespace quorate::node {

class ConsumerCalls : public std::enable_shared_from_this<ConsumerCalls> {
 public:
  explicit ConsumerCalls(std::shared_ptr<RecordAccess> access)
      : access_(std::move(access)), calls_(std::make_shared<HostCalls<Task>>(access_)) {}

  // Registers a call that times out after `patience`. Returns 0 if it is refused; `fail` then gets the reason.
  uint64_t Expect(absl::Duration patience, absl::AnyInvocable<void(absl::Status) &&> fail);
  // Runs `call`, which gives the application the result, unless the call has already completed.
  void Finish(uint64_t id, Task call);
  // For a call that never began.
  void Refuse(Task call) { calls_->Add(std::move(call)); }
  [[nodiscard]] bool IsInFlight(uint64_t id);
  // Fails all current and later calls.
  void End(const absl::Status& why);
  // After End: no callback runs from here on.
  void Close() { calls_->Finish(); }
  // Nullopt: the node has ended.
  [[nodiscard]] std::optional<Instant> Now();

 private:
  struct Pending {
    absl::AnyInvocable<void(absl::Status) &&> fail;
    Instant late;  // when the call is given up, because a disk hangs
  };

  void Watch(Instant late);
  void FinishLate();

  const std::shared_ptr<RecordAccess> access_;
  const std::shared_ptr<HostCalls<Task>> calls_;

  std::mutex mutex_;    // guards what follows
  absl::Status ended_;  // OK until the consumer ends
  std::map<uint64_t, Pending> calls_in_flight_;
  uint64_t last_call_ = 0;
  bool watched_ = false;  // a timer checks for calls that never complete
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_CONSUMER_CALLS_H_
