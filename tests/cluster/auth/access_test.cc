// Tests authorization for users who have only some permissions. The tests cover Kafka's APIs and quorate's own RPCs.
//
// GuardedCluster has three nodes and the topics "open" and "secret". The user "node" is a super user. The other users
// have only the ACLs that a test grants. Kafka's error codes 29, 30 and 31 mean that authorization failed for a topic,
// a group and the cluster respectively.
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "cluster/auth/guarded_cluster.h"
#include "cluster/requests/broker_codec.h"
#include "wire/messages/consumer_groups.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/groups.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/metadata.h"
#include "wire/messages/topics.h"

namespace quorate::node {
namespace {

constexpr AclResourceType kOnTopic = AclResourceType::kTopic;

// Returns the error codes by topic id.
std::map<Uuid, int> ErrorsOf(const wire::ProduceResponse& response) {
  std::map<Uuid, int> errors;
  for (const auto& topic : response.responses) errors[topic.topic_id] = topic.partition_responses.at(0).error_code;
  return errors;
}

TEST_CASE("A node serves the authorized items of a request, and refuses the unauthorized items", "[node]") {
  GuardedCluster cluster;
  cluster.Grant("ann", AclOperation::kWrite, kOnTopic, "open");
  const int leader = cluster.LeaderOf("open");
  wire::ProduceRequest produce = cluster.ProduceTo("secret");
  produce.topic_data.push_back(cluster.ProduceTo("open").topic_data[0]);
  produce.topic_data.push_back({"", Uuid(9, 9), produce.topic_data[0].partition_data});
  CHECK(ErrorsOf(cluster.AskAs<wire::ProduceResponse>("ann", leader, produce)) ==
        std::map<Uuid, int>{{cluster.IdOf("open"), 0}, {cluster.IdOf("secret"), 29}, {Uuid(9, 9), 100}});
  produce.acks = 0;
  CHECK(absl::StrContains(cluster.TryAs<wire::ProduceResponse>("ann", leader, produce).status().message(), "refused"));

  wire::MetadataRequest all;
  all.include_topic_authorized_operations = true;
  const auto listed = cluster.AskAs<wire::MetadataResponse>("ann", 2, all);
  REQUIRE(listed.topics.size() == 1);
  CHECK(listed.topics[0].topic_authorized_operations == 0x110);
  wire::MetadataRequest by_id;
  by_id.topics.emplace().push_back({cluster.IdOf("secret"), std::nullopt});
  CHECK_FALSE(cluster.AskAs<wire::MetadataResponse>("ann", 2, by_id).topics.at(0).name.has_value());
  wire::DeleteTopicsRequest deletion{
      {{std::nullopt, cluster.IdOf("secret")}, {std::nullopt, cluster.IdOf("open")}}, {}, 9000};
  const auto refused = cluster.AskAs<wire::DeleteTopicsResponse>("ann", 2, deletion);
  CHECK_FALSE(refused.responses.at(0).name.has_value());
  CHECK(refused.responses.at(1).name == "open");
  CHECK(refused.responses.at(1).error_code == 29);

  // Without DESCRIBE_CONFIGS, the description of a topic has no configuration.
  const metadata::ConfigResource open{metadata::ConfigResourceType::kTopic, "open"};
  REQUIRE(cluster
              .CallAs("node", cluster.Clients(1), requests::kAlterConfigs,
                      requests::EncodeAlterConfigs({{{open, {{"retention.ms", "7777777"}}}}}))
              .ok());
  const auto describe = [&] {
    return *cluster.CallAs("ann", cluster.Clients(3), requests::kDescribeTopics, requests::EncodeDescribeTopics({}));
  };
  CHECK(requests::DecodeTopics(describe())->topics.size() == 1);
  CHECK_FALSE(absl::StrContains(describe(), "7777777"));
  cluster.Grant("ann", AclOperation::kDescribeConfigs, kOnTopic, "open");
  CHECK(absl::StrContains(describe(), "7777777"));
}

TEST_CASE("The controller authorizes the original client, and accepts a forwarded principal only from nodes",
          "[node]") {
  GuardedCluster cluster;
  const int controller = cluster.AwaitController();
  const Endpoint port = cluster.Controllers(controller);
  cluster.Grant("ann", AclOperation::kCreate, kOnTopic, "mine");
  wire::CreateTopicsRequest creation{{{"theirs", 1, 1, {}, {}}, {"mine", 1, 1, {}, {}}}};
  const auto created = cluster.AskAs<wire::CreateTopicsResponse>("ann", Other(controller), creation);
  CHECK(created.topics.at(0).error_code == 29);
  CHECK(created.topics.at(1).error_code == 0);
  CHECK(created.topics.at(1).topic_config_error_code == 29);
  CHECK(created.topics.at(1).configs->empty());

  // Sends CreateTopics as a forwarded request. `envelope` is the payload's prefix, which names the original client.
  const auto forward = [&](const std::string& sender, const Endpoint& to, const std::string& envelope) {
    std::string payload = envelope + requests::EncodeCreateTopics({{{.name = "forged"}}});
    requests::MarkForwarded(&payload);
    const absl::StatusOr<std::string> response = cluster.CallAs(sender, to, requests::kCreateTopics, payload);
    return KafkaErrorOf(response.ok() ? requests::DecodeCreated(*response)->topics.at(0).status : response.status());
  };
  CallContext client;
  client.principal = "User:node";
  const std::string as_super_user = requests::EncodeEnvelope(client);
  client.principal = "User:ann";
  CHECK(forward("ann", port, as_super_user) == 31);
  CHECK(forward("node", cluster.Clients(controller), as_super_user) == 31);
  CHECK(forward("node", port, requests::EncodeEnvelope(client)) == 29);
  // Older releases forward requests without an envelope. The controller refuses those, because the client is unknown.
  CHECK(forward("node", port, "") == 31);
  for (size_t size = 2; size < as_super_user.size(); ++size) {
    CHECK_FALSE(cluster.CallAs("node", port, requests::kDescribeQuorum, as_super_user.substr(0, size)).ok());
  }
  CHECK_FALSE(cluster.Image(controller)->FindTopic("forged").has_value());
  CHECK(forward("node", port, as_super_user) == 0);
}

TEST_CASE("A request is forwarded with the client's rights, even by a node without an authorizer", "[node]") {
  GuardedCluster cluster;
  const int open = Other(cluster.AwaitController());
  cluster.Crash(open);
  cluster.At(open).options.security.authorizer = {};
  REQUIRE(cluster.Start(open).ok());
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  REQUIRE(cluster.AwaitController() != open);
  const wire::DeleteTopicsRequest deletion{{{"secret", {}}}, {}, 9000};
  CHECK(cluster.AskAs<wire::DeleteTopicsResponse>("eve", open, deletion).responses.at(0).error_code == 29);
}

TEST_CASE("A node with an authorizer doesn't start if its network can't identify clients", "[node]") {
  NodeCluster cluster(1);
  cluster.At(1).options.security.authorizer.enabled = true;
  CHECK(ReasonOf(cluster.Start(1)) == Reason::kInvalidArgument);
}

TEST_CASE("A client needs CLUSTER_ACTION to see past the high watermark or to advance it", "[node]") {
  GuardedCluster cluster;
  cluster.Grant("ann", AclOperation::kAll, kOnTopic, "open");
  cluster.Grant("peer", AclOperation::kClusterAction, AclResourceType::kCluster, "kafka-cluster");
  const int leader = cluster.LeaderOf("open");
  const int follower = Other(leader) == cluster.AwaitController() ? Other(Other(leader)) : Other(leader);
  wire::ProduceRequest produce = cluster.ProduceTo("open");
  wire::FetchRequest fetch = cluster.FetchOf("open");
  cluster.Crash(follower);
  produce.timeout_ms = 1;  // so that the record is still above the high watermark afterwards
  REQUIRE(cluster.AskAs<wire::ProduceResponse>("ann", leader, produce).responses[0].partition_responses[0].error_code ==
          wire::kRequestTimedOut);

  fetch.replica_id = fetch.replica_state.replica_id = follower;
  fetch.topics[0].partitions[0].fetch_offset = 1;
  for (const int16_t version : {int16_t{12}, int16_t{17}}) {
    CHECK(
        cluster.AskAs<wire::FetchResponse>("ann", leader, fetch, version).responses.at(0).partitions.at(0).error_code ==
        29);
  }
  const wire::ListOffsetsRequest end{follower, 0, {{"open", {{0, -1, wire::kLatestTimestamp}}}}, 1000};
  CHECK(cluster.AskAs<wire::ListOffsetsResponse>("ann", leader, end).topics.at(0).partitions.at(0).offset == 0);
  CHECK(cluster.AskAs<wire::ListOffsetsResponse>("peer", leader, end).topics.at(0).partitions.at(0).offset == 1);
}

TEST_CASE("A fetch session belongs to its principal, and stops serving a topic once READ is denied", "[node]") {
  GuardedCluster cluster;
  for (const char* user : {"ann", "bob"}) cluster.Grant(user, AclOperation::kRead, kOnTopic, "open");
  const int leader = cluster.LeaderOf("open");
  wire::FetchRequest fetch = cluster.FetchOf("open");
  fetch.session_epoch = 0;
  fetch.max_wait_ms = 100;
  fetch.min_bytes = 1;
  fetch.session_id = cluster.AskAs<wire::FetchResponse>("ann", leader, fetch).session_id;
  REQUIRE(fetch.session_id != 0);
  fetch.topics.clear();
  const auto next = [&](const char* user, int32_t epoch) {
    fetch.session_epoch = epoch;
    return cluster.AskAs<wire::FetchResponse>(user, leader, fetch);
  };
  CHECK(next("bob", 1).error_code == wire::kFetchSessionIdNotFound);
  next("bob", -1);
  CHECK(next("ann", 1).error_code == 0);
  CHECK(next("ann", 2).responses.empty());
  cluster.Grant("ann", AclOperation::kRead, kOnTopic, "open", AclPermission::kDeny);
  CHECK(next("ann", 3).responses.at(0).partitions.at(0).error_code == 29);
  REQUIRE(cluster.Send(*cluster.MakeProducer(1), {.topic = "open", .value = "late"}).ok());
  const auto after = next("ann", 4);
  CHECK(after.responses.at(0).partitions.at(0).error_code == 29);
  CHECK(after.responses.at(0).partitions.at(0).records.empty());
}

TEST_CASE("Auto-creation uses the client's rights, and group APIs hide unauthorized topics", "[node]") {
  GuardedCluster cluster;
  for (const char* topic : {"open", "new", "newer"}) cluster.Grant("ann", AclOperation::kRead, kOnTopic, topic);
  cluster.Grant("ann", AclOperation::kCreate, kOnTopic, "new");
  cluster.Grant("ann", AclOperation::kRead, AclResourceType::kGroup, "g");
  cluster.Grant("bob", AclOperation::kDescribe, AclResourceType::kGroup, "g");
  wire::MetadataRequest metadata;
  metadata.topics = {{{}, "new"}, {{}, "newer"}};
  const auto topics = cluster.AskAs<wire::MetadataResponse>("ann", Other(cluster.AwaitController()), metadata).topics;
  CHECK(topics.at(0).error_code == 0);
  CHECK(topics.at(1).error_code == 29);

  const wire::FindCoordinatorRequest find{"", 0, {"g"}};
  const int node = cluster.AskAs<wire::FindCoordinatorResponse>("ann", Other(cluster.AwaitController()), find)
                       .coordinators.at(0)
                       .node_id;
  REQUIRE(node > 0);
  wire::OffsetCommitRequest commit;
  commit.group_id = "g";
  commit.topics = {{"secret", {}, {{0, 7, -1, {}}}}, {"open", {}, {{0, 8, -1, {}}}}};
  const auto first_error = [&](const char* user) {
    const auto response = cluster.AskAs<wire::OffsetCommitResponse>(user, node, commit, 8);
    return response.topics.at(0).partitions.at(0).error_code;
  };
  for (int tries = 0; first_error("node") != 0; ++tries) {
    REQUIRE(tries < 100);
    cluster.Await([] { return false; }, absl::Milliseconds(50));
  }
  const auto committed = cluster.AskAs<wire::OffsetCommitResponse>("ann", node, commit, 8).topics;
  CHECK(committed.at(0).partitions.at(0).error_code == 0);
  CHECK(committed.at(1).name == "secret");
  CHECK(committed.at(1).partitions.at(0).error_code == 29);
  wire::OffsetFetchRequest offsets;
  offsets.groups = {{"other", {}, -1, {}}, {"g", {}, -1, {}}, {"g", {}, -1, {}}};
  offsets.groups[2].topics.emplace().push_back({"secret", cluster.IdOf("secret"), {0}});
  for (const int16_t version : {int16_t{8}, int16_t{10}}) {
    const auto groups = cluster.AskAs<wire::OffsetFetchResponse>("ann", node, offsets, version).groups;
    REQUIRE(groups.at(0).topics.size() == 1);
    CHECK(groups.at(0).topics[0].partitions.at(0).committed_offset == 8);
    CHECK(groups.at(1).topics.at(0).partitions.at(0).committed_offset == -1);
    CHECK(groups.at(1).topics.at(0).partitions.at(0).error_code == 29);
    CHECK(groups.at(2).error_code == 30);
  }
  CHECK(cluster.AskAs<wire::ListGroupsResponse>("ann", node, wire::ListGroupsRequest()).groups.size() == 1);
  CHECK(cluster.AskAs<wire::ListGroupsResponse>("eve", node, wire::ListGroupsRequest()).groups.empty());

  wire::ConsumerGroupHeartbeatRequest join{"g", "member", 0, {}, {}, 9000, std::vector<std::string>{"secret"},
                                           {},  {},       {}};
  join.topic_partitions.emplace();
  CHECK(cluster.AskAs<wire::ConsumerGroupHeartbeatResponse>("ann", node, join).error_code == 29);
  join.subscribed_topic_names->clear();
  join.subscribed_topic_regex = "open|secret";
  const auto joined = cluster.AskAs<wire::ConsumerGroupHeartbeatResponse>("ann", node, join);
  REQUIRE(joined.assignment.has_value());
  REQUIRE(joined.assignment->topic_partitions.size() == 1);
  CHECK(joined.assignment->topic_partitions[0].topic_id == cluster.IdOf("open"));
  const wire::ConsumerGroupDescribeRequest describe{{"g"}, true};
  CHECK(cluster.AskAs<wire::ConsumerGroupDescribeResponse>("ann", node, describe).groups.at(0).authorized_operations ==
        264);
  const auto hidden = cluster.AskAs<wire::ConsumerGroupDescribeResponse>("bob", node, describe).groups.at(0);
  CHECK(hidden.error_code == 29);
  CHECK(hidden.members.empty());
}

TEST_CASE("In-process clients have their node's rights on every broker, and ACLs survive a restart", "[node]") {
  GuardedCluster cluster;
  cluster.Grant("*", AclOperation::kAll, kOnTopic, "*", AclPermission::kDeny);
  for (int node = 1; node <= 3; ++node) {
    CHECK(cluster.Create(node, absl::StrCat("t", node), 1, 3)->at(0).status.ok());
    CHECK(cluster.Send(*cluster.MakeProducer(node), {.topic = "secret", .value = "v"}).ok());
    CHECK(cluster.ReadAll(*cluster.MakeConsumer(node), {"secret", 0}).size() == static_cast<size_t>(node));
  }
  const wire::FetchRequest fetch = cluster.FetchOf("secret");
  for (int node = 1; node <= 3; ++node) {
    cluster.Crash(node);
    cluster.At(node).options.security.authorizer.allow_everyone_if_no_acl_found = true;
  }
  // Node 1 restarts alone, and can't load its ACLs without a quorum. It must refuse "eve" for now, although
  // allow.everyone.if.no.acl.found is true.
  REQUIRE(cluster.Start(1).ok());
  CHECK_FALSE(cluster.TryAs<wire::FetchResponse>("eve", 1, fetch).ok());
  CHECK(IsRetriable(cluster.CallAs("eve", cluster.Controllers(1), requests::kTransferLeadership, "").status()));
  for (const int node : {2, 3}) REQUIRE(cluster.Start(node).ok());
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  CHECK(cluster.AskAs<wire::FetchResponse>("eve", 1, fetch).responses.at(0).partitions.at(0).error_code == 29);
}

TEST_CASE("Byte quotas throttle clients, and never followers", "[node]") {
  GuardedCluster cluster;
  cluster.Grant("ann", AclOperation::kAll, kOnTopic, "open");
  cluster.Limit("", kProducerByteRate, 1000);
  cluster.Limit("", kConsumerByteRate, 1000);
  const int leader = cluster.LeaderOf("open");
  const auto produce = [&] {
    const auto response = cluster.AskAs<wire::ProduceResponse>("ann", leader, cluster.ProduceTo("open", 6000));
    CHECK(response.responses.at(0).partition_responses.at(0).error_code == 0);
    return response.throttle_time_ms;
  };
  CHECK(produce() == 0);
  CHECK(produce() > 1000);
  CHECK(cluster.Partition(1, "open", 0)->isr.size() == 3);

  wire::FetchRequest fetch = cluster.FetchOf("open");
  const auto first = cluster.AskAs<wire::FetchResponse>("ann", leader, fetch);
  CHECK(SizeOf(first.responses.at(0).partitions.at(0).records) / 6000 == 1);
  fetch.session_epoch = 0;
  fetch.topics[0].partitions[0].fetch_offset = 1;
  const auto throttled = cluster.AskAs<wire::FetchResponse>("ann", leader, fetch);
  CHECK(throttled.throttle_time_ms > 1000);
  CHECK(throttled.responses.empty());
  CHECK(throttled.session_id == 0);
  cluster.Await([] { return false; }, absl::Seconds(11));
  CHECK(SizeOf(cluster.AskAs<wire::FetchResponse>("ann", leader, fetch).responses.at(0).partitions.at(0).records) >
        6000);
}

TEST_CASE("The controller enforces the mutation quota, whichever node receives the request", "[node]") {
  GuardedCluster cluster;
  cluster.Grant("ann", AclOperation::kAll, kOnTopic, "*");
  cluster.Limit("ann", kControllerMutationRate, 1);
  const auto create = [&](int node, const std::string& name, int32_t partitions, int16_t version = -1) {
    const wire::CreateTopicsRequest request{{{name, partitions, 1, {}, {}}}, 15'000};
    return cluster.AskAs<wire::CreateTopicsResponse>("ann", node, request, version);
  };
  CHECK(create(1, "open", 1000).topics.at(0).error_code == wire::kTopicAlreadyExists);
  CHECK(create(1, "wide", 15).topics.at(0).error_code == 0);
  for (int node = 1; node <= 3; ++node) {
    const auto refused = create(node, "more", 1);
    CHECK(refused.topics.at(0).error_code == 89);
    CHECK(refused.throttle_time_ms > 3000);
  }
  const auto over_rpc = cluster.CallAs("ann", cluster.Clients(2), requests::kDeleteTopics,
                                       requests::EncodeDeleteTopics({{{.name = "wide"}}}));
  CHECK(KafkaErrorOf(over_rpc.status()) == 89);
  const Instant before = cluster.clock().Now();
  CHECK(create(2, "more", 1, 4).topics.at(0).error_code == 0);
  CHECK(cluster.clock().Now() - before > absl::Seconds(3));
}

}  // namespace
}  // namespace quorate::node
