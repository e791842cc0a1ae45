// A QuorumNode that only knows who leads. Tests of the services in front of a node override what else they need.
#ifndef QUORATE_TESTS_SUPPORT_IDLE_NODE_H_
#define QUORATE_TESTS_SUPPORT_IDLE_NODE_H_

#include <mutex>
#include <optional>
#include <utility>

#include "quorate/quorum_node.h"

namespace quorate::testing {

class IdleNode : public QuorumNode {
 public:
  void Learn(const Leadership& leadership) {
    const std::lock_guard<std::mutex> lock(mutex_);
    leadership_ = leadership;
    if (watcher_) watcher_(leadership_);
  }

  uint64_t WatchLeadership(absl::AnyInvocable<void(const Leadership&)> watcher) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    watcher_ = std::move(watcher);
    watcher_(leadership_);
    return 1;
  }
  void Unwatch(uint64_t) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    watcher_ = nullptr;
  }
  [[nodiscard]] QuorumDescription Describe() const override {
    const std::lock_guard<std::mutex> lock(mutex_);
    QuorumDescription description;
    description.self.id = id;
    description.cluster_id = cluster;
    description.epoch = leadership_.epoch;
    description.leader = leadership_.leader;
    description.leader_endpoint = leadership_.endpoint;
    return description;
  }
  void Propose(Proposal, absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&>) override {}
  absl::Status Start() override { return absl::OkStatus(); }
  void ReadBarrier(absl::Duration, absl::AnyInvocable<void(absl::StatusOr<Offset>) &&>) override {}
  void ReadStale(absl::AnyInvocable<void(LogPosition) &&>) override {}
  void AddVoter(Voter, VoterChangeOptions, absl::AnyInvocable<void(absl::Status) &&>) override {}
  void RemoveVoter(ReplicaKey, VoterChangeOptions, absl::AnyInvocable<void(absl::Status) &&>) override {}
  void TransferLeadership(std::optional<NodeId>, absl::Duration, absl::AnyInvocable<void(absl::Status) &&>) override {}
  void SuspectLeader(NodeId) override {}
  void TakeSnapshot(absl::AnyInvocable<void(absl::StatusOr<LogPosition>) &&>) override {}
  absl::Status Shutdown(absl::Duration) override { return absl::OkStatus(); }
  void ShutdownAsync(absl::Duration, absl::AnyInvocable<void(absl::Status) &&>) override {}

  NodeId id = kNoNode;
  ClusterId cluster;

 private:
  mutable std::mutex mutex_;  // guards the members below
  Leadership leadership_;
  absl::AnyInvocable<void(const Leadership&)> watcher_;
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_IDLE_NODE_H_
