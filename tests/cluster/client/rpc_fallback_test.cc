// The admin client over an RPC client of the test: what it repeats, for how long, and what it tells meanwhile.
#include <algorithm>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/methods.h"
#include "metadata/image_builder.h"
#include "quorate/admin_client.h"
#include "quorate/owner_client.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorate/transport_adapters.h"
#include "support/catch.h"

namespace quorate::client::rpc_fallback {
namespace {

using Answer = absl::StatusOr<std::string>;

// Answers from a thread of its own, as the script says: (method, number of the call of that method, from 0).
class ScriptedRpc final : public RpcClient {
 public:
  using Script = std::function<Answer(const std::string& method, int number)>;
  // An answer of this kind never comes before the call's deadline.
  static Answer Late() { return absl::CancelledError("late"); }

  explicit ScriptedRpc(Script script) : script_(std::move(script)) {}

  void Call(const Endpoint& server, absl::string_view method, std::string, absl::Duration timeout,
            absl::AnyInvocable<void(Answer) &&> done) override {
    int number = 0;
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      const std::string name(method);
      number = static_cast<int>(std::count(calls_.begin(), calls_.end(), name));
      calls_.push_back(name);
      last_port_ = server.port;
    }
    // Its endpoint is the script's to look at, by last_port().
    Answer answer = script_(std::string(method), number);
    const Instant when = answer == Late() ? SystemClock()->Now() + timeout : SystemClock()->Now();
    if (answer == Late()) answer = MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "no answer in time");
    thread_->PostAt(
        when, [done = std::move(done), answer = std::move(answer)]() mutable { std::move(done)(std::move(answer)); });
  }

  uint16_t last_port() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return last_port_;
  }
  int Calls(const std::string& method) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return static_cast<int>(std::count(calls_.begin(), calls_.end(), method));
  }

 private:
  const Script script_;
  std::mutex mutex_;
  std::vector<std::string> calls_;
  uint16_t last_port_ = 0;
  std::unique_ptr<Executor> thread_ = ThreadExecutorFactory()->MakeSerial("rpc");
};

struct Client {
  explicit Client(ScriptedRpc::Script script) {
    auto owned = std::make_unique<ScriptedRpc>(std::move(script));
    rpc = owned.get();
    AdminClientOptions options;
    options.servers = {{"", "host", 1}};
    options.timeout = absl::Seconds(5);
    options.rpc = std::move(owned);
    admin = *AdminClient::Create(std::move(options));
  }
  ScriptedRpc* rpc = nullptr;
  std::unique_ptr<AdminClient> admin;
};

const ReplicaKey kKey{NodeId(3), DirectoryId(Uuid(5, 1003))};
const Voter kVoter{kKey, {{"CONTROLLER", "host", 9093}}, 0, 1};

absl::Status Refusal(Reason reason, Outcome outcome = Outcome::kNotApplied, int16_t kafka_error = 7) {
  StatusDetail detail;
  detail.reason = reason;
  detail.outcome = outcome;
  detail.kafka_error = kafka_error;
  detail.retry_after = absl::Milliseconds(1);
  return MakeError(detail, "the leader says why");
}

TEST_CASE("A change waits until it is its turn, and is repeated through a change of the leader") {
  for (const absl::Status& passing :
       {Refusal(Reason::kChangePending), Refusal(Reason::kLeaderNotReady), Refusal(Reason::kNoLeader),
        Refusal(Reason::kLeadershipLost, Outcome::kUnknown), Refusal(Reason::kUnreachable, Outcome::kUnknown, 0)}) {
    INFO(passing);
    Client client([&](const std::string&, int number) -> Answer { return number < 2 ? Answer(passing) : Answer(""); });
    const absl::Status added = client.admin->AddController(kVoter, {.timeout = absl::Seconds(5)});
    INFO(added);
    CHECK(added.ok());
    CHECK(client.rpc->Calls(requests::kAddController) == 3);
  }
}

TEST_CASE("Names of topics are asked for in pages") {
  metadata::ImageBuilder builder(MetadataImage::Empty());
  for (uint64_t t = 0; t < 5000; ++t) {
    const std::string name = std::to_string(100'000 + t) + std::string(230, 'n');
    REQUIRE(builder.Replay(metadata::TopicRecord{TopicId(Uuid(7, t)), name}).ok());
  }
  const MetadataImagePtr image = std::move(builder).Build({Offset(1), Epoch(1)}).image;
  requests::ListTopicsCall next{.in_pages = true};
  Client client([&](const std::string&, int number) -> Answer {
    std::string page = requests::EncodeTopicNames(*image, next, number == 0);
    next.after = requests::DecodeTopicNames(page)->continue_after;
    return page;
  });
  const absl::StatusOr<TopicList> topics = client.admin->ListTopics();
  REQUIRE(topics.ok());
  CHECK(topics->stale);
  CHECK(topics->names.size() == 5000);
  CHECK(std::is_sorted(topics->names.begin(), topics->names.end()));
  CHECK(client.rpc->Calls(requests::kListTopics) == 2);
}

TEST_CASE("A refusal that time doesn't change comes at once, with the leader's sentence") {
  for (const Reason reason : {Reason::kVoterExists, Reason::kVoterNotFound, Reason::kVoterRemoved, Reason::kNotCaughtUp,
                              Reason::kUnsupportedVersion, Reason::kUnsafeChange, Reason::kWrongReplica,
                              // The newcomer, not the server: it has Kafka's number.
                              Reason::kUnreachable}) {
    Client client([&](const std::string&, int) -> Answer { return Refusal(reason); });
    const absl::Status refused = client.admin->RemoveController(kKey, {.timeout = absl::Seconds(5)});
    INFO(refused);
    CHECK(ReasonOf(refused) == reason);
    CHECK(absl::StrContains(refused.message(), "the leader says why"));
    CHECK(client.rpc->Calls(requests::kRemoveController) == 1);
  }
}

TEST_CASE("A dry run says what would happen now, and doesn't wait for its turn") {
  Client client([](const std::string&, int) -> Answer { return Refusal(Reason::kChangePending); });
  const absl::Status refused = client.admin->AddController(kVoter, {.timeout = absl::Seconds(5), .dry_run = true});
  CHECK(ReasonOf(refused) == Reason::kChangePending);
  CHECK(client.rpc->Calls(requests::kAddController) == 1);
}

TEST_CASE("Leadership that was moved to nobody in particular isn't moved a second time") {
  const auto lost = [](const std::string&, int number) -> Answer {
    return number == 0 ? Answer(Refusal(Reason::kLeadershipLost, Outcome::kUnknown)) : Answer("");
  };
  Client anybody(lost);
  CHECK(OutcomeOf(anybody.admin->TransferLeadership(std::nullopt, {.timeout = absl::Seconds(5)})) == Outcome::kUnknown);
  CHECK(anybody.rpc->Calls(requests::kTransferLeadership) == 1);
  Client somebody(lost);
  CHECK(somebody.admin->TransferLeadership(NodeId(2), {.timeout = absl::Seconds(5)}).ok());
  CHECK(somebody.rpc->Calls(requests::kTransferLeadership) == 2);
}

TEST_CASE("What a single broker goes by is asked of that broker, and one that is down doesn't hide the others") {
  using Type = ConfigResource::Type;
  metadata::ImageBuilder builder(MetadataImage::Empty());
  for (const int32_t id : {1, 2, 3}) {
    BrokerInfo broker;
    broker.id = NodeId(id);
    broker.epoch = BrokerEpoch(id);
    broker.fenced = id == 3;
    broker.endpoints = {{{"PLAINTEXT", "host", static_cast<uint16_t>(100 + id)}, SecurityProtocol::kPlaintext}};
    REQUIRE(builder.Replay(metadata::RegisterBrokerRecord{broker}).ok());
  }
  const MetadataImagePtr image = std::move(builder).Build({Offset(9), Epoch(1)}).image;
  ScriptedRpc* rpc = nullptr;
  Client client([&](const std::string& method, int) -> Answer {
    if (method == requests::kDescribeCluster) return requests::EncodeCluster(*image, ClusterId(), NodeId(1), false);
    if (rpc->last_port() == 102) return Refusal(Reason::kUnsupportedVersion);
    requests::DescribeConfigsResponse response;
    response.resources.resize(rpc->last_port() == 1 ? 2 : 1);
    for (auto& resource : response.resources) resource.configs.emplace_back().key = std::to_string(rpc->last_port());
    return requests::EncodeConfigs(response);
  });
  rpc = client.rpc;
  const auto all = client.admin->DescribeConfigs({{Type::kBroker, "1"},
                                                  {Type::kTopic, "t"},
                                                  {Type::kBroker, "2"},
                                                  {Type::kBroker, "3"},
                                                  {Type::kBroker, ""},
                                                  {Type::kBroker, "9"}});
  INFO(all.status());
  REQUIRE(all.ok());
  REQUIRE(all->size() == 6);
  CHECK((*all)[0].configs.at(0).key == "101");
  CHECK((*all)[1].configs.at(0).key == "1");  // any node: the one that was given
  CHECK(ReasonOf((*all)[2].status) == Reason::kUnsupportedVersion);
  CHECK(absl::StrContains((*all)[3].status.message(), "broker 3 is out of service"));
  CHECK((*all)[4].configs.at(0).key == "1");
  CHECK(absl::StrContains((*all)[5].status.message(), "no broker '9'"));
}

TEST_CASE("Arguments that make no sense are refused without a call") {
  Client client([](const std::string&, int) -> Answer { return std::string(); });
  CHECK(ReasonOf(client.admin->AddController(kVoter, {.timeout = absl::ZeroDuration()})) == Reason::kInvalidArgument);
  CHECK(ReasonOf(client.admin->RemoveController(kKey, {.timeout = absl::InfiniteDuration()})) ==
        Reason::kInvalidArgument);
  CHECK(ReasonOf(client.admin->TransferLeadership(NodeId(1), {.dry_run = true})) == Reason::kInvalidArgument);
  CHECK(client.rpc->Calls(requests::kAddController) == 0);
}

TEST_CASE("While an addition lasts, the caller is told what the leader works on") {
  QuorumDescription quorum;
  quorum.cluster_id = ClusterId(Uuid(1, 2));
  quorum.voter_change.emplace();
  quorum.voter_change->change.voter = kVoter;
  quorum.voter_change->phase = PendingVoterChange::Phase::kCatchingUp;
  quorum.voter_change->caught_up_to = Offset(10);
  quorum.voter_change->catch_up_target = Offset(90);
  Client client([&](const std::string& method, int) -> Answer {
    return method == requests::kDescribeQuorum ? Answer(requests::EncodeQuorum(quorum)) : ScriptedRpc::Late();
  });
  std::vector<PendingVoterChange> seen;
  const Instant began = SystemClock()->Now();
  const absl::Status late = client.admin->AddController(
      kVoter, {.timeout = absl::Milliseconds(1800),
               .on_progress = [&](const PendingVoterChange& pending) { seen.push_back(pending); }});
  CHECK(ReasonOf(late) == Reason::kDeadlineExceeded);
  CHECK(SystemClock()->Now() - began < absl::Seconds(10));
  REQUIRE_FALSE(seen.empty());
  CHECK(seen.front() == *quorum.voter_change);
}

TEST_CASE("A call starts at the server that responded last") {
  ScriptedRpc* rpc = nullptr;
  uint16_t dead_port = 1;
  auto owned = std::make_unique<ScriptedRpc>([&](const std::string&, int) -> Answer {
    return rpc->last_port() == dead_port ? Answer(Refusal(Reason::kUnreachable, Outcome::kNotApplied, 0)) : Answer("");
  });
  rpc = owned.get();
  const auto admin = *AdminClient::Create({.servers = {{"", "host", 1}, {"", "host", 2}}, .rpc = std::move(owned)});
  for (int i = 0; i < 3; ++i) CHECK(admin->AddController(kVoter, {}).ok());
  CHECK(rpc->Calls(requests::kAddController) == 4);
  dead_port = 2;
  for (int i = 0; i < 3; ++i) CHECK(admin->AddController(kVoter, {}).ok());
  CHECK(rpc->Calls(requests::kAddController) == 8);
}

// A server that names node `owner` as the leader of "jobs", in the leader epoch of the same number.
std::unique_ptr<GrpcListener> ServeOwner(int owner, bool stale) {
  const TopicId topic(Uuid(7, 1));
  const ReplicaList replicas = {NodeId(owner)};
  metadata::ImageBuilder builder(MetadataImage::Empty());
  BrokerInfo broker;
  broker.id = NodeId(owner);
  broker.epoch = BrokerEpoch(1);
  REQUIRE(builder.Replay(metadata::RegisterBrokerRecord{broker}).ok());
  REQUIRE(builder.Replay(metadata::TopicRecord{topic, "jobs"}).ok());
  REQUIRE(
      builder.Replay(metadata::PartitionRecord{{topic, 0}, {replicas, replicas, NodeId(owner), owner, owner}}).ok());
  const MetadataImagePtr image = std::move(builder).Build({Offset(9), Epoch(1)}).image;
  std::unique_ptr<GrpcListener> listener = GrpcListener::Create({.bind = {"", "127.0.0.1", 0}}).value();
  listener->Handle(requests::kDescribeTopics, [image, stale](RpcRequest call, RpcReply reply) {
    std::move(reply)(requests::EncodeTopics(*image, *requests::DecodeDescribeTopics(call.payload), stale));
  });
  listener->Handle(requests::kDescribeCluster, [image, stale](RpcRequest, RpcReply reply) {
    std::move(reply)(requests::EncodeCluster(*image, ClusterId(Uuid(7, 2)), NodeId(1), stale));
  });
  REQUIRE(listener->Start().ok());
  return listener;
}

TEST_CASE("M-80: OwnerClient and AdminClient leave a server that is cut off from the quorum") {
  const auto cut_off = ServeOwner(1, /*stale=*/true);
  const auto current = ServeOwner(2, /*stale=*/false);
  const std::vector<Endpoint> servers = {{"", "127.0.0.1", cut_off->port()}, {"", "127.0.0.1", current->port()}};
  CHECK(OwnerClient::Create({.servers = servers, .topic = "jobs"}).value()->Find("key").node == NodeId(2));
  CHECK(OwnerClient::Create({.servers = {servers[0]}, .topic = "jobs"}).value()->Find("key").node == NodeId(1));

  const auto admin = AdminClient::Create({.servers = servers}).value();
  REQUIRE(admin->DescribeCluster().ok());
  for (int call = 0; call < 2; ++call) CHECK_FALSE(admin->DescribeCluster().value().stale);
}

}  // namespace
}  // namespace quorate::client::rpc_fallback
