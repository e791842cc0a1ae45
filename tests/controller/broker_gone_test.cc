// When other brokers report a broker as dead, the controller fences it without waiting for its session to expire.
#include <string>

#include "controller/cluster.h"
#include "controller/errors.h"

namespace quorate::controller {
namespace {

// Builds a report that broker `gone` refused a connection from `reporter`. `ago` is the time since the refusal.
BrokerGoneRequest Report(const Cluster& cluster, int reporter, int gone, absl::Duration ago = absl::ZeroDuration()) {
  const auto epoch = [&](int id) { return cluster.image()->FindBroker(NodeId(id))->epoch; };
  return {NodeId(reporter), epoch(reporter), NodeId(gone), epoch(gone), ago};
}

bool Fences(Cluster& cluster, const BrokerGoneRequest& request) {
  auto response = cluster.Take(cluster.controller().BrokerGone(request, cluster.ctx()));
  REQUIRE(response.ok());
  return response->fenced;
}

// Builds a report that broker `silent` doesn't respond to probes from `reporter`. That broker may still be alive.
BrokerGoneRequest Silent(const Cluster& cluster, int reporter, int silent) {
  BrokerGoneRequest request = Report(cluster, reporter, silent);
  request.silent = true;
  return request;
}

// Sends AlterPartition from the partition's leader with `isr` as the new ISR. Returns Kafka's error code. The leader
// resigns by leaving itself out of `isr`.
int16_t ProposeIsr(Cluster& cluster, const PartitionId& id, std::initializer_list<int> isr) {
  const PartitionInfo now = cluster.At(id);
  AlterPartitionRequest::Partition change{id, now.leader_epoch, {}, now.recovery, now.partition_epoch};
  for (const int member : isr) change.new_isr.push_back({NodeId(member)});
  const AlterPartitionRequest request{now.leader, cluster.image()->FindBroker(now.leader)->epoch, {change}};
  const auto response = cluster.Take(cluster.controller().AlterPartition(request, cluster.ctx()));
  REQUIRE(response.ok());
  return KafkaErrorOf(response->partitions[0].status);
}

TEST_CASE("healthy brokers aren't fenced just because one broker reports them as unreachable") {
  Cluster cluster;
  cluster.Start({1, 2, 3});
  cluster.CreateOn("t", {1, 2, 3});
  const size_t logged = cluster.log().size();
  for (int second = 0; second < 20; ++second) {
    cluster.Pass(absl::Seconds(1));
    for (const int healthy : {1, 2}) {
      CHECK_FALSE(Fences(cluster, Report(cluster, 3, healthy)));
      CHECK_FALSE(Fences(cluster, Silent(cluster, 3, healthy)));
    }
    for (const int id : {1, 2, 3}) cluster.Send(cluster.Beat(id));
  }
  CHECK(cluster.log().size() == logged);
}

// Broker 3 reports broker 1 as dead. Once brokers 1 and 2 both miss their heartbeats, this single report is enough to
// fence broker 1, unless the report comes from the controller's own node. The controller runs either on node 3 or on a
// separate node 9.
TEST_CASE("one report from outside the controller's node fences a broker whose heartbeats have stopped") {
  ControllerConfig config = TestConfig();
  config.self = NodeId(GENERATE(3, 9));
  Cluster cluster(config);
  cluster.Start({1, 2, 3});
  cluster.Pass(absl::Milliseconds(100));
  CHECK_FALSE(Fences(cluster, Report(cluster, 3, 1)));
  cluster.Pass(absl::Seconds(3));
  CHECK(Fences(cluster, Report(cluster, 3, 1)) == (config.self == NodeId(9)));
}

// Brokers 2 and 3 report that broker 1 is silent. Broker 1 isn't fenced, but it loses the leadership of each partition
// that has another ISR member. Broker 1 also leaves each ISR that is large enough without it.
TEST_CASE("a broker that two others can't reach loses its leaderships without being fenced") {
  Cluster cluster;
  cluster.Start({1, 2, 3});
  const PartitionId three = cluster.CreateOn("three", {1, 2, 3});
  const PartitionId two = cluster.CreateOn("two", {1, 2});
  const PartitionId one = cluster.CreateOn("one", {1});
  const PartitionId strict{
      cluster.Create({"strict", -1, -1, {{0, Nodes({2, 1, 3})}}, {{"min.insync.replicas", "3"}}}).id, 0};
  CHECK_FALSE(Fences(cluster, Silent(cluster, 2, 1)));
  cluster.Pass(absl::Seconds(2));  // broker 2's report is stale now
  CHECK_FALSE(Fences(cluster, Silent(cluster, 3, 1)));
  CHECK(cluster.At(three).leader == NodeId(1));
  CHECK_FALSE(Fences(cluster, Silent(cluster, 2, 1)));
  CHECK(cluster.At(three).leader == NodeId(2));
  CHECK(cluster.At(three).isr == Nodes({2, 3}));
  CHECK(cluster.At(two).leader == NodeId(2));
  CHECK(cluster.At(two).isr == Nodes({1, 2}));
  CHECK(cluster.At(one).leader == NodeId(1));
  CHECK(cluster.At(strict).isr.size() == 3);

  CHECK(ProposeIsr(cluster, three, {1, 2, 3}) == kIneligibleReplica);
  CHECK(ProposeIsr(cluster, two, {1}) == kIneligibleReplica);
  cluster.Pass(absl::Seconds(2));
  CHECK(ProposeIsr(cluster, three, {1, 2, 3}) == 0);
}

TEST_CASE("a leader resigns in favor of an ISR member, and waits twice as long to lead again after each resignation") {
  ControllerConfig config = TestConfig();
  config.broker_session_timeout = absl::Hours(10);
  Cluster cluster(config);
  cluster.Start({1, 2, 3});
  const PartitionId id = cluster.CreateOn("t", {1, 2, 3});
  REQUIRE(ProposeIsr(cluster, id, {1, 2}) == 0);
  CHECK(ProposeIsr(cluster, id, {}) == kInvalidRequest);
  CHECK(ProposeIsr(cluster, id, {3}) == kInvalidRequest);
  for (const int expected : {2, 4, 8}) {
    REQUIRE(ProposeIsr(cluster, id, {2}) == 0);
    CHECK(cluster.At(id).leader == NodeId(2));
    REQUIRE(ProposeIsr(cluster, id, {1, 2}) == 0);
    int intervals = 0;
    for (; cluster.At(id).leader == NodeId(2) && intervals < 20; ++intervals) {
      cluster.Pass(config.leader_balance_interval);
      REQUIRE(cluster.Take(cluster.controller().Tick(cluster.ctx())).ok());
    }
    CHECK(intervals == expected);
  }
}

// Broker 1 is the only ISR member, and resigns. Brokers 2 and 3 are the eligible leader replicas (ELR). Broker 2 is
// reported as silent, so broker 3 becomes the leader. Broker 1 doesn't join the ELR.
TEST_CASE("an eligible leader replica takes over when the only ISR member resigns") {
  ControllerConfig config = TestConfig();
  config.min_insync_replicas = 3;
  Cluster cluster(config);
  cluster.Start({1, 2, 3});
  REQUIRE(cluster.Take(cluster.controller().Tick(cluster.ctx())).ok());
  const PartitionId id = cluster.CreateOn("t", {1, 2, 3});
  REQUIRE(ProposeIsr(cluster, id, {1}) == 0);
  REQUIRE(cluster.At(id).elr == ReplicaList{NodeId(2), NodeId(3)});
  for (const int witness : {1, 3}) REQUIRE_FALSE(Fences(cluster, Silent(cluster, witness, 2)));
  REQUIRE(ProposeIsr(cluster, id, {}) == 0);
  CHECK(cluster.At(id).leader == NodeId(3));
  CHECK(cluster.At(id).isr == ReplicaList{NodeId(3)});
  CHECK(cluster.At(id).elr == ReplicaList{NodeId(2)});
  CHECK(cluster.At(id).lossy_leader_epoch < cluster.At(id).leader_epoch);
  for (const int witness : {1, 3}) REQUIRE_FALSE(Fences(cluster, Silent(cluster, witness, 2)));
  CHECK(ProposeIsr(cluster, id, {}) == kIneligibleReplica);
}

TEST_CASE("a broker that has shut down gracefully is fenced, and still gets replicas of new topics") {
  Cluster cluster;
  cluster.Start({1, 2, 3});
  cluster.CreateOn("t", {1, 2, 3});
  BrokerHeartbeatRequest leave = cluster.Beat(1);
  leave.want_shut_down = true;
  REQUIRE_FALSE(cluster.Send(leave).should_shut_down);
  for (const int id : {2, 3}) cluster.Send(cluster.Beat(id));
  REQUIRE(cluster.Send(leave).should_shut_down);
  CHECK(cluster.image()->FindBroker(NodeId(1))->fenced);
  CHECK_FALSE(cluster.image()->FindBroker(NodeId(1))->in_controlled_shutdown);
  CHECK(cluster.Create({"new", 1, 3}).status.ok());
}

TEST_CASE("a broker that refuses all other brokers' connections and sends no heartbeat is fenced at once") {
  Cluster cluster;
  cluster.Start({1, 2, 3});
  const PartitionId id = cluster.CreateOn("t", {1, 2});
  cluster.Pass(absl::Milliseconds(100));
  CHECK_FALSE(Fences(cluster, Report(cluster, 3, 1)));
  CHECK(Fences(cluster, Report(cluster, 2, 1)));
  CHECK(cluster.image()->FindBroker(NodeId(1))->fenced);
  CHECK(cluster.At(id).leader == NodeId(2));
  CHECK(cluster.At(id).isr == Nodes({2}));
  const size_t logged = cluster.log().size();
  CHECK(Fences(cluster, Report(cluster, 3, 1)));  // a repeated report changes nothing
  CHECK(cluster.log().size() == logged);
}

TEST_CASE(
    "a report doesn't fence a broker that has sent a heartbeat or registered again since the refused connection") {
  Cluster cluster;
  cluster.Start({1, 2});
  cluster.Pass(absl::Milliseconds(100));
  cluster.Send(cluster.Beat(1));
  cluster.Pass(absl::Milliseconds(10));
  CHECK_FALSE(Fences(cluster, Report(cluster, 2, 1, absl::Milliseconds(20))));
  CHECK_FALSE(cluster.image()->FindBroker(NodeId(1))->fenced);

  const BrokerGoneRequest former = Report(cluster, 2, 1);
  cluster.Pass(absl::Seconds(10));
  cluster.Send(cluster.Beat(2));
  cluster.Register(1, 2);
  CHECK_FALSE(Fences(cluster, former));
}

TEST_CASE("a new controller that has had no heartbeat yet accepts a report that a broker is gone") {
  Cluster cluster;
  cluster.Start({1, 2});
  cluster.Pass(absl::Milliseconds(100));
  const BrokerGoneRequest report = Report(cluster, 2, 1, absl::Milliseconds(50));
  cluster.Elect();
  CHECK(Fences(cluster, report));
}

// A broker that a firewall cuts off from the other brokers reports them all as dead. The controller must not keep
// fencing healthy brokers because of such reports.
TEST_CASE("once a report has proved false, further reports fence the broker only if its heartbeats stop") {
  Cluster cluster;
  cluster.Start({1, 2});
  cluster.Pass(absl::Milliseconds(100));
  CHECK(Fences(cluster, Report(cluster, 2, 1)));
  cluster.Pass(absl::Milliseconds(100));
  REQUIRE_FALSE(cluster.Send(cluster.Beat(1)).is_fenced);
  cluster.Pass(absl::Milliseconds(100));
  CHECK_FALSE(Fences(cluster, Report(cluster, 2, 1)));
  cluster.Pass(absl::Seconds(2));  // broker 1's next heartbeat is due
  CHECK_FALSE(Fences(cluster, Report(cluster, 2, 1)));
  cluster.Pass(absl::Seconds(1));
  CHECK(Fences(cluster, Report(cluster, 2, 1)));
}

// 1. All three brokers lose power, and a new controller is elected. Broker 3 stays down.
// 2. Brokers 1 and 2 restart. The controller refuses their registrations, because their old sessions are still open.
// 3. Broker 1 reports broker 3 as dead, and retries its registration. The controller registers broker 1 and fences
//    broker 3.
TEST_CASE("F-B06: after a power loss, restarted brokers needn't wait for a dead broker's session to expire") {
  Cluster cluster;
  cluster.Start({1, 2, 3});
  const PartitionId id = cluster.CreateOn("t", {1, 2, 3});
  cluster.Elect();
  const auto back = [&](int broker) {
    BrokerRegistrationRequest request = Registration(broker, 2);
    request.previous_epoch = cluster.image()->FindBroker(NodeId(broker))->epoch;
    return cluster.controller().RegisterBroker(request, cluster.ctx());
  };
  CHECK(KafkaErrorOf(back(1).status()) == kDuplicateBrokerRegistration);
  CHECK(KafkaErrorOf(back(2).status()) == kDuplicateBrokerRegistration);
  cluster.Pass(absl::Milliseconds(10));
  CHECK_FALSE(Fences(cluster, Report(cluster, 1, 3)));
  CHECK(cluster.At(id).isr == Nodes({1, 2, 3}));  // no broker has left the ISR
  CHECK(cluster.Take(back(1)).ok());
  CHECK(cluster.image()->FindBroker(NodeId(3))->fenced);
  CHECK(cluster.At(id).isr == Nodes({1, 2, 3}));
  // Broker 1 has registered but sends no heartbeat, as if it had failed again. Broker 2 becomes the leader instead.
  CHECK(cluster.Take(back(2)).ok());
  CHECK_FALSE(cluster.Send(cluster.Beat(2)).is_fenced);
  CHECK(cluster.At(id).leader == NodeId(2));
}

TEST_CASE("a report with a stale broker epoch, or about the reporter itself, is refused") {
  Cluster cluster;
  cluster.Start({1, 2});
  cluster.Pass(absl::Milliseconds(100));
  BrokerGoneRequest stale = Report(cluster, 2, 1);
  stale.reporter_epoch = BrokerEpoch(1'000'000);
  CHECK(KafkaErrorOf(cluster.controller().BrokerGone(stale, cluster.ctx()).status()) == kStaleBrokerEpoch);
  const BrokerGoneRequest itself = Report(cluster, 1, 1);
  CHECK(KafkaErrorOf(cluster.controller().BrokerGone(itself, cluster.ctx()).status()) == kInvalidRequest);
}

}  // namespace
}  // namespace quorate::controller
