// Ownership topics, on real threads and sockets. Where a lease is ten minutes long, a test passes only if nobody waits
// for it.
#include <atomic>
#include <filesystem>
#include <future>
#include <stdexcept>

#include "cluster/client/cluster_client.h"
#include "cluster/data_plane/planes.h"
#include "quorate/consumer.h"
#include "quorate/health.h"
#include "quorate/kafka_errors.h"
#include "quorate/owner_client.h"
#include "quorate/producer.h"
#include "wire/messages/find_coordinator.h"

namespace quorate::shards_test {
namespace {

absl::Status Configure(AdminClient& admin, const std::string& topic, const std::string& key, const std::string& value) {
  const auto results = admin.AlterConfigs(
      {{{ConfigResource::Type::kTopic, topic}, {{key, ConfigChange::Operation::kSet, value}}}}, false);
  return results.ok() ? results->front().status : results.status();
}

TEST_CASE("Planned moves wait for no lease, and a returning node gets its share") {
  const bool hosts_kafka_topics = GENERATE(true, false);
  Planes planes([&](NodeOptions& options) { options.hosts_kafka_topics = hosts_kafka_topics; });
  RequireOk(planes->CreateTopic(Jobs(12, kEndlessLease)));
  REQUIRE(planes.ComesTo({4, 4, 4}));
  RequireOk(planes->Stop(2));
  REQUIRE(Soon([&] { return planes.Shares()[0] + planes.Shares()[2] == 12; }));
  RequireOk(planes->Start(2));
  REQUIRE(planes.ComesTo({4, 4, 4}));
  REQUIRE(planes.Admin()->CreatePartitions({{"jobs", 15}}, false).ok());
  REQUIRE(planes.ComesTo({5, 5, 5}));
  REQUIRE(planes.Admin()->DeleteTopics({"jobs"}).ok());
  REQUIRE(planes.ComesTo({0, 0, 0}));
}

TEST_CASE("A successor waits for the drain, during which the lease holds") {
  Planes planes;
  RequireOk(planes->CreateTopic({"jobs", -1, -1, {{NodeId(1)}}, Jobs(1, kEndlessLease).configs}));
  REQUIRE(planes.ComesTo({1, 0, 0}));
  std::promise<Task> handed_over;
  planes.Change(
      [&](Behavior& b) { b.on_hand_over = [&](Task release) { handed_over.set_value(std::move(release)); }; });
  const ShardPtr old = planes.ShardOf(1);
  RequireOk(Move(*planes.Admin(), 0, 2));
  Task release = handed_over.get_future().get();
  planes.Change([](Behavior& b) { b = {}; });
  RequireOk(planes->WaitUntilInSync());
  CHECK(old->HoldsLease(absl::Minutes(1)));
  CHECK_FALSE(old->HoldsLease(absl::Minutes(10)));
  CHECK(planes.ShardOf(2) == nullptr);
  std::move(release)();
  CHECK_FALSE(old->HoldsLease());
  REQUIRE(planes.ComesTo({0, 1, 0}));
  CHECK(planes.ShardOf(2)->token() > old->token());
  CHECK(ReasonOf(old->Resign()) == Reason::kLeadershipLost);

  RequireOk(planes.ShardOf(2)->Resign());
  CHECK(Soon([&] { return planes.ShardOf(1) != nullptr || planes.ShardOf(3) != nullptr; }));
}

TEST_CASE("A hand-over that waits behind a slow callback beyond its lease is left out") {
  std::atomic<int> hand_overs = 0;
  Planes planes([](NodeOptions& options) { options.properties["auto.leader.rebalance.enable"] = "false"; });
  RequireOk(planes->CreateTopic({"jobs", -1, -1, {{NodeId(1)}, {NodeId(1)}}, Jobs(2, kShortLease).configs}));
  REQUIRE(Soon([&] { return planes.ShardOf(1, 0) && planes.ShardOf(1, 1); }));
  planes.Change([&](Behavior& b) {
    b.on_hand_over = [&](const Task& /*release*/) {
      ++hand_overs;
      Soon([&] { return planes.Shares()[1] == 2; });
    };
  });
  const std::vector<NodeId> target = {NodeId(2)};
  REQUIRE(planes.Admin()->AlterReassignments({{{"jobs", 0}, target}, {{"jobs", 1}, target}}, true).ok());
  REQUIRE(Soon([&] { return planes.Shares()[0] == 0; }));
  CHECK(hand_overs <= 1);
}

TEST_CASE("A node that is cut off loses its partitions before others acquire them") {
  Planes planes([](NodeOptions& options) {
    options.broker_heartbeat_interval = absl::Milliseconds(200);
    options.broker_session_timeout = absl::Seconds(2);
  });
  RequireOk(planes->CreateTopic(Jobs(6, kShortLease, 2)));
  REQUIRE(planes.ComesTo({2, 2, 2}));
  RequireOk(planes->Isolate(3));
  REQUIRE(Soon([&] { return planes.Shares()[2] == 0 && planes.Shares()[0] + planes.Shares()[1] == 6; }));
  RequireOk(planes->Reconnect(3));
  REQUIRE(planes.ComesTo({2, 2, 2}));
}

TEST_CASE("A callback that hangs or throws costs its node the partitions") {
  const bool throws = GENERATE(true, false);
  std::atomic<bool> may_return = false;
  Planes planes([](NodeOptions& options) { options.data_plane_stall = absl::Milliseconds(300 * testing::kSlowdown); });
  planes.Change([&](Behavior& b) {
    b.on_acquired = [&](int node) {
      if (node == 1 && throws) throw std::runtime_error("no such mailbox");
      if (node == 1) Soon([&] { return may_return.load(); });
    };
  });
  REQUIRE(planes.Admin()->CreateTopics({Jobs(6, kShortLease)}, false).ok());
  CHECK(Soon([&] { return planes.Shares()[1] + planes.Shares()[2] == 6; }));
  may_return = true;
  if (throws) {
    CHECK_THAT(std::string(planes->node(1)->status().fault.message()), matchers::Contains("no such mailbox"));
  } else {
    CHECK(planes.ComesTo({2, 2, 2}));
  }
}

TEST_CASE("Each kind of topic is placed only on nodes that can host it") {
  std::string directory;
  Planes planes(
      [&](NodeOptions& options) {
        options.hosts_kafka_topics = options.id != NodeId(3);
        if (!options.hosts_kafka_topics) directory = options.log_dirs.front();
      },
      {2, 3});
  const std::unique_ptr<AdminClient> admin = planes.Admin();
  CHECK(KafkaErrorOf(planes->CreateTopic(Jobs(4, kShortLease, 3))) == kafka_errors::kInvalidReplicationFactor);
  CHECK(KafkaErrorOf(planes->CreateTopic({"orders", 4, 3})) == kafka_errors::kInvalidReplicationFactor);
  CHECK_FALSE(planes->CreateTopic({"orders", -1, -1, {{NodeId(3)}}}).ok());
  RequireOk(planes->CreateTopic({"orders", 4, 2}));
  RequireOk(planes->CreateTopic(Jobs(4, kShortLease)));
  REQUIRE(planes.ComesTo({0, 2, 2}));
  CHECK_FALSE(Move(*admin, 0, 1).ok());
  for (const auto& file : std::filesystem::recursive_directory_iterator(directory))
    CHECK_THAT(file.path().filename().string(), !matchers::Contains("journal") && !matchers::Contains("orders"));

  SECTION("and health asks for no more replicas than there are hosts") {
    RequireOk(planes->CreateTopic({"__consumer_offsets", 1, 2}));
    for (const HealthProblem& problem : CheckHealth(*admin)) CHECK(problem.kind != "internal_topic_replicas");
  }
  SECTION("and the kind never changes, nor does a lease shrink") {
    CHECK_FALSE(Configure(*admin, "jobs", "quorate.data.plane", "kafka").ok());
    CHECK_FALSE(Configure(*admin, "orders", "quorate.data.plane", "ownership").ok());
    CHECK_FALSE(Configure(*admin, "jobs", "quorate.lease.ms", "500").ok());
    RequireOk(Configure(*admin, "jobs", "quorate.lease.ms", "700"));
  }
  SECTION("and records are refused with the cause") {
    std::promise<absl::Status> sent;
    const std::unique_ptr<Producer> producer = *Producer::Create(planes->node(1), {});
    producer->Send({.topic = "jobs", .value = "x"},
                   [&](const absl::StatusOr<RecordPosition>& result) { sent.set_value(result.status()); });
    CHECK_THAT(std::string(sent.get_future().get().message()), matchers::Contains("data plane"));
  }
}

TEST_CASE("A node without Kafka topics creates them by a broker's settings") {
  const bool auto_creates = GENERATE(true, false);
  Planes planes([&](NodeOptions& options) {
    options.hosts_kafka_topics = options.id != NodeId(3);
    if (!options.hosts_kafka_topics) return;
    options.broker.auto_create_topics = auto_creates;
    options.default_replication_factor = 2;  // node 3 keeps the 3 that two hosts can't meet
    options.broker.offsets_topic_partitions = 7;
    options.broker.transaction_log_partitions = 6;
    options.properties["quorate.auto.create.topics.max"] = "3";
  });
  client::ClusterClient sender({.servers = {planes.servers().back()}});
  const auto partitions_of = [&](absl::string_view name) {
    return planes->node(3)->image()->FindTopic(name).value_or(TopicInfo()).partition_count;
  };
  for (const bool of_groups : {true, false}) {
    wire::FindCoordinatorRequest find;
    find.key_type = of_groups ? 0 : 1;
    find.coordinator_keys = {"billing"};
    const char* const topic = of_groups ? "__consumer_offsets" : "__transaction_state";
    REQUIRE(Soon([&] {
      return sender.Send<wire::FindCoordinatorResponse>(find, {}, client::Effect::kNone).ok() &&
             partitions_of(topic) > 0;
    }));
    CHECK(partitions_of(topic) == (of_groups ? 7 : 6));
  }
  wire::MetadataRequest request;
  request.allow_auto_topic_creation = true;
  request.topics.emplace();
  for (const char* name : {"orders", "excess"}) request.topics->emplace_back().name = name;
  REQUIRE(Soon([&] {
    return sender.Send<wire::MetadataResponse>(request, {}, client::Effect::kNone).ok() &&
           (!auto_creates || partitions_of("orders") > 0);
  }));
  CHECK((partitions_of("orders") > 0) == auto_creates);
  CHECK(partitions_of("excess") == 0);
}

TEST_CASE("Another process finds and watches the owner of a key") {
  Planes planes([](NodeOptions& options) {
    options.hosts_kafka_topics = false;
    options.data_plane_endpoint = {.host = "service", .port = static_cast<uint16_t>(7000 + options.id.value())};
  });
  CHECK_FALSE(OwnerClient::Create({.servers = planes.servers(), .topic = "jobs"}).ok());
  RequireOk(planes->CreateTopic(Jobs(6, kEndlessLease)));
  REQUIRE(planes.ComesTo({2, 2, 2}));
  const auto owners = OwnerClient::Create({.servers = planes.servers(), .topic = "jobs"});
  RequireOk(owners.status());
  const Owner first = (*owners)->Find("cart-17");
  CHECK(first.partition == PartitionOfKey("cart-17", 6));
  CHECK(planes.ShardOf(first.node.value(), first.partition) != nullptr);
  CHECK(first.endpoint.value_or(Endpoint()).port == 7000 + first.node.value());
  CHECK(absl::IsDeadlineExceeded((*owners)->AwaitChange(first, absl::Milliseconds(1)).status()));

  RequireOk(planes->Stop(first.node.value()));
  const absl::StatusOr<Owner> second = (*owners)->AwaitChange(first, absl::Seconds(40));
  RequireOk(second.status());
  CHECK(second->node != first.node);
  CHECK(second->token > first.token);
}

}  // namespace
}  // namespace quorate::shards_test
