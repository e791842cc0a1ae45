// Tests `quorate transactions` with two open transactions. The first is known to its coordinator. The second is a
// hanging transaction, which no coordinator knows.
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "cli/harness.h"
#include "support/catch.h"

namespace quorate::cli {
namespace {

CommandResult RunTransactions(FakeCluster* cluster, std::vector<std::string> args) {
  args.insert(args.begin(), {"quorate", "transactions", "--bootstrap-server", "broker:9092"});
  return Run(cluster, args);
}

TEST_CASE("A hanging transaction is found and aborted", "[cli]") {
  using matchers::Contains;
  FakeCluster cluster;
  cluster.topics["t"].name = "t";
  cluster.topics["t"].partitions.resize(1);
  cluster.transactions = {
      {.transactional_id = "a\x1b", .state = "Ongoing", .producer_id = 1, .partitions = {{"t", 0}}}};
  cluster.producers = {{.producer_id = 1, .transaction_start = 10}, {.producer_id = 2, .transaction_start = 20}, {}};
  const std::string listed = RunTransactions(&cluster, {"list"}).out;
  CHECK_THAT(listed, Contains("TransactionState") && Contains("Ongoing") && !Contains("\x1b"));
  CHECK_THAT(RunTransactions(&cluster, {"describe", "--transactional-id", "a"}).out, Contains("t-0"));

  const auto hanging = [&] {
    return nlohmann::json::parse(RunTransactions(&cluster, {"find-hanging", "--topic", "t", "--output", "json"}).out);
  };
  REQUIRE(hanging().size() == 1);
  CHECK(RunTransactions(&cluster, {"find-hanging", "--broker-id", "3"}).exit_code == 0);
  CHECK_THAT(RunTransactions(&cluster, {"find-hanging", "--broker-id", "9"}).err, Contains("there is no broker 9"));
  CHECK(hanging().at(0).at("StartOffset").get<int>() == 20);
  const auto abort_at = [&](const char* offset) {
    return RunTransactions(&cluster, {"abort", "--topic", "t", "--partition", "0", "--start-offset", offset});
  };
  CHECK_THAT(abort_at("21").err, Contains("Could not find any open transactions starting at offset 21"));
  CHECK(abort_at("20").exit_code == 0);
  CHECK(hanging().empty());
}

TEST_CASE("find-hanging reports an offline partition, and still searches the other partitions", "[cli]") {
  FakeCluster cluster;
  for (const char* name : {"down", "up"}) {
    cluster.topics[name].name = name;
    cluster.topics[name].partitions.resize(1);
  }
  cluster.offline_topic = "down";
  cluster.producers = {{.producer_id = 2, .transaction_start = 4711}};
  const CommandResult result = RunTransactions(&cluster, {"find-hanging"});
  CHECK(result.exit_code == 1);
  CHECK_THAT(result.out, matchers::Contains("4711"));
  CHECK_THAT(result.err, matchers::Contains("--topic up --partition 0 --start-offset 4711") &&
                             matchers::Contains("\nerror: down-0 wasn't searched: it has no leader.\n"));
}

TEST_CASE("transactions list and find-hanging fail while some transactions have no coordinator", "[cli]") {
  using matchers::Contains;
  FakeCluster cluster;
  cluster.topics["t"].name = "t";
  cluster.topics["t"].partitions.resize(1);
  std::vector<PartitionDescription>& partitions = cluster.topics["__transaction_state"].partitions;
  partitions.resize(2);
  partitions[0].leader = NodeId(1);
  const std::vector<std::string> find = {"find-hanging", "--topic", "t"};
  CHECK(RunTransactions(&cluster, find).exit_code == 0);  // no transaction is open, so the result is certain

  cluster.producers = {{.producer_id = 2, .transaction_start = 4711}};
  const CommandResult found = RunTransactions(&cluster, find);
  CHECK(found.exit_code == 1);
  CHECK_THAT(found.out, Contains("4711"));
  CHECK_THAT(found.err, Contains("don't abort") && Contains("1 partition(s) of __transaction_state have no leader"));
  const CommandResult listed = RunTransactions(&cluster, {"list"});
  CHECK(listed.exit_code == 1);
  CHECK_THAT(listed.err, Contains("transactions may be missing"));

  partitions[1].leader = NodeId(2);
  CHECK(RunTransactions(&cluster, find).exit_code == 0);
  CHECK(RunTransactions(&cluster, {"list"}).exit_code == 0);
}

}  // namespace
}  // namespace quorate::cli
