// File: node/node_handle.h
//
// The application's handle to a node. A node that is destroyed in one of its own callbacks stops calling its
// publishers.
#ifndef QUORATE_NODE_NODE_HANDLE_H_
#define QUORATE_NODE_NODE_HANDLE_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/host_handle.h"
#include "node/node_impl.h"

namespace quorate::node {

class NodeHandle final : public Node {
 public:
  explicit NodeHandle(std::unique_ptr<NodeImpl> node) : node_(std::move(node)) {}

  [[nodiscard]] absl::Duration start_backoff() const override { return node_->start_backoff(); }
  absl::Status Start() override { return node_->Start(); }
  absl::Status Shutdown(absl::Duration deadline) override { return node_->Shutdown(deadline); }
  void BeginControlledShutdown(absl::Duration timeout, absl::AnyInvocable<void(absl::Status) &&> done) override {
    node_->BeginControlledShutdown(timeout, std::move(done));
  }
  [[nodiscard]] MetadataImagePtr image() const override { return node_->image(); }
  uint64_t AddPublisher(std::shared_ptr<MetadataPublisher> publisher) override {
    return node_->AddPublisher(std::move(publisher));
  }
  void RemovePublisher(uint64_t id) override { node_->RemovePublisher(id); }
  uint64_t WatchLeadership(absl::AnyInvocable<void(const Leadership&)> watcher) override {
    return node_->WatchLeadership(std::move(watcher));
  }
  void UnwatchLeadership(uint64_t id) override { node_->UnwatchLeadership(id); }
  [[nodiscard]] QuorumDescription DescribeQuorum() const override { return node_->DescribeQuorum(); }
  void CreateTopics(std::vector<NewTopic> topics, bool validate_only, absl::Duration timeout,
                    absl::AnyInvocable<void(absl::StatusOr<std::vector<TopicResult>>) &&> done) override {
    node_->CreateTopics(std::move(topics), validate_only, timeout, std::move(done));
  }
  void DeleteTopics(std::vector<std::string> names, absl::Duration timeout,
                    absl::AnyInvocable<void(absl::StatusOr<std::vector<TopicResult>>) &&> done) override {
    node_->DeleteTopics(std::move(names), timeout, std::move(done));
  }
  void AddController(Voter voter, VoterChangeOptions options, absl::AnyInvocable<void(absl::Status) &&> done) override {
    node_->AddController(std::move(voter), options, std::move(done));
  }
  void RemoveController(ReplicaKey key, VoterChangeOptions options,
                        absl::AnyInvocable<void(absl::Status) &&> done) override {
    node_->RemoveController(key, options, std::move(done));
  }
  void TransferLeadership(std::optional<NodeId> to, absl::Duration timeout,
                          absl::AnyInvocable<void(absl::Status) &&> done) override {
    node_->TransferLeadership(to, timeout, std::move(done));
  }
  void SuspectLeader(NodeId leader) override { node_->SuspectLeader(leader); }
  void TakeSnapshot(absl::AnyInvocable<void(absl::StatusOr<LogPosition>) &&> done) override {
    node_->TakeSnapshot(std::move(done));
  }
  [[nodiscard]] NodeStatus status() const override { return node_->status(); }
  absl::Status WaitUntilBrokerRunning(absl::Duration timeout) override {
    return node_->WaitUntilBrokerRunning(timeout);
  }
  absl::Status WaitUntilQuorumUsable(absl::Duration timeout) override { return node_->WaitUntilQuorumUsable(timeout); }
  [[nodiscard]] std::shared_ptr<RecordAccess> record_access() override { return node_->record_access(); }
  [[nodiscard]] Metrics CollectMetrics() override { return node_->CollectMetrics(); }
  [[nodiscard]] std::optional<Endpoint> http_endpoint() const override { return node_->http_endpoint(); }
  [[nodiscard]] std::vector<Endpoint> bound_endpoints() const override { return node_->bound_endpoints(); }
  [[nodiscard]] std::vector<Endpoint> advertised_endpoints() const override { return node_->advertised_endpoints(); }

 private:
  const HostHandle<NodeImpl> node_;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_NODE_HANDLE_H_
