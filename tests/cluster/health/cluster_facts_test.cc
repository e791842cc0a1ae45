// Tests the rules that detect health problems. Also tests how the metrics and the status page escape user-supplied
// text.
#include "cluster/health/cluster_facts.h"

#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/metrics.h"
#include "base/metrics_builder.h"
#include "base/problem_kinds.h"
#include "cluster/health/routes.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::http {
namespace {

using Kinds = std::vector<std::string>;

Kinds KindsOf(const ClusterFacts& facts) {
  Kinds kinds;
  for (const HealthProblem& problem : FindProblems(facts)) {
    CHECK_FALSE(problem.remedy.empty());
    kinds.push_back(problem.kind);
  }
  return kinds;
}

PartitionInfo PartitionOn(const std::vector<int>& replicas, const std::vector<int>& isr) {
  PartitionInfo partition;
  for (const int id : replicas) partition.replicas.emplace_back(id);
  for (const int id : isr) partition.isr.emplace_back(id);
  if (!isr.empty()) partition.leader = NodeId(isr.front());
  return partition;
}

TEST_CASE("A Raft topic is judged by its voters, and a replaced instance is no problem", "[http]") {
  ClusterFacts facts;
  facts.brokers = {{NodeId(1)}, {NodeId(2)}, {NodeId(3)}, {NodeId(4), /*fenced=*/true}};
  CHECK(KindsOf(facts) == Kinds{"broker_fenced"});
  facts.partitions.Add("carts", 0, PartitionOn({1, 2, 3}, {1, 2, 3}), kMajorityOfVoters);
  CHECK(KindsOf(facts).empty());
  CHECK(FindProblems(facts, HealthSeverity::kNotice).at(0).kind == "instance_absent");

  PartitionInfo moving = PartitionOn({1, 2, 3, 4}, {1, 2, 3});
  moving.adding_replicas = {NodeId(3)};
  facts.partitions.Add("carts", 1, moving, kMajorityOfVoters);
  CHECK(KindsOf(facts) == Kinds{"broker_fenced", "under_replicated"});

  facts.partitions.Add("carts", 2, PartitionOn({1, 4}, {}), kMajorityOfVoters);
  REQUIRE(KindsOf(facts) == Kinds{"partitions_without_majority", "broker_fenced", "under_replicated"});
  CHECK(absl::StrContains(FindProblems(facts)[0].remedy, "quorate partitions recover --topic carts,"));
}

TEST_CASE("The voters that a recovered partition lacks are missing, but those of a move aren't", "[http]") {
  PartitionInfo recovered = PartitionOn({1, 2, 3}, {3});
  recovered.adding_replicas = {NodeId(1), NodeId(2)};
  CHECK(HealthOf(recovered, kMajorityOfVoters) == PartitionHealth::kUnderReplicated);
  PartitionInfo moving = PartitionOn({1, 2, 3, 4}, {1, 2, 3});
  moving.adding_replicas = {NodeId(4)};
  moving.removing_replicas = {NodeId(1)};
  CHECK(HealthOf(moving, kMajorityOfVoters) == PartitionHealth::kOk);
}

TEST_CASE("Partitions with the same problem are reported together, and the gravest problem comes first", "[http]") {
  ClusterFacts facts;
  facts.brokers = {{NodeId(1)}, {NodeId(2)}, {NodeId(3)}};
  facts.partitions.Add("fine", 0, PartitionOn({1}, {1}), 2);  // min.insync.replicas is capped at the replica count
  PartitionInfo growing = PartitionOn({1, 2}, {1});
  growing.adding_replicas = {NodeId(2)};
  facts.partitions.Add("growing", 0, growing, 2);
  CHECK(KindsOf(facts).empty());

  for (int i = 0; i < 5; ++i) facts.partitions.Add("orders", i, PartitionOn({1, 2, 3}, {1, 2}), 2);
  facts.partitions.Add("strict", 0, PartitionOn({1, 2, 3}, {1, 2}), 3);
  facts.partitions.Add("sole", 7, PartitionOn({3}, {}), 1);
  facts.partitions.Add("__consumer_offsets", 0, PartitionOn({1}, {1}), 1);
  facts.brokers[2].fenced = true;
  REQUIRE(KindsOf(facts) ==
          Kinds{"partitions_offline", "under_min_isr", "broker_fenced", "under_replicated", "internal_topic_replicas"});
  const std::vector<HealthProblem> problems = FindProblems(facts);
  CHECK(problems[0].message == "1 partition is without a leader: sole-7");
  CHECK(problems[3].message == "6 partitions are under-replicated: orders-0, orders-1, orders-2 and more");
  CHECK(absl::StartsWith(problems[3].remedy, "Bring back broker 3,"));
  facts.brokers[2].fenced = false;
  CHECK(absl::StartsWith(FindProblems(facts)[1].remedy, "The brokers run."));
}

TEST_CASE("The remedy for an offline partition names only the brokers that are down", "[http]") {
  ClusterFacts facts;
  facts.brokers = {{NodeId(1)}, {NodeId(3)}};
  facts.brokers[0].fenced = true;
  facts.partitions.Add("orders", 0, PartitionOn({1, 3}, {}), 1);
  CHECK(absl::StartsWith(FindProblems(facts).at(0).remedy, "Bring back broker 1;"));
}

TEST_CASE("The remedy for an expired certificate is a new file, and no restart", "[http]") {
  const absl::Status expired = absl::UnavailableError("the TLS handshake failed: certificate has expired");
  ClusterFacts facts;
  facts.brokers = {{.id = NodeId(1), .reached = expired}};
  CHECK(absl::StartsWith(FindProblems(facts).at(0).remedy, "Replace the file of the expired certificate"));
  facts.reached = expired;
  CHECK(absl::StartsWith(FindProblems(facts).at(0).remedy, "Replace the file of the expired certificate"));
}

TEST_CASE("No remedy replaces a broker that an offline partition waits for", "[http]") {
  ClusterFacts facts;
  facts.brokers = {{NodeId(1), /*fenced=*/true}, {NodeId(2)}};
  REQUIRE(KindsOf(facts) == Kinds{"broker_fenced"});
  CHECK(absl::StrContains(FindProblems(facts)[0].remedy, "start a new node"));
  facts.partitions.Add("orders", 0, PartitionOn({1}, {}), 1);
  REQUIRE(KindsOf(facts) == Kinds{"partitions_offline", "broker_fenced"});
  CHECK(absl::StrContains(FindProblems(facts)[1].remedy, "last copy"));
  CHECK_FALSE(absl::StrContains(FindProblems(facts)[1].remedy, "start a new node"));
}

TEST_CASE("The problem list puts leader_lacks_records before under_replicated", "[http]") {
  ClusterFacts facts;
  facts.partitions.Add("orders", 0, PartitionOn({1, 2, 3}, {1, 3}), 1);
  facts.partitions.Add("orders", 1, PartitionOn({1, 2, 3}, {2}), 1);
  facts.partitions.Add("sole", 0, PartitionOn({1}, {1}), 1);
  REQUIRE(facts.partitions.lone_leaders.size() == 1);
  facts.refusing_leaders = facts.damaged_leaders = facts.partitions.lone_leaders;
  REQUIRE(KindsOf(facts) == Kinds{"leader_lacks_records", "leader_lacks_records", "under_replicated"});
  CHECK(FindProblems(facts)[0].message == "broker 2 leads orders-1 but doesn't serve it");
  CHECK(absl::StartsWith(FindProblems(facts)[1].message, "broker 2 leads orders-1 with damaged records"));
}

TEST_CASE("A damaged sole replica is a problem whose remedy needs no other replica", "[http]") {
  ClusterFacts facts;
  facts.partitions.Add("orders", 0, PartitionOn({1, 2}, {1, 2}), 1);
  facts.partitions.Add("sole", 0, PartitionOn({1}, {1}), 1);
  facts.damaged_leaders.push_back({"sole", 0, NodeId(1), /*is_sole=*/true});
  REQUIRE(KindsOf(facts) == Kinds{"leader_lacks_records"});
  CHECK(FindProblems(facts)[0].remedy.find("delete-records") != std::string::npos);
}

TEST_CASE("The id of a long-running transaction is escaped in the health message", "[http]") {
  ClusterFacts facts;
  facts.long_transactions = {"a\nb", "c"};
  REQUIRE(KindsOf(facts) == Kinds{"transaction_open"});
  CHECK(absl::EndsWith(FindProblems(facts)[0].message, "for over 5m, like 1 more"));
  CHECK_FALSE(absl::StrContains(FindProblems(facts)[0].message, '\n'));
}

TEST_CASE("A voter's last fetch time is compared with the leader's clock, not the local clock", "[http]") {
  const absl::Time now = absl::UnixEpoch();  // far from this machine's time
  const auto replica = [](int id, uint64_t directory, absl::Time fetched) {
    return ReplicaStatus{{NodeId(id), DirectoryId(Uuid(directory, 9))}, Offset(100), fetched, fetched, {}};
  };
  ClusterFacts facts;
  QuorumDescription& quorum = facts.quorum.emplace();
  quorum.leader = NodeId(1);
  quorum.high_watermark = Offset(100);
  quorum.voters = {replica(1, 1, now), replica(2, 2, now - absl::Seconds(1))};
  CHECK(KindsOf(facts).empty());

  quorum.voters[1].log_end = Offset(60);
  quorum.voters[1].last_caught_up = now - absl::Minutes(1);
  CHECK(FindProblems(facts).at(0).message == "voter 2 is 40 records behind");
  quorum.voters[1].last_fetch = absl::InfinitePast();
  CHECK(absl::StartsWith(FindProblems(facts).at(0).message, "voter 2 doesn't fetch"));
  quorum.voters[1].endpoints = {{"CONTROLLER", "two", 9093}};
  CHECK(absl::EndsWith(FindProblems(facts).at(0).message, "it advertises two:9093"));
  quorum.observers = {replica(2, 22, now)};
  CHECK(absl::StartsWith(FindProblems(facts).at(0).message, "voter 2 runs on a new directory"));
  // Node 2 has a new directory id, so it now fetches as an observer. Voter 2 (the old directory id) counts as lost,
  // even though its last fetch was only 300 ms ago.
  quorum.voters[1] = replica(2, 2, now - absl::Milliseconds(300));
  CHECK(KindsOf(facts) == Kinds{"voter_lost"});
}

TEST_CASE("A voter that is down is reported once, unless a node knows more about it", "[http]") {
  const auto replica = [](int id) { return ReplicaStatus{{NodeId(id), DirectoryId()}, Offset(0), {}, {}, {}}; };
  ClusterFacts facts;
  QuorumDescription& quorum = facts.quorum.emplace();
  quorum.voters = {replica(1), replica(2), replica(3)};
  const std::string remedy = RemedyForLostController(quorum.voters[2].key, quorum.voters.size());
  facts.node_problems = {{NodeId(1), MakeProblem("voter_lost", "node 1 has no connection to voter 3", remedy)}};
  CHECK(KindsOf(facts) == Kinds{"voter_lost"});  // the leader hasn't missed it yet

  quorum.voters[2].last_fetch = absl::InfinitePast();
  facts.node_problems.push_back({NodeId(3), MakeProblem("voter_lost", kControllerDoesNotAnswer)});
  REQUIRE(KindsOf(facts) == Kinds{"voter_lost"});
  CHECK(absl::StartsWith(FindProblems(facts)[0].message, "voter 3 doesn't fetch"));

  facts.node_problems.push_back({NodeId(2), MakeProblem("voter_lost", "it is refused", "Correct the certificate")});
  CHECK(KindsOf(facts) == Kinds{"voter_lost", "voter_lost"});
}

TEST_CASE("A controller that doesn't vote is a notice, which only a caller that asks for notices gets", "[http]") {
  ClusterFacts facts;
  const auto replica = [](int id) { return ReplicaStatus{{NodeId(id), DirectoryId()}, Offset(0), {}, {}, {}}; };
  QuorumDescription& quorum = facts.quorum.emplace();
  quorum.voters = {replica(1)};
  quorum.observers = {replica(2)};
  CHECK(FindProblems(facts, HealthSeverity::kNotice).empty());  // node 2 may be a broker
  facts.lists_all_brokers = true;
  facts.brokers = {{NodeId(2)}};
  CHECK(FindProblems(facts, HealthSeverity::kNotice).empty());
  facts.brokers[0].is_controller = true;
  CHECK(FindProblems(facts, HealthSeverity::kNotice).at(0).kind == "controller_not_voting");
  CHECK(KindsOf(facts).empty());
}

TEST_CASE("An expired certificate and the loss of all brokers are errors, and come before the warnings", "[http]") {
  ClusterFacts facts;
  facts.brokers = {{NodeId(1), /*fenced=*/true}};
  facts.certificates = {{.not_before = facts.now - absl::Hours(100), .not_after = facts.now + absl::Hours(1)}};
  CHECK(KindsOf(facts) == Kinds{"brokers_down", "broker_fenced", "certificate_expiring"});
  CHECK(FindProblems(facts, HealthSeverity::kError).size() == 1);
  facts.now += absl::Hours(2);
  CHECK(KindsOf(facts) == Kinds{"brokers_down", "certificate_expiring", "broker_fenced"});
}

TEST_CASE("The remedy for the replicas of an unregistered broker moves them, or else drops them", "[http]") {
  ClusterFacts facts;
  facts.lists_all_brokers = true;
  facts.brokers = {{NodeId(1)}, {NodeId(2)}};
  facts.partitions.Add("orders", 0, PartitionOn({1, 3}, {1}), 1);
  CHECK(absl::EndsWith(FindProblems(facts).at(0).remedy, "quorate brokers decommission 3"));
  facts.partitions.Add("wide", 0, PartitionOn({1, 2, 3}, {1, 2}), 1);
  CHECK(absl::EndsWith(FindProblems(facts).at(0).remedy, "decommission 3 --allow-fewer-replicas"));
}

TEST_CASE("A user without rights sees an authorization error, not an outage", "[http]") {
  ClusterFacts facts;
  facts.leader = MakeKafkaError(kafka_errors::kClusterAuthorizationFailed, "Cluster authorization failed.");
  facts.brokers = {{NodeId(1)}};
  facts.brokers[0].reached = facts.leader;
  CHECK(KindsOf(facts) == Kinds{"unreachable"});
}

// A broker refuses records when its free space falls to the reserve, here 100 bytes. The rules are:
//   - disk_full: the free space is at most the reserve.
//   - disk_low: the free space is less than the reserve plus 5 % of the disk, or at most 9/8 of the reserve.
// If the disk's size is unknown (-1), the limit for disk_low is twice the reserve.
TEST_CASE("A disk is reported first as low and then as full while its free space shrinks", "[http]") {
  const auto kinds = [](int64_t free, int64_t total) {
    ClusterFacts facts;
    facts.disks = {{.node = NodeId(1), .path = "/d", .free_bytes = free, .total_bytes = total, .reserve_bytes = 100}};
    return KindsOf(facts);
  };
  CHECK(kinds(600, 10'000).empty());
  CHECK(kinds(599, 10'000) == Kinds{"disk_low"});
  CHECK(kinds(101, 10'000) == Kinds{"disk_low"});
  CHECK(kinds(100, 10'000) == Kinds{"disk_full"});
  CHECK(kinds(113, 200).empty());
  CHECK(kinds(112, 200) == Kinds{"disk_low"});
  CHECK(kinds(199, -1) == Kinds{"disk_low"});
  CHECK(kinds(-1, -1).empty());
}

TEST_CASE("Histograms are cumulative, and label values stay valid and distinct for any bytes", "[http]") {
  LatencyHistogram histogram;
  for (const int64_t micros : {100, 101, 20'000'000}) histogram.Observe(Instant(), Instant::FromNanos(micros * 1000));
  MetricsBuilder builder;
  builder.Histogram("quorate_journal_flush_duration_seconds", histogram);
  const std::string long_name(300, 'g');
  for (const std::string& name : {std::string("a\"\\"), std::string("\xff\n"), long_name + "1", long_name + "2"}) {
    builder.Gauge("quorate_group_lag_records", 1, name, "t");
  }
  const Metrics metrics = builder.Take();
  const MetricSample& waits = *FindSample(metrics, "quorate_journal_flush_duration_seconds");
  CHECK(waits.buckets[0].count == 1);
  CHECK(waits.buckets.back().count == 2);
  CHECK(waits.count == 3);
  CHECK(metrics[1].samples[2].labels != metrics[1].samples[3].labels);
  const std::string text = PrometheusText(metrics);
  INFO(text);
  CHECK(absl::StrContains(text, "flush_duration_seconds_bucket{le=\"+Inf\"} 3\n"));
  CHECK(absl::StrContains(text, R"(lag_records{group="a\"\\",topic="t"} 1)"));
  CHECK(absl::StrContains(text, R"(lag_records{group="\\xff\\n#)"));
}

TEST_CASE("The status page lists the groups with the most lag, and its filter can find any other group", "[http]") {
  Snapshot snapshot;
  for (int i = 0; i < 500; ++i)
    snapshot.groups.groups.push_back({.id = absl::StrCat("g", i, "."), .by_topic = {{"t", {{0, i}}}}});
  snapshot.groups.groups.push_back({.id = "\"\\\n\xff", .by_topic = {{"t", {{0, 1000}}}}});
  const std::string all = StatusJson(snapshot, "", "");
  CHECK(absl::StrContains(all, R"("rows":[{"id":"\"\\\\n\\xff")"));
  CHECK(absl::StrContains(all, "g499."));
  CHECK_FALSE(absl::StrContains(all, "g7."));
  CHECK(absl::StrContains(StatusJson(snapshot, "g7.", ""), "g7."));
}

}  // namespace
}  // namespace quorate::http
