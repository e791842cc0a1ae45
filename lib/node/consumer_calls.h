// File: node/consumer_calls.h
//
// A consumer's calls whose callbacks haven't run. Each ends once: with its answer, when its time is up, or with the
// consumer. Their number is bounded, and the callbacks run where the host's code does.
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

  // Begins a call that ends by `patience` from now; 0: it is over, and `fail` is told why.
  uint64_t Expect(absl::Duration patience, absl::AnyInvocable<void(absl::Status) &&> fail);
  // `call` tells the host how it ended, unless that was told before.
  void Finish(uint64_t id, Task call);
  // For a call that never began.
  void Refuse(Task call) { calls_->Add(std::move(call)); }
  [[nodiscard]] bool IsUnderWay(uint64_t id);
  // All calls fail, also those that come later.
  void End(const absl::Status& why);
  // After End: no callback runs from here on.
  void Close() { calls_->Finish(); }
  // Nullopt: the node has ended.
  [[nodiscard]] std::optional<Instant> Now();

 private:
  struct Pending {
    absl::AnyInvocable<void(absl::Status) &&> fail;
    Instant late;  // when nobody waits any longer, because a disk hangs
  };

  void Watch(Instant late);
  void FinishLate();

  const std::shared_ptr<RecordAccess> access_;
  const std::shared_ptr<HostCalls<Task>> calls_;

  std::mutex mutex_;    // guards what follows
  absl::Status ended_;  // OK while it lives
  std::map<uint64_t, Pending> calls_under_way_;
  uint64_t last_call_ = 0;
  bool watched_ = false;  // a timer looks for calls that are never answered
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_CONSUMER_CALLS_H_
