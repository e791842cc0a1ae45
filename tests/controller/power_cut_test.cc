// Tests elections after brokers fail together. Every ISR member has all acknowledged records, so any member that
// returns with its data may lead. The partition doesn't have to wait for the broker that the controller happened to
// fence last.
#include <vector>

#include "controller/cluster.h"

namespace quorate::controller {
namespace {

// The registration of a restarted broker whose directory still holds every acknowledged record.
BrokerRegistrationRequest Back(int id, uint64_t incarnation = 2) {
  BrokerRegistrationRequest request = Registration(id, incarnation);
  request.previous_epoch = BrokerEpoch(INT64_MAX);
  return request;
}

void Return(Cluster& cluster, const BrokerRegistrationRequest& request) {
  const auto registered = cluster.Take(cluster.controller().RegisterBroker(request, cluster.ctx()));
  INFO(registered.status().ToString());
  REQUIRE(registered.ok());
  CHECK_FALSE(cluster.Send(cluster.Beat(request.broker.value())).is_fenced);
}

std::vector<NodeId> TickOnce(Cluster& cluster) {
  auto ticked = cluster.Take(cluster.controller().Tick(cluster.ctx()));
  REQUIRE(ticked.ok());
  return ticked->fenced;
}

TEST_CASE("F-B06: after a power loss the ISR keeps all its members, and a returning broker leads in a new epoch") {
  Cluster cluster;
  cluster.Start({1, 2, 3});
  const PartitionId p = cluster.CreateOn("t", {3, 1, 2});
  const int32_t before = cluster.At(p).leader_epoch;
  cluster.Elect();  // power returns, and a new controller restarts each broker's session timeout
  cluster.Pass(absl::Seconds(10));
  CHECK(TickOnce(cluster) == Nodes({1, 2, 3}));
  CHECK(cluster.At(p).isr == Nodes({3, 1, 2}));
  CHECK(cluster.At(p).leader == kNoNode);

  Return(cluster, Back(2));
  CHECK(cluster.At(p).leader == NodeId(2));
  CHECK(cluster.At(p).isr == Nodes({2}));  // absent brokers leave the ISR, so they don't block writes
  CHECK(cluster.At(p).leader_epoch == before + 2);
  Return(cluster, Back(1));
  CHECK(cluster.At(p).leader == NodeId(2));
  CHECK(cluster.controller().unclean_elections() == 0);
}

TEST_CASE("F-B06: brokers register again before the controller notices that their sessions expired") {
  Cluster cluster;
  cluster.Start({1, 2, 3});
  const PartitionId p = cluster.CreateOn("t", {1, 2, 3});
  cluster.Pass(absl::Seconds(10));
  Return(cluster, Back(1));
  CHECK(cluster.At(p).leader == NodeId(1));
  CHECK(cluster.At(p).leader_epoch == 2);  // the leader epoch from before the restart isn't reused
  CHECK(cluster.image()->FindBroker(NodeId(2))->fenced);
  CHECK(TickOnce(cluster).empty());
}

TEST_CASE("F-B03: a returning broker that may have lost data is removed from the ISRs before any election") {
  const auto other_directory = [] {
    BrokerRegistrationRequest request = Back(1);
    request.log_dirs = {DirectoryId(Uuid(600, 1))};
    return request;
  };
  const auto without_one = [] {
    BrokerRegistrationRequest request = Back(1);
    request.log_dirs.clear();
    return request;
  };
  const auto ran_without_syncing = [] { return Registration(1, 2); };
  const auto proves_an_older_life = [] {
    BrokerRegistrationRequest request = Back(1);
    request.previous_epoch = BrokerEpoch(1);
    return request;
  };
  const std::vector<BrokerRegistrationRequest> cases = {other_directory(), without_one(), ran_without_syncing(),
                                                        proves_an_older_life()};
  for (size_t i = 0; i < cases.size(); ++i) {
    INFO(i);
    Cluster cluster;
    cluster.Start({1, 2, 3});
    const PartitionId p = cluster.CreateOn("t", {1, 2, 3});
    const PartitionId alone = cluster.CreateOn("alone", {1});
    cluster.Pass(absl::Seconds(10));
    REQUIRE(TickOnce(cluster).size() == 3);
    Return(cluster, cases[i]);
    CHECK(cluster.At(p).isr == Nodes({2, 3}));
    CHECK(cluster.At(p).leader == kNoNode);
    // Broker 1 may have lost data, but it is this partition's only replica. Its report makes it the leader.
    cluster.ReportLogs(1);
    CHECK(cluster.At(alone).leader == NodeId(1));
    Return(cluster, Back(3));
    CHECK(cluster.At(p).leader == NodeId(3));
    CHECK(cluster.At(p).isr == Nodes({3}));
  }
}

TEST_CASE("A broker that returns with an added log directory is trusted to have all its data") {
  Cluster cluster;
  BrokerRegistrationRequest first = Registration(1, 1);
  first.log_dirs.push_back(DirectoryId(Uuid(600, 2)));
  Return(cluster, first);
  Return(cluster, Registration(2, 1));
  const PartitionId p = cluster.CreateOn("t", {1, 2});
  cluster.Pass(absl::Seconds(10));
  REQUIRE(TickOnce(cluster).size() == 2);
  BrokerRegistrationRequest more = Back(1);
  more.log_dirs = first.log_dirs;
  more.log_dirs.push_back(DirectoryId(Uuid(600, 3)));
  Return(cluster, more);
  CHECK(cluster.At(p).leader == NodeId(1));

  cluster.Pass(absl::Seconds(10));
  REQUIRE(TickOnce(cluster).size() == 1);
  Return(cluster, Back(2));  // broker 2 isn't in the ISR any more
  CHECK(cluster.At(p).leader == kNoNode);
}

TEST_CASE("Brokers that died together are fenced together, although their last heartbeats came at different times") {
  Cluster cluster;
  cluster.Start({1, 2, 3, 4});
  const PartitionId p = cluster.CreateOn("t", {1, 2, 3});
  for (int id : {1, 2, 3}) {
    cluster.Pass(absl::Milliseconds(900));
    cluster.Send(cluster.Beat(id));
  }
  cluster.Pass(absl::Seconds(5));
  cluster.Send(cluster.Beat(4));
  cluster.Pass(absl::Seconds(3));  // broker 1's session has expired, and those of brokers 2 and 3 expire soon
  CHECK(TickOnce(cluster).empty());
  const Instant deadline = cluster.controller().NextDeadline();
  CHECK(deadline > cluster.now());
  // 1. Broker 1 restarts and tries to register. Accepting it now would fence broker 1 alone and drop it from the ISR.
  // 2. The controller rejects the registration with DUPLICATE_BROKER_REGISTRATION (101).
  // 3. At `deadline` it fences brokers 1, 2 and 3 together, which keeps all three in the ISR.
  CHECK(KafkaErrorOf(cluster.controller().RegisterBroker(Back(1), cluster.ctx()).status()) == 101);
  cluster.Pass(deadline - cluster.now());
  CHECK(TickOnce(cluster) == Nodes({1, 2, 3}));
  CHECK(cluster.At(p).isr == Nodes({1, 2, 3}));
  Return(cluster, Back(1));
  CHECK(cluster.At(p).leader == NodeId(1));
}

TEST_CASE("The next controller elects a leader for a leaderless partition that has an electable replica") {
  Cluster cluster;
  cluster.Start({1, 2});
  const PartitionId p = cluster.CreateOn("t", {1, 2});
  cluster.Pass(absl::Seconds(10));
  REQUIRE(TickOnce(cluster).size() == 2);
  auto back = cluster.controller().Heartbeat(cluster.Beat(2), cluster.ctx());
  REQUIRE(back.ok());
  REQUIRE(back->records.size() == 2);
  // The first record unfences broker 2, and the second makes it the leader. Apply only the first, as if the controller
  // had split the change into two batches and died between them.
  metadata::ImageBuilder builder(cluster.image());
  REQUIRE(builder.Replay(back->records.front()).ok());
  const MetadataImagePtr cut = std::move(builder).Build({cluster.end() + 1, cluster.epoch()}).image;
  Xoshiro random(1);
  Controller next(TestConfig(), random);
  next.Claim(cut, cluster.epoch() + 1, cluster.now());
  const auto first = next.Bootstrap({cluster.now(), cut->provenance().end, absl::UnixEpoch()});
  REQUIRE(first.ok());
  REQUIRE(first->records.size() == 1);
  const auto& change = std::get<metadata::PartitionChangeRecord>(first->records.front());
  CHECK(change.id == p);
  CHECK(change.leader == NodeId(2));
}

}  // namespace
}  // namespace quorate::controller
