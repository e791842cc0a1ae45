// Tests that a three-node cluster refuses a user who has no ACLs. The user calls every version of every Kafka API, and
// every RPC method.
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "cluster/auth/guarded_cluster.h"
#include "cluster/requests/broker_codec.h"
#include "cluster/requests/request_table.h"
#include "quorate/data_plane.h"
#include "wire/messages/cluster.h"
#include "wire/messages/configs.h"
#include "wire/messages/consumer_groups.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/groups.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/metadata.h"
#include "wire/messages/partition_admin.h"
#include "wire/messages/quorate.h"
#include "wire/messages/quorum.h"
#include "wire/messages/raft_replicas.h"
#include "wire/messages/security.h"
#include "wire/messages/share_fetch.h"
#include "wire/messages/share_groups.h"
#include "wire/messages/share_state.h"
#include "wire/messages/topics.h"
#include "wire/messages/transactions.h"

namespace quorate::node {
namespace {

// Returns the nonzero error codes in the text form of a response.
std::set<int> ErrorCodesIn(const std::string& text) {
  std::set<int> codes;
  const std::vector<std::string> parts = absl::StrSplit(text, "ErrorCode\":");
  for (size_t i = 1; i < parts.size(); ++i) codes.insert(std::stoi(parts[i]));
  codes.erase(0);
  return codes;
}

// Makes the nodes serve ShardMessages.
struct IdlePlane : DataPlane {
  void OnAcquired(const ShardPtr& /*shard*/) override {}
  void OnHandOver(const ShardPtr& /*shard*/, Task /*release*/) override {}
  void OnLost(const ShardPtr& /*shard*/) override {}
};

class Walk {
 public:
  // Sends the request in each version from `from` to `to`, and expects `error`. If `error` is 0, the response must have
  // no error, and must not name the topic "secret".
  template <typename Response, typename Request>
  void Expect(int error, const Request& request, int16_t from = 0, int16_t to = INT16_MAX) {
    const wire::Api& api = wire::ApiOf(Request::kKey);
    walked.insert(api.key);
    for (int16_t version = from; version <= std::min(to, api.max_version); ++version) {
      if (!api.Serves(version)) continue;
      const int node = version % 3 + 1;
      INFO(api.name << " version " << version);
      Check(error, wire::ToText(cluster.AskAs<Response>("eve", node, request, version), version));
    }
  }

  IdlePlane plane;
  GuardedCluster cluster{&plane};
  std::set<wire::ApiKey> walked;

 private:
  static void Check(int error, const std::string& text) {
    INFO(text);
    CHECK(ErrorCodesIn(text) == (error == 0 ? std::set<int>() : std::set<int>{error}));
    CHECK((error != 0 || !absl::StrContains(text, "secret")));
  }
};

// Builds a request named `q` and passes it to Walk::Expect. The trailing arguments are statements that fill in `q`.
#define WALK_VERSIONS(Api, error, from, to, ...)          \
  {                                                       \
    wire::Api##Request q;                                 \
    __VA_ARGS__;                                          \
    walk.Expect<wire::Api##Response>(error, q, from, to); \
  }
#define WALK(Api, error, ...) WALK_VERSIONS(Api, error, 0, INT16_MAX, __VA_ARGS__)

void WalkTopics(Walk& walk) {
  const Uuid id = walk.cluster.IdOf("secret");
  WALK(Produce, 29, q = walk.cluster.ProduceTo("secret"));
  WALK(Produce, 53, q = walk.cluster.ProduceTo("secret"); q.transactional_id = "x");
  WALK(Fetch, 29, q = walk.cluster.FetchOf("secret"));
  WALK(Fetch, 29, q = walk.cluster.FetchOf("secret"); q.replica_id = q.replica_state.replica_id = 2);
  WALK(ListOffsets, 29, q.topics = {{"secret", {{}}}, {"absent", {{}}}});
  WALK(OffsetForLeaderEpoch, 29, q.topics = {{"secret", {{}}}});
  WALK(DeleteRecords, 29, q.topics = {{"secret", {{}}}});
  WALK(DescribeProducers, 29, q.topics = {{"secret", {0}}});
  WALK_VERSIONS(Metadata, 0, 1, INT16_MAX, q.topics.reset());
  WALK_VERSIONS(Metadata, 0, 0, 0, q.topics.emplace());
  WALK(Metadata, 29, q.topics = {{{}, "secret"}, {{}, "absent"}, {{}, "in valid"}});
  WALK_VERSIONS(Metadata, 29, 12, INT16_MAX, q.topics.emplace().push_back({id, std::nullopt}));
  WALK(DescribeTopicPartitions, 0, q.response_partition_limit = 1);
  WALK(DescribeTopicPartitions, 29, q.topics = {{"secret"}, {"absent"}});
  WALK(CreateTopics, 29, q.topics = {{"secret", 1, 1, {}, {}}, {"absent", 1, 1, {}, {}}});
  WALK(DeleteTopics, 29, q.timeout_ms = 9000; q.topic_names = {"secret", "absent"};
       q.topics = {{std::nullopt, id}, {"absent", {}}});
  WALK(CreatePartitions, 29, q.timeout_ms = 9000; q.topics = {{"secret", 2, {}}, {"absent", 2, {}}});
  for (const auto& [type, error] : std::map<int8_t, int>{{2, 29}, {4, 31}, {8, 31}, {16, 31}, {32, 30}}) {
    WALK(DescribeConfigs, error, q.resources = {{type, "1", {}}});
    WALK(AlterConfigs, error, q.resources = {{type, "1", {}}});
    WALK(IncrementalAlterConfigs, error, q.resources = {{type, "1", {}}});
  }
  WALK(ListConfigResources, 31, );
}

void WalkCoordinators(Walk& walk) {
  const Uuid id = walk.cluster.IdOf("secret");
  WALK(FindCoordinator, 30, q.key = "g"; q.coordinator_keys = {"g"});
  WALK_VERSIONS(FindCoordinator, 53, 1, INT16_MAX, q.key_type = 1; q.key = "x"; q.coordinator_keys = {"x"});
  WALK(JoinGroup, 30, q.group_id = "g");
  WALK(SyncGroup, 30, q.group_id = "g");
  WALK(Heartbeat, 30, q.group_id = "g");
  WALK(LeaveGroup, 30, q.group_id = "g");
  WALK(ConsumerGroupHeartbeat, 30, q.group_id = "g");
  WALK(OffsetCommit, 30, q.group_id = "g"; q.topics = {{"secret", id, {{}}}});
  WALK(OffsetFetch, 30, q.group_id = "g"; q.topics.emplace().push_back({"secret", {0}});
       q.groups.emplace_back().group_id = "g");
  WALK(OffsetDelete, 30, q.group_id = "g");
  WALK(DescribeGroups, 30, q.groups = {"g"});
  WALK(ConsumerGroupDescribe, 30, q.group_ids = {"g"});
  WALK(ShareGroupHeartbeat, 30, q.group_id = "g");
  WALK(ShareGroupDescribe, 30, q.group_ids = {"g"});
  WALK(ShareFetch, 30, q.group_id = "g");
  WALK(ShareAcknowledge, 30, q.group_id = "g");
  WALK(DescribeShareGroupOffsets, 30, q.groups.emplace_back().group_id = "g");
  WALK(AlterShareGroupOffsets, 30, q.group_id = "g");
  WALK(DeleteShareGroupOffsets, 30, q.group_id = "g");
  WALK(ShareGroupState, 31, q.group_id = "g");
  WALK(DeleteGroups, 30, q.groups_names = {"g"});
  WALK(ListGroups, 0, );
  WALK(InitProducerId, 31, );
  WALK(InitProducerId, 53, q.transactional_id = "x");
  WALK_VERSIONS(AddPartitionsToTxn, 53, 0, 3, q.v3_and_below_topics = {{"secret", {0}}});
  WALK_VERSIONS(AddPartitionsToTxn, 31, 4, INT16_MAX, q.transactions.emplace_back());
  WALK(AddOffsetsToTxn, 53, );
  WALK(TxnOffsetCommit, 53, q.topics = {{"secret", id, {{}}}});
  WALK(EndTxn, 53, );
  WALK(WriteTxnMarkers, 31, q.markers.emplace_back().topics = {{"secret", {0}}});
  WALK(DescribeTransactions, 53, q.transactional_ids = {"x"});
  WALK(ListTransactions, 0, );
}

void WalkCluster(Walk& walk) {
  WALK(DescribeCluster, 0, );
  WALK_VERSIONS(DescribeLogDirs, 0, 0, 2, );  // these versions have no field for the error
  WALK_VERSIONS(DescribeLogDirs, 31, 3, INT16_MAX, );
  WALK(AlterReplicaLogDirs, 31, q.dirs = {{"/data", {{"secret", {0}}}}});
  WALK(ListPartitionReassignments, 31, );
  WALK(AlterPartitionReassignments, 31, q.topics = {{"secret", {{}}}});
  WALK(ElectLeaders, 31, q.topic_partitions.emplace().push_back({"secret", {0}}));
  WALK(UpdateFeatures, 31, q.feature_updates = {{"quorate.version", 1}});
  WALK(UnregisterBroker, 31, q.broker_id = 2);
  WALK(DescribeQuorum, 31, );
  WALK(SettleTerms, 31, );
  WALK(ReportGroups, 31, );
  WALK(ReportRoom, 31, );
  WALK(ShardMessages, 31, );
  WALK(RaftReplicas, 31, );
  WALK(RaftReplicas, 31, q.action = wire::kDownloadBackup);
  WALK(DescribePlacement, 31, );
  WALK(RebalanceOwners, 31, );
  WALK(ConfirmElections, 31, q.all = true);
  WALK(AddRaftVoter, 31, q.timeout_ms = 9000);
  WALK(RemoveRaftVoter, 31, );
  WALK(DescribeAcls, 31, );
  WALK(CreateAcls, 31, q.creations = {{2, "secret", 3, "User:eve", "*", 2, 3}});
  WALK(DeleteAcls, 31, q.filters = {{1, {}, 1, {}, {}, 1, 1}});
  WALK(DescribeClientQuotas, 31, );
  WALK(AlterClientQuotas, 31, q.entries = {{{{"user", "eve"}}, {{"producer_byte_rate", 1, false}}}});
  WALK(DescribeUserScramCredentials, 31, );
  WALK(AlterUserScramCredentials, 31, q.deletions = {{"admin", 1}});
  WALK(QuorateAdmin, 31, q = {requests::kTransferLeadership, "", 9000});
  WALK(QuorateAdmin, 0, q = {requests::kListTopics, "", 9000});
}

TEST_CASE("Every Kafka API refuses a user without rights, and changes nothing", "[node]") {
  Walk walk;
  WalkTopics(walk);
  WalkCoordinators(walk);
  WalkCluster(walk);
  for (const wire::Api& api : wire::Apis()) {
    INFO(api.name);
    const bool is_login = api.key == wire::ApiKey::kSaslHandshake || api.key == wire::ApiKey::kSaslAuthenticate;
    CHECK((is_login || walk.walked.contains(api.key) == (api.has_messages && api.key != wire::ApiKey::kApiVersions)));
  }
  walk.cluster.AwaitImages();
  CHECK(walk.cluster.Image(1)->topic_count() == 2);
  CHECK(walk.cluster.Image(1)->FindTopic("secret")->partition_count == 1);
  CHECK(walk.cluster.ReadAll(*walk.cluster.MakeConsumer(1), {"secret", 0}).empty());
}

#undef WALK
#undef WALK_VERSIONS

std::map<absl::string_view, std::string> SamplePayloads(GuardedCluster& cluster) {
  const metadata::ConfigResource secret{metadata::ConfigResourceType::kTopic, "secret"};
  controller::BrokerRegistrationRequest registration;
  registration.broker = NodeId(7);
  registration.incarnation = IncarnationId(Uuid(1, 2));
  controller::BrokerHeartbeatRequest heartbeat;
  heartbeat.broker = NodeId(2);
  controller::AlterPartitionRequest isr_change;
  isr_change.broker = NodeId(2);
  const BrokerEpoch epoch = cluster.Image(1)->FindBroker(NodeId(2))->epoch;
  heartbeat.epoch = isr_change.epoch = epoch;
  return {
      {requests::kCreateTopics, requests::EncodeCreateTopics({{{.name = "secret"}}})},
      {requests::kDeleteTopics, requests::EncodeDeleteTopics({{{.name = "secret"}}})},
      {requests::kCreatePartitions, requests::EncodeCreatePartitions({{{"secret", 2}}})},
      {requests::kAlterConfigs, requests::EncodeAlterConfigs({{{secret, {{"retention.ms", "1"}}}}})},
      {requests::kDescribeConfigs, requests::EncodeDescribeConfigs({{{secret}}})},
      {requests::kDescribeTopics, requests::EncodeDescribeTopics({std::vector<std::string>{"secret"}, ""})},
      {requests::kUnregisterBroker, requests::EncodeUnregisterBroker({NodeId(2)})},
      {requests::kAddController, requests::EncodeAddController({cluster.VoterOf(2)})},
      {requests::kRemoveController, requests::EncodeRemoveController({cluster.KeyOf(2)})},
      {requests::kRegisterBroker, requests::EncodeRegistration(registration)},
      {requests::kBrokerHeartbeat, requests::EncodeHeartbeat(heartbeat)},
      {requests::kAlterPartition, requests::EncodeIsrChanges(isr_change)},
      {requests::kAllocateProducerIds, requests::EncodeAllocateIds({NodeId(2), epoch})},
      {requests::kAssignWorkerId, requests::EncodeAssignWorkerId({registration.cluster})},
      {requests::kBrokerGone, requests::EncodeBrokerGone({NodeId(1), epoch, NodeId(2), epoch})},
      {requests::kReportLogs, requests::EncodeLogReport({NodeId(2), epoch})},
  };
}

TEST_CASE("Every RPC method refuses a user without rights", "[node]") {
  GuardedCluster cluster;
  std::map<absl::string_view, std::string> payloads = SamplePayloads(cluster);
  std::vector<absl::string_view> methods = {requests::kDescribeTopics};
  for (const auto& row : requests::RequestTable::OfNode().rows()) {
    // The walk above covers the requests that travel as Kafka's bytes.
    if (row->kafka == nullptr) methods.push_back(row->method);
  }
  for (int node = 1; node <= 3; ++node) {
    for (const absl::string_view method : methods) {
      const absl::StatusOr<std::string> response =
          cluster.CallAs("eve", cluster.Controllers(node), method, payloads[method]);
      INFO(method << " at " << node << ": " << response.status());
      CHECK((response.ok() ? absl::StrContains(*response, "TOPIC_AUTHORIZATION_FAILED")
                           : KafkaErrorOf(response.status()) == 31));
    }
    CHECK(requests::DecodeTopicNames(*cluster.CallAs("eve", cluster.Clients(node), requests::kListTopics, ""))
              ->names.empty());
    CHECK(cluster.CallAs("eve", cluster.Clients(node), requests::kDescribeCluster, "").ok());
    CHECK(KafkaErrorOf(cluster.CallAs("eve", cluster.Controllers(node), requests::kDescribeCluster, "").status()) ==
          31);
  }
  CHECK(cluster.AllBrokersRunning());
  CHECK(cluster.Image(1)->FindTopic("secret").has_value());
}

}  // namespace
}  // namespace quorate::node
