// Three members of a group share a topic. The test kills brokers, members, or both at once. Each record must be
// processed at least once. No record may be processed after the group has committed a higher offset for its partition.
//
// By default the test ends after a few kills. Set QUORATE_GROUP_KILLS_SECONDS to run it for that long, and to print a
// table of how long partitions stalled.
#include <cstdlib>
#include <random>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cluster/cluster.h"
#include "processes/kafka_clients/clients.h"
#include "processes/kafka_clients/gaps.h"
#include "processes/kafka_clients/steady_group.h"
#include "processes/kafka_clients/steady_producer.h"
#include "quorate/system.h"
#include "support/catch.h"

namespace quorate::testing {
namespace {

constexpr char kTopic[] = "group-kills";
constexpr int kGroupPartitions = 12;
constexpr int kMembers = 3;
constexpr int kGroupKills = 4;

absl::Duration Wanted() {
  double seconds = 0;
  const char* wanted = std::getenv("QUORATE_GROUP_KILLS_SECONDS");
  return wanted != nullptr && absl::SimpleAtod(wanted, &seconds) ? absl::Seconds(seconds) : absl::ZeroDuration();
}

// librdkafka's reconnect backoff grows to ten seconds by default, which would dominate the measured stalls.
const std::string kSoonAgain = "reconnect.backoff.max.ms=500";

// The session timeout is normally 12 s, so that a live member's session doesn't expire on a busy machine. With
// QUORATE_GROUP_KILLS_SECONDS set, it is 6 s (Kafka's minimum), so that a dead member is detected soon.
//
// Member 1 is static (KIP-345): after a restart it gets the same partitions without a rebalance.
std::vector<std::string> SettingsOf(int member) {
  std::vector<std::string> settings = {
      absl::StrCat("session.timeout.ms=", Wanted() > absl::ZeroDuration() ? 6000 : 12'000), "heartbeat.interval.ms=500",
      kSoonAgain};
  if (member == 1) settings.emplace_back("group.instance.id=first");
  return settings;
}

struct Blow {
  std::string name;
  std::vector<int> members;
  std::vector<int> brokers;
};

Blow Draw(int kill, std::mt19937* random) {
  const int member = static_cast<int>((*random)() % kMembers) + 1;
  const int broker = static_cast<int>((*random)() % 3) + 1;
  const std::string who = member == 1 ? "static member" : "member";
  switch (kill % 10) {
    case 0:
    case 4:
    case 7:
      return {who + " killed", {member}, {}};
    case 2:
    case 6:
      return {who + " and broker killed", {member}, {broker}};
    case 9:
      return {"all brokers killed", {}, {1, 2, 3}};
    default:
      return {"broker killed", {}, {broker}};
  }
}

std::vector<int64_t> EndsOf(const Cluster& cluster) {
  const CommandOutput output =
      RunCommand({Program(), "get-offsets", "--bootstrap-server", ServersOf(cluster), "--topic", kTopic});
  INFO(output.text);
  REQUIRE(output.exit_code == 0);
  std::vector<int64_t> ends(kGroupPartitions, -1);
  for (const absl::string_view line : absl::StrSplit(output.text, '\n', absl::SkipEmpty())) {
    const std::vector<absl::string_view> words = absl::StrSplit(line, ':');
    size_t partition = 0;
    REQUIRE(words.size() == 3);
    REQUIRE(absl::SimpleAtoi(words[1], &partition));
    REQUIRE(partition < ends.size());
    REQUIRE(absl::SimpleAtoi(words[2], &ends[partition]));
  }
  return ends;
}

TEST_CASE("A group processes every record in order while brokers and members are killed", "[clients]") {
  if (!HaveSteadyProducer()) return;
  Cluster cluster(3, 3, "quorate.start.backoff.max.ms=0\ngroup.initial.rebalance.delay.ms=0\n");
  for (int id = 1; id <= 3; ++id) cluster.Start(id);
  REQUIRE(cluster.WaitUntilInService({1, 2, 3}));
  std::vector<NewTopic> topics(1);
  topics[0].name = kTopic;
  topics[0].partitions = kGroupPartitions;
  topics[0].replication_factor = 3;
  const auto created = cluster.Admin({1, 2, 3})->CreateTopics(topics, false);
  INFO(created.status().ToString());
  REQUIRE(created.ok());

  SteadyProducer producer(cluster, kTopic, 20 * kGroupPartitions, {kSoonAgain});
  SteadyGroup group(cluster, kTopic, kGroupPartitions);
  for (int member = 1; member <= kMembers; ++member) group.Start(member, SettingsOf(member));
  group.AwaitProgress();
  Gaps gaps;
  std::mt19937 random(20261223);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the same kills each time
  const Instant began = SystemClock()->Now();
  int kills = 0;
  for (; kills < kGroupKills || SystemClock()->Now() < began + Wanted(); ++kills) {
    const Blow blow = Draw(kills, &random);
    CAPTURE(kills, blow.name);
    gaps.Note(blow.name);
    for (int id : blow.brokers) cluster.Kill(id);
    for (int member : blow.members) group.Kill(member);
    for (int member : blow.members) group.Start(member, SettingsOf(member));
    if (blow.brokers.size() < 3) group.AwaitProgress();
    for (int id : blow.brokers) cluster.Start(id);
    REQUIRE(cluster.WaitUntilInService({1, 2, 3}));
    group.AwaitProgress();
  }
  producer.AwaitMore(kGroupPartitions * 10);
  const std::string written = producer.Finish();
  const std::vector<int64_t> ends = EndsOf(cluster);
  group.AwaitCommitted(ends);
  const std::string pauses = group.Check(ends);
  if (Wanted() > absl::ZeroDuration()) WARN(kills << " kills: " << written << gaps.Report(pauses));
}

}  // namespace
}  // namespace quorate::testing
