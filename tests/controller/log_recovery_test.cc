// Tests how the controller picks a leader after failures. It prefers an ISR member, and then an eligible leader replica
// (ELR). As a last resort it compares the logs that the replicas report, and elects the most complete one.
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "controller/cluster.h"
#include "controller/configs.h"
#include "controller/unclean_recovery.h"
#include "metadata/log_doubt.h"
#include "metadata/losses_section.h"
#include "metadata/min_isr.h"

namespace quorate::controller {
namespace {

using metadata::LogDoubt;

// Brokers 1, 2 and 3, and the topic "t" with a replica on each. Broker 1 is the first leader.
struct ProofCluster : Cluster {
  explicit ProofCluster(const std::string& min_isr, const ControllerConfig& config = TestConfig(),
                        int32_t partitions = 1)
      : Cluster(config) {
    Start({1, 2, 3});
    CreateTopicsRequest::Topic topic{"t", -1, -1, {}, {{"min.insync.replicas", min_isr}}};
    for (int32_t p = 0; p < partitions; ++p) topic.assignments.push_back({p, Nodes({1, 2, 3})});
    id = {Create(topic).id, 0};
  }

  void Stop(std::initializer_list<int> brokers) {
    for (const int broker : brokers) {
      Fence(broker);
      PartitionSweeper();
    }
  }
  // If `has_proof` is true, the broker registers with its previous broker epoch, which proves that it lost no data.
  void Restart(int broker, bool has_proof, LogDoubt doubt = LogDoubt::kNone) {
    Pass(absl::Seconds(10));
    image()->ForEachBroker([this](const BrokerInfo& other) {
      if (!other.fenced) controller().Hear(other.id, other.epoch, now());
      return true;
    });
    BrokerRegistrationRequest request = Registration(broker, ++incarnation);
    if (doubt != LogDoubt::kNone) request.features.push_back(metadata::FeatureOf(doubt));
    if (has_proof) request.previous_epoch = image()->FindBroker(NodeId(broker))->epoch;
    if (!Take(controller().RegisterBroker(request, ctx())).ok()) {
      PartitionSweeper();
      REQUIRE(Take(controller().RegisterBroker(request, ctx())).ok());
    }
    REQUIRE_FALSE(Send(Beat(broker)).is_fenced);
    PartitionSweeper();
  }
  void CutPower() {
    Pass(absl::Seconds(10));
    REQUIRE(Take(controller().Tick(ctx())).ok());
  }
  void RestartAllWithoutProof() {
    Stop({3, 2, 1});
    for (const int broker : {1, 2, 3}) Restart(broker, false);
  }
  // Reports the state of the broker's replica to the controller, and returns the messages that the controller logs.
  // `log` is {last leader epoch, end offset of the undamaged prefix, log end offset}.
  std::string Report(int broker, ReplicaLog log, LogDoubt doubt = LogDoubt::kNone) {
    const auto response = Take(controller().ReportLogs(
        {NodeId(broker), Beat(broker).epoch, {{id, At(id).leader_epoch, log, false, doubt}}}, ctx()));
    REQUIRE(response.ok());
    return absl::StrJoin(response->log_lines, "\n");
  }
  absl::Status Configure(const metadata::ConfigResource& resource, const std::string& key, const std::string& value) {
    AlterConfigsRequest request;
    auto& asked = request.resources.emplace_back();
    asked.resource = resource;
    auto& change = asked.changes.emplace_back();
    change.key = key;
    change.operation = ConfigOperation::kSet;
    change.value = value;
    return Take(controller().AlterConfigs(request, ctx()))->resources.at(0).status;
  }

  PartitionId id;
  uint64_t incarnation = 1;
};

const metadata::ConfigResource kProofTopic{metadata::ConfigResourceType::kTopic, "t"};

TEST_CASE("an eligible replica leads when the last member of the ISR has lost its disk") {
  ProofCluster c("2");
  c.set_check_each_record();
  c.Stop({3});
  CHECK(c.At(c.id).elr.empty());
  c.Stop({2, 1});
  CHECK(c.At(c.id).elr == Nodes({2}));
  c.Restart(1, false);
  c.Restart(3, true);
  CHECK(c.At(c.id).isr.empty());
  c.Report(1, {});
  CHECK(absl::StrContains(c.Report(3, {0, 10, 10}), "every committed record: 2"));
  CHECK(c.At(c.id).leader == kNoNode);
  c.Restart(2, true);
  const PartitionInfo now = c.At(c.id);
  CHECK(now.leader == NodeId(2));
  CHECK(now.isr == Nodes({2}));
  CHECK(now.elr.empty());
  CHECK(now.lossy_leader_epoch == -1);
  CHECK(now.recovery == LeaderRecoveryState::kRecovered);
}

TEST_CASE("a replica leaves the ELR") {
  ProofCluster c("2");
  c.Stop({3, 2});
  REQUIRE(c.At(c.id).elr == Nodes({2}));
  SECTION("when its broker restarts and may have lost data") { c.Restart(2, false); }
  SECTION("when it is unregistered") { REQUIRE(c.Take(c.controller().UnregisterBroker({NodeId(2)}, c.ctx())).ok()); }
  SECTION("when min.insync.replicas changes") {
    REQUIRE(c.Configure(kProofTopic, "retention.ms", "1000").ok());
    REQUIRE(c.At(c.id).elr == Nodes({2}));
    REQUIRE(c.Configure(kProofTopic, "min.insync.replicas", "1").ok());
  }
  SECTION("when it reports a damaged log") {
    c.Restart(2, true);
    c.Report(2, {0, 10, 10});
    REQUIRE(c.At(c.id).elr == Nodes({2}));
    c.Report(2, {0, 4, 10});
  }
  SECTION("when the ISR is back at its minimum size") {
    c.Restart(3, true);
    const PartitionInfo now = c.At(c.id);
    const AlterPartitionRequest::Partition grown{
        c.id, now.leader_epoch, {{NodeId(1)}, {NodeId(3)}}, LeaderRecoveryState::kRecovered, now.partition_epoch};
    REQUIRE(c.Take(c.controller().AlterPartition({NodeId(1), c.Beat(1).epoch, {grown}}, c.ctx())).ok());
  }
  CHECK(c.At(c.id).elr.empty());
  CHECK(c.At(c.id).leader == NodeId(1));
}

TEST_CASE("min.insync.replicas from the controller's properties file becomes the cluster default") {
  ControllerConfig config = TestConfig();
  config.min_insync_replicas = 2;
  ProofCluster c("1", config);
  REQUIRE(c.controller().NextDeadline() <= c.now());
  REQUIRE(c.Take(c.controller().Tick(c.ctx())).ok());
  CHECK(c.controller().NextDeadline() > c.now());
  const PartitionId plain = c.CreateOn("plain", {1, 2});
  CHECK(metadata::MinIsrSettingOf(*c.image(), c.id.topic) == 1);
  c.Stop({2});
  CHECK(c.At(plain).elr == Nodes({2}));
  CHECK_FALSE(c.Configure(metadata::ResourceOf(NodeId(1)), "min.insync.replicas", "1").ok());
  REQUIRE(c.Configure(metadata::ResourceOf(kNoNode), "min.insync.replicas", "1").ok());
  CHECK(c.At(plain).elr.empty());
}

TEST_CASE("if all brokers may have lost data, the most complete log wins once all brokers have reported") {
  ProofCluster c(GENERATE("1", "2", "3"));
  c.RestartAllWithoutProof();
  CHECK(absl::StrContains(c.Report(1, {3, 900, 900}), "logs of these brokers: 2,3"));
  CHECK(c.Report(1, {3, 900, 900}).empty());
  c.Report(2, {4, 50, 100});
  REQUIRE(c.At(c.id).leader == kNoNode);
  SECTION("the last report triggers the election") {
    CHECK(absl::StrContains(c.Report(3, {4, 100, 100}), "offset 100 on may be missing"));
  }
  SECTION("a new controller needs all reports again") {
    c.Elect();
    c.Report(3, {4, 100, 100});
    c.Report(1, {3, 900, 900});
    REQUIRE(c.At(c.id).leader == kNoNode);
    c.Report(2, {4, 50, 100});
  }
  SECTION("a broker that restarts must report again") {
    c.Stop({1});
    c.Restart(1, false);
    c.Report(3, {4, 100, 100});
    REQUIRE(c.At(c.id).leader == kNoNode);
    c.Report(1, {});
  }
  SECTION("the broker with the best log must be unfenced first") {
    c.Stop({3});
    CHECK(absl::StrContains(c.Report(3, {4, 100, 100}), "better log: 3"));
    REQUIRE_FALSE(c.Send(c.Beat(3)).is_fenced);
    c.Report(3, {4, 100, 100});
  }
  const PartitionInfo now = c.At(c.id);
  CHECK(now.leader == NodeId(3));
  CHECK(now.isr == Nodes({3}));
  CHECK(now.lossy_leader_epoch == now.leader_epoch);
}

TEST_CASE("the best log doesn't wait for an unregistered broker") {
  ProofCluster c("2");
  c.CutPower();
  for (const int broker : {1, 2}) c.Restart(broker, false);
  c.Report(1, {0, 10, 10});
  c.Report(2, {0, 20, 20});
  REQUIRE(c.At(c.id).leader == kNoNode);
  REQUIRE(c.Take(c.controller().UnregisterBroker({NodeId(3)}, c.ctx())).ok());
  c.Report(1, {0, 10, 10});
  CHECK(c.At(c.id).leader == NodeId(2));
}

TEST_CASE("a crashed member of a leaderless ISR waits for a second report") {
  ProofCluster c("2");
  REQUIRE(c.Configure(kProofTopic, "unclean.leader.election.enable", GENERATE("false", "true")).ok());
  c.CutPower();
  c.Restart(1, true, LogDoubt::kCrashed);
  c.Elect();
  CHECK(absl::StrContains(c.Report(1, {0, 10, 10}, LogDoubt::kCrashed), "a minute for one of these brokers: 2,3"));
  REQUIRE(c.At(c.id).leader == kNoNode);
  ReplicaList isr = Nodes({2});
  bool is_lossy = false;
  SECTION("a member that stopped cleanly leads at once") { c.Restart(2, true); }
  SECTION("the better log leads, and the worse one isn't eligible") {
    c.Restart(2, true, LogDoubt::kTorn);
    c.Report(2, {0, 20, 20}, LogDoubt::kTorn);
    CHECK(c.At(c.id).elr == Nodes({3}));
  }
  SECTION("equal logs both stay in sync") {
    c.Restart(2, true, LogDoubt::kCrashed);
    c.Report(2, {0, 10, 10}, LogDoubt::kCrashed);
    isr = Nodes({1, 2});
  }
  SECTION("a lost log is no second report, and the wait ends") {
    c.Restart(2, true, LogDoubt::kLost);
    c.Report(2, {}, LogDoubt::kLost);
    c.Report(2, {});
    REQUIRE(c.At(c.id).leader == kNoNode);
    c.Pass(kSecondReportWait);
    c.Report(1, {0, 10, 10}, LogDoubt::kCrashed);
    isr = Nodes({1});
    is_lossy = true;
  }
  SECTION("an operator ends the wait") {
    ElectLeadersRequest request;
    request.unclean = true;
    REQUIRE(c.Take(c.controller().ElectLeaders(request, c.ctx())).ok());
    isr = Nodes({1});
    is_lossy = true;
  }
  CHECK(c.At(c.id).leader == isr.front());
  CHECK(c.At(c.id).isr == isr);
  CHECK((c.At(c.id).lossy_leader_epoch >= 0) == is_lossy);
}

TEST_CASE("K-R250: two empty logs keep a crashed third member in sync before it has reported") {
  const ReplicaLog log = GENERATE(ReplicaLog(), ReplicaLog{0, 10, 10});
  const LogDoubt third = GENERATE(LogDoubt::kCrashed, LogDoubt::kLost);
  ProofCluster c("2");
  c.CutPower();
  for (const int broker : {1, 2, 3}) c.Restart(broker, true, broker == 3 ? third : LogDoubt::kCrashed);
  c.Report(1, log, LogDoubt::kCrashed);
  REQUIRE(c.At(c.id).leader == kNoNode);
  c.Report(2, log, LogDoubt::kCrashed);
  CHECK(c.At(c.id).leader == NodeId(1));
  CHECK(c.At(c.id).isr == (log.end == 0 && third == LogDoubt::kCrashed ? Nodes({1, 2, 3}) : Nodes({1, 2})));
}

TEST_CASE("equal reports are stored once, and change independently") {
  ProofCluster c("2", TestConfig(), 3);
  LogReports reports;
  const BrokerInfo sender = *c.image()->FindBroker(NodeId(1));
  const auto add = [&](int32_t p, ReplicaLog log) {
    return reports.Add(sender, {{c.id.topic, p}, c.At(c.id).leader_epoch, log}, c.now());
  };
  const auto find = [&](int32_t p) { return reports.Find(*c.image(), {c.id.topic, p}, c.At(c.id), sender.id); };
  for (const int32_t p : {0, 1, 2}) REQUIRE(add(p, {}));
  CHECK(find(0) == find(2));
  CHECK_FALSE(add(0, {}));
  CHECK(add(1, {0, 10, 10}));
  reports.Forget({c.id.topic, 2});
  CHECK(find(0)->end == 0);
  CHECK(find(1)->end == 10);
  CHECK(find(2) == nullptr);
}

TEST_CASE("an eligible replica with a torn write leads only after a comparison") {
  ProofCluster c("2");
  c.Stop({3, 2});
  c.Restart(2, true, LogDoubt::kTorn);
  c.Stop({1});
  c.Report(2, {0, 20, 20}, LogDoubt::kTorn);
  REQUIRE(c.At(c.id).leader == kNoNode);
  c.Restart(1, true, LogDoubt::kTorn);
  c.Report(1, {0, 10, 10}, LogDoubt::kTorn);
  CHECK(c.At(c.id).leader == NodeId(2));
  CHECK(c.At(c.id).lossy_leader_epoch == c.At(c.id).leader_epoch);
}

// An application's topic on brokers 4, 5 and 6, which have all restarted.
struct RestartedShards : ProofCluster {
  explicit RestartedShards(bool has_6_left_isr = false) : ProofCluster("2") {
    for (const int broker : {4, 5, 6}) {
      BrokerRegistrationRequest request = Registration(broker, 1);
      request.features.push_back(metadata::FeatureOf(metadata::Hosting::kApplication));
      REQUIRE(Take(controller().RegisterBroker(request, ctx())).ok());
      REQUIRE_FALSE(Send(Beat(broker)).is_fenced);
    }
    id = {Create({"own", -1, -1, {{0, Nodes({4, 5, 6})}}, {{"quorate.data.plane", "replicated"}}}).id, 0};
    if (has_6_left_isr) Stop({6});
    CutPower();
    for (const int broker : {4, 5, 6}) REQUIRE_FALSE(Send(Beat(broker)).is_fenced);
  }
  std::string ReportEnd(int broker, int64_t end) {
    return Report(broker, {0, end, end}, metadata::kDoubtOfApplications);
  }
};

TEST_CASE("two restarted logs of an application don't vouch for each other") {
  const bool has_left_isr = GENERATE(false, true);
  RestartedShards c(has_left_isr);
  c.ReportEnd(4, 3);
  CHECK(absl::StrContains(c.ReportEnd(5, 3), "these brokers: 6"));
  c.Pass(kSecondReportWait);
  c.ReportEnd(4, 3);
  REQUIRE(c.At(c.id).leader == kNoNode);
  SECTION("the third has more") {
    c.ReportEnd(6, 5);
    CHECK(c.At(c.id).leader == NodeId(6));
    CHECK(c.At(c.id).isr == Nodes({6}));
    CHECK((c.At(c.id).lossy_leader_epoch >= 0) == has_left_isr);
  }
  SECTION("the third has as much") {
    c.ReportEnd(6, 3);
    CHECK(c.At(c.id).leader == NodeId(4));
    CHECK(c.At(c.id).InIsr(NodeId(6)) == !has_left_isr);
    CHECK(c.At(c.id).lossy_leader_epoch == -1);
  }
  SECTION("the topic allows unclean elections") {
    REQUIRE(c.Configure({metadata::ConfigResourceType::kTopic, "own"}, "unclean.leader.election.enable", "true").ok());
    c.ReportEnd(4, 3);
    CHECK(c.At(c.id).leader == NodeId(4));
    CHECK(c.At(c.id).lossy_leader_epoch == c.At(c.id).leader_epoch);
  }
}

TEST_CASE("a later epoch beats a member's log only if it continues that log") {
  RestartedShards c(/*has_6_left_isr=*/true);
  const bool is_last_member = GENERATE(false, true);
  if (is_last_member) c.Report(5, {}, LogDoubt::kLost);
  c.ReportEnd(5, is_last_member ? 0 : 5);
  for (int repeats = 0; repeats < 2; ++repeats) c.ReportEnd(4, 5);
  const int64_t shared = GENERATE(4, 5);
  const int32_t epoch = c.At(c.id).leader_epoch;
  ReportLogsRequest request{NodeId(6), c.Beat(6).epoch};
  for (const ReplicaLog& log : {ReplicaLog{1, 9, 9}, ReplicaLog{0, shared, shared}})
    request.partitions.push_back({c.id, epoch, log, false, metadata::kDoubtOfApplications});
  REQUIRE(c.Take(c.controller().ReportLogs(request, c.ctx())).ok());
  CHECK(c.At(c.id).leader == NodeId(shared == 5 ? 6 : 4));
}

TEST_CASE("two empty logs of an application wait for the third member's") {
  RestartedShards c;
  c.Report(4, {}, metadata::kDoubtOfApplications);
  CHECK(absl::StrContains(c.Report(5, {}, metadata::kDoubtOfApplications), "these brokers: 6"));
  const bool has_records = GENERATE(true, false);
  c.Report(6, has_records ? ReplicaLog{0, 5, 5} : ReplicaLog(), metadata::kDoubtOfApplications);
  CHECK(c.At(c.id).isr == (has_records ? Nodes({6}) : Nodes({4, 5, 6})));
  CHECK(c.At(c.id).lossy_leader_epoch == -1);
}

TEST_CASE("a follower isn't admitted for what it acknowledged before its restart") {
  ProofCluster c("2");
  c.Stop({3});
  const PartitionInfo now = c.At(c.id);
  const AlterPartitionRequest::Partition grown{c.id,
                                               now.leader_epoch,
                                               {{NodeId(1)}, {NodeId(2)}, {NodeId(3), c.Beat(3).epoch}},
                                               LeaderRecoveryState::kRecovered,
                                               now.partition_epoch};
  c.Restart(3, false);
  REQUIRE(c.At(c.id).partition_epoch == now.partition_epoch);
  REQUIRE(c.Take(c.controller().AlterPartition({NodeId(1), c.Beat(1).epoch, {grown}}, c.ctx())).ok());
  CHECK(c.At(c.id).isr == Nodes({1, 2}));
}

TEST_CASE("a crashed broker doesn't inherit partitions from a dead leader whose sweep is unfinished") {
  ControllerConfig config = TestConfig();
  config.slice_records = 4;
  ProofCluster c("2", config, 20);
  c.CutPower();
  BrokerRegistrationRequest request = Registration(2, 2);
  request.previous_epoch = c.Beat(2).epoch;
  request.features.push_back(metadata::FeatureOf(LogDoubt::kCrashed));
  REQUIRE(c.Take(c.controller().RegisterBroker(request, c.ctx())).ok());
  CHECK(c.Send(c.Beat(2)).is_fenced);
  c.PartitionSweeper();
  CHECK_FALSE(c.Send(c.Beat(2)).is_fenced);
  c.PartitionSweeper();
  CHECK(c.image()->leaderless_count() == 20);
}

TEST_CASE("a longer log with a damaged range wins the election over a shorter intact log") {
  ProofCluster c(GENERATE("1", "2", "3"));
  c.RestartAllWithoutProof();
  c.Report(1, {});
  c.Report(2, {0, 0, 300});
  c.Report(3, {0, 50, 50});
  CHECK(c.At(c.id).leader == NodeId(2));
}

TEST_CASE("a sole replica that may have lost data leads after its report, unless its directory is new") {
  ProofCluster c("1");
  c.id = c.CreateOn("sole", {1});
  c.Stop({1});
  c.Restart(1, false);
  c.Report(1, {}, LogDoubt::kLost);
  REQUIRE(c.At(c.id).leader == kNoNode);
  c.Report(1, GENERATE(ReplicaLog(), ReplicaLog{0, 10, 10}));
  CHECK(c.At(c.id).leader == NodeId(1));
  CHECK(c.At(c.id).lossy_leader_epoch == c.At(c.id).leader_epoch);
}

TEST_CASE("an empty log wins only if every replica proves that the partition was never used") {
  ProofCluster c("1");
  c.RestartAllWithoutProof();
  c.Report(1, {});
  c.Report(2, {});
  CHECK(absl::StrContains(c.Report(3, {}, LogDoubt::kLost), "former directories of these brokers: 3;"));
  REQUIRE(c.At(c.id).leader == kNoNode);
  SECTION("the former directory returns") { c.Report(3, {}); }
  SECTION("unclean elections are enabled") {
    REQUIRE(c.Configure(kProofTopic, "unclean.leader.election.enable", "true").ok());
    c.PartitionSweeper();
  }
  SECTION("giving the broker up isn't enough") {
    REQUIRE(c.Take(c.controller().UnregisterBroker({NodeId(3)}, c.ctx())).ok());
    c.Report(1, {});
    REQUIRE(c.At(c.id).leader == kNoNode);
    ElectLeadersRequest request;
    request.unclean = true;
    REQUIRE(c.Take(c.controller().ElectLeaders(request, c.ctx())).ok());
  }
  CHECK(c.At(c.id).leader == NodeId(1));
  CHECK(metadata::LossesOf(*c.image()).unconfirmed().Contains(c.id));
}

TEST_CASE("a copy that a reassignment hasn't finished doesn't win against its source's empty directory") {
  ProofCluster c("1");
  c.id = c.CreateOn("moved", {1});
  AlterReassignmentsRequest move;
  move.partitions.push_back({"moved", 0, GENERATE(Nodes({2}), Nodes({1, 2}))});
  REQUIRE(c.Take(c.controller().AlterReassignments(move, c.ctx())).ok());
  c.Stop({1});
  c.Restart(1, false);
  c.Report(2, {0, 10, 10});
  CHECK(absl::StrContains(c.Report(1, {}, LogDoubt::kLost), "on broker 2, is an unfinished copy"));
  REQUIRE(c.At(c.id).leader == kNoNode);
  c.Report(1, {0, 100, 100});
  CHECK(c.At(c.id).leader == NodeId(1));
}

TEST_CASE("a reader returns to the lowest end of the lossy elections that it has missed") {
  ProofCluster c("1");
  c.id = c.CreateOn("sole", {1});
  std::vector<int32_t> epochs;
  for (int64_t end = 10; end <= 200; end += 10) {
    c.Stop({1});
    c.Restart(1, false);
    c.Report(1, {c.At(c.id).leader_epoch - 1, end, end});
    epochs.push_back(c.At(c.id).leader_epoch);
  }
  const MetadataImagePtr image = c.image();
  const metadata::LossesSection& losses = metadata::LossesOf(*image);
  CHECK(losses.Find(c.id)->cuts.size() < epochs.size());
  CHECK(image->OffsetAfterLosses(c.id, -1, 5) == 5);
  CHECK(image->OffsetAfterLosses(c.id, -1, 500) == 10);
  CHECK(image->OffsetAfterLosses(c.id, epochs[17], 500) == 190);
  CHECK(image->OffsetAfterLosses(c.id, epochs.back(), 500) == 500);
}

TEST_CASE("an unclean election takes the best log that was reported") {
  ProofCluster c("1");
  c.Stop({3, 2, 1});
  c.Restart(2, true);
  c.Restart(3, true);
  c.Report(2, {0, 10, 10});
  c.Report(3, {0, 20, 20});
  REQUIRE(c.At(c.id).leader == kNoNode);
  SECTION("triggered by unclean.leader.election.enable") {
    REQUIRE(c.Configure(kProofTopic, "unclean.leader.election.enable", "true").ok());
    c.PartitionSweeper();
  }
  SECTION("requested by an operator") {
    ElectLeadersRequest request;
    request.unclean = true;
    REQUIRE(c.Take(c.controller().ElectLeaders(request, c.ctx())).ok());
  }
  CHECK(c.At(c.id).leader == NodeId(3));
  CHECK(c.At(c.id).lossy_leader_epoch == c.At(c.id).leader_epoch);
}

TEST_CASE("a reader returns to where the logs part if a second lossy election brings the first branch back") {
  ProofCluster c("1");
  c.id = c.CreateOn("sole", {1});
  const auto elect = [&](int64_t end) {
    c.Stop({1});
    c.Restart(1, false);
    c.Report(1, {0, end, end});
    REQUIRE(c.At(c.id).leader == NodeId(1));
  };
  elect(100);
  const int32_t second_branch = c.At(c.id).leader_epoch;
  elect(150);
  CHECK(c.image()->OffsetAfterLosses(c.id, second_branch, 130) == 100);
}

TEST_CASE("a loss is reported if the last member of the ISR returns without its log") {
  ProofCluster c("2");
  c.Stop({3, 2, 1});
  REQUIRE(c.At(c.id).isr == Nodes({1}));
  const int32_t last_epoch = c.At(c.id).leader_epoch;
  const bool has_log = GENERATE(true, false);
  c.Restart(1, has_log);
  c.Restart(2, true);
  CHECK(c.At(c.id).leader == NodeId(has_log ? 1 : 2));
  CHECK(metadata::LossesOf(*c.image()).unconfirmed().Contains(c.id) == !has_log);
  CHECK(c.image()->OffsetAfterLosses(c.id, 0, 100) == 100);
  if (has_log) return;
  const int32_t successor_epoch = metadata::LossesOf(*c.image()).Find(c.id)->successor_epoch;
  CHECK(successor_epoch > last_epoch);
  CHECK(successor_epoch <= c.At(c.id).leader_epoch);
}

TEST_CASE("an operator's unclean election waits for the reports of all running replicas") {
  ProofCluster c("1");
  c.Stop({3, 2, 1});
  c.Restart(2, false);
  c.Restart(3, true);
  c.Report(2, {});
  ElectLeadersRequest request;
  request.unclean = true;
  const auto elect = [&] { return c.Take(c.controller().ElectLeaders(request, c.ctx()))->partitions.at(0).status; };
  CHECK(absl::StrContains(elect().message(), "Broker 3 has yet to report"));
  c.Report(3, {0, 20, 20});
  CHECK(elect().ok());
  CHECK(c.At(c.id).leader == NodeId(3));
}

TEST_CASE("a replica in a failed directory loses leadership and ISR membership, and can't win an unclean election") {
  ProofCluster c("2");
  const ReportLogsRequest offline{NodeId(1), c.Beat(1).epoch, {{c.id, c.At(c.id).leader_epoch, {}, true}}};
  REQUIRE(c.Take(c.controller().ReportLogs(offline, c.ctx())).ok());
  CHECK(c.At(c.id).leader == NodeId(2));
  CHECK(c.At(c.id).isr == Nodes({2, 3}));

  c.Stop({3, 2});
  ElectLeadersRequest request;
  request.unclean = true;
  REQUIRE(c.Take(c.controller().ElectLeaders(request, c.ctx())).ok());
  CHECK(c.At(c.id).leader == kNoNode);
  c.Restart(2, true);
  CHECK(c.At(c.id).leader == NodeId(2));
}

TEST_CASE("the replica with the best log isn't elected while its directory is offline") {
  ProofCluster c("2");
  c.RestartAllWithoutProof();
  c.Report(1, {4, 100, 100});
  const ReportLogsRequest offline{NodeId(1), c.Beat(1).epoch, {{c.id, c.At(c.id).leader_epoch, {}, true}}};
  REQUIRE(c.Take(c.controller().ReportLogs(offline, c.ctx())).ok());
  c.Report(2, {4, 50, 50});
  CHECK(absl::StrContains(c.Report(3, {4, 40, 40}), "the logs of these brokers: 1"));
  REQUIRE(c.At(c.id).leader == kNoNode);

  SECTION("it is elected once its broker restarts and reports the log again") {
    c.Stop({1});
    c.Restart(1, false);
    c.Report(1, {4, 100, 100});
    CHECK(c.At(c.id).leader == NodeId(1));
  }
  SECTION("an unclean election takes the next best log") {
    ElectLeadersRequest request;
    request.unclean = true;
    REQUIRE(c.Take(c.controller().ElectLeaders(request, c.ctx())).ok());
    CHECK(c.At(c.id).leader == NodeId(2));
  }
}

TEST_CASE("the controller removes a broker that may have lost data from many ELRs in small batches of records") {
  ControllerConfig config = TestConfig();
  config.slice_records = 4;
  ProofCluster c("2", config, 20);
  c.Stop({3, 2});
  REQUIRE(c.At({c.id.topic, 19}).elr == Nodes({2}));
  c.TakeLargest();
  c.Restart(2, false);
  CHECK(c.TakeLargest() <= 4);
  for (int32_t p = 0; p < 20; ++p) CHECK(c.At({c.id.topic, p}).elr.empty());
}

TEST_CASE("a replica in a failed directory isn't elected when the last member of the ISR goes") {
  ProofCluster c("2");
  REQUIRE(c.Configure(kProofTopic, "unclean.leader.election.enable", "true").ok());
  c.PartitionSweeper();
  const ReportLogsRequest offline{NodeId(1), c.Beat(1).epoch, {{c.id, c.At(c.id).leader_epoch, {}, true}}};
  REQUIRE(c.Take(c.controller().ReportLogs(offline, c.ctx())).ok());
  c.Stop({3});
  REQUIRE(c.At(c.id).isr == Nodes({2}));
  SECTION("because it is fenced") { c.Stop({2}); }
  SECTION("because it is unregistered") { REQUIRE(c.Take(c.controller().UnregisterBroker({NodeId(2)}, c.ctx())).ok()); }
  CHECK(c.At(c.id).leader == kNoNode);
  CHECK(c.At(c.id).elr == Nodes({3}));
  CHECK(c.At(c.id).lossy_leader_epoch == -1);
}

TEST_CASE("a sole replica in a failed directory doesn't lead again") {
  ProofCluster c("1");
  const PartitionId sole = c.CreateOn("sole", {1});
  // Only the controller replays these decisions. Cluster's image check knows nothing of failed directories, and would
  // demand that the active ISR member leads.
  Offset end = c.end();
  const auto context = [&] { return RequestContext{c.now(), end, absl::UnixEpoch()}; };
  const auto replay = [&](const auto& decision) {
    REQUIRE(decision.ok());
    REQUIRE(c.controller().Replay(decision->records, end, c.epoch(), decision->number).ok());
    end += static_cast<int64_t>(decision->records.size());
  };
  const auto leader = [&] { return c.controller().uncommitted()->FindPartition(sole.topic, 0)->leader; };
  const ReportLogsRequest offline{NodeId(1), c.Beat(1).epoch, {{sole, c.At(sole).leader_epoch, {}, true}}};
  replay(c.controller().ReportLogs(offline, context()));
  REQUIRE(leader() == kNoNode);
  SECTION("when its broker is unfenced") {
    BrokerHeartbeatRequest beat = c.Beat(1);
    for (const bool is_fenced : {true, false}) {
      beat.want_fence = is_fenced;
      replay(c.controller().Heartbeat(beat, context()));
      REQUIRE(c.controller().uncommitted()->FindBroker(NodeId(1))->fenced == is_fenced);
    }
  }
  SECTION("when a reassignment starts") {
    replay(c.controller().AlterReassignments({{{"sole", 0, Nodes({2})}}, true}, context()));
  }
  CHECK(leader() == kNoNode);
}

TEST_CASE("a sole replica whose directory failed leads again after its broker restarts") {
  const bool has_proof = GENERATE(false, true);
  ProofCluster c("1");
  const PartitionId sole = c.CreateOn("sole", {1});
  c.Stop({1});
  const ReportLogsRequest offline{NodeId(1), c.Beat(1).epoch, {{sole, c.At(sole).leader_epoch, {}, true}}};
  REQUIRE(c.Take(c.controller().ReportLogs(offline, c.ctx())).ok());
  REQUIRE(c.At(sole).leader == kNoNode);
  c.Restart(1, has_proof);
  if (!has_proof) c.ReportLogs(1);
  CHECK(c.At(sole).leader == NodeId(1));
}

}  // namespace
}  // namespace quorate::controller
