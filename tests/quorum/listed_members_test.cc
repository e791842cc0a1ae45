// Tests which listed members take a seat by themselves, and which are ready (raft/joining.h).
#include <string>
#include <utility>
#include <vector>

#include "quorum/quorum_cluster.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

class ListedMembers : public QuorumCluster {
 public:
  ListedMembers() : QuorumCluster(3) {
    for (int id = 1; id <= 3; ++id) Restart(id, 3);
    Pause();
    REQUIRE(Propose(AwaitLeader(), {"7"}).ok());
  }

  // With a list of the members 1 to `listed`.
  void Restart(int id, int listed, bool auto_join = false) {
    adjust = [this, listed, auto_join](QuorumOptions& options) {
      options.initial_voters.clear();
      for (int each = 1; each <= listed; ++each)
        options.initial_voters.push_back({{NodeId(each)}, {At(each).endpoint}});
      options.auto_join = auto_join;
    };
    Crash(id);
    REQUIRE(Start(id).ok());
  }
  std::pair<ReplicaKey, testing::SimDisk> TakeVolume(int id) {
    Crash(id);
    std::pair volume(At(id).key, At(id).files.SaveDisk());
    ReplaceDisk(id);
    return volume;
  }
  void Pause() {
    Await([] { return false; }, absl::Seconds(10));
  }
  std::string WhyNotReady(int id) { return At(id).node->Describe().not_ready; }
  bool ComesToVote(int id) {
    Pause();
    const bool votes = At(id).node->Describe().is_voter;
    CHECK(WhyNotReady(id).empty() == votes);
    CHECK(At(id).machine->sum == 7);
    return votes;
  }
  void Retire(int id) {
    REQUIRE(RemoveVoter(AwaitLeader(), At(id).key).ok());
    Crash(id);
    Pause();
  }
};

TEST_CASE("A listed member that an operator has removed isn't ready until it is added", "[quorum]") {
  ListedMembers cluster;
  for (const int id : {3, 2}) cluster.Retire(id);
  for (const int id : {1, 2, 3}) cluster.Restart(id, 3);
  for (const int id : {2, 3}) {
    CHECK_FALSE(cluster.ComesToVote(id));
    CHECK_THAT(cluster.WhyNotReady(id), matchers::Contains("was removed") && matchers::Contains("AddVoter"));
    CHECK(cluster.AddVoter(1, id).ok());
    CHECK(cluster.ComesToVote(id));
  }
}

TEST_CASE("A volume that missed one boot votes again, unless an operator has removed it", "[quorum][slow]") {
  const bool is_removed = GENERATE(false, true);
  ListedMembers cluster;
  const auto volume = cluster.TakeVolume(3);
  cluster.Restart(3, 3);
  REQUIRE(cluster.ComesToVote(3));
  if (is_removed) REQUIRE(cluster.RemoveVoter(cluster.AwaitLeader(), volume.first).ok());
  cluster.Crash(3);
  cluster.At(3).key = volume.first;
  cluster.At(3).files.LoadDisk(volume.second);
  cluster.Restart(3, 3);
  CHECK(cluster.ComesToVote(3) == !is_removed);
  CHECK(VotersOf(cluster, 1) == std::vector<int>{1, 2, 3});
}

TEST_CASE("A volume that has lost its seat isn't ready while it catches up", "[quorum][slow]") {
  ListedMembers cluster;
  const auto volume = cluster.TakeVolume(3);
  cluster.Pause();
  const std::string zero(500'000, '0');
  for (int each = 0; each < 24; ++each) REQUIRE(cluster.Propose(cluster.AwaitLeader(), {zero}).ok());
  cluster.Restart(3, 3);
  REQUIRE(cluster.ComesToVote(3));
  cluster.Crash(3);
  cluster.At(3).key = volume.first;
  cluster.At(3).files.LoadDisk(volume.second);
  cluster.Restart(3, 3);
  cluster.At(3).threads.Keep("quorate-log");
  CHECK(cluster.Await([&] { return cluster.At(3).node->Describe().leader != kNoNode; }));
  CHECK_THAT(cluster.WhyNotReady(3), matchers::Contains("is catching up"));
  cluster.At(3).threads.LetGo();
  CHECK(cluster.ComesToVote(3));
}

TEST_CASE("M-50: a retired member that starts empty votes only once the leader lists it", "[quorum][slow]") {
  ListedMembers cluster;
  cluster.Retire(3);
  for (const int id : {1, 2}) cluster.Restart(id, 2);
  cluster.TakeVolume(3);
  for (int start = 0; start < 2; ++start) {
    cluster.Restart(3, 3);
    CHECK_FALSE(cluster.ComesToVote(3));
  }
  SECTION("by a longer list") {
    for (const int id : {1, 2}) cluster.Restart(id, 3);
  }
  SECTION("auto_join needs no listing") { cluster.Restart(3, 3, /*auto_join=*/true); }
  CHECK(cluster.ComesToVote(3));
}

TEST_CASE("M-50: a voter replaces its disk under a leader with another list", "[quorum]") {
  ListedMembers cluster;
  for (const int id : {1, 2}) cluster.Restart(id, 2);
  cluster.TakeVolume(3);
  cluster.Restart(3, 3);
  CHECK(cluster.ComesToVote(3));
}

TEST_CASE("M-50: a new disk keeps its claim over a restart after the lost one's removal", "[quorum][slow]") {
  const bool is_retired = GENERATE(false, true);
  ListedMembers cluster;
  for (const int id : {1, 2}) cluster.Restart(id, 2);
  const ReplicaKey lost = cluster.TakeVolume(3).first;
  cluster.Restart(3, 3);
  REQUIRE(cluster.Await([&] { return VotersOf(cluster, 1) == std::vector<int>{1, 2}; }));
  cluster.Crash(3);
  cluster.Pause();
  REQUIRE(VotersOf(cluster, 1) == std::vector<int>{1, 2});
  if (is_retired) REQUIRE(cluster.RemoveVoter(cluster.AwaitLeader(), lost).ok());
  cluster.Restart(3, 3);
  CHECK(cluster.ComesToVote(3) == !is_retired);
}

}  // namespace
}  // namespace quorate::quorum
