// File: kafka/handlers/backend.h
//
// The dependencies of the Kafka API handlers, and the functions that register them in a node's table:
//
//   ApiTable table;
//   ServeBrokerApis({.cluster_id = …, .self = …, .requests = …, .clock = …}, &table);
//
// Each API has a file of its name, and a function here that adds its row.
//
// Threads: the table is filled at the start. The handlers run on any thread.
#ifndef QUORATE_KAFKA_HANDLERS_BACKEND_H_
#define QUORATE_KAFKA_HANDLERS_BACKEND_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "config/keys.h"
#include "controller/requests.h"
#include "kafka/handlers.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"
#include "quorate/types.h"
#include "requests/requests.h"

namespace quorate::broker {
class GroupCoordinators;
class Replicas;
class TransactionCoordinators;
}  // namespace quorate::broker

namespace quorate::kafka {

// The contents of one of this node's data directories.
struct LogDir {
  struct Partition {
    std::string topic;
    int32_t index = -1;
    int64_t bytes = 0;
    int64_t lag = 0;  // how far its end is behind the leader's; 0 if it leads, or doesn't know
  };
  std::string path;
  absl::Status status = absl::OkStatus();  // why it is offline
  int64_t total_bytes = -1;
  int64_t usable_bytes = -1;
  std::vector<Partition> partitions = {};
};

// The part of a node's configuration that only the node itself can check or describe: its certificates.
struct OwnConfigs {
  // Stands in for Requests::Call. Null: requests go to the controller as they are.
  std::function<void(controller::AlterConfigsRequest, const CallContext&,
                     requests::Done<controller::AlterConfigsResponse>)>
      alter = nullptr;
  std::function<config::Values()> describe = nullptr;  // read-only configs; thread-safe and quick
};

// Pointers outlive the table.
struct Backend {
  ClusterId cluster_id;
  NodeId self = kNoNode;
  requests::Requests* requests = nullptr;
  Clock* clock = nullptr;
  broker::Replicas* replicas = nullptr;         // null: this node holds no records, and offers no API for them
  broker::GroupCoordinators* groups = nullptr;  // the same for consumer groups
  bool auto_create_topics = true;               // auto.create.topics.enable
  const config::Values* properties = nullptr;   // NodeOptions::properties; null: nothing is set
  // Thread-safe and quick; null: DescribeLogDirs isn't offered.
  std::function<std::vector<LogDir>()> log_dirs = nullptr;
  size_t auto_create_topics_max = SIZE_MAX;                 // quorate.auto.create.topics.max
  broker::TransactionCoordinators* transactions = nullptr;  // null: this node offers no API for them
  OwnConfigs own_configs = {};
};

// The call's context, with the timeout that the client set in the request.
CallContext WithTimeout(const Backend& backend, const Call& call, int32_t timeout_ms);

// Auto-creates topics for a client, waits briefly until this node knows them, and passes the newest metadata to `then`.
// If creation fails or another broker was faster, the client gets the metadata as it is, and retries.
void CreateTopicsAndThen(const Backend& backend, const Call& call, controller::CreateTopicsRequest creation,
                         absl::AnyInvocable<void(const MetadataImage& image) &&> then);

void ServeMetadata(const Backend& backend, ApiTable* table);
void ServeDescribeCluster(const Backend& backend, ApiTable* table);
void ServeDescribeTopicPartitions(const Backend& backend, ApiTable* table);
void ServeCreateTopics(const Backend& backend, ApiTable* table);
void ServeDeleteTopics(const Backend& backend, ApiTable* table);
void ServeCreatePartitions(const Backend& backend, ApiTable* table);
void ServeElectLeaders(const Backend& backend, ApiTable* table);
void ServeDescribeConfigs(const Backend& backend, ApiTable* table);
void ServeListConfigResources(const Backend& backend, ApiTable* table);
void ServeAlterConfigs(const Backend& backend, ApiTable* table);  // and IncrementalAlterConfigs
void ServeUpdateFeatures(const Backend& backend, ApiTable* table);
void ServeUnregisterBroker(const Backend& backend, ApiTable* table);
void ServeFindCoordinator(const Backend& backend, ApiTable* table);
void ServeDescribeLogDirs(const Backend& backend, ApiTable* table);
void ServeAlterReassignments(const Backend& backend, ApiTable* table);
void ServeListReassignments(const Backend& backend, ApiTable* table);
void ServeAcls(const Backend& backend, ApiTable* table);          // DescribeAcls, CreateAcls and DeleteAcls
void ServeScramUsers(const Backend& backend, ApiTable* table);    // Describe- and AlterUserScramCredentials
void ServeClientQuotas(const Backend& backend, ApiTable* table);  // Describe- and AlterClientQuotas
void ServeQuorateAdmin(const Backend& backend, ApiTable* table);
void ServeDescribeQuorum(const Backend& backend, ApiTable* table);
void ServeRaftVoters(const Backend& backend, ApiTable* table);  // AddRaftVoter and RemoveRaftVoter

// These need Backend::replicas.
void ServeProduce(const Backend& backend, ApiTable* table);
void ServeFetch(const Backend& backend, ApiTable* table);
void ServeListOffsets(const Backend& backend, ApiTable* table);
void ServeOffsetForLeaderEpoch(const Backend& backend, ApiTable* table);
void ServeDeleteRecords(const Backend& backend, ApiTable* table);
void ServeInitProducerId(const Backend& backend, ApiTable* table);

// These need Backend::groups.
void ServeJoinGroup(const Backend& backend, ApiTable* table);
void ServeSyncGroup(const Backend& backend, ApiTable* table);
void ServeHeartbeat(const Backend& backend, ApiTable* table);
void ServeLeaveGroup(const Backend& backend, ApiTable* table);
void ServeOffsetCommit(const Backend& backend, ApiTable* table);
void ServeOffsetDelete(const Backend& backend, ApiTable* table);
void ServeDescribeGroups(const Backend& backend, ApiTable* table);
void ServeDeleteGroups(const Backend& backend, ApiTable* table);
void ServeConsumerGroupHeartbeat(const Backend& backend, ApiTable* table);
void ServeConsumerGroupDescribe(const Backend& backend, ApiTable* table);
void ServeOffsetFetch(const Backend& backend, ApiTable* table);
void ServeListGroups(const Backend& backend, ApiTable* table);

// This needs Backend::transactions.
void ServeTransactions(const Backend& backend, ApiTable* table);

// Each registers one of the two lists above.
void ServeRecords(const Backend& backend, ApiTable* table);
void ServeGroups(const Backend& backend, ApiTable* table);

// Registers all of the above.
void ServeBrokerApis(const Backend& backend, ApiTable* table);

// The cluster id as the operator typed it. A node that was formatted with a text id puts it among its properties, under
// a name that no configuration key has.

inline constexpr char kClusterIdProperty[] = "cluster.id";

inline std::string ClusterText(const Backend& backend) {
  if (backend.properties != nullptr) {
    const auto text = backend.properties->find(kClusterIdProperty);
    if (text != backend.properties->end()) return text->second;
  }
  return backend.cluster_id.ToString();
}

// ---- Internal topics ------------------------------------------------------------------------------------------------
//
// The requests that create the internal topics, sent when a client first needs a coordinator.
//
// Pure functions.

// `properties`: this broker's static configuration (offsets.topic.*).
controller::CreateTopicsRequest GroupsTopic(const config::Values& properties, const MetadataImage& image);
// The same for transaction.state.log.*.
controller::CreateTopicsRequest TransactionsTopic(const config::Values& properties, const MetadataImage& image);

const config::Values& PropertiesOf(const Backend& backend);

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_HANDLERS_BACKEND_H_
