// WatchMembers and SetPriority, on whole nodes.
#include <map>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "quorum/snapshot_support.h"
#include "quorum/watchers.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

using EventTexts = std::vector<std::string>;

std::string EventText(const MemberEvent& event) {
  if (event.kind == MemberEvent::Kind::kVotersChanged) return absl::StrCat(event.voters.size(), " voters");
  return absl::StrCat(event.kind == MemberEvent::Kind::kFollowerLost ? "lost " : "caught up ",
                      event.follower.id.value());
}

// Node 1 leads. The texts come before the cluster, because they must outlive its watchers.
struct WatchedQuorum {
  WatchedQuorum() {
    cluster.StartAll();
    REQUIRE(cluster.Transfer(cluster.AwaitLeader(), NodeId(1)).ok());
    cluster.executor().RunFor(absl::Seconds(1));
    REQUIRE(cluster.Leader() == 1);
  }
  ~WatchedQuorum() {
    for (int id = 1; id <= cluster.size(); ++id) cluster.At(id).threads.LetGo();
  }
  QuorumNode& node(int id) { return *cluster.At(id).node; }
  uint64_t Watch(int id) {
    return node(id).WatchMembers([this, id](const MemberEvent& event) { texts[id].push_back(EventText(event)); });
  }
  // What node `id` has reported since the last call, after two more seconds.
  EventTexts Next(int id) {
    cluster.executor().RunFor(absl::Seconds(2));
    return std::exchange(texts[id], {});
  }

  std::map<int, EventTexts> texts;
  QuorumCluster cluster{3};
};

TEST_CASE("A leader reports a follower that is lost, and again when it has applied the log", "[quorum][events]") {
  WatchedQuorum q;
  q.Watch(1);
  q.Watch(2);
  CHECK(q.Next(1) == EventTexts{"3 voters", "caught up 2", "caught up 3"});
  ProposeOnes(q.cluster, 1, 5);
  CHECK(q.Next(1).empty());
  q.cluster.Crash(3);
  CHECK(q.Next(1) == EventTexts{"lost 3"});
  ProposeOnes(q.cluster, 1, 5);
  q.cluster.At(3).threads.Keep("quorate-apply");
  REQUIRE(q.cluster.Start(3).ok());
  CHECK(q.Next(1).empty());
  q.cluster.At(3).threads.LetGo();
  CHECK(q.Next(1) == EventTexts{"caught up 3"});
  CHECK(q.Next(2) == EventTexts{"3 voters"});

  // The next leader reports all its followers, also one that it never hears from.
  q.cluster.Crash(3);
  REQUIRE(q.cluster.Transfer(1, NodeId(2)).ok());
  CHECK(q.Next(2) == EventTexts{"caught up 1", "lost 3"});
  CHECK(q.Next(1).empty());
}

TEST_CASE("Every member reports a voter set once it is committed", "[quorum][events]") {
  WatchedQuorum q;
  q.Watch(1);
  q.Watch(2);
  q.Next(1);
  q.Next(2);
  const int added = q.cluster.AddMember();
  REQUIRE(q.cluster.Start(added).ok());
  q.Watch(added);
  CHECK(q.Next(1) == EventTexts{"caught up 4"});
  CHECK(q.Next(added) == EventTexts{"3 voters"});
  REQUIRE(q.cluster.AddVoter(1, added).ok());
  for (const int id : {1, 2, added}) CHECK(q.Next(id) == EventTexts{"4 voters"});

  q.cluster.Isolate(1, true);
  q.node(1).RemoveVoter(q.cluster.At(added).key, {}, nullptr);
  q.cluster.executor().RunFor(absl::Milliseconds(50));
  REQUIRE(VotersOf(q.cluster, 1).size() == 3);
  CHECK(q.texts[1].empty());
}

TEST_CASE("A sole voter reports an observer that falls silent", "[quorum][events]") {
  EventTexts texts;
  QuorumCluster cluster(1);
  const int observer = cluster.AddMember();
  cluster.StartAll();
  cluster.At(1).node->WatchMembers([&](const MemberEvent& event) { texts.push_back(EventText(event)); });
  REQUIRE(cluster.Await([&] { return !texts.empty() && texts.back() == "caught up 2"; }));
  cluster.Crash(observer);
  CHECK(cluster.Await([&] { return texts.back() == "lost 2"; }, absl::Seconds(1)));
}

TEST_CASE("A member watcher that is held up gets only the newest state", "[quorum][events]") {
  WatchedQuorum q;
  q.Watch(1);
  q.Next(1);
  q.cluster.At(1).threads.Keep("quorate-apply");
  for (const bool isolated : {true, false, true, false, true}) {
    q.cluster.Isolate(3, isolated);
    CHECK(q.Next(1).empty());
  }
  q.cluster.At(1).threads.LetGo();
  CHECK(q.Next(1) == EventTexts{"lost 3"});

  LeadershipWatchers watchers;
  CHECK(watchers.SetMembers({}));
  CHECK_FALSE(watchers.SetMembers({}));
  watchers.Deliver();
  CHECK(watchers.SetMembers({}));
}

TEST_CASE("A member watcher ends with Unwatch, and its exception halts the node", "[quorum][events]") {
  WatchedQuorum q;
  int calls = 0;
  uint64_t id = 0;
  id = q.node(1).WatchMembers([&](const MemberEvent&) {
    ++calls;
    q.node(1).Unwatch(id);
  });
  q.node(1).Unwatch(q.Watch(1));
  q.node(1).WatchMembers(nullptr);
  CHECK(q.Next(1).empty());
  CHECK(calls == 1);

  q.node(2).WatchMembers([](const MemberEvent&) { throw std::runtime_error("asked to throw"); });
  REQUIRE(q.cluster.Await([&] { return !q.cluster.At(2).fault.ok(); }));
  CHECK(absl::StrContains(q.cluster.At(2).fault.message(), "a member watcher failed"));
}

TEST_CASE("SetPriority decides who leads next, and priority 0 makes a leader hand over", "[quorum][priority]") {
  WatchedQuorum q;
  for (const int invalid : {-1, kPriorityMax + 1, 256}) {
    CHECK(ReasonOf(q.node(1).SetPriority(invalid)) == Reason::kInvalidArgument);
  }
  CHECK(q.node(1).Describe().priority == kPriorityDefault);
  REQUIRE(q.node(1).SetPriority(1).ok());
  REQUIRE(q.node(2).SetPriority(3).ok());
  CHECK(q.node(2).Describe().priority == 3);
  q.cluster.executor().RunFor(absl::Seconds(2));
  CHECK(q.cluster.Leader() == 1);

  REQUIRE(q.node(1).SetPriority(kPriorityNever).ok());
  REQUIRE(q.cluster.Await([&] { return q.cluster.Leader() == 3; }, absl::Milliseconds(50)));
  q.cluster.executor().RunFor(absl::Milliseconds(50));
  CHECK(ReasonOf(q.cluster.Transfer(3, NodeId(1))) == Reason::kInvalidArgument);

  REQUIRE(q.node(1).SetPriority(7).ok());
  q.cluster.Crash(3);
  CHECK(q.cluster.Await([&] { return q.cluster.Leader() == 1; }, absl::Milliseconds(100)));
}

}  // namespace
}  // namespace quorate::quorum
