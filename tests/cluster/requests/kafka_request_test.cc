// Tests the whole path of a request that travels as Kafka's bytes: from a Kafka handler on node 2, over RPC, to the
// active controller on node 1. The test defines its own requests, and borrows the messages of two Kafka APIs for them.
#include "cluster/requests/kafka_request.h"

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/xoshiro.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/service.h"
#include "cluster/server/ask.h"
#include "cluster/server/handlers/controller_requests.h"
#include "cluster/server/handlers/errors.h"
#include "metadata/image_builder.h"
#include "metadata/record_codec.h"
#include "quorate/kafka_errors.h"
#include "quorate/limits.h"
#include "quorate/storage_adapters.h"
#include "quorate/testing/manual_executor.h"
#include "quorate/transport_adapters.h"
#include "quorum/engine.h"
#include "support/catch.h"
#include "wire/messages/quorum.h"
#include "wire/messages/topics.h"

namespace quorate::requests::kafka_bytes {
namespace {

// ---- The requests ----

// "Set" stores each level as a config of all brokers. It needs one permission, and has a top-level error.
using SetRequest = wire::UpdateFeaturesRequest;
using SetResponse = wire::UpdateFeaturesResponse;
// "Count" needs a permission on each topic, and has errors only for its items.
using CountRequest = wire::CreatePartitionsRequest;
using CountResponse = wire::CreatePartitionsResponse;

const metadata::ConfigResource kAllBrokers{metadata::ConfigResourceType::kBroker, ""};

absl::StatusOr<SetResponse> Set(const SetRequest& request, const controller::ControllerConfig& /*config*/,
                                controller::Draft& draft) {
  SetResponse response;
  for (const auto& update : request.feature_updates) {
    if (update.max_version_level < 0) return MakeKafkaError(kafka_errors::kInvalidRequest, "the level is negative");
    draft.Add(metadata::ConfigRecord{kAllBrokers, update.feature, absl::StrCat(update.max_version_level)});
    response.results.emplace_back().feature = update.feature;
  }
  return response;
}

void AuditSet(const SetRequest& request, const SetResponse& response, AuditLines* lines) {
  if (request.validate_only) return;
  for (const auto& result : response.results) lines->push_back("event=set key=" + LoggedText(result.feature));
}

absl::StatusOr<CountResponse> Count(const CountRequest& request, const controller::ControllerConfig& /*config*/,
                                    controller::Draft& /*draft*/) {
  CountResponse response;
  for (const auto& topic : request.topics) {
    response.results.push_back({topic.name, wire::kNone, absl::StrCat("one of ", request.topics.size())});
  }
  return response;
}

Verdict JudgeCount(const RuleInput& input, const CountRequest& request) {
  return EachItem(request, &CountRequest::topics, &CountResponse::results, [&](const auto& topic) {
    const absl::Status allowed = input.access.Check(AclOperation::kAlter, security::Resource::Topic(topic.name));
    return CountResponse::CreatePartitionsTopicResult{topic.name, kafka::ErrorCodeOf(allowed), std::nullopt};
  });
}

CountResponse RefuseCount(const CountRequest& request, const KafkaError& error) {
  CountResponse response;
  for (const auto& topic : request.topics) response.results.push_back({topic.name, error.code, error.message});
  return response;
}

RequestTable MakeRequests() {
  RequestTable table;
  AddKafkaRequest<SetRequest, SetResponse>(&table, {.version = 1},
                                           {.level = kQuorateVersionMax,
                                            .needs = OnCluster(AclOperation::kAlter),
                                            .decide = &Set,
                                            .audit = &AuditSet,
                                            .repeatable = true});
  AddKafkaRequest<CountRequest, CountResponse>(
      &table, {.version = 1, .refuse = &RefuseCount},
      {.level = kQuorateVersionMax, .needs = &JudgeCount, .decide = &Count, .audit = nullptr});
  return table;
}

// An omitted member of RequestRules would be default-constructed.
static_assert(!std::is_default_constructible_v<Needs<SetRequest>>);
static_assert(!std::is_constructible_v<Needs<SetRequest>, std::nullptr_t>);
static_assert(!std::is_default_constructible_v<ValueFor<SetRequest, int16_t>>);

// ---- Two nodes ----

const ClusterId kCluster(Uuid(1, 2));
const Endpoint kControllerAddress{"CONTROLLER", "node-1", 9093};

struct AdminLines final : LogSink {
  bool Enabled(LogLevel /*level*/) const override { return true; }
  void Write(LogLevel /*level*/, absl::string_view component, absl::string_view line) override {
    if (component == "admin") lines.emplace_back(line);
  }
  std::vector<std::string> lines;
};

struct Port final : RpcServer {
  void Handle(std::string method, RpcHandler handler) override { handlers[std::move(method)] = std::move(handler); }
  std::map<std::string, RpcHandler> handlers;
};

// Holds the calls until the test delivers them.
struct HeldCalls final : RpcClient {
  struct Held {
    RpcRequest request;
    RpcReply reply;
  };
  void Call(const Endpoint& /*to*/, absl::string_view method, std::string payload, absl::Duration timeout,
            RpcReply done) override {
    RpcRequest request;
    request.method = *methods.emplace(method).first;
    request.payload = std::move(payload);
    request.timeout = timeout;
    request.principal = "User:node";
    calls.push_back({std::move(request), std::move(done)});
  }
  std::deque<Held> calls;
  std::set<std::string> methods;  // what RpcRequest::method points to
};

// Node 1 is a quorum of one. Node 2 shares its engine and image, as if it had replicated them at once.
class TwoNodes final : public quorum::CommitSink {
 public:
  struct Node {
    std::shared_ptr<AdminLines> log = std::make_shared<AdminLines>();
    std::shared_ptr<security::Authorizer> authorizer;
    std::unique_ptr<Service> service;
    kafka::ApiTable apis;
  };

  explicit TwoNodes(int16_t level = kQuorateVersionMax) {
    controller::ControllerConfig config;
    config.cluster_id = kCluster;
    config.quorate_version_max = level;
    active_.emplace(NodeId(1), config, absl::ZeroDuration(), &clock_, &random_, NullLogSink());
    QuorumOptions options;
    options.cluster_id = kCluster;
    options.self = {NodeId(1), DirectoryId(Uuid(3, 4))};
    options.initial_voters = {{options.self, {kControllerAddress}, 0, 1}};
    QuorumDependencies dependencies;
    dependencies.log = NewMemoryLogStore(&executor);
    dependencies.election_state = NewMemoryElectionStateStore(&executor);
    dependencies.transport = network_->MakeTransport(kControllerAddress);
    dependencies.clock = &clock_;
    dependencies.random = &random_;
    dependencies.executors = &executors_;
    dependencies.log_sink = NullLogSink();
    engine_ = std::make_unique<quorum::Engine>(options, std::move(dependencies), this);
    active_->Attach(engine_.get());
    Open(NodeId(1), &leader);
    Open(NodeId(2), &follower);
    leader.service->ServeAdmin(&controller_port, /*is_controller_listener=*/true);
    leader.service->ServeAdmin(&broker_port, /*is_controller_listener=*/false);
    REQUIRE(engine_->Start().ok());
    REQUIRE(executor.RunUntilTrue([&] { return image_->quorate_version() == level; }, absl::Seconds(10)));
    leader.service->OnLeadership(leadership_, /*active_here=*/true);
    Leadership seen = leadership_;
    seen.is_self = false;
    seen.endpoint = kControllerAddress;
    follower.service->OnLeadership(seen, /*active_here=*/false);
  }
  ~TwoNodes() override {
    for (Node* node : {&leader, &follower}) node->service->Stop(Reason::kShuttingDown, "the test is over");
    engine_->Close();
    engine_.reset();
    executor.RunUntilIdle();
  }

  template <typename Request>
  kafka::testing::Asked Begin(Node& node, const Request& request, const std::string& user = "alice",
                              int16_t version = 1) {
    CallContext context;
    context.principal = "User:" + user;
    context.client_id = "tool";
    context.client_address = "127.0.0.1:5";
    kafka::testing::Asked asked = kafka::testing::Ask(node.apis, request, version, context);
    executor.RunUntilIdle();
    return asked;
  }
  // Delivers every call at once.
  template <typename Response, typename Request>
  Response Ask(Node& node, const Request& request, const std::string& user = "alice", int16_t version = 1) {
    const kafka::testing::Asked asked = Begin(node, request, user, version);
    while (!rpc.calls.empty()) Complete(TakeCall());
    return asked.Answer<Response>();
  }

  HeldCalls::Held TakeCall() {
    REQUIRE(executor.RunUntilTrue([&] { return !rpc.calls.empty(); }, absl::Seconds(1)));
    HeldCalls::Held call = std::move(rpc.calls.front());
    rpc.calls.pop_front();
    ++forwarded;
    return call;
  }
  absl::StatusOr<std::string> Deliver(const RpcRequest& request) {
    std::optional<absl::StatusOr<std::string>> response;
    controller_port.handlers.at(std::string(request.method))(
        request, [&](absl::StatusOr<std::string> bytes) { response = std::move(bytes); });
    REQUIRE(executor.RunUntilTrue([&] { return response.has_value(); }, absl::Seconds(1)));
    return *response;
  }
  void Complete(HeldCalls::Held call) {
    std::move(call.reply)(Deliver(call.request));
    executor.RunUntilIdle();
  }

  // Returns "none" if the key isn't set.
  [[nodiscard]] std::string Stored(const std::string& key) const {
    const auto found = stored_.find(key);
    return found == stored_.end() ? "none" : found->second;
  }

  void Commit(quorum::CommittedChunk chunk) override {
    metadata::ImageBuilder builder(image_);
    for (const Batch& batch : chunk.batches) {
      if (batch.kind() != BatchKind::kData) continue;
      for (const absl::string_view bytes : batch.Records()) {
        const metadata::Record record = metadata::DecodeRecord(bytes).value();
        CHECK(builder.Replay(record).ok());
        if (const auto* config = std::get_if<metadata::ConfigRecord>(&record)) stored_[config->key] = *config->value;
      }
    }
    image_ = std::move(builder).Build({chunk.end(), chunk.batches.back().epoch()}).image;
    active_->OnCommitted(image_);
    for (const auto& proposal : chunk.proposals) proposal->Complete(Proposed());
    engine_->Applied(chunk.end());
  }
  void LeadershipChanged(const Leadership& leadership) override {
    leadership_ = leadership;
    active_->OnLeadership(leadership, image_);
  }
  void Halted(const absl::Status& cause) override { FAIL_CHECK(cause); }

 private:
  void Open(NodeId self, Node* node) {
    node->authorizer =
        security::Authorizer::Make({.enabled = true, .super_users = {"User:node"}}, &clock_, NullLogSink());
    node->authorizer->SetAcls([this](absl::FunctionRef<void(const AclBinding&)> visit) {
      for (const AclBinding& acl : acls_) visit(acl);
    });
    node->authorizer->SetReady();
    ServiceParts parts;
    parts.self = self;
    parts.cluster_id = kCluster;
    parts.clock = &clock_;
    parts.executor = &executor;
    parts.client = &rpc;
    parts.controller = &*active_;
    parts.table = &requests_;
    parts.waiting_max = 10;
    parts.image = [this] { return image_; };
    parts.leadership = [this] { return leadership_; };
    parts.log_sink = node->log;
    parts.authorizer = node->authorizer;
    node->service = std::make_unique<Service>(std::move(parts));
    node->service->Attach(engine_.get());
    kafka::ServeControllerRequests({kCluster, self, node->service.get(), &clock_}, requests_, &node->apis);
  }

  const RequestTable requests_ = MakeRequests();
  const std::vector<AclBinding> acls_ = {
      {AclResourceType::kCluster, std::string(kAclClusterName), AclPatternType::kLiteral, "User:alice", "*",
       AclOperation::kAlter, AclPermission::kAllow},
      {AclResourceType::kTopic, "a-", AclPatternType::kPrefixed, "User:alice", "*", AclOperation::kAlter,
       AclPermission::kAllow}};
  testing::ManualClock clock_;

 public:
  testing::ManualExecutor executor{&clock_};
  HeldCalls rpc;
  Port controller_port;
  Port broker_port;
  Node leader;
  Node follower;
  int forwarded = 0;

 private:
  testing::ManualExecutorFactory executors_{&executor};
  Xoshiro random_{7};
  std::unique_ptr<InProcessNetwork> network_ = InProcessNetwork::Create(&executor, &clock_);
  MetadataImagePtr image_ = MetadataImage::Empty();
  std::map<std::string, std::string> stored_;
  Leadership leadership_;
  std::optional<ActiveController> active_;
  std::unique_ptr<quorum::Engine> engine_;
};

SetRequest Setting(const std::string& key, int16_t value) {
  SetRequest request;
  request.feature_updates = {{key, value}};
  return request;
}

CountRequest Counting(const std::vector<std::string>& topics) {
  CountRequest request;
  for (const std::string& topic : topics) request.topics.emplace_back().name = topic;
  return request;
}

// ---- Tests ----

TEST_CASE("A Kafka request reaches the active controller from any node, which logs it with the client's identity") {
  TwoNodes nodes;
  const bool via_leader = GENERATE(true, false);
  const auto version = GENERATE(int16_t{0}, int16_t{1});
  TwoNodes::Node& entry = via_leader ? nodes.leader : nodes.follower;
  const auto response = nodes.Ask<SetResponse>(entry, Setting("x", 3), "alice", version);
  CHECK(response.error_code == wire::kNone);
  REQUIRE(response.results.size() == 1);
  CHECK(response.results[0].feature == "x");
  CHECK(nodes.Stored("x") == "3");
  CHECK(nodes.forwarded == (via_leader ? 0 : 1));
  CHECK(nodes.leader.log->lines ==
        std::vector<std::string>{R"(event=set key="x" principal="User:alice" client="tool" address=127.0.0.1:5)"});
  CHECK(nodes.follower.log->lines.empty());
}

TEST_CASE("A change is logged even if its response is lost") {
  TwoNodes nodes;
  const kafka::testing::Asked asked = nodes.Begin(nodes.follower, Setting("x", 3));
  REQUIRE(nodes.Deliver(nodes.TakeCall().request).ok());
  CHECK(nodes.leader.log->lines.size() == 1);
}

TEST_CASE("A change in doubt counts as committed only if its own epoch reaches its end") {
  DoubtedChanges doubted;
  std::vector<int> committed;
  for (const int end : {10, 20}) doubted.Add(Epoch(1), Offset(end), [&committed, end] { committed.push_back(end); });
  doubted.OnCommitted(Epoch(1), Offset(9));
  CHECK(committed.empty());
  doubted.OnCommitted(Epoch(1), Offset(10));
  doubted.OnCommitted(Epoch(2), Offset(11));
  doubted.OnCommitted(Epoch(2), Offset(25));
  CHECK(committed == std::vector{10});
}

TEST_CASE("A Kafka request is offered up to its version, and its RPC method only on controller listeners") {
  TwoNodes nodes;
  for (const kafka::Listeners listener : {kafka::kBrokerListeners, kafka::kControllerListeners}) {
    REQUIRE(nodes.follower.apis.Find(CountRequest::kKey, listener) != nullptr);
    CHECK(nodes.follower.apis.Find(CountRequest::kKey, listener)->newest() == 1);
  }
  CHECK(nodes.controller_port.handlers.contains("/quorate.v1.Kafka/CreatePartitions"));
  CHECK(nodes.broker_port.handlers.empty());
}

TEST_CASE("A Kafka request that fails, only validates or has too many records changes nothing") {
  TwoNodes nodes;
  SetRequest request = Setting("x", 3);
  int expected = 0;
  SECTION("it fails") {
    request.feature_updates.push_back({"y", -1});
    expected = kafka_errors::kInvalidRequest;
  }
  SECTION("it only validates") { request.validate_only = true; }
  SECTION("it has too many records") {
    request.feature_updates.resize(limits::kRecordsPerOperationMax + 1, request.feature_updates[0]);
    expected = kafka_errors::kPolicyViolation;
  }
  const auto response = nodes.Ask<SetResponse>(nodes.follower, request);
  CHECK(response.error_code == expected);
  CHECK(response.error_message.has_value() == (expected != 0));
  CHECK(nodes.Stored("x") == "none");
  CHECK(nodes.follower.log->lines.empty());
}

TEST_CASE("The client's node and the controller both check a Kafka request's permission") {
  TwoNodes nodes;
  CHECK(nodes.Ask<SetResponse>(nodes.follower, Setting("x", 3), "eve").error_code ==
        kafka_errors::kClusterAuthorizationFailed);
  CHECK(nodes.forwarded == 0);
  // The controller judges the client, although the node that forwards is a super user.
  nodes.leader.authorizer->SetAcls([](absl::FunctionRef<void(const AclBinding&)>) {});
  CHECK(nodes.Ask<SetResponse>(nodes.follower, Setting("x", 3)).error_code ==
        kafka_errors::kClusterAuthorizationFailed);
  CHECK(nodes.forwarded == 1);
  CHECK(nodes.Stored("x") == "none");
  CHECK(nodes.follower.log->lines.empty());
}

TEST_CASE("Only the allowed items of a Kafka request reach the controller") {
  TwoNodes nodes;
  const auto response = nodes.Ask<CountResponse>(nodes.follower, Counting({"a-1", "b", "a-2"}));
  REQUIRE(response.results.size() == 3);
  CHECK(response.results[0].error_message == "one of 2");
  CHECK(response.results[1].name == "b");
  CHECK(response.results[1].error_code == kafka_errors::kTopicAuthorizationFailed);
  CHECK(response.results[2].name == "a-2");
  CHECK(response.results[2].error_code == wire::kNone);
}

TEST_CASE("A Kafka request isn't forwarded below its level") {
  TwoNodes nodes(kQuorateVersionMin);
  CHECK(nodes.Ask<SetResponse>(nodes.follower, Setting("x", 3)).error_code == kafka_errors::kUnsupportedVersion);
  const auto counted = nodes.Ask<CountResponse>(nodes.follower, Counting({"a-1"}));
  REQUIRE(counted.results.size() == 1);
  CHECK(counted.results[0].error_code == kafka_errors::kUnsupportedVersion);
  CHECK(absl::StartsWith(counted.results[0].error_message.value_or(""),
                         absl::StrCat("CreatePartitions needs level ", kQuorateVersionMax)));
  CHECK(nodes.forwarded == 0);
}

TEST_CASE("A late copy of a Kafka request doesn't undo a later request") {
  TwoNodes nodes;
  const kafka::testing::Asked first = nodes.Begin(nodes.follower, Setting("x", 1));
  HeldCalls::Held delayed = nodes.TakeCall();
  std::move(delayed.reply)(MakeError(Reason::kUnreachable, Outcome::kUnknown, "the connection broke"));
  nodes.Complete(nodes.TakeCall());
  CHECK(first.Answer<SetResponse>().error_code == wire::kNone);
  CHECK(nodes.Ask<SetResponse>(nodes.follower, Setting("x", 2)).error_code == wire::kNone);

  CHECK(absl::StrContains(nodes.Deliver(delayed.request).status().message(), "overtaken"));
  CHECK(nodes.Stored("x") == "2");
}

TEST_CASE("A Kafka request that isn't repeatable is sent once, and waits no longer than its timeout") {
  TwoNodes nodes;
  CountRequest request = Counting({"a-1"});
  request.timeout_ms = 700;
  const kafka::testing::Asked asked = nodes.Begin(nodes.follower, request);
  HeldCalls::Held call = nodes.TakeCall();
  CHECK(call.request.timeout == absl::Milliseconds(700));
  std::move(call.reply)(MakeError(Reason::kUnreachable, Outcome::kUnknown, "the connection broke"));
  nodes.executor.RunFor(absl::Seconds(1));
  CHECK(nodes.rpc.calls.empty());
  CHECK(asked.Answer<CountResponse>().results.at(0).error_code != wire::kNone);
}

TEST_CASE("Nodes exchange Kafka's bytes, and refuse another version and unknown fields") {
  const RequestTable table = MakeRequests();
  const Codec& codec = *table.Find(TagOf<SetRequest>())->codec;
  const SetRequest request = Setting("x", 3);
  wire::Writer body;
  wire::Encode(request, 1, &body);
  const std::string bytes = codec.Encode(&request);
  REQUIRE(bytes == std::string("\0\x39\0\x01", 4) + wire::Join(body.Finish()));

  bool forwarded = true;
  CHECK(codec.Decode(bytes, &forwarded).ok());
  CHECK_FALSE(forwarded);
  std::string marked = bytes;
  MarkForwarded(&marked);
  CHECK(codec.Decode(marked, &forwarded).ok());
  CHECK(forwarded);

  std::string other_version = bytes;
  other_version[3] = 0;
  const std::string cut = bytes.substr(0, bytes.size() - 1);  // without the number of tagged fields
  for (const std::string& bad : {other_version, cut, cut + "\x01\x09\x01z", bytes + "z", std::string()}) {
    CHECK(ReasonOf(codec.Decode(bad, &forwarded).status()) == Reason::kInvalidArgument);
  }
  CHECK(OutcomeOf(codec.DecodeResponse("").status()) == Outcome::kUnknown);
}

}  // namespace
}  // namespace quorate::requests::kafka_bytes
