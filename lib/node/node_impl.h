// File: node/node_impl.h
//
// A node, put together: data directory, ports, quorum engine, metadata, controller, broker. Everything that decides
// lives in other files; here is who knows whom, in which order things begin, and in which they end.
//
// Threads: the engine's strand (quorum, metadata, controller), "quorate-node" (the broker's life, retries, answers
// from images), "quorate-apply" (the host's callbacks), and whatever transport and storage bring along. `life_` guards
// what Shutdown takes apart; it is held for moments only, never during a callback, nor by who waits for the strand:
// such a call counts itself in `engine_users_`, and Shutdown waits for that to be none.
#ifndef QUORATE_NODE_NODE_IMPL_H_
#define QUORATE_NODE_NODE_IMPL_H_

#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/final_error.h"
#include "cluster/auth/access_control.h"
#include "cluster/auth/node_tls.h"
#include "cluster/auth/scram_users.h"
#include "cluster/health/monitor/monitor.h"
#include "cluster/registration/controller_channel.h"
#include "cluster/requests/active_controller.h"
#include "cluster/requests/service.h"
#include "node/broker_layer.h"
#include "node/broker_role.h"
#include "node/metadata_applier.h"
#include "node/node_ports.h"
#include "node/protocol_server.h"
#include "node/publisher_hub.h"
#include "node/status_board.h"
#include "quorate/node.h"
#include "quorum/engine.h"

namespace quorate::raft_topics {
class ReplicaDesk;
}  // namespace quorate::raft_topics

namespace quorate::node {

class NodeImpl final : public Node {
 public:
  // Everything was checked; pointers in `dependencies` are non-null.
  NodeImpl(NodeOptions options, NodeDependencies dependencies, QuorumOptions quorum,
           std::shared_ptr<ScramUsers> scram_users, bool lacks_metadata, std::unique_ptr<BrokerLayer> layer);
  ~NodeImpl() override;

  // Whether the calling thread is inside of the host's code that this node called.
  [[nodiscard]] bool IsCalling() const { return hub_.IsCalling(); }
  // The host has let go of the node in such a call. Returns when no other runs; pending calls still end.
  void Abandon();

  [[nodiscard]] absl::Duration start_backoff() const override { return start_backoff_; }
  absl::Status Start() override;
  absl::Status Shutdown(absl::Duration deadline) override;
  void BeginControlledShutdown(absl::Duration timeout, absl::AnyInvocable<void(absl::Status) &&> done) override;
  MetadataImagePtr image() const override { return slot_.Load(); }
  uint64_t AddPublisher(std::shared_ptr<MetadataPublisher> publisher) override;
  void RemovePublisher(uint64_t id) override { hub_.Remove(id); }
  uint64_t WatchLeadership(absl::AnyInvocable<void(const Leadership&)> watcher) override;
  void UnwatchLeadership(uint64_t id) override { hub_.Unwatch(id); }
  QuorumDescription DescribeQuorum() const override;
  void CreateTopics(std::vector<NewTopic> topics, bool validate_only, absl::Duration timeout,
                    absl::AnyInvocable<void(absl::StatusOr<std::vector<TopicResult>>) &&> done) override;
  void DeleteTopics(std::vector<std::string> names, absl::Duration timeout,
                    absl::AnyInvocable<void(absl::StatusOr<std::vector<TopicResult>>) &&> done) override;
  void AddController(Voter voter, VoterChangeOptions options, absl::AnyInvocable<void(absl::Status) &&> done) override;
  void RemoveController(ReplicaKey key, VoterChangeOptions options,
                        absl::AnyInvocable<void(absl::Status) &&> done) override;
  void TransferLeadership(std::optional<NodeId> to, absl::Duration timeout,
                          absl::AnyInvocable<void(absl::Status) &&> done) override;
  void SuspectLeader(NodeId leader) override;
  void TakeSnapshot(absl::AnyInvocable<void(absl::StatusOr<LogPosition>) &&> done) override;
  NodeStatus status() const override;
  absl::Status WaitUntilBrokerRunning(absl::Duration timeout) override;
  absl::Status WaitUntilQuorumUsable(absl::Duration timeout) override;
  std::shared_ptr<RecordAccess> record_access() override {
    return layer_ == nullptr ? nullptr : layer_->record_access();
  }
  absl::Status WaitUntilInSync(absl::Duration timeout) override {
    return monitor_.AwaitInSync(http::SyncScope::kCluster, timeout);
  }
  Metrics CollectMetrics() override { return monitor_.TakeSnapshot().metrics; }
  std::optional<Endpoint> http_endpoint() const override { return monitor_.http_endpoint(); }
  std::vector<Endpoint> bound_endpoints() const override;
  std::vector<Endpoint> advertised_endpoints() const override;

 private:
  [[nodiscard]] absl::Status NotRunning() const {
    const absl::Status refusal = MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the node isn't running");
    const std::lock_guard<std::mutex> lock(life_);
    return shutting_down_ ? FinalHere(refusal) : refusal;
  }

  // ---- Start
  absl::Status StartParts();
  void MakeEngine(std::unique_ptr<Transport> transport);
  absl::Status OpenProtocolServer();
  config::Values DescribeOwnConfigs() const;
  void MakeShards();
  void MakeBroker();
  absl::Status Serve();
  // ---- On the strand
  void OnImage(const MetadataImagePtr& image, MetadataDelta delta);
  void AwaitPresent();
  void OnLeadership(const Leadership& leadership);
  void OnHistory(const raft::HistoryStatus& history);
  void OnHalted(const absl::Status& cause);
  // ---- Elsewhere
  // No record can be kept here any more: what this broker leads is handed over, and the node halts.
  void OnDiskFailed(const absl::Status& why);
  void HaltBecause(absl::Status cause);
  // Of the host: the answer comes on quorate-apply, `translate`d to a public type.
  template <typename Request, typename Answer, typename Translate>
  void CallFor(Request request, absl::Duration timeout, absl::AnyInvocable<void(Answer) &&> done, Translate translate);
  void RunOnApply(Task task, Executor* instead = nullptr);
  NodeHealth::Sources SourcesForHealth();
  Monitor::Sources SourcesForMonitor();
  std::string WhyNoLeader();
  void RunOnEngine(absl::AnyInvocable<void(quorum::Engine*) &&> task);
  // Runs `use`, which may wait for the strand, while the engine is sure to live. False: there is none.
  bool UseEngine(absl::FunctionRef<void(quorum::Engine&)> use) const;
  // Ends everything that runs. Idempotent.
  void Dismantle();
  // Its first part, which leaves the data plane's last calls running, and the directory locked. Idempotent.
  void StopParts(absl::Duration grace);
  void ShowStopped();

  const NodeOptions options_;
  NodeDependencies dependencies_;
  const QuorumOptions quorum_options_;
  const absl::Duration start_backoff_;
  const std::shared_ptr<ScramUsers> scram_users_;
  const bool lacks_metadata_;                 // see CheckPartitionsHaveMetadata
  AccountsByListener accounts_;               // set before any port is served
  const std::unique_ptr<BrokerLayer> layer_;  // null: only the cluster layer

  raft_topics::Plane* const raft_ = RaftPlaneIn(dependencies_);  // null: no Raft groups
  std::shared_ptr<raft_topics::ReplicaDesk> desk_;               // null if `raft_` is
  AccessControl access_{options_, dependencies_.clock, dependencies_.log_sink};
  NodeTls tls_{options_, dependencies_};
  StatusBoard status_;
  ImageSlot slot_;
  std::unique_ptr<Executor> apply_;  // before what they run
  std::unique_ptr<Executor> executor_;
  // Only an open RecordAccess posts here, so it needs no lock.
  std::unique_ptr<Executor> client_callbacks_ =
      options_.separate_client_callbacks ? dependencies_.executors->MakeSerial("quorate-results") : nullptr;
  PublisherHub hub_;
  std::unique_ptr<RpcClient> rpc_client_;
  NodePorts ports_;
  std::shared_ptr<requests::Service> requests_;
  std::unique_ptr<broker::ControllerChannel> channel_;
  std::unique_ptr<ProtocolServer> data_;
  std::shared_ptr<shards::ShardTable> shards_;  // null: no application's data plane
  std::unique_ptr<BrokerRole> broker_;          // null: no broker
  requests::ActiveController active_controller_;
  MetadataApplier applier_;
  std::unique_ptr<quorum::Engine> engine_;

  // Strand only: what was last noted in status_.
  Epoch noted_epoch_;
  Leadership noted_leadership_;
  bool awaits_present_ = false;  // or has awaited it

  mutable std::mutex life_;   // guards the six below
  absl::Status early_fault_;  // of the host's code, before there was an engine to stop
  bool started_ = false;
  bool shutting_down_ = false;
  bool alive_ = false;  // engine, executors and listeners may be used
  mutable int engine_users_ = 0;
  QuorumDescription last_quorum_;  // after the engine is gone
  mutable std::condition_variable engine_unused_;

  std::mutex shutdown_;  // one Start or Shutdown at a time; guards the two below
  absl::Status shutdown_result_;
  bool is_shut_down_ = false;

  NodeHealth health_{options_, dependencies_, SourcesForHealth()};
  Monitor monitor_{options_, dependencies_, SourcesForMonitor()};
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_NODE_IMPL_H_
