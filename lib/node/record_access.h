// File: node/record_access.h
//
// Implements client::LocalNode, which connects in-process producers and consumers to their node. These clients may
// outlive the node, so they share ownership of this object. After Close, this object no longer uses anything that the
// node owns.
//
// Thread-safe.
#ifndef QUORATE_NODE_RECORD_ACCESS_H_
#define QUORATE_NODE_RECORD_ACCESS_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "base/mutex.h"
#include "broker/client/local_node.h"
#include "broker/replicas/remote_requests.h"
#include "broker/replicas/replicas.h"
#include "cluster/replication/replica_channel.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::node {

class RecordAccess final : public client::LocalNode, public std::enable_shared_from_this<RecordAccess> {
 public:
  // The node owns the objects behind these pointers.
  struct Parts {
    NodeId self = kNoNode;
    std::string listener;  // the name of the inter-broker listener
    Clock* clock = nullptr;
    Random* random = nullptr;
    ExecutorFactory* executors = nullptr;
    std::function<MetadataImagePtr()> image;
    // `run_on_apply` runs a task on the thread that calls the application's callbacks. `is_in_application` returns true
    // if the calling thread is inside such a callback.
    std::function<void(Task)> run_on_apply;
    std::function<bool()> is_in_application;
    // Receives the exceptions that application code throws.
    std::function<void(absl::Status)> on_exception;
    // Auto-creates a missing topic, as the broker does for Kafka clients. Null if auto-creation is disabled.
    std::function<void(std::string topic, absl::AnyInvocable<void(absl::Status) &&> done)> create_topic;
    // As LocalNode::AwaitsTopic. It uses nothing that the node owns.
    std::function<bool(absl::string_view topic)> awaits_topic;
    // Creates __consumer_offsets or __transaction_state. Calls `done` when the attempt has ended, even if it failed.
    std::function<void(absl::string_view name, Task done)> create_internal_topic;
  };

  explicit RecordAccess(Parts parts) : parts_(std::move(parts)) {}

  // Call Open after the node has opened its partitions.
  void Open(broker::Replicas* replicas, broker::ReplicaChannel* channel, broker::ConsumerChannel* consumers);
  // The consumers name this epoch when they join a group.
  void OnRegistered(BrokerEpoch epoch) { broker_epoch_ = epoch.value(); }
  // Runs the steps of an orderly stop (LocalNode::Client), within a part of `timeout`. Without `finishes_writes`, the
  // producers go on. `done` runs once, on any thread, and at the latest inside Close.
  void StopClients(bool finishes_writes, absl::Duration timeout, Task done);
  // Closes all clients; their last callbacks still run on the application's thread. Returns once no thread is using the
  // objects in Parts. A second call to Close does nothing.
  void Close(const absl::Status& cause);

  absl::Status Register(const std::shared_ptr<Client>& client) override;
  uint64_t DrawSeed() override;
  [[nodiscard]] NodeId id() const override { return parts_.self; }
  [[nodiscard]] bool auto_creates_topics() const override { return parts_.create_topic != nullptr; }
  [[nodiscard]] bool AwaitsTopic(absl::string_view name) const override { return parts_.awaits_topic(name); }
  std::optional<client::NodeView> View() override;
  std::optional<Instant> Now() override;
  Clock& clock() override { return *parts_.clock; }
  MetadataImagePtr image() override { return parts_.image(); }

  void Post(Task task) override;
  void PostAt(Instant when, Task task) override;
  void PostAfter(absl::Duration delay, Task task) override;
  void CallApplication(Task call) override;
  [[nodiscard]] bool IsInApplication() override;
  [[nodiscard]] bool MayBlock() override;
  void ReportException(const absl::Status& status) override;

  void CreateTopic(std::string name, absl::AnyInvocable<void(absl::Status) &&> done) override;
  void InitProducerId(wire::InitProducerIdRequest request, Done<wire::InitProducerIdResponse> done) override;
  void Produce(NodeId broker, wire::ProduceRequest request, std::shared_ptr<const void> records, Instant deadline,
               Done<wire::ProduceResponse> done) override;
  void Fetch(NodeId broker, wire::FetchRequest request, Done<wire::FetchResponse> done) override;
  void ListOffsets(NodeId broker, wire::ListOffsetsRequest request, Done<wire::ListOffsetsResponse> done) override;
  void ToCoordinator(std::shared_ptr<const wire::OffsetCommitRequest> request, absl::Duration timeout,
                     Done<wire::OffsetCommitResponse> done) override;
  void ToCoordinator(std::shared_ptr<const wire::OffsetFetchRequest> request, absl::Duration timeout,
                     Done<wire::OffsetFetchResponse> done) override;
  void ToCoordinator(std::shared_ptr<const wire::JoinGroupRequest> request, absl::Duration timeout,
                     Done<wire::JoinGroupResponse> done) override;
  void ToCoordinator(std::shared_ptr<const wire::SyncGroupRequest> request, absl::Duration timeout,
                     Done<wire::SyncGroupResponse> done) override;
  void ToCoordinator(std::shared_ptr<const wire::HeartbeatRequest> request, absl::Duration timeout,
                     Done<wire::HeartbeatResponse> done) override;
  void ToCoordinator(std::shared_ptr<const wire::LeaveGroupRequest> request, absl::Duration timeout,
                     Done<wire::LeaveGroupResponse> done) override;
  void ToCoordinator(std::shared_ptr<const wire::InitProducerIdRequest> request, absl::Duration timeout,
                     Done<wire::InitProducerIdResponse> done) override;
  void ToCoordinator(std::shared_ptr<const wire::EndTxnRequest> request, absl::Duration timeout,
                     Done<wire::EndTxnResponse> done) override;
  void ToCoordinator(std::shared_ptr<const wire::TxnOffsetCommitRequest> request, absl::Duration timeout,
                     Done<wire::TxnOffsetCommitResponse> done) override;

 private:
  // Pointers that become available only after construction.
  struct Running {
    Executor* worker = nullptr;            // set by the first Register
    broker::Replicas* replicas = nullptr;  // Open sets this field and the next two
    broker::ReplicaChannel* channel = nullptr;
    broker::ConsumerChannel* consumers = nullptr;
  };

  using Clients = std::vector<std::shared_ptr<Client>>;
  using StopStep = void (Client::*)(const std::shared_ptr<void>& token);

  // Runs `then` once all clients have completed `step`, or `timeout` has passed, or the node is closed.
  void RunStopStep(const Clients& clients, StopStep step, absl::Duration timeout, Task then) QUORATE_EXCLUDES(mutex_);
  void EndStopStep(uint64_t id) QUORATE_EXCLUDES(mutex_);

  // Runs the callback `use`, and keeps the node's objects alive meanwhile. If the node is closed or no client has
  // registered, returns false and doesn't run the callback. The callback must neither block nor call the application.
  bool WithNode(absl::FunctionRef<void(const Running&)> use) QUORATE_EXCLUDES(mutex_);
  // Like WithNode, but for a request to the broker. If the broker isn't running, calls `done` with an error.
  template <typename Response>
  void WithBroker(Done<Response>* done, absl::FunctionRef<void(const Running&)> use);
  // Handles the request locally if this broker is the coordinator. Otherwise calls `send` with the coordinator's id.
  template <typename Request, typename Response>
  void RouteToCoordinator(const std::string& group, const Request& request, Done<Response>* done,
                          absl::FunctionRef<void(broker::ConsumerChannel*, NodeId)> send);

  const Parts parts_;
  broker::RemoteRequests remote_{[this]() -> std::optional<broker::RemoteRequests::View> {
                                   const std::optional<client::NodeView> view = View();
                                   if (!view.has_value()) return std::nullopt;
                                   return {{view->now, view->image}};
                                 },
                                 [this](absl::Duration delay, Task task) { PostAfter(delay, std::move(task)); }};
  std::atomic<int64_t> broker_epoch_{kNoBrokerEpoch.value()};
  Mutex mutex_;
  CondVar unused_;  // signalled when users_ reaches 0
  Running running_ QUORATE_GUARDED_BY(mutex_);
  std::unique_ptr<Executor> worker_ QUORATE_GUARDED_BY(mutex_);
  std::vector<std::weak_ptr<Client>> clients_ QUORATE_GUARDED_BY(mutex_);
  std::map<uint64_t, Task> after_steps_ QUORATE_GUARDED_BY(mutex_);  // the `then` of each running step
  uint64_t last_step_ QUORATE_GUARDED_BY(mutex_) = 0;
  absl::Status close_cause_ QUORATE_GUARDED_BY(mutex_);  // OK until Close begins
  bool closed_ QUORATE_GUARDED_BY(mutex_) = false;       // set once the clients are closed
  int users_ QUORATE_GUARDED_BY(mutex_) = 0;             // threads inside WithNode
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_RECORD_ACCESS_H_
