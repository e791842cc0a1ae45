// Node::Create and KafkaBroker: the cluster layer's node, with the Kafka broker, OAuth and gRPC plugged in.
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/coordinator/coordinators.h"
#include "broker/oauth/node_tokens.h"
#include "cluster/health/monitor/cluster_survey.h"
#include "cluster/requests/admin_types.h"
#include "config/auto_creation.h"
#include "config/listener_security.h"
#include "config/option_fields.h"
#include "metadata/deleted_topics_section.h"
#include "metadata/hosting.h"
#include "node/declared_topics.h"
#include "node/former_broker.h"
#include "node/kafka_feeds.h"
#include "node/kafka_plane.h"
#include "node/networks.h"
#include "node/open_node.h"
#include "quorate/cluster_member.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"

namespace quorate {

namespace node {
namespace {

constexpr absl::Duration kCreateTopicMax = absl::Seconds(10);  // one that a producer in this process names

RecordAccess::Parts PartsForRecords(const NodeForClients& node) {
  RecordAccess::Parts parts;
  parts.self = node.options->id;
  parts.listener = config::InterBrokerListener(*node.options);
  parts.clock = node.dependencies->clock;
  parts.random = node.dependencies->random;
  parts.executors = node.dependencies->executors;
  parts.image = node.image;
  parts.run_on_apply = node.run_on_apply;
  parts.is_in_application = node.is_in_application;
  parts.on_exception = node.on_exception;
  parts.awaits_topic = [properties = node.options->properties, image = node.image](absl::string_view topic) {
    return config::IsExcludedFromAutoCreation(properties, topic) ||
           metadata::FindDeletedTopic(*image(), std::string(topic)) != nullptr;
  };
  parts.create_internal_topic = [node](absl::string_view name, Task done) {
    const auto make = name == broker::kGroupsTopic ? kafka::GroupsTopic : kafka::TransactionsTopic;
    node.requests()->CallWithin(
        kCreateTopicMax, make(config::FileValues(*node.options), *node.image()),
        [done = std::move(done)](const absl::StatusOr<controller::CreateTopicsResponse>&) mutable {
          std::move(done)();
        });
  };
  if (!node.options->broker.auto_create_topics) return parts;
  parts.create_topic = [node](std::string name, absl::AnyInvocable<void(absl::Status) &&> done) {
    const int64_t max = config::BrokerNumber(node.options->properties, "quorate.auto.create.topics.max");
    if (static_cast<int64_t>(node.image()->topic_count()) >= max) {
      return std::move(done)(MakeError(
          Reason::kRefused, Outcome::kNotApplied,
          absl::StrCat("the topic ", name, " isn't created: the cluster has reached quorate.auto.create.topics.max")));
    }
    NewTopic topic;
    topic.name = std::move(name);
    topic.replication_factor = node.options->default_replication_factor;
    if (node.dependencies->member != nullptr) {
      // The members register one by one. The producer repeats the call until its delivery timeout.
      const size_t listed = ListedMembersOf(*node.options);
      const size_t needed = topic.replication_factor > 0 ? static_cast<size_t>(topic.replication_factor) : listed;
      if (metadata::CountHosts(*node.image(), TopicKind::kRecords) < needed &&
          needed <= node.options->static_voters.size()) {
        return std::move(done)(
            MakeError(Reason::kUnreachable, Outcome::kNotApplied, "some members haven't registered"));
      }
    }
    node.requests()->CallWithin(
        kCreateTopicMax, requests::ToRequest({topic}, false),
        [done = std::move(done)](absl::StatusOr<controller::CreateTopicsResponse> answer) mutable {
          std::move(done)(answer.ok() ? requests::ToResults(*answer).front().status : answer.status());
        });
  };
  return parts;
}

class KafkaLayer final : public BrokerLayer {
 public:
  std::shared_ptr<NodeNetwork> DefaultNetwork(std::shared_ptr<LogSink> log_sink) override {
    return NewGrpcNodeNetwork(std::move(log_sink));
  }
  absl::Status StartTokens(NodeOptions* options, const NodeDependencies& dependencies) override {
    return node::StartTokens(options, dependencies);
  }
  absl::StatusOr<std::string> FindMetadataDirectory(const NodeOptions& options, FileSystem* files) override {
    return quorate::FindMetadataDirectory(options, files);
  }
  absl::Status CheckPartitionsHaveMetadata(const NodeOptions& options, FileSystem* files) override {
    return node::CheckPartitionsHaveMetadata(options, files);
  }
  absl::Status CheckLeavesNoReplicas(const NodeOptions& options, FileSystem* files) override {
    return node::CheckLeavesNoReplicas(options, files);
  }

  void Attach(NodeForClients node) override {
    node_ = std::move(node);
    if (node_.options->is_broker && node_.options->hosts_kafka_topics)
      clients_ = std::make_shared<RecordAccess>(PartsForRecords(node_));
  }
  std::unique_ptr<RecordPlane> MakePlane(ProtocolServer* server) override {
    return std::make_unique<KafkaPlane>(server, clients_.get(), metrics_);
  }
  std::shared_ptr<RecordAccess> record_access() override { return clients_; }
  std::shared_ptr<raft_topics::Feeds> MakeFeeds() override {
    return clients_ == nullptr ? nullptr : NewKafkaFeeds(clients_);
  }
  void DescribeOwnConfigs(config::Values* configs) const override {
    const MetadataImagePtr current = node_.image();
    const absl::Time long_ago = node_.dependencies->clock->WallNow() - http::kLongTransaction;
    for (const PartitionId& id : metrics_->OpenSince(absl::ToUnixMillis(long_ago))) {
      // A follower may just be behind.
      const std::optional<PartitionInfo> partition = current->FindPartition(id.topic, id.partition);
      if (!partition.has_value() || partition->leader != node_.options->id) continue;
      configs->emplace(kHeldPartitionKey, absl::StrCat(current->FindTopic(id.topic)->name, "-", id.partition));
      break;
    }
  }
  void CloseClients(const absl::Status& cause) override {
    if (clients_ != nullptr) clients_->Close(cause);
  }
  void StopTokens() override { node::StopTokens(*node_.options); }

 private:
  NodeForClients node_;
  std::shared_ptr<RecordAccess> clients_;
  const std::shared_ptr<broker::BrokerMetrics> metrics_ = std::make_shared<broker::BrokerMetrics>();
};

}  // namespace
}  // namespace node

std::shared_ptr<NodeNetwork> NewGrpcNodeNetwork(std::shared_ptr<LogSink> log_sink) {
  static constexpr node::GrpcFactories kGrpc{&GrpcListener::Create, &NewGrpcTransport, &transport::NewGrpcStreamOpener,
                                             &NewGrpcRpcClient};
  return node::NewTcpNodeNetwork(std::move(log_sink), &kGrpc);
}

KafkaBroker::KafkaBroker(std::string address)
    : address_(std::move(address)),
      layer_factory_([]() -> std::unique_ptr<node::BrokerLayer> { return std::make_unique<node::KafkaLayer>(); }) {}

absl::StatusOr<std::unique_ptr<Node>> Node::Create(NodeOptions options, NodeDependencies dependencies) {
  return node::OpenNode(std::move(options), std::move(dependencies), std::make_unique<node::KafkaLayer>());
}

}  // namespace quorate
