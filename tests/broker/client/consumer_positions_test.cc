// Tests how far a Poll goes, and which of its records a consumer commits.
#include <map>
#include <memory>
#include <stdexcept>
#include <string>

#include "broker/client/group_cluster.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

TEST_CASE("Polls return max_poll_records at most, and every record once and in order", "[positions]") {
  constexpr int kRecords = 1300;
  GroupCluster cluster(1, 3);
  for (const int32_t partition : {0, 1, 2}) cluster.Fill(partition, kRecords);
  ConsumerOptions options;
  CHECK(options.max_poll_records == 500);
  options.max_poll_records = GENERATE(size_t{7}, size_t{500}, size_t{kRecords}, size_t{2000});
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1, options);
  REQUIRE(consumer->Assign({{"orders", 0}, {"orders", 1}, {"orders", 2}}, ReadFrom::Beginning()).ok());
  std::map<int32_t, int> next;
  for (size_t left = size_t{3} * kRecords; left > 0;) {
    size_t count = 0;
    for (const auto& [partition, fetched] : cluster.PollRecords(*consumer)) {
      int& expected = next[partition.partition];
      for (const ConsumerRecord& record : fetched.records) REQUIRE(record.value == std::to_string(expected++));
      CHECK(fetched.next == Offset(expected));
      CHECK(consumer->Position(partition) == fetched.next);
      count += fetched.records.size();
    }
    REQUIRE(count <= options.max_poll_records);
    left -= count;
  }
  CHECK(ReasonOf(Consumer::Create(cluster.At(1).node.get(), {.max_poll_records = 0}).status()) ==
        Reason::kInvalidArgument);
}

TEST_CASE("Commits, Pause and Seek take effect where max_poll_records has cut a response", "[positions]") {
  GroupCluster cluster(1, 1);
  cluster.Fill(0, 2000);
  std::unique_ptr<Consumer> consumer = cluster.Subscribe(1, {.commit_last_poll = true});
  const Consumer::Polled first = cluster.PollRecords(*consumer);
  REQUIRE(first.at(0).second.next == Offset(500));
  REQUIRE(consumer->Pause({{"orders", 0}}).ok());
  cluster.executor().RunFor(ConsumerOptions().auto_commit_interval);
  CHECK(consumer->Poll(absl::ZeroDuration()).value().empty());
  CHECK(cluster.Committed(1, 0) == 500);
  REQUIRE(consumer->Resume({{"orders", 0}}).ok());
  CHECK(cluster.PollRecords(*consumer).at(0).second.records.at(0).value == "500");
  REQUIRE(consumer->Seek({"orders", 0}, ReadFrom::At(Offset(10))).ok());
  CHECK(cluster.PollRecords(*consumer).at(0).second.records.at(0).value == "10");
  consumer.reset();
  CHECK(cluster.Committed(1, 0) == 510);
  CHECK(first.at(0).second.records.back().value == "499");  // the result owns its bytes
}

TEST_CASE("A partition with a backlog doesn't starve the others", "[positions]") {
  GroupCluster cluster(1, 2);
  for (int batch = 0; batch < 20; ++batch) cluster.Fill(0, 10);
  cluster.Fill(1, 1);
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1, {.partition_bytes = 1, .max_poll_records = 1});
  REQUIRE(consumer->Assign({{"orders", 0}, {"orders", 1}}, ReadFrom::Beginning()).ok());
  int polls = 0;
  while (cluster.PollRecords(*consumer).at(0).first.partition == 0) {
    ++polls;
    cluster.executor().RunFor(absl::Milliseconds(100));
  }
  CHECK(polls <= 10);
}

TEST_CASE("A consumer doesn't commit its last Poll while an exception unwinds", "[positions]") {
  GroupCluster cluster(1, 1);
  cluster.Fill(0, 1000);
  const int polls = GENERATE(1, 2);
  const auto fail_in_handler = [&] {
    const std::unique_ptr<Consumer> consumer = cluster.Subscribe(1, {.commit_last_poll = true});
    for (int i = 0; i < polls; ++i) cluster.PollRecords(*consumer);
    throw std::runtime_error("the database is down");
  };
  CHECK_THROWS_AS(fail_in_handler(), std::runtime_error);
  CHECK(cluster.Committed(1, 0) == (polls - 1) * 500);
}

TEST_CASE("By default, only another Poll or a Commit confirms a Poll's records", "[positions]") {
  GroupCluster cluster(1, 1);
  cluster.Fill(0, 30);
  std::unique_ptr<Consumer> consumer = cluster.Subscribe(1, {.max_poll_records = 20});
  cluster.PollRecords(*consumer);
  cluster.PollRecords(*consumer);
  int64_t expected = 20;
  SECTION("the destructor omits them") {}
  SECTION("Unsubscribe omits them") { REQUIRE(consumer->Unsubscribe().ok()); }
  SECTION("an empty Poll confirms them") {
    CHECK(consumer->Poll(absl::ZeroDuration()).value().empty());
    expected = 30;
  }
  SECTION("a Commit isn't undone") {
    expected = 25;
    REQUIRE(cluster.Commit(*consumer, 0, expected).ok());
  }
  consumer.reset();
  CHECK(cluster.Committed(1, 0) == expected);
}

}  // namespace
}  // namespace quorate::node
