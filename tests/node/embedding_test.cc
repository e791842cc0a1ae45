// A controller and broker inside an application. tests/processes/operations/embedded_kafka.py runs one as real
// processes.
#include <algorithm>
#include <atomic>
#include <filesystem>
#include <future>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cluster/health/monitor/in_sync.h"
#include "node/member_start.h"
#include "node/node_cluster.h"
#include "quorate/blocking.h"
#include "quorate/cluster_member.h"
#include "quorate/producer.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate::embedding_test {
namespace {

using matchers::Contains;
constexpr absl::Duration kLongWait = absl::Seconds(60);

struct Warnings final : LogSink {
  [[nodiscard]] bool Enabled(LogLevel level) const override { return level >= LogLevel::kWarning; }
  void Write(LogLevel level, absl::string_view /*component*/, absl::string_view line) override {
    const std::lock_guard<std::mutex> lock(mutex);
    if (Enabled(level)) absl::StrAppend(&lines, line, "\n");
  }
  std::string Text() {
    const std::lock_guard<std::mutex> lock(mutex);
    return lines;
  }
  std::mutex mutex;
  std::string lines;
};

struct Counter final : StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      ++count;
      if (record.result != nullptr) *record.result = std::to_string(count);
    }
    return absl::OkStatus();
  }
  int count = 0;
};

struct Shop {
  [[nodiscard]] ClusterMemberOptions Options(int id = 1, int size = 1) const {
    ClusterMemberOptions options{.cluster_name = "shop", .id = NodeId(id), .log_sink = warnings};
    for (int each = 1; each <= size; ++each) absl::StrAppend(&options.members, each, "@127.0.0.1:", ports[each], ",");
    options.storage = {.path = root / std::to_string(id), .segment_bytes = 8 << 20};
    options.kafka = KafkaBroker("127.0.0.1:0");
    return options;
  }
  // The application's store is the log of a second directory.
  [[nodiscard]] ClusterMemberOptions WithOwnLog() const {
    ClusterMemberOptions options = Options();
    options.make_log_store = [path = root / "log"](const StoreOwner& owner,
                                                   bool is_new) -> absl::StatusOr<std::unique_ptr<LogStore>> {
      const DirectoryIdentity identity{owner.cluster_id, owner.replica.id, owner.replica.directory};
      if (is_new) FormatDirectory(PosixFileSystem(), path, identity).IgnoreError();
      const auto directory = DataDirectory::Open({.path = path, .segment_bytes = 1 << 20});
      if (!directory.ok()) return directory.status();
      return (*directory)->MakeLogStore();
    };
    return options;
  }

  testing::TempDir root;
  std::vector<int> ports = testing::FreePorts(4);
  std::shared_ptr<Warnings> warnings = std::make_shared<Warnings>();
};

std::string OutcomeOfOpen(ClusterMemberOptions options) {
  return ClusterMember::Open(std::move(options)).status().ToString();
}

// Returns the record's offset.
int64_t Order(Node* node) {
  absl::StatusOr<RecordPosition> stored;
  const auto producer = Producer::Create(node, {}).value();
  producer->Send({.topic = "orders", .value = "paid"}, [&](auto result) { stored = std::move(result); });
  REQUIRE(producer->Flush(kLongWait) == absl::OkStatus());
  return stored.value().offset.value();
}

TEST_CASE("An embedded node waits for late peers, unless it was given a timeout", "[embedding]") {
  const int way = GENERATE(0, 1, 2);
  node::NodeCluster cluster(3);
  const auto warnings = std::make_shared<Warnings>();
  cluster.At(1).log_sink = warnings;
  if (way == 1) cluster.At(1).options.initial_registration_timeout = absl::Minutes(1);
  if (way == 2) cluster.At(1).options.properties["initial.broker.registration.timeout.ms"] = "60000";
  REQUIRE(cluster.Start(1).ok());
  CHECK(cluster.Await([&] { return !cluster.At(1).fault.ok(); }, absl::Seconds(130)) == (way != 0));
  CHECK(cluster.At(1).node->status().running == (way == 0));
  CHECK_THAT(warnings->Text(), Contains(way == 0 ? "request=registration" : "could not register"));
  if (way != 0) return;
  for (const int id : {2, 3}) REQUIRE(cluster.Start(id).ok());
  CHECK(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
}

TEST_CASE("A member without kafka names that option to whoever wants Kafka topics", "[embedding]") {
  const bool wants = GENERATE(false, true);
  const Shop shop;
  ClusterMemberOptions options = shop.Options();
  options.kafka.reset();
  options.configure = [wants](NodeOptions& node) { node.hosts_kafka_topics |= wants; };
  const auto member = ClusterMember::Open(std::move(options)).value();
  CHECK((shop.warnings->Text().find("ClusterMemberOptions::kafka") != std::string::npos) == wants);
  CHECK_THAT(Producer::Create(member->node(), {}).status().ToString(), Contains("ClusterMemberOptions::kafka"));
}

TEST_CASE("A member's broker and adapters are refused where they can't work", "[embedding]") {
  const Shop shop;
  ClusterMemberOptions options = shop.WithOwnLog();
  std::string cause;
  options.make_transport = [](const MemberTransportOptions&) { return std::unique_ptr<Transport>(); };
  SECTION("no transport") { cause = "returned null"; }
  SECTION("no port") {
    options.kafka = KafkaBroker("localhost");
    cause = "kafka: ";
  }
  SECTION("a worker") {
    options.id = kNoNode;
    options.storage = {};
    cause = "kafka and make_log_store need";
  }
  SECTION("a store that throws") {
    options.make_log_store = [](auto&&...) -> std::unique_ptr<LogStore> { throw std::runtime_error("no room"); };
    cause = "no room";
  }
  SECTION("a transport that can't secure the quorum") {
    const TlsCertificate authority = MakeCertificateAuthority({"ca"}).value();
    options.tls = TlsOptionsOf(IssueCertificate(authority, {"node", {"127.0.0.1"}}).value(), authority);
    options.tls->client_auth = TlsClientAuth::kRequired;
    options.configure = [](NodeOptions& node) {
      node.security.authorizer.enabled = true;
      node.security.authorizer.super_users = {"User:CN=node"};
    };
    options.make_transport = [](const MemberTransportOptions& own) -> std::unique_ptr<Transport> {
      throw std::runtime_error(own.tls && own.authorize_peer ? "it got both" : "it is open");
    };
    cause = "it got both";
  }
  SECTION("SASL between controllers") {
    options.configure = [](NodeOptions& node) {
      node.security.listeners["CONTROLLER"].sasl = {{SaslMechanism::kPlain}, {{"node", "secret"}}};
      node.security.listeners["CONTROLLER"].login = {SaslMechanism::kPlain, "node", "secret"};
      node.security_protocols.emplace_back("PLAINTEXT", SecurityProtocol::kPlaintext);
    };
    cause = "can't enforce SASL";
  }
  CHECK_THAT(OutcomeOfOpen(std::exchange(options, {})), Contains(cause));
}

TEST_CASE("A member keeps Kafka topics and sharded state beside its own log store, and only with it", "[embedding]") {
  const Shop shop;
  for (const int life : {0, 1}) {
    ClusterMemberOptions options = shop.WithOwnLog();
    const auto make = [](const auto&) { return ReplicaMachine(std::make_unique<Counter>()); };
    options.topics = {{.name = "carts", .partitions = 1, .state_machines = make}};
    const auto member = ClusterMember::Open(std::move(options)).value();
    CHECK_FALSE(std::filesystem::exists(shop.root / "1/quorate-raft/recovered"));
    REQUIRE(member->WaitUntilReady(kLongWait) == absl::OkStatus());
    CHECK(Order(member->node()) == life);
    CHECK(member->Write("carts", "key", "x", {.timeout = kLongWait}).value() == std::to_string(life + 1));
    CHECK(member->Shutdown(kLongWait) == absl::OkStatus());
  }
  CHECK_THAT(OutcomeOfOpen(shop.Options()), Contains("formatted with make_log_store"));

  std::filesystem::rename(shop.root / "1/meta.properties", shop.root / "identity");
  CHECK_THAT(OutcomeOfOpen(shop.WithOwnLog()), Contains("meta.properties"));
  std::filesystem::rename(shop.root / "identity", shop.root / "1/meta.properties");
  std::filesystem::rename(shop.root / "log", shop.root / "away");
  CHECK(ReasonOf(ClusterMember::Open(shop.WithOwnLog()).status()) == Reason::kNotFormatted);
  std::filesystem::rename(shop.root / "away", shop.root / "log");
  std::filesystem::remove_all(shop.root / "1");
  CHECK_THAT(OutcomeOfOpen(shop.WithOwnLog()), Contains("move the other away too"));
}

TEST_CASE("A KafkaBroker says where a member listens, and completes its address", "[embedding]") {
  const auto plan = [](const char* kafka, const Endpoint& address, const Endpoint& bind) {
    ClusterMemberOptions options{.cluster_name = "shop", .members = "1@host-1:9093", .id = NodeId(1)};
    options.storage.path = "unused";
    options.kafka = KafkaBroker(kafka);
    options.address = address;
    options.listener.bind = bind;
    const NodeOptions planned = node::PlanMember(std::move(options)).value().node;
    return planned.listeners.front().Address() + " as " + planned.advertised_listeners.front().Address();
  };
  CHECK(plan(":9092", {}, {}) == ":9092 as host-1:9092");
  CHECK(plan("0.0.0.0:9092", {}, {}) == "0.0.0.0:9092 as host-1:9092");
  CHECK(plan("inner:9092", {}, {}) == "inner:9092 as inner:9092");
  CHECK(plan(":9092", {"", "outer", 19092}, {"", "inner", 9094}) == "inner:9092 as outer:19092");
}

TEST_CASE("A worker follows the controllers over the application's transport", "[embedding]") {
  const Shop shop;
  const auto wire = ThreadExecutorFactory()->MakeSerial("wire");
  const auto network = InProcessNetwork::Create(wire.get(), SystemClock());
  const auto open = [&](ClusterMemberOptions options) {
    options.make_transport = [&](const MemberTransportOptions& own) { return network->MakeTransport(own.bind); };
    return ClusterMember::Open(std::move(options)).value();
  };
  const auto controller = open(shop.Options());
  const auto worker = open({.cluster_name = "shop", .members = shop.Options().members});
  CHECK(worker->WaitUntilReady(kLongWait) == absl::OkStatus());
  CHECK(network->counters().sent > 0);
}

TEST_CASE("A member's readiness follows the configured number of replicas", "[embedding]") {
  const Shop shop;
  const auto with_two_replicas = [&](int size) {
    ClusterMemberOptions options = shop.Options(1, size);
    options.configure = [](NodeOptions& node) { node.default_replication_factor = 2; };
    return options;
  };
  ClusterMemberOptions by_property = shop.Options(1, 3);
  by_property.configure = [](NodeOptions& node) { node.properties["default.replication.factor"] = "2"; };
  const auto planned = node::PlanMember(std::move(by_property)).value();
  CHECK(planned.node.default_replication_factor == 2);
  const auto member = ClusterMember::Open(with_two_replicas(1)).value();
  const auto says_why = [&] { return absl::StrContains(member->WaitUntilReady({}).message(), "needs 2 brokers"); };
  CHECK(testing::WaitUntil(says_why, kLongWait));
}

TEST_CASE("A member's first topic waits for enough brokers", "[embedding]") {
  const Shop shop;
  ClusterMemberOptions plain = shop.Options(2, 2);
  plain.kafka.reset();
  const auto second = ClusterMember::Open(std::move(plain)).value();
  const auto first = ClusterMember::Open(shop.Options(1, 2)).value();
  REQUIRE(first->WaitUntilReady(kLongWait) == absl::OkStatus());  // as in a rolling update that adds `kafka`
  const auto early = Producer::Create(first->node(), {}).value();
  early->Send({.topic = "orders", .value = "early"}, nullptr);
  CHECK_FALSE(early->Flush(absl::Milliseconds(300)).ok());

  const auto outsider = ClusterMember::Open(shop.Options(3, 2)).value();
  REQUIRE(early->Flush(kLongWait).ok());
  CHECK(Order(outsider->node()) == 1);
  const MetadataImagePtr image = first->node()->image();
  CHECK(image->FindPartition(image->FindTopic("orders").value().id, 0)->replicas.size() == 2);
}

TEST_CASE("A broker on loopback is refused among members on several machines", "[embedding]") {
  const auto plan = [](const char* members, const char* kafka) {
    ClusterMemberOptions options{.cluster_name = "shop", .members = members, .id = NodeId(3)};
    options.storage.path = "unused";
    options.kafka = KafkaBroker(kafka);
    return node::PlanMember(std::move(options)).status();
  };
  CHECK_THAT(plan("1@a:9093,3@b:9093", "127.0.0.1:9092").ToString(), Contains("several machines"));
  CHECK_THAT(plan("1@203.0.113.9:9093", "127.0.0.1:9092").ToString(), Contains("several machines"));
  CHECK(plan("1@a:9093,3@a:9094", "127.0.0.1:9092") == absl::OkStatus());
  CHECK(plan("1@a:9093,2@b:9093", ":9092") == absl::OkStatus());
}

TEST_CASE("Brokers that advertise the same loopback address report it", "[embedding]") {
  const Shop shop;
  const auto first = ClusterMember::Open(shop.Options()).value();
  ClusterMemberOptions options = shop.Options(2);
  options.kafka = KafkaBroker(absl::StrCat("127.0.0.1:", shop.ports[2]));
  options.address = first->address();
  const auto second = ClusterMember::Open(std::move(options)).value();
  const auto names_it = [](const HealthProblem& problem) { return absl::StrContains(problem.message, "2 also adv"); };
  CHECK(testing::WaitUntil([&] { return std::ranges::any_of(first->Problems(), names_it); }, kLongWait));
}

absl::Status CreateOn(Node* node, const NewTopic& topic) {
  const auto create = [&](auto done) { node->CreateTopics({topic}, false, kLongWait, std::move(done)); };
  return Await<absl::StatusOr<std::vector<TopicResult>>>(create).value().front().status;
}

TEST_CASE("A controller without kafka gives a topic the replicas that the brokers want", "[embedding]") {
  const Shop shop;
  std::vector<std::unique_ptr<ClusterMember>> members;
  for (const int id : {1, 2, 3}) {
    ClusterMemberOptions options = shop.Options(id);
    if (id == 1) options.kafka.reset();
    if (id != 1) options.configure = [](NodeOptions& node) { node.default_replication_factor = 2; };
    members.push_back(ClusterMember::Open(std::move(options)).value());
    REQUIRE(members.back()->WaitUntilReady(kLongWait) == absl::OkStatus());
  }
  Node* const node = members.back()->node();
  REQUIRE(CreateOn(node, {.name = "orders"}) == absl::OkStatus());
  Order(node);
  const MetadataImagePtr image = node->image();
  CHECK(image->FindPartition(image->FindTopic("orders").value().id, 0)->replicas.size() == 2);
}

TEST_CASE("A controller without kafka takes min.insync.replicas from the brokers", "[embedding][min_isr]") {
  const Shop shop;
  ClusterMemberOptions plain = shop.Options();
  plain.kafka.reset();
  const auto controller = ClusterMember::Open(std::move(plain)).value();
  std::vector<std::unique_ptr<ClusterMember>> brokers;
  for (const int id : {2, 3, 4}) {
    ClusterMemberOptions options = shop.Options(id);
    options.configure = [](NodeOptions& node) {
      node.default_replication_factor = 3;
      node.properties["min.insync.replicas"] = "2";
    };
    brokers.push_back(ClusterMember::Open(std::move(options)).value());
  }
  for (const auto& broker : brokers) REQUIRE(broker->WaitUntilReady(kLongWait) == absl::OkStatus());
  Order(brokers.front()->node());
  REQUIRE(brokers.back()->Shutdown(kLongWait) == absl::OkStatus());
  const auto forbids_next_stop = [&] {
    return absl::StrContains(controller->WaitUntilInSync({}).message(), "no spare replica without broker 4");
  };
  CHECK(testing::WaitUntil(forbids_next_stop, kLongWait));
  CHECK(controller->node()->image()->ClusterConfigs() == ConfigMap{{"min.insync.replicas", "2"}});
}

TEST_CASE("No Kafka topic takes the name of a declared topic that awaits its instances", "[embedding]") {
  const Shop shop;
  ClusterMemberOptions options = shop.Options();
  const auto make = [](const auto&) { return ReplicaMachine(std::make_unique<Counter>()); };
  options.topics = {{.name = "carts", .partitions = 1, .replicas = 3, .state_machines = make}};
  const auto member = ClusterMember::Open(std::move(options)).value();
  REQUIRE(member->node()->WaitUntilBrokerRunning(kLongWait) == absl::OkStatus());
  CHECK_THAT(CreateOn(member->node(), {.name = "carts"}).ToString(), Contains("Node 1 declares 'carts'"));
  CHECK(CreateOn(member->node(), {.name = "orders"}) == absl::OkStatus());
}

DeclaredTopic DeclaredOrders(int16_t replicas) {
  return {.name = "orders",
          .partitions = 6,
          .replicas = replicas,
          .kind = TopicKind::kRecords,
          .configs = {{"retention.ms", "-1"}}};
}

TEST_CASE("A declared Kafka topic gets its settings, however early a record comes", "[embedding][declared]") {
  const Shop shop;
  const bool auto_creates = GENERATE(true, false);
  const auto open = [&](int id) {
    ClusterMemberOptions options = shop.Options(id);
    options.topics = {DeclaredOrders(2)};
    options.configure = [auto_creates](NodeOptions& node) { node.broker.auto_create_topics = auto_creates; };
    return ClusterMember::Open(std::move(options)).value();
  };
  const auto first = open(1);
  REQUIRE(first->node()->WaitUntilBrokerRunning(kLongWait) == absl::OkStatus());
  const auto early = Producer::Create(first->node(), {}).value();
  std::atomic<bool> is_stored = false;
  early->Send({.topic = "orders", .value = "early"}, [&](const auto& result) { is_stored = result.ok(); });
  const auto impatient = Producer::Create(first->node(), {.delivery_timeout = absl::Milliseconds(300)}).value();
  const auto late =
      Await<absl::StatusOr<RecordPosition>>([&](auto done) { impatient->Send({.topic = "orders"}, std::move(done)); });
  CHECK_THAT(late.status().ToString(), Contains("it is declared"));

  const auto second = open(2);
  REQUIRE(first->WaitUntilReady(kLongWait) == absl::OkStatus());
  REQUIRE(early->Flush(kLongWait) == absl::OkStatus());
  CHECK(is_stored);
  const MetadataImagePtr image = first->node()->image();
  const TopicInfo orders = image->FindTopic("orders").value();
  CHECK(orders.partition_count == 6);
  CHECK(image->FindPartition(orders.id, 0)->replicas.size() == 2);
  CHECK(image->TopicConfigs(orders.id) == ConfigMap{{"retention.ms", "-1"}});
}

TEST_CASE("A declared Kafka topic may take the default replicas, and needs a broker", "[embedding][declared]") {
  const Shop shop;
  const auto plan = [&](DeclaredTopic topic, bool has_kafka) {
    ClusterMemberOptions options = shop.Options(1, 3);
    options.topics = {std::move(topic)};
    if (!has_kafka) options.kafka.reset();
    return node::PlanMember(std::move(options));
  };
  CHECK(plan(DeclaredOrders(-1), true).value().topics.at(0).replicas == -1);
  CHECK_THAT(plan(DeclaredOrders(3), false).status().ToString(), Contains("needs the option kafka"));
  CHECK_THAT(plan(DeclaredOrders(0), true).status().ToString(), Contains("replicas is 0"));
  DeclaredTopic wrong = DeclaredOrders(3);
  wrong.name = "__consumer_offsets";
  wrong.lease = absl::Seconds(1);
  wrong.configs["retention.ms"] = "long";
  for (const char* words : {"underscores", "has no data_plane, lease", "retention.ms"}) {
    CHECK_THAT(plan(wrong, true).status().ToString(), Contains(words));
  }
}

TEST_CASE("Shutdown flushes the producers, and aborts an open transaction", "[embedding][stop]") {
  constexpr int kRecords = 200;
  const Shop shop;
  ClusterMemberOptions options = shop.Options();
  // A hand-over would give the records time by chance.
  options.configure = [](NodeOptions& node) { node.controlled_shutdown = false; };
  auto member = ClusterMember::Open(std::move(options)).value();
  REQUIRE(member->WaitUntilReady(kLongWait) == absl::OkStatus());
  const auto open = Producer::Create(member->node(), {.transactional_id = "billing"}).value();
  REQUIRE(Await<absl::Status>([&](auto done) { open->BeginTransaction(std::move(done)); }) == absl::OkStatus());
  open->Send({.topic = "orders", .value = "never committed"}, nullptr);
  REQUIRE(open->Flush(kLongWait) == absl::OkStatus());
  const auto producer = Producer::Create(member->node(), {.batch_bytes = 2000}).value();
  std::atomic<int> stored = 0;
  for (int i = 0; i < kRecords; ++i) {
    producer->Send({.topic = "orders", .value = "paid"}, [&](const auto& result) { stored += result.ok() ? 1 : 0; });
  }
  REQUIRE(member->Shutdown(kLongWait) == absl::OkStatus());
  CHECK(stored == kRecords);

  member = ClusterMember::Open(shop.Options()).value();
  const auto consumer = Consumer::Create(member->node(), {.read_committed = true}).value();
  REQUIRE(consumer->Assign({{"orders", 0}}, ReadFrom::Beginning()).ok());
  int read = 0;
  const auto has_all = [&] {
    for (const auto& each : consumer->Poll(absl::ZeroDuration()).value_or(Consumer::Polled())) {
      read += static_cast<int>(each.second.records.size());
    }
    return read >= kRecords;
  };
  CHECK(testing::WaitUntil(has_all, ProducerOptions().transaction_timeout / 2));
  CHECK(read == kRecords);
}

TEST_CASE("A member's listener takes SASL from configure", "[embedding]") {
  const Shop shop;
  ClusterMemberOptions options = shop.Options();
  options.configure = [](NodeOptions& node) {
    ListenerSecurity& security = node.security.listeners[node.inter_broker_listener];
    security.sasl = {{SaslMechanism::kPlain}, {{"node", "secret"}}};
    security.login = {SaslMechanism::kPlain, "node", "secret"};
    node.security_protocols.emplace_back("CONTROLLER", SecurityProtocol::kPlaintext);
  };
  const auto member = ClusterMember::Open(std::move(options)).value();
  CHECK(Order(member->node()) == 0);
  CHECK_FALSE(AdminClient::Create({.servers = {member->address()}}).value()->ListTopics().ok());
}

size_t CopiesOf(ClusterMember& member, absl::string_view name) {
  const MetadataImagePtr image = member.node()->image();
  const std::optional<TopicInfo> topic = image->FindTopic(name);
  return topic.has_value() ? image->FindPartition(topic->id, 0)->isr.size() : 0;
}

TEST_CASE("A grown cluster is in sync once its topics have grown, unless one replica is meant", "[embedding]") {
  const bool is_meant = GENERATE(false, true);
  const Shop shop;
  const auto first = ClusterMember::Open(shop.Options()).value();
  REQUIRE(first->WaitUntilReady(kLongWait) == absl::OkStatus());
  NewTopic topic{.name = "orders"};
  if (is_meant) topic.replication_factor = 1;
  REQUIRE(CreateOn(first->node(), topic) == absl::OkStatus());
  Order(first->node());
  const auto second = ClusterMember::Open(shop.Options(2)).value();
  REQUIRE(second->WaitUntilReady(kLongWait) == absl::OkStatus());
  REQUIRE(second->WaitUntilInSync(kLongWait) == absl::OkStatus());
  CHECK(CopiesOf(*second, "orders") == (is_meant ? 1u : 2u));
}

TEST_CASE("A declared topic with data takes a replica for each listed member", "[embedding][declared]") {
  const Shop shop;
  const auto make = [](const auto&) { return ReplicaMachine(std::make_unique<Counter>()); };
  std::vector<std::unique_ptr<ClusterMember>> members;
  for (const int id : {1, 2, 3}) {
    ClusterMemberOptions options = shop.Options(id, 3);
    options.topics = {{.name = "carts", .partitions = 1, .state_machines = make},
                      {.name = "orders", .partitions = 1, .kind = TopicKind::kRecords}};
    members.push_back(ClusterMember::Open(std::move(options)).value());
  }
  ClusterMember& first = *members.front();
  REQUIRE(first.WaitUntilReady(kLongWait) == absl::OkStatus());
  const MetadataImagePtr image = first.node()->image();
  for (const char* name : {"carts", "orders"})
    CHECK(image->FindPartition(image->FindTopic(name).value().id, 0)->replicas.size() == 3);
  CHECK(testing::WaitUntil([&] { return first.Problems().empty(); }, kLongWait));
}

TEST_CASE("Beside unlisted instances, a topic's only copy is reported unless it is declared", "[embedding][declared]") {
  const bool is_meant = GENERATE(false, true);
  const Shop shop;
  const auto make = [](const auto&) { return ReplicaMachine(std::make_unique<Counter>()); };
  std::vector<std::unique_ptr<ClusterMember>> members;
  for (const int id : {1, 2}) {
    ClusterMemberOptions options = shop.Options(id);
    options.topics = {{.name = "carts", .partitions = 1, .state_machines = make}};
    if (is_meant) options.topics.front().replicas = 1;
    members.push_back(ClusterMember::Open(std::move(options)).value());
    REQUIRE(members.back()->WaitUntilReady(kLongWait) == absl::OkStatus());
  }
  CHECK(std::ranges::count(members.back()->Problems(), "single_copy", &HealthProblem::kind) == (is_meant ? 0 : 1));
}

TEST_CASE("A sole replica can't be spared before one of its new replicas has caught up", "[embedding]") {
  PartitionInfo partition{.replicas = {NodeId(1), NodeId(2), NodeId(3)}, .isr = {NodeId(1)}, .leader = NodeId(1)};
  partition.adding_replicas = {NodeId(2), NodeId(3)};
  CHECK_THAT(node::LackOfSpare(partition, GENERATE(1, 2)), Contains("only one copy"));
  partition.isr.emplace_back(2);
  CHECK(node::LackOfSpare(partition, 1).empty());
}

TEST_CASE("A member's broker goes on while the log sink blocks", "[embedding]") {
  struct Blocked final : LogSink {
    [[nodiscard]] bool Enabled(LogLevel level) const override { return level >= LogLevel::kInfo; }
    void Write(LogLevel /*level*/, absl::string_view /*component*/, absl::string_view /*line*/) override {
      if (!has_returned) std::ignore = testing::WaitUntil([this] { return is_released.load(); }, kLongWait);
      has_returned = true;
    }
    std::atomic<bool> is_released = false;
    std::atomic<bool> has_returned = false;
  };
  const Shop shop;
  const auto sink = std::make_shared<Blocked>();
  ClusterMemberOptions options = shop.Options();
  options.log_sink = sink;
  const auto member = ClusterMember::Open(std::move(options)).value();
  CHECK(Order(member->node()) == 0);
  CHECK_FALSE(sink->has_returned.load());
  sink->is_released = true;
}

TEST_CASE("A publisher that blocks doesn't delay a member's producer", "[embedding]") {
  struct Blocker final : MetadataPublisher {
    void OnMetadata(const MetadataImagePtr& /*image*/, const MetadataDelta& /*delta*/) override {
      blocks = true;
      released.wait();
    }
    std::atomic<bool> blocks = false;
    std::promise<void> release;
    std::future<void> released = release.get_future();
  };
  const Shop shop;
  const bool is_separate = GENERATE(true, false);
  ClusterMemberOptions options = shop.Options();
  if (!is_separate) options.configure = [](NodeOptions& node) { node.separate_client_callbacks = false; };
  const auto member = ClusterMember::Open(std::move(options)).value();
  const auto blocker = std::make_shared<Blocker>();
  const absl::Cleanup release = [&] { blocker->release.set_value(); };
  CHECK(Order(member->node()) == 0);
  member->node()->AddPublisher(blocker);
  REQUIRE(testing::WaitUntil([&] { return blocker->blocks.load(); }, kLongWait));
  if (is_separate) {
    CHECK(Order(member->node()) == 1);
    return;
  }
  // Applications of a Node rely on one callback at a time.
  const auto producer = Producer::Create(member->node(), {}).value();
  producer->Send({.topic = "orders", .value = "late"}, [](const auto&) {});
  CHECK_FALSE(producer->Flush(absl::Milliseconds(200)).ok());
}

TEST_CASE("An admin client on an in-process network needs no socket", "[embedding]") {
  const Shop shop;
  const auto wire = ThreadExecutorFactory()->MakeSerial("wire");
  const auto network = InProcessNetwork::Create(wire.get(), SystemClock());
  NodeOptions options = SingleNodeOptions(shop.root / "1", static_cast<uint16_t>(shop.ports[0]));
  options.listeners.back().port = static_cast<uint16_t>(shop.ports[1]);
  options.advertised_listeners.clear();
  options.broker.offsets_topic_partitions = 1;
  const auto node = Node::Create(options, {.network = NewInProcessNodeNetwork(network.get())}).value();
  REQUIRE(node->Start().ok());
  Order(node.get());
  const auto consumer = Consumer::Create(node.get(), {.group_id = "billing"}).value();
  const Positions read = {{{"orders", 0}, Offset(1)}};
  REQUIRE(Await<absl::Status>([&](auto done) { consumer->Commit(read, std::move(done)); }).ok());

  const auto admin_at = [&](const Endpoint& server) {
    return AdminClient::Create({.servers = {server}, .rpc = network->MakeRpcClient()}).value();
  };
  const auto admin = admin_at(options.listeners.front());
  CHECK(admin->ListGroups().value().size() == 1);
  CHECK(admin->DescribeFeatures().status() == absl::OkStatus());
  CHECK(admin->DescribePlacement().status() == absl::OkStatus());
  CHECK(admin->ListTopics().status() == absl::OkStatus());
  CHECK_THAT(admin_at(options.listeners.back())->ListGroups().status().ToString(), Contains("address of a broker"));
}

}  // namespace
}  // namespace quorate::embedding_test
