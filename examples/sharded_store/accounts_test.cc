// Tests the transfers and their feed: in the simulator, and on three real instances in this process, of which one dies.
#include "accounts.h"

#include <cstdlib>
#include <iostream>
#include <map>
#include <memory>
#include <string>

#include "absl/time/clock.h"
#include "quorate/consumer.h"
#include "quorate/partition_simulator.h"
#include "quorate/test_cluster.h"

// Stands in for your test framework.
#define REQUIRE(condition) Require(condition, #condition, __LINE__)

namespace {

constexpr int kAccounts = 10;
constexpr int kTransfers = 200;

void Require(bool holds, const char* condition, int line) {
  if (holds) return;
  std::cerr << __FILE__ << ':' << line << ": failed: " << condition << '\n';
  std::_Exit(1);
}

class Transfers : public quorate::PartitionWorkload {
 public:
  quorate::PartitionWrite Next(quorate::Random* random) override {
    const std::string account = absl::StrCat(random->Below(kAccounts));
    if (random->Below(4) != 0) return {"accounts", account, absl::StrCat(account, " 30 ", random->Below(kAccounts))};
    paid_in_ += 100;
    return {"accounts", account, account + " 100"};
  }

  absl::Status Check(quorate::SimulatedPartitions& partitions) override {
    const auto sums = partitions.QueryAllPartitions("accounts", "");
    if (!sums.ok()) return sums.status();
    int64_t sum = 0;
    for (const std::string& part : *sums) sum += std::stoll(part);
    return sum == paid_in_ ? absl::OkStatus() : absl::InternalError("the accounts don't add up");
  }

 private:
  int64_t paid_in_ = 0;
};

absl::Status Write(quorate::ClusterMember& member, const std::string& order) {
  return member.Write("accounts", order.substr(0, order.find(' ')), order, {.timeout = absl::Minutes(1)}).status();
}

// Follows the feed until it has had `count` changes, and returns the balances. Each must continue the one before.
std::map<std::string, int64_t> FollowChanges(quorate::ClusterMember& member, int count) {
  const auto consumer = quorate::Consumer::Create(member.node(), {});
  REQUIRE(consumer.ok());
  REQUIRE((*consumer)->Assign({{"changes", 0}, {"changes", 1}, {"changes", 2}}, quorate::ReadFrom::Beginning()).ok());
  std::map<std::string, int64_t> balances;
  for (const absl::Time deadline = absl::Now() + absl::Minutes(1); count > 0;) {
    REQUIRE(absl::Now() < deadline);
    const auto polled = (*consumer)->Poll(absl::Seconds(1));
    REQUIRE(polled.ok());
    for (const auto& [partition, fetched] : *polled) {
      for (const quorate::ConsumerRecord& record : fetched.records) {
        const std::pair<std::string, std::string> change = absl::StrSplit(*record.value, ' ');
        REQUIRE((balances[std::string(*record.key)] += std::stoll(change.first)) == std::stoll(change.second));
        --count;
      }
    }
  }
  return balances;
}

}  // namespace

int main() {
  const absl::Status simulated =
      quorate::SimulatePartitions({.topics = AccountTopics()}, [] { return std::make_unique<Transfers>(); });
  if (!simulated.ok()) std::cerr << simulated.message() << '\n';
  REQUIRE(simulated.ok());

  const auto cluster = quorate::TestCluster::Create({.nodes = 3, .topics = AccountTopics()});
  if (!cluster.ok()) std::cerr << cluster.status().message() << '\n';
  REQUIRE(cluster.ok());
  quorate::ClusterMember& member = *(*cluster)->member(1);

  for (int i = 0; i < kAccounts; ++i) REQUIRE(Write(member, absl::StrCat(i, " 1000")).ok());
  REQUIRE(absl::IsFailedPrecondition(Write(member, "0 1001 1")));
  for (int i = 0; i < kTransfers; ++i) {
    REQUIRE(Write(member, absl::StrCat(i % kAccounts, " ", 1 + i % 7, " ", i * i % kAccounts)).ok());
    if (i == kTransfers / 2) (*cluster)->Kill(2);
  }

  // A transfer makes two changes, so all money has arrived once the feed has them all.
  int64_t sum = 0;
  for (const auto& [account, balance] : FollowChanges(member, kAccounts + 2 * kTransfers)) {
    REQUIRE(member.Query("accounts", account, account, absl::Minutes(1)).value_or("") == absl::StrCat(balance));
    sum += balance;
  }
  REQUIRE(sum == kAccounts * int64_t{1000});
  std::cout << "All transfers have arrived once, and the feed has each change once.\n";
}
