// File: node/broker_layer.h
//
// How the Kafka broker plugs into a node. The wiring knows only these two interfaces, so a node without them links no
// journal, coordinator, codec, OAuth or gRPC. Node::Create and KafkaBroker supply them (node/kafka_node.cc).
#ifndef QUORATE_NODE_BROKER_LAYER_H_
#define QUORATE_NODE_BROKER_LAYER_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/health/cluster_facts.h"
#include "cluster/registration/lifecycle.h"
#include "cluster/reports/log_reporter.h"
#include "cluster/reports/room_reporter.h"
#include "cluster/requests/service.h"
#include "cluster/server/handlers/backend.h"
#include "config/keys.h"
#include "quorate/node.h"

namespace quorate::raft_topics {
class Feeds;
}  // namespace quorate::raft_topics

namespace quorate::node {

class ProtocolServer;

// Hosts a broker's partitions of Kafka topics, as a shards::ShardTable hosts those of an application.
//
// The starting thread calls the first group of methods. Any thread may call the others.
class RecordPlane {
 public:
  virtual ~RecordPlane() = default;

  // Reads the journal, and blocks for that.
  virtual absl::Status Open() = 0;
  // Makes the replicas, once the server has its channel.
  virtual void Start() = 0;
  // Adds the replicas to the handlers' dependencies, and registers all APIs.
  [[nodiscard]] virtual kafka::ApiTable MakeTable(kafka::Backend backend, kafka::GuardParts guard) const = 0;
  // Adds the directories, and what this broker can prove about its logs.
  virtual void AddToRegistration(broker::LifecycleOptions* registration) const = 0;
  // The caller must stop the reporter before the plane is destroyed.
  virtual std::shared_ptr<LogReporter> MakeLogReporter(Executor* executor) = 0;

  // See Replicas::AwaitRegistration.
  virtual void AwaitRegistration() = 0;
  virtual void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) = 0;
  virtual void OnRegistered(BrokerEpoch epoch) = 0;
  // The metadata have this broker's registration. Returns false if the plane has failed, and the port must stay closed.
  virtual bool OnCaughtUp() = 0;
  // Sets the broker epoch under which this broker may lead partitions and propose ISR changes. Passing kNoBrokerEpoch
  // forbids both.
  virtual void SetLeadingEpoch(BrokerEpoch epoch) = 0;
  virtual void OnControllerChanged() = 0;

  // See RecordAccess::StopClients.
  virtual void StopClients(bool finishes_writes, absl::Duration timeout, Task done) = 0;
  // Completes pending requests, before the server closes its connections.
  virtual void StopServing(absl::Duration limit) = 0;
  // Flushes everything to disk, after the connections have closed. If `limit` is 0, the stop isn't graceful.
  virtual void Flush(absl::Duration limit) = 0;
  // Destroys whatever uses the server's channel. Only the destructor may follow.
  virtual void Detach() = 0;

  [[nodiscard]] virtual std::vector<http::DiskFacts> DescribeDisks() const = 0;
  // Blocks on the disks.
  [[nodiscard]] virtual DiskUse MeasureUse() const = 0;
  [[nodiscard]] virtual std::vector<HealthProblem> Problems() const = 0;
  virtual void CollectMetrics(MetricsBuilder* out) const = 0;
  // The age of the oldest pending write.
  [[nodiscard]] virtual absl::Duration WriteAge() const = 0;
  // Whether a stored log has a later leader epoch than the metadata. The plane has then failed.
  [[nodiscard]] virtual bool is_ahead_of_metadata() const = 0;
};

// What in-process producers and consumers need from their node. RecordAccess::Parts explains the functions.
struct NodeForClients {
  const NodeOptions* options = nullptr;
  const NodeDependencies* dependencies = nullptr;
  std::function<requests::Service*()> requests;  // call it only once the node runs
  std::function<MetadataImagePtr()> image;
  std::function<void(Task)> run_on_apply;
  std::function<bool()> is_in_application;
  std::function<void(absl::Status)> on_exception;
};

// Belongs to one node. After Attach, any thread may call it.
class BrokerLayer {
 public:
  virtual ~BrokerLayer() = default;

  // ---- Before the node exists
  virtual std::shared_ptr<NodeNetwork> DefaultNetwork(std::shared_ptr<LogSink> log_sink) = 0;
  // As the functions of these names in broker/oauth/node_tokens.h, quorate/metadata_directory.h and node/log_dirs.h.
  virtual absl::Status StartTokens(NodeOptions* options, const NodeDependencies& dependencies) = 0;
  virtual absl::StatusOr<std::string> FindMetadataDirectory(const NodeOptions& options, FileSystem* files) = 0;
  virtual absl::Status CheckPartitionsHaveMetadata(const NodeOptions& options, FileSystem* files) = 0;
  virtual absl::Status CheckLeavesNoReplicas(const NodeOptions& options,
                                             FileSystem* files) = 0;  // node/former_broker.h

  // ---- While it exists
  virtual void Attach(NodeForClients node) = 0;
  // Only for a broker that hosts Kafka topics.
  virtual std::unique_ptr<RecordPlane> MakePlane(ProtocolServer* server) = 0;
  // Null on any other node.
  virtual std::shared_ptr<RecordAccess> record_access() = 0;
  virtual std::shared_ptr<raft_topics::Feeds> MakeFeeds() = 0;  // likewise
  // Adds the read-only configs by which health checks learn of this broker's problems.
  virtual void DescribeOwnConfigs(config::Values* configs) const = 0;
  virtual void CloseClients(const absl::Status& cause) = 0;
  virtual void StopTokens() = 0;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_BROKER_LAYER_H_
