// File: cluster/sharded_state/replica.h
//
// One open replica of a partition: its node and its state machine. A holder of the pointer doesn't keep it open.
//
// Thread-safe.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_REPLICA_H_
#define QUORATE_CLUSTER_SHARDED_STATE_REPLICA_H_

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "base/mutex.h"
#include "quorate/quorum_node.h"
#include "quorate/sharded_state.h"
#include "quorate/status.h"
#include "quorum/state/message_state.h"

namespace quorate::raft_topics {

class Replica {
 public:
  Replica(ReplicaInfo info, ReplicaMachine machine, std::shared_ptr<const quorum::MessageState> messages,
          std::unique_ptr<QuorumNode> node)
      : info_(std::move(info)), machine_(std::move(machine)), messages_(std::move(messages)), node_(std::move(node)) {}

  [[nodiscard]] const ReplicaInfo& info() const { return info_; }
  // Returns false, without calling `use`, once the replica closes. `use` starts calls, and doesn't wait for them.
  bool Use(absl::FunctionRef<void(QuorumNode&)> use);
  [[nodiscard]] std::optional<QuorumDescription> Describe();  // nullopt once it closes
  [[nodiscard]] LeaderHint leader() const;                    // the latest that the node has told; doesn't block
  // Only for callbacks of the node that report success, because those run between two calls of Apply.
  [[nodiscard]] const ReplicaMachine& machine() const { return machine_; }

  [[nodiscard]] const quorum::MessageState& messages() const { return *messages_; }
  // Why the courier has failed for a while; else empty.
  void SetDeliveryTrouble(std::string trouble);
  [[nodiscard]] std::string delivery_trouble() const;
  void CountCalls(size_t calls) { calls_.fetch_add(calls, std::memory_order_relaxed); }
  [[nodiscard]] int64_t calls_per_second() const { return calls_per_second_; }

  // ---- For the plane ----
  // Renews calls_per_second every few seconds. Only the plane's lane calls it.
  void MeasureCalls(Instant now);
  void SetLeadership(const Leadership& leadership);
  [[nodiscard]] Leadership leadership() const;
  // Ends all pending calls, and destroys the node and the state machine. It waits for the application's code.
  void Close();

 private:
  const ReplicaInfo info_;
  ReplicaMachine machine_;
  const std::shared_ptr<const quorum::MessageState> messages_;
  std::unique_ptr<QuorumNode> node_;
  std::atomic<uint64_t> calls_ = 0;  // since `counted_since_`
  std::optional<Instant> counted_since_;
  std::atomic<int64_t> calls_per_second_ = 0;
  mutable Mutex mutex_;
  CondVar unused_;
  Leadership leadership_ QUORATE_GUARDED_BY(mutex_);
  std::string delivery_trouble_ QUORATE_GUARDED_BY(mutex_);
  int users_ QUORATE_GUARDED_BY(mutex_) = 0;
  bool is_closed_ QUORATE_GUARDED_BY(mutex_) = false;
};

using ReplicaPtr = std::shared_ptr<Replica>;

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_REPLICA_H_
