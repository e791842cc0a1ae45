// Tests AdminClient against a scripted server that isn't quorate. The server offers only Kafka's own APIs, and responds
// with paginated results and transient errors.
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <future>
#include <latch>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cluster/client/cluster_client.h"
#include "cluster/client/server_connections.h"
#include "cluster/server/test_port.h"
#include "quorate/admin_client.h"
#include "quorate/blocking.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "wire/messages/cluster.h"
#include "wire/messages/configs.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/groups.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/metadata.h"
#include "wire/messages/quorum.h"
#include "wire/messages/topics.h"
#include "wire/messages/transactions.h"

namespace quorate::client::admin_protocol {
namespace {

class ScriptedBroker {
 public:
  // Registers `respond` as the handler of this request type. `respond` takes a request and returns the response.
  template <typename Request, typename Response, typename Respond>
  void Serve(Respond respond) {
    table_.Serve<Request>({.needs = kafka::kAnyone, .listeners = kafka::kAllListeners},
                          [respond](const kafka::Call&, const Request& request, kafka::Reply<Response> reply) {
                            std::move(reply)(respond(request));
                          });
  }
  kafka::ApiTable& table() { return table_; }
  net::IoThreads& threads() { return *port_->threads; }
  [[nodiscard]] Endpoint endpoint() const { return {"", "127.0.0.1", port_->port()}; }

  std::unique_ptr<AdminClient> Start(absl::Duration timeout = absl::Seconds(60),
                                     kafka::Listeners kind = kafka::kBrokerListeners) {
    table_.Serve<wire::MetadataRequest>(
        {.needs = kafka::kAnyone},
        [this](const kafka::Call&, const wire::MetadataRequest&, kafka::Reply<wire::MetadataResponse> reply) {
          wire::MetadataResponse response;
          response.brokers.push_back({1, "127.0.0.1", port_number_, std::nullopt});
          if (second_port > 0) {
            response.brokers.push_back({2, "127.0.0.1", second_port, std::nullopt});
            response.topics.emplace_back().partitions.emplace_back().leader_id = 1;
          }
          if (leads_mail) {
            response.topics.emplace_back().name = "mail";
            response.topics.back().partitions.emplace_back().leader_id = 1;
          }
          if (leader_epoch >= 0) response.topics.emplace_back().partitions.emplace_back().leader_epoch = leader_epoch;
          std::move(reply)(std::move(response));
        });
    port_ = std::make_unique<kafka::testing::TestPort>(std::move(table_), kafka::ServerOptions(), kind);
    port_number_ = port_->port();
    return *AdminClient::Create({.servers = {{"", "127.0.0.1", port_->port()}}, .timeout = timeout});
  }

  // If this is 0 or more, the Metadata response lists a partition with this leader epoch.
  std::atomic<int32_t> leader_epoch = -1;
  // If this is set, the Metadata response also lists broker 2 on this port, and one partition whose leader is broker 1.
  std::atomic<int32_t> second_port = 0;
  // If this is set, the Metadata response lists this broker as the leader of partition 0 of "mail".
  std::atomic<bool> leads_mail = false;

 private:
  kafka::ApiTable table_;
  std::atomic<int32_t> port_number_ = 0;
  std::unique_ptr<kafka::testing::TestPort> port_;
};

TEST_CASE("ListGroups waits for a loading coordinator, and returns 110,000 groups", "[client]") {
  std::atomic<int> requests = 0;
  ScriptedBroker broker;
  broker.Serve<wire::ListGroupsRequest, wire::ListGroupsResponse>([&](const wire::ListGroupsRequest&) {
    wire::ListGroupsResponse response;
    if (++requests <= 2) {
      response.error_code = wire::kCoordinatorLoadInProgress;
      return response;
    }
    for (int i = 0; i < 110'000; ++i) response.groups.push_back({absl::StrCat("g", i), "", "Empty", "classic"});
    return response;
  });
  const auto groups = broker.Start()->ListGroups();
  INFO(groups.status());
  REQUIRE(groups.ok());
  CHECK(groups->size() == 110'000);
  CHECK(groups->back().group == "g99999");
  CHECK(requests == 3);
}

TEST_CASE("If a coordinator is still loading at the timeout, the error names its broker", "[client]") {
  ScriptedBroker broker;
  broker.Serve<wire::ListGroupsRequest, wire::ListGroupsResponse>([](const wire::ListGroupsRequest&) {
    wire::ListGroupsResponse response;
    response.error_code = wire::kCoordinatorLoadInProgress;
    return response;
  });
  const absl::Status status = broker.Start(absl::Seconds(2))->ListGroups().status();
  INFO(status);
  CHECK(KafkaErrorOf(status) == wire::kCoordinatorLoadInProgress);
  CHECK(absl::StrContains(status.message(), "broker 1 doesn't list its groups"));
}

TEST_CASE("DescribeTopics combines Apache Kafka's paginated responses with the topic's configuration", "[client]") {
  using Page = wire::DescribeTopicPartitionsResponse;
  ScriptedBroker broker;
  broker.Serve<wire::DescribeTopicPartitionsRequest, Page>([](const wire::DescribeTopicPartitionsRequest& request) {
    Page page;
    if (!request.cursor.has_value()) {
      page.topics.push_back({wire::kUnknownTopicOrPartition, "gone", Uuid(), false, {}});
      page.next_cursor = Page::Cursor{"mail", 1};
    }
    const int32_t index = request.cursor.has_value() ? request.cursor->partition_index : 0;
    const Page::Partition partition{wire::kNone, index, index == 0 ? 1 : -1, 4, {1, 2}, {1}, {{2}}, {}, {}};
    page.topics.push_back({wire::kNone, "mail", Uuid(3, 4), false, {partition}});
    return page;
  });
  broker.Serve<wire::DescribeConfigsRequest, wire::DescribeConfigsResponse>([](const wire::DescribeConfigsRequest&) {
    wire::DescribeConfigsResponse response;
    response.results.push_back({wire::kNone, std::nullopt, 2, "mail", {}});
    response.results[0].configs = {{"retention.ms", "5", false, 1, false, {}, 0, {}},
                                   {"segment.ms", "7", false, 5, false, {}, 0, {}}};
    return response;
  });
  const auto topics = broker.Start()->DescribeTopics({{"mail", "gone"}});
  INFO(topics.status());
  REQUIRE(topics.ok());
  REQUIRE(topics->size() == 2);
  const TopicDescription& mail = topics->front();
  CHECK(mail.topic_id == Uuid(3, 4));
  CHECK(mail.replication_factor == 2);
  REQUIRE(mail.partitions.size() == 2);
  CHECK(mail.partitions[0].leader == NodeId(1));
  CHECK(mail.partitions[1].leader == kNoNode);
  CHECK(mail.partitions[1].elr == std::vector<NodeId>{NodeId(2)});
  CHECK(mail.configs == std::map<std::string, std::string>{{"retention.ms", "5"}});
  CHECK(KafkaErrorOf(topics->back().status) == wire::kUnknownTopicOrPartition);
}

TEST_CASE("With Apache Kafka, an empty topic name doesn't fail the request's other topics", "[client]") {
  using Page = wire::DescribeTopicPartitionsResponse;
  ScriptedBroker broker;
  broker.Serve<wire::DescribeTopicPartitionsRequest, Page>([](const wire::DescribeTopicPartitionsRequest& request) {
    const wire::ErrorCode error = request.topics.size() == 1 ? wire::kNone : wire::kUnknownServerError;
    Page page;
    for (const auto& topic : request.topics) page.topics.push_back({error, topic.name, Uuid(), false, {}});
    return page;
  });
  const auto topics = broker.Start()->DescribeTopics(std::vector<std::string>{"mail", ""});
  REQUIRE(topics.ok());
  REQUIRE(topics->size() == 2);
  CHECK(topics->front().status.ok());
  CHECK(KafkaErrorOf(topics->back().status) == wire::kUnknownTopicOrPartition);
}

TEST_CASE("A change is retried only if the response header says that the first attempt had no effect", "[client]") {
  const Outcome outcome = GENERATE(Outcome::kNotApplied, Outcome::kUnknown);
  std::atomic<int> requests = 0;
  ScriptedBroker broker;
  broker.table().Serve<wire::DeleteTopicsRequest>(
      {.needs = kafka::kAnyone},
      [&](const kafka::Call&, const wire::DeleteTopicsRequest&, kafka::Reply<wire::DeleteTopicsResponse> reply) {
        wire::DeleteTopicsResponse response;
        response.responses.push_back({"mail", Uuid(), wire::kNone, std::nullopt});
        std::move(reply)(response,
                         ++requests == 1 ? MakeError(Reason::kLeadershipLost, outcome, "deposed") : absl::OkStatus());
      });
  const auto deleted = broker.Start()->DeleteTopics({"mail"});
  CHECK(deleted.ok() == (outcome == Outcome::kNotApplied));
  CHECK(requests == (deleted.ok() ? 2 : 1));
  if (!deleted.ok()) CHECK(ReasonOf(deleted.status()) == Reason::kLeadershipLost);
}

TEST_CASE("A call that needs a broker fails at once at a controller's port", "[client]") {
  ScriptedBroker broker;
  const absl::Status status = broker.Start(absl::Hours(1), kafka::kControllerListeners)->ListGroups().status();
  CHECK(absl::StrContains(status.message(), "this is a controller's port"));
}

// A port whose process is frozen: the kernel accepts connections, and nothing reads from them.
class SilentPort {
 public:
  SilentPort() {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address);
    REQUIRE(::bind(fd_, reinterpret_cast<sockaddr*>(&address), size) == 0);
    REQUIRE(::listen(fd_, 16) == 0);
    REQUIRE(::getsockname(fd_, reinterpret_cast<sockaddr*>(&address), &size) == 0);
    endpoint = {"", "127.0.0.1", ntohs(address.sin_port)};
  }
  SilentPort(const SilentPort&) = delete;
  SilentPort& operator=(const SilentPort&) = delete;
  ~SilentPort() { ::close(fd_); }

  Endpoint endpoint;

 private:
  const int fd_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
};

TEST_CASE("Frozen bootstrap servers don't use up a call's time", "[client]") {
  const SilentPort one, two;
  ScriptedBroker broker;
  broker.Start();
  // A client that waited for both a Kafka handshake and an RPC would lose six seconds on each frozen server.
  // The two frozen servers would then use up the whole timeout.
  const auto admin =
      *AdminClient::Create({.servers = {one.endpoint, two.endpoint, broker.endpoint()}, .timeout = absl::Seconds(12)});
  CHECK(admin->ListTopics().status() == absl::OkStatus());
}

TEST_CASE("ListGroups succeeds despite a frozen broker, if that broker isn't a coordinator", "[client]") {
  const SilentPort frozen;
  ScriptedBroker broker;
  broker.second_port = frozen.endpoint.port;
  broker.Serve<wire::ListGroupsRequest, wire::ListGroupsResponse>([](const wire::ListGroupsRequest&) {
    wire::ListGroupsResponse response;
    response.groups.push_back({"g", "", "Empty", "classic"});
    return response;
  });
  CHECK(broker.Start()->ListGroups().value_or(std::vector<GroupListing>()).size() == 1);
}

// The call changes the configs of brokers 3 and 1, but only broker 1 is running. Broker 1 must get only its own change.
TEST_CASE("With Apache Kafka, a config change for a stopped broker fails without affecting other changes", "[client]") {
  std::atomic<int> requests = 0;
  ScriptedBroker broker;
  broker.Serve<wire::IncrementalAlterConfigsRequest, wire::IncrementalAlterConfigsResponse>(
      [&](const wire::IncrementalAlterConfigsRequest&) {
        ++requests;
        wire::IncrementalAlterConfigsResponse response;
        response.responses.push_back({wire::kNone, std::nullopt, 4, "1"});
        return response;
      });
  const auto results = broker.Start()->AlterConfigs(
      {{{ConfigResource::Type::kBroker, "3"}, {{"a"}}}, {{ConfigResource::Type::kBroker, "1"}, {{"a"}}}}, false);
  REQUIRE(results.status() == absl::OkStatus());
  CHECK(KafkaErrorOf(results->at(0).status) == wire::kBrokerNotAvailable);
  CHECK(results->at(1).status == absl::OkStatus());
  CHECK(requests == 1);
}

TEST_CASE("With Apache Kafka, the topics' config changes share a request even if a broker changes too", "[client]") {
  std::atomic<int> requests = 0;
  ScriptedBroker broker;
  broker.Serve<wire::IncrementalAlterConfigsRequest, wire::IncrementalAlterConfigsResponse>(
      [&](const wire::IncrementalAlterConfigsRequest& request) {
        ++requests;
        wire::IncrementalAlterConfigsResponse response;
        for (const auto& resource : request.resources) {
          const wire::ErrorCode error = resource.resource_name == "gone" ? wire::kUnknownTopicOrPartition : wire::kNone;
          response.responses.push_back({error, std::nullopt, resource.resource_type, resource.resource_name});
        }
        return response;
      });
  const auto results = broker.Start()->AlterConfigs({{{ConfigResource::Type::kTopic, "mail"}, {{"a"}}},
                                                     {{ConfigResource::Type::kBroker, "1"}, {{"a"}}},
                                                     {{ConfigResource::Type::kTopic, "gone"}, {{"a"}}}},
                                                    false);
  REQUIRE(results.status() == absl::OkStatus());
  CHECK(results->at(0).status == absl::OkStatus());
  CHECK(results->at(1).status == absl::OkStatus());
  CHECK(KafkaErrorOf(results->at(2).status) == wire::kUnknownTopicOrPartition);
  CHECK(requests == 2);
}

TEST_CASE("Through Apache Kafka's controller port, DescribeConfigs finds a controller by its node id", "[client]") {
  std::atomic<int32_t> port = 0;
  ScriptedBroker controller;
  controller.Serve<wire::DescribeClusterRequest, wire::DescribeClusterResponse>(
      [&](const wire::DescribeClusterRequest&) {
        wire::DescribeClusterResponse response;
        response.cluster_id = "p8fFEbKGQ22B6M_Da_vCBw";
        response.brokers.push_back({2, "127.0.0.1", port, std::nullopt, false});
        return response;
      });
  controller.Serve<wire::DescribeConfigsRequest, wire::DescribeConfigsResponse>(
      [](const wire::DescribeConfigsRequest&) {
        wire::DescribeConfigsResponse response;
        response.results.push_back({wire::kNone, std::nullopt, 4, "2", {}});
        return response;
      });
  const auto admin = controller.Start(absl::Seconds(60), kafka::kControllerListeners);
  port = controller.endpoint().port;
  const auto results =
      admin->DescribeConfigs({{ConfigResource::Type::kBroker, "2"}, {ConfigResource::Type::kBroker, "7"}});
  REQUIRE(results.status() == absl::OkStatus());
  CHECK(results->at(0).status == absl::OkStatus());
  CHECK(results->at(1).status.message() == "there is no broker '7'");
}

TEST_CASE("ListGroups starts over if a coordinator moves while the client queries the brokers", "[client]") {
  ScriptedBroker broker;
  broker.leader_epoch = 0;
  broker.Serve<wire::ListGroupsRequest, wire::ListGroupsResponse>([&](const wire::ListGroupsRequest&) {
    wire::ListGroupsResponse response;
    if (broker.leader_epoch.exchange(1) == 1) response.groups.push_back({"moved", "", "Empty", "classic"});
    return response;
  });
  CHECK(broker.Start()->ListGroups().value_or(std::vector<GroupListing>()).size() == 1);
}

TEST_CASE("A repeated deletion of all records spares the records that arrived after the first attempt", "[client]") {
  const wire::ErrorCode error = GENERATE(wire::kNotLeaderOrFollower, wire::kKafkaStorageError);
  // A new leader's high watermark may lag at first.
  const bool lags = GENERATE(false, true);
  std::atomic<int64_t> high_watermark = 5;
  std::atomic<int> deletions = 0;
  ScriptedBroker broker;
  broker.leads_mail = true;
  broker.Serve<wire::ListOffsetsRequest, wire::ListOffsetsResponse>([&](const wire::ListOffsetsRequest&) {
    const bool is_behind = high_watermark < 5;
    if (is_behind) high_watermark = 9;
    wire::ListOffsetsResponse response;
    response.topics.push_back({"mail", {{0, is_behind ? wire::kOffsetNotAvailable : wire::kNone, -1, high_watermark}}});
    return response;
  });
  broker.Serve<wire::DeleteRecordsRequest, wire::DeleteRecordsResponse>([&](const wire::DeleteRecordsRequest& request) {
    const int64_t offset = request.topics.at(0).partitions.at(0).offset;
    wire::DeleteRecordsResponse response;
    response.topics.push_back({"mail", {{0, offset == -1 ? high_watermark.load() : offset, wire::kNone}}});
    if (offset > high_watermark) response.topics[0].partitions[0].error_code = wire::kOffsetOutOfRange;
    if (++deletions == 1) {
      response.topics[0].partitions[0].error_code = error;
      high_watermark = lags ? 3 : 9;
    }
    return response;
  });
  const auto results = broker.Start()->DeleteRecords({{{"mail", 0}, -1}});
  REQUIRE(results.status() == absl::OkStatus());
  CHECK(results->at(0).status == absl::OkStatus());
  CHECK(results->at(0).offset == 5);
}

TEST_CASE("An abort is repeated only while the same transaction is open", "[client]") {
  const wire::ErrorCode error =
      GENERATE(wire::kNotLeaderOrFollower, wire::kKafkaStorageError, wire::kNotEnoughReplicasAfterAppend);
  const int64_t given_start = GENERATE(4, -1);
  const int64_t later_start = GENERATE(4, 8, -1);
  const bool may_read = GENERATE(true, false);
  CAPTURE(error, given_start, later_start, may_read);
  std::atomic<int> markers = 0;
  ScriptedBroker broker;
  broker.leads_mail = true;
  broker.Serve<wire::DescribeProducersRequest, wire::DescribeProducersResponse>([&](const auto&) {
    wire::DescribeProducersResponse response;
    response.topics.push_back({"mail", {{0, may_read ? wire::kNone : wire::kTopicAuthorizationFailed, {}, {}}}});
    response.topics[0].partitions[0].active_producers = {
        {.producer_id = 6, .current_txn_start_offset = 2},
        {.producer_id = 7, .current_txn_start_offset = markers == 0 ? 4 : later_start}};
    return response;
  });
  broker.Serve<wire::WriteTxnMarkersRequest, wire::WriteTxnMarkersResponse>([&](const auto&) {
    wire::WriteTxnMarkersResponse response;
    response.markers.push_back({7, {{"mail", {{0, ++markers == 1 ? error : wire::kNone}}}}});
    return response;
  });
  const absl::Status status = broker.Start()->AbortTransaction(
      {"mail", 0}, {.producer_id = 7, .producer_epoch = 0, .transaction_start = given_start});
  INFO(status);
  const bool repeats = may_read && later_start == 4;
  CHECK(markers == (repeats ? 2 : 1));
  CHECK(status.ok() == repeats);
  if (!repeats) CHECK(OutcomeOf(status) == Outcome::kUnknown);
}

TEST_CASE("A change's outcome stays unknown if a later attempt is refused", "[client]") {
  const Outcome first = GENERATE(Outcome::kNotApplied, Outcome::kUnknown);
  // The client retries the first of these errors until the timeout, and returns the second at once.
  const Reason later = GENERATE(Reason::kNoLeader, Reason::kInvalidArgument);
  const bool validate_only = GENERATE(false, true);
  std::atomic<int> requests = 0;
  ScriptedBroker broker;
  broker.table().Serve<wire::UpdateFeaturesRequest>(
      {.needs = kafka::kAnyone, .listeners = kafka::kAllListeners},
      [&](const kafka::Call&, const wire::UpdateFeaturesRequest&, kafka::Reply<wire::UpdateFeaturesResponse> reply) {
        std::move(reply)(wire::UpdateFeaturesResponse(), ++requests == 1
                                                             ? MakeError(Reason::kLeadershipLost, first, "deposed")
                                                             : MakeError(later, Outcome::kNotApplied, "refused"));
      });
  const absl::Status status = broker.Start(absl::Seconds(2))->UpdateFeatures({{"a", 1}}, validate_only);
  INFO(status);
  CHECK(ReasonOf(status) == later);
  CHECK(OutcomeOf(status) == (validate_only ? Outcome::kNotApplied : first));
}

TEST_CASE("A group's outcome stays unknown if its coordinator resigned during the deletion", "[client]") {
  std::atomic<int> requests = 0;
  ScriptedBroker broker;
  std::atomic<int32_t> port = 0;
  broker.Serve<wire::FindCoordinatorRequest, wire::FindCoordinatorResponse>([&](const auto& request) {
    wire::FindCoordinatorResponse response;
    for (const std::string& key : request.coordinator_keys) {
      response.coordinators.push_back({key, 1, "127.0.0.1", port, wire::kNone, std::nullopt});
    }
    return response;
  });
  broker.Serve<wire::DeleteGroupsRequest, wire::DeleteGroupsResponse>([&](const auto&) {
    const bool is_first = ++requests == 1;
    wire::DeleteGroupsResponse response;
    response.results = {{"deleted", is_first ? wire::kNotCoordinator : wire::kGroupIdNotFound, std::nullopt},
                        {"missing", is_first ? wire::kCoordinatorLoadInProgress : wire::kGroupIdNotFound, {}}};
    return response;
  });
  const auto admin = broker.Start();
  port = broker.endpoint().port;
  const auto results = admin->DeleteGroups({"deleted", "missing"});
  REQUIRE(results.status() == absl::OkStatus());
  CHECK(KafkaErrorOf(results->at(0).status) == wire::kGroupIdNotFound);
  CHECK(OutcomeOf(results->at(0).status) == Outcome::kUnknown);
  CHECK(OutcomeOf(results->at(1).status) == Outcome::kNotApplied);
}

// Blocks a server's threads for as long as this object exists. The server's connections stay open.
class Freeze {
 public:
  explicit Freeze(net::IoThreads& threads) {
    const auto blocked = std::make_shared<std::latch>(threads.size());
    const std::shared_future<void> thawed = thaw_.get_future().share();
    for (size_t i = 0; i < threads.size(); ++i) {
      threads.Next()->Post([blocked, thawed] {
        blocked->count_down();
        thawed.wait();
      });
    }
    blocked->wait();
  }
  ~Freeze() { thaw_.set_value(); }

 private:
  std::promise<void> thaw_;
};

TEST_CASE("A call moves on if the server that responded last has frozen", "[client]") {
  ScriptedBroker first, second;
  for (ScriptedBroker* broker : {&first, &second}) {
    broker->Serve<wire::DeleteTopicsRequest, wire::DeleteTopicsResponse>([](const auto&) {
      wire::DeleteTopicsResponse response;
      response.responses.push_back({"mail", Uuid(), wire::kNone, std::nullopt});
      return response;
    });
    broker->Start();
  }
  const auto admin =
      *AdminClient::Create({.servers = {first.endpoint(), second.endpoint()}, .timeout = absl::Seconds(12)});
  REQUIRE(admin->ListTopics().status() == absl::OkStatus());
  const Freeze freeze(first.threads());
  SECTION("A busy client repeats a read at the next server") {
    CHECK(admin->ListTopics().status() == absl::OkStatus());
  }
  SECTION("A client that has been idle doesn't send a change to the frozen server") {
    Await<bool>([&](auto done) {
      second.threads().Next()->PostAt(SystemClock()->Now() + absl::Milliseconds(200), [done] { done(true); });
    });
    CHECK(admin->DeleteTopics({"mail"}).status() == absl::OkStatus());
  }
}

TEST_CASE("A change ends as unknown, and isn't repeated, if its server freezes", "[client]") {
  ScriptedBroker first, second;
  first.Start();
  second.Start();
  ClusterClient cluster({.servers = {first.endpoint(), second.endpoint()}, .timeout = absl::Seconds(30)});
  int attempts = 0;
  const absl::Status status =
      cluster.Retry(Route::Controller(), Effect::kIdempotent, cluster.NewDeadline(), [&](const Server& server) {
        ++attempts;
        const Freeze freeze((server.endpoint.port == first.endpoint().port ? first : second).threads());
        return cluster.FetchBrokers(server).status();
      });
  CHECK(ReasonOf(status) == Reason::kUnreachable);
  CHECK(OutcomeOf(status) == Outcome::kUnknown);
  CHECK(attempts == 1);
}

TEST_CASE("A call of an admin.proto method gives up on a frozen server before its deadline", "[client]") {
  const SilentPort frozen;
  ServerConnections connections(nullptr, absl::Hours(1), {});
  const Server server{.endpoint = frozen.endpoint,
                      .deadline = SystemClock()->Now() + absl::Seconds(30),
                      .patience = absl::Milliseconds(100),
                      .has_quorate_admin = true};
  const absl::Status status = connections.CallMethod(server, "/quorate.v1.Admin/DescribeQuorum", "").status();
  CHECK(ReasonOf(status) == Reason::kUnreachable);
  CHECK(OutcomeOf(status) == Outcome::kNotApplied);
}

TEST_CASE("A slow read isn't repeated while its server is alive", "[client]") {
  std::atomic<int> requests = 0;
  ScriptedBroker broker;
  broker.table().Serve<wire::UpdateFeaturesRequest>(
      {.needs = kafka::kAnyone},
      [&](const kafka::Call&, const wire::UpdateFeaturesRequest&, kafka::Reply<wire::UpdateFeaturesResponse> reply) {
        ++requests;
        broker.threads().Next()->PostAt(SystemClock()->Now() + absl::Seconds(3), [reply = std::move(reply)]() mutable {
          std::move(reply)(wire::UpdateFeaturesResponse());
        });
      });
  broker.Start();
  const auto admin = *AdminClient::Create({.servers = {broker.endpoint(), broker.endpoint()}});
  CHECK(admin->UpdateFeatures({{"a", 1}}, /*validate_only=*/true) == absl::OkStatus());
  CHECK(requests == 1);
}

TEST_CASE("A topic's outcome stays unknown if the controller resigned during the deletion", "[client]") {
  const bool resigns = GENERATE(false, true);
  std::atomic<int> requests = 0;
  ScriptedBroker broker;
  broker.table().Serve<wire::DeleteTopicsRequest>(
      {.needs = kafka::kAnyone},
      [&](const kafka::Call&, const wire::DeleteTopicsRequest&, kafka::Reply<wire::DeleteTopicsResponse> reply) {
        const bool is_first = ++requests == 1;
        const wire::ErrorCode error = is_first ? wire::kNotController : wire::kUnknownTopicOrPartition;
        wire::DeleteTopicsResponse response;
        response.responses.push_back({"mail", Uuid(), error, std::nullopt});
        std::move(reply)(response, is_first && !resigns
                                       ? MakeError(Reason::kLeadershipLost, Outcome::kNotApplied, "deposed")
                                       : absl::OkStatus());
      });
  const auto results = broker.Start()->DeleteTopics({"mail"});
  REQUIRE(results.status() == absl::OkStatus());
  CHECK(KafkaErrorOf(results->at(0).status) == wire::kUnknownTopicOrPartition);
  CHECK(OutcomeOf(results->at(0).status) == (resigns ? Outcome::kUnknown : Outcome::kNotApplied));
}

}  // namespace
}  // namespace quorate::client::admin_protocol
