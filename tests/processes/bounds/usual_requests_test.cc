// Requests at the edge of normal use work, or say why they don't.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cluster/server/bounds.h"
#include "processes/bounds/capped_node.h"
#include "processes/bounds/request_maker.h"
#include "support/catch.h"
#include "wire/messages/configs.h"
#include "wire/messages/fetch.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/metadata.h"
#include "wire/messages/topics.h"
#include "wire/messages/transactions.h"

namespace quorate::bounds {
namespace {

wire::MetadataRequest AutoCreationOf(const std::string& prefix, int count) {
  wire::MetadataRequest request;
  request.allow_auto_topic_creation = true;
  request.topics.emplace();
  for (int i = 0; i < count; ++i) request.topics->push_back({Uuid(), absl::StrCat(prefix, i)});
  return request;
}

// Asks again while topics are unknown, as clients do. Returns whether all get `error` in the end.
bool AllEndWith(const CappedNode& node, const wire::MetadataRequest& request, wire::ErrorCode error) {
  return testing::WaitUntil(
      [&] {
        const auto topics = node.Ask<wire::MetadataResponse>(request, 12).topics;
        return std::ranges::all_of(topics, [&](const auto& topic) { return topic.error_code == error; });
      },
      absl::Seconds(30));
}

bool Logs(const CappedNode& node, const std::string& text) {
  return testing::WaitUntil([&] { return absl::StrContains(node.log(), text); }, absl::Seconds(10));
}

TEST_CASE("A node with 1 GiB answers requests about 100,000 partitions of as many topics", "[bounds][usual]") {
  constexpr size_t kPartitions = 100'000;
  const CappedNode node;
  wire::FetchRequest fetch;
  wire::OffsetCommitRequest commit;
  commit.group_id = commit.member_id = std::string(50, 'g');
  for (size_t i = 0; i < kPartitions; ++i) {
    const std::string name = absl::StrCat(std::string(55, 't'), i);
    fetch.topics.emplace_back().topic = name;
    fetch.topics.back().partitions.resize(1);
    commit.topics.push_back({name, Uuid(), {{0, 0, -1, ""}}});
  }
  CHECK(node.Ask<wire::FetchResponse>(fetch, 12).responses.size() == kPartitions);
  CHECK(node.Ask<wire::OffsetCommitResponse>(commit, 8).topics.size() == kPartitions);
}

TEST_CASE("A node derives its bounds from its cap, and says why it refuses a request", "[bounds][usual]") {
  if (!kIsCapped) return;
  const CappedNode node;
  const auto client = node.Connect(User::kWithoutRights);
  client->Write(MakeKafkaRequest(wire::ApiOf(wire::ApiKey::kDescribeGroups), 0, Uuid(), {"/Groups", 400'000}).bytes);
  CHECK(client->IsClosed());
  CHECK(Logs(node, "the request is too large at Groups: it needs more than 134217728 bytes of memory"));
}

TEST_CASE("Descriptions of configurations end when the response is full", "[bounds][usual]") {
  if (!kIsCapped) return;
  constexpr char kKey[] = "leader.replication.throttled.replicas";
  const CappedNode node;
  const std::string replicas = std::string(30'000, '0') + ":1";
  wire::CreateTopicsRequest create;
  create.topics.push_back({kName, 1, 1, {}, {{kKey, replicas}}});
  create.timeout_ms = 60'000;
  REQUIRE(node.Ask<wire::CreateTopicsResponse>(create, 7).topics.at(0).error_code == wire::kNone);
  wire::DescribeConfigsRequest describe;
  for (int i = 0; i < 40'000; ++i)
    describe.resources.push_back({2, kName, std::vector<std::string>{kKey, absl::StrCat(i)}});
  const auto results = node.Ask<wire::DescribeConfigsResponse>(describe, 4).results;
  REQUIRE(results.size() == describe.resources.size());
  CHECK(results[1000].configs.at(0).value == replicas);
  CHECK(results.back().error_code == wire::kPolicyViolation);
}

TEST_CASE("ListTransactions refuses a pattern that is longer than Kafka's strings", "[bounds][usual]") {
  const CappedNode node;
  wire::ListTransactionsRequest list;
  list.transactional_id_pattern = std::string(INT16_MAX, 'x');
  CHECK(node.Ask<wire::ListTransactionsResponse>(list, 2).error_code == wire::kNone);
  list.transactional_id_pattern->push_back('x');
  CHECK(node.Ask<wire::ListTransactionsResponse>(list, 2).error_code == wire::kInvalidRegularExpression);
}

TEST_CASE("Consumers fetch without a session while the sessions' memory is used up", "[bounds][usual]") {
  if (!kIsCapped) return;
  const CappedNode node;
  wire::FetchRequest fetch;
  fetch.session_epoch = 0;
  fetch.topics.emplace_back().topic = std::string(30'000, 't');
  for (int i = 0; i < 1000; ++i) fetch.topics[0].partitions.emplace_back().partition = i;
  const int32_t first = node.Ask<wire::FetchResponse>(fetch, 12).session_id;
  CHECK(node.Ask<wire::FetchResponse>(fetch, 12).session_id != 0);
  const auto without = node.Ask<wire::FetchResponse>(fetch, 12);
  CHECK(without.session_id == 0);
  CHECK(without.responses.at(0).partitions.size() == 1000);
  // A session can't grow beyond the budget either. Its client starts over, which frees the session.
  fetch.session_id = first;
  fetch.session_epoch = 1;
  CHECK(node.Ask<wire::FetchResponse>(fetch, 12).error_code == wire::kFetchSessionIdNotFound);
  fetch.session_epoch = 0;
  CHECK(node.Ask<wire::FetchResponse>(fetch, 12).session_id != 0);
}

TEST_CASE("Only a response that its handler limits may exceed the bound of one message", "[bounds][usual]") {
  const uint64_t limit = MemoryBudget::OfProcess().one_message();
  CHECK(kafka::CheckResponseSize({}, limit).ok());
  CHECK_FALSE(kafka::CheckResponseSize({}, limit + 1).ok());
  CHECK(kafka::CheckResponseSize({.limits_own_response = true}, limit + 1).ok());
}

TEST_CASE("Admin requests without a timeout take effect and say so", "[bounds][usual]") {
  const CappedNode node;
  int64_t offset = 0;
  for (const int32_t timeout_ms : {0, -1, 1}) {
    INFO("timeout " << timeout_ms);
    REQUIRE(node.Write("probe"));
    const wire::DeleteRecordsRequest trim{{{"probe", {{0, ++offset}}}}, timeout_ms};
    const auto trimmed = node.Ask<wire::DeleteRecordsResponse>(trim, 2).topics.at(0).partitions.at(0);
    CHECK(trimmed.error_code == wire::kNone);
    CHECK(trimmed.low_watermark == offset);
    if (timeout_ms > 0) continue;
    const wire::CreateTopicsRequest create{{{kName, 1, 1, {}, {}}}, timeout_ms, false};
    CHECK(node.Ask<wire::CreateTopicsResponse>(create, 4).topics.at(0).error_code == wire::kNone);
    const wire::CreatePartitionsRequest grow{{{kName, 2, std::nullopt}}, timeout_ms, false};
    CHECK(node.Ask<wire::CreatePartitionsResponse>(grow, 2).results.at(0).error_code == wire::kNone);
    const wire::DeleteTopicsRequest remove{{}, {kName}, timeout_ms};
    CHECK(node.Ask<wire::DeleteTopicsResponse>(remove, 4).responses.at(0).error_code == wire::kNone);
  }
}

TEST_CASE("Topics are auto-created even if they take more records than one operation may", "[bounds][usual]") {
  const auto [topics, partitions] = GENERATE(std::pair(5001, 1), std::pair(101, 100));
  const CappedNode node(absl::StrCat("num.partitions=", partitions));
  CHECK(AllEndWith(node, AutoCreationOf("t", topics), wire::kNone));
}

TEST_CASE("A failed auto-creation says why", "[bounds][usual]") {
  SECTION("a name collides, or the cluster has enough topics") {
    const CappedNode node("quorate.auto.create.topics.max=3");
    REQUIRE(AllEndWith(node, AutoCreationOf("a.b", 1), wire::kNone));
    CHECK(AllEndWith(node, AutoCreationOf("a_b", 1), wire::kInvalidTopicException));
    CHECK(Logs(node, "event=auto_create_failed topic=a_b0"));
    CHECK(node.Ask<wire::MetadataResponse>(AutoCreationOf("t", 3), 12).topics.at(1).error_code ==
          wire::kPolicyViolation);
    CHECK(Logs(node, "topic=t1 topics=2 cause=\"the cluster has reached quorate.auto.create.topics.max"));
  }
  SECTION("brokers are missing, which may pass") {
    const CappedNode node("default.replication.factor=3");
    CHECK(testing::WaitUntil(
        [&] {
          return AllEndWith(node, AutoCreationOf("t", 2), wire::kUnknownTopicOrPartition) &&
                 absl::StrContains(node.log(), "event=auto_create_failed topic=t0 topics=2");
        },
        absl::Seconds(10)));
  }
}

}  // namespace
}  // namespace quorate::bounds
