// Rule M-44: when a leader serves a voter that has returned empty under its old replica key.
#include <variant>
#include <vector>

#include "raft/one_core.h"
#include "raft/running_cluster.h"
#include "raft/scripted_quorum.h"
#include "support/catch.h"

namespace quorate::raft {
namespace {

// Node `voter` votes for `candidate`. Its answer, and the requests to the other voters, stay in `quorum.withheld`.
void VoteUndecided(ScriptedQuorum& quorum, int candidate, int voter, const ScriptedQuorum::Nodes& nodes) {
  quorum.withholds = [voter](const Message& message) {
    const auto* request = std::get_if<VoteRequest>(&message.body);
    const auto* answer = std::get_if<VoteResponse>(&message.body);
    return (request != nullptr && !request->pre_vote && message.to.id != NodeId(voter)) ||
           (answer != nullptr && !answer->pre_vote);
  };
  REQUIRE(quorum.Campaign(candidate, nodes, [&] { return !quorum.withheld.empty(); }));
  REQUIRE(quorum.node(voter).disk.election->voted_for.id == NodeId(candidate));
  quorum.withholds = nullptr;
}

void DecideElection(ScriptedQuorum& quorum, const ScriptedQuorum::Nodes& nodes) {
  for (const Message& message : quorum.withheld) {
    if (nodes.contains(message.to.id.value())) quorum.Deliver(message);
  }
  quorum.Run(nodes, absl::ZeroDuration());
}

// The leader's clock stands still, so it doesn't resign for lack of a majority.
bool IsServedBy1(ScriptedQuorum& quorum, int blank, const ScriptedQuorum::Nodes& nodes) {
  quorum.stopped_clocks = {1};
  const bool is_served = quorum.RunUntil(nodes, [&] { return quorum.core(blank).log_end().end > Offset(0); });
  quorum.stopped_clocks.clear();
  REQUIRE(quorum.Leads(1));
  return is_served;
}

TEST_CASE("M-44: a forgotten vote elects no leader that lacks a committed record", "[raft]") {
  ScriptedQuorum quorum(5);
  REQUIRE(quorum.Elect(1, {1, 2, 3, 4, 5}));
  VoteUndecided(quorum, 2, 3, {2, 3, 4});
  quorum.Wipe(3);
  quorum.Run({1, 3, 4, 5});
  REQUIRE(quorum.Write(1, {1, 3, 5}, "r"));
  DecideElection(quorum, {2, 4});
  CHECK_FALSE(quorum.Leads(2));
  CHECK_FALSE(quorum.LostRecord());
}

TEST_CASE("M-44: a blank voter gives a deposed leader no majority", "[raft]") {
  ScriptedQuorum quorum(5);
  REQUIRE(quorum.Elect(1, {1, 2, 3, 4, 5}));
  quorum.Run({1, 2, 4, 5});
  REQUIRE(quorum.Elect(2, {2, 3, 4}));
  quorum.Wipe(3);
  CHECK_FALSE(IsServedBy1(quorum, 3, {1, 3, 5}));
  CHECK_FALSE(quorum.Write(1, {1, 3, 5}, "r"));
  CHECK_FALSE(quorum.LostRecord());
}

TEST_CASE("M-44: half of the voters readmit nobody while a voter change is uncommitted", "[raft]") {
  ScriptedQuorum quorum(3, Founding::kAll, /*spares=*/1);
  REQUIRE(quorum.Elect(1, {1, 2, 3, 4}));
  quorum.Run({1, 2, 4});
  VoteUndecided(quorum, 2, 3, {2, 3});
  DecideElection(quorum, {2});
  REQUIRE(quorum.Leads(2));
  REQUIRE_FALSE(quorum.Change(1, {1, 4}, VoterChange::Kind::kAdd, 4));
  REQUIRE(quorum.core(1).voters().size() == 4);
  quorum.Wipe(3);
  CHECK_FALSE(IsServedBy1(quorum, 3, {1, 3, 4}));
  CHECK_FALSE(quorum.Write(1, {1, 3, 4}, "r"));
  CHECK_FALSE(quorum.LostRecord());
}

TEST_CASE("M-48: a deposed leader that has removed the third voter doesn't readmit the second", "[raft]") {
  ScriptedQuorum quorum(3, Founding::kAll);
  REQUIRE(quorum.Elect(1, {1, 2, 3}));
  quorum.Run({1, 2, 3});
  REQUIRE_FALSE(quorum.Change(1, {1}, VoterChange::Kind::kRemove, 2));
  // Node 1 leads again, but node 3 never gets the removal.
  quorum.Restart(1);
  quorum.withholds = [](const Message& message) { return std::holds_alternative<FetchRequest>(message.body); };
  REQUIRE(quorum.Elect(1, {1, 3}));
  quorum.withholds = nullptr;
  REQUIRE(quorum.Elect(2, {2, 3}));
  REQUIRE(quorum.Write(2, {2, 3}, "r"));
  quorum.Wipe(3);
  CHECK_FALSE(IsServedBy1(quorum, 3, {1, 3}));
  CHECK_FALSE(quorum.Write(1, {1, 3}, "s"));
  CHECK_FALSE(quorum.LostRecord());
}

TEST_CASE("M-44: half of the voters are enough if their set is committed", "[raft]") {
  ScriptedQuorum quorum(4);
  REQUIRE(quorum.Elect(1, {1, 2, 3, 4}));
  quorum.Run({1, 2, 4});
  quorum.Wipe(3);
  CHECK(IsServedBy1(quorum, 3, {1, 3, 4}));
  CHECK(quorum.Write(1, {1, 3, 4}, "r"));
}

TEST_CASE("M-44: an uncommitted note leaves the voter set certain", "[raft]") {
  ScriptedQuorum quorum(4);
  REQUIRE(quorum.Elect(1, {1, 2, 3, 4}));
  quorum.Run({1, 2, 4});
  quorum.Wipe(3);
  quorum.core(1).AgreeOnLevel(2);
  REQUIRE(quorum.RunUntil({1, 2}, [&] { return quorum.core(1).committed_voters() != nullptr; }));
  CHECK(IsServedBy1(quorum, 3, {1, 2, 3}));
  CHECK(quorum.Write(1, {1, 2, 3}, "r"));
}

TEST_CASE("M-44: the leader counts itself only once the record is on its disk", "[raft]") {
  const int stalled = GENERATE(0, 1, 2);
  ScriptedQuorum quorum(3);
  REQUIRE(quorum.Elect(1, {1, 2, 3}));
  quorum.Run({1, 2});
  const Offset end = quorum.core(1).log_end().end;
  quorum.stalled_logs = {stalled};
  quorum.Wipe(3);
  CHECK(IsServedBy1(quorum, 3, {1, 2, 3}) == (stalled == 0));
  CHECK(quorum.core(1).log_end().end == end + 1);  // however long the voter waits
}

TEST_CASE("M-44: an unfinished founding counts only blank voters that still wait", "[raft]") {
  ScriptedQuorum quorum(3);
  VoteUndecided(quorum, 1, 2, {1, 2, 3});
  DecideElection(quorum, {1});
  quorum.Wipe(2);
  CHECK_FALSE(IsServedBy1(quorum, 2, {1, 2}));
  // Meanwhile node 2 may win a second founding with a vote that node 3 forgets.
  quorum.Wipe(3);
  CHECK_FALSE(IsServedBy1(quorum, 3, {1, 3}));
  CHECK(IsServedBy1(quorum, 3, {1, 2, 3}));
  CHECK(quorum.Write(1, {1, 2, 3}, "r"));
}

TEST_CASE("M-43: a voter stores that it is a founder before it acknowledges the founding batch", "[raft]") {
  OneCore leader({.self = 2, .protocol = TestedProtocol::kMember});
  leader.Elect(3);
  REQUIRE(leader.log.size() == 1);
  OneCore one({.protocol = TestedProtocol::kMember});
  one.Follow(2, 1);
  Message push = one.From(2, one.Push({std::get<AppendLog>(leader.log[0]).batch}, 0));
  push.standing = leader.sent.back().standing;
  one.Receive(push);
  one.Sync();
  CHECK(one.Last<FetchRequest>()->durable_end == Offset(0));
  one.Store();
  CHECK(one.stored.standing.founding == push.standing->history);
  CHECK(one.Last<FetchRequest>()->durable_end == Offset(3));
}

TEST_CASE("M-44: the leader forgets what the lost disk acknowledged", "[raft]") {
  ScriptedQuorum quorum(5);
  REQUIRE(quorum.Elect(1, {1, 2, 3, 4, 5}));
  REQUIRE(quorum.Write(1, {1, 2, 3, 4, 5}, "r"));
  quorum.Run({1, 2, 4, 5});
  quorum.Wipe(3);
  quorum.stalled_logs = {3};
  REQUIRE(IsServedBy1(quorum, 3, {1, 2, 3, 4, 5}));
  for (const ReplicaProgress& replica : quorum.core(1).Progress()) {
    CHECK((replica.durable_end == Offset(0)) == (replica.key.id == NodeId(3)));
  }
}

TEST_CASE("M-44: an idle quorum readmits a voter, and a group of a host falls asleep again", "[raft]") {
  const int voters = GENERATE(2, 3, 4, 5);
  const TestedProtocol protocol = GENERATE(TestedProtocol::kMember, TestedProtocol::kHost);
  CAPTURE(voters, protocol);
  RunningCluster cluster({.voters = voters, .protocol = protocol});
  REQUIRE(cluster.Propose(cluster.Leader(), "r").ok());
  cluster.RunFor(absl::Seconds(3));
  const int wiped = cluster.Follower();
  REQUIRE(cluster.core(wiped).asleep() == (protocol == TestedProtocol::kHost));
  cluster.Crash(wiped);
  cluster.disks().SetLog(wiped, {}, std::nullopt);
  cluster.Start(wiped);
  cluster.RunFor(absl::Seconds(5));
  CHECK(cluster.Settled());
  CHECK(cluster.core(wiped).history().not_ready.empty());
  for (int id = 1; id <= voters; ++id) CHECK(cluster.core(id).asleep() == (protocol == TestedProtocol::kHost));
  CHECK(cluster.violations() == std::vector<std::string>());
}

TEST_CASE("M-44: a voter is served as soon as the barrier is stored, without fetching again", "[raft]") {
  RunningCluster cluster({.protocol = TestedProtocol::kMember});
  const int wiped = cluster.Follower(0);
  const int other = cluster.Follower(1);
  cluster.Crash(wiped);
  cluster.RunFor(absl::Seconds(1));
  cluster.disks().SetLog(wiped, {}, std::nullopt);
  cluster.disks().HoldDisk(other, true);
  cluster.Start(wiped);
  cluster.RunFor(absl::Milliseconds(400));
  cluster.network().CutLink(wiped, cluster.Leader());
  cluster.RunFor(absl::Milliseconds(1));
  REQUIRE(cluster.core(wiped).log_end().end == Offset(0));
  cluster.disks().HoldDisk(other, false);
  cluster.RunFor(absl::Milliseconds(5));
  CHECK(cluster.core(wiped).log_end().end > Offset(0));
}

}  // namespace
}  // namespace quorate::raft
