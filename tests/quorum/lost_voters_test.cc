// Tests how a quorum recovers from lost disks. A static quorum (controller.quorum.voters) recovers by itself as long as
// a majority survives. Otherwise, an operator must form a new quorum.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "quorate/quorum_recovery.h"
#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

// Makes the quorum static by removing the initial voters' directory ids. controller.quorum.voters lists no such ids.
void MakeStatic(QuorumCluster& cluster) {
  std::vector<Voter> voters = cluster.At(1).initial_voters;
  for (Voter& voter : voters) voter.key.directory = {};
  cluster.adjust = [voters](QuorumOptions& options) { options.initial_voters = voters; };
}

// Waits until the committed voter set has `count` voters. Each entry must have the directory id of the disk that the
// voter uses now.
bool AwaitAllSeats(QuorumCluster& cluster, int count) {
  return cluster.Await([&] {
    if (cluster.Leader() == 0) return false;
    const QuorumDescription quorum = cluster.At(cluster.Leader()).node->Describe();
    const auto is_present = [&](const ReplicaStatus& voter) {
      return voter.key == cluster.At(voter.key.id.value()).key;
    };
    return static_cast<int>(quorum.voters.size()) == count && !quorum.committed_voters.has_value() &&
           std::all_of(quorum.voters.begin(), quorum.voters.end(), is_present);
  });
}

FileStorageOptions StorageOfMember(QuorumCluster& cluster, int id) {
  return {.path = "/data", .segment_bytes = cluster.segment_bytes, .files = &cluster.At(id).files};
}

TEST_CASE("A static quorum survives the loss of every disk, one at a time", "[quorum]") {
  QuorumCluster cluster(3);
  MakeStatic(cluster);
  cluster.StartAll();
  for (int id = 1; id <= 3; ++id) {
    REQUIRE(AwaitAllSeats(cluster, 3));
    REQUIRE(cluster.Propose(cluster.AwaitLeader(), {"1"}).ok());
    cluster.Crash(id);
    cluster.ReplaceDisk(id);
    REQUIRE(cluster.Start(id).ok());
  }
  REQUIRE(AwaitAllSeats(cluster, 3));
  CHECK(cluster.Propose(cluster.AwaitLeader(), {"1"}).value().results.front() == "4");
}

TEST_CASE("A static voter recovers if it loses its disk before the voter set has its directory id", "[quorum]") {
  QuorumCluster cluster(3);
  MakeStatic(cluster);
  cluster.StartAll();
  const int leader = cluster.AwaitLeader();
  const int victim = leader % 3 + 1;
  REQUIRE(cluster.Propose(leader, {"1"}).ok());
  const auto seat = [&] { return cluster.At(leader).node->Describe().voters[static_cast<size_t>(victim) - 1]; };
  REQUIRE(cluster.Await([&] { return seat().log_end > Offset(0); }));
  REQUIRE(seat().key == ReplicaKey{NodeId(victim), DirectoryId()});
  cluster.Crash(victim);
  cluster.ReplaceDisk(victim);
  REQUIRE(cluster.Start(victim).ok());
  CHECK(AwaitAllSeats(cluster, 3));
  CHECK(cluster.At(victim).fault == absl::OkStatus());
}

TEST_CASE("After one survivor forms a new quorum, the other nodes stay fenced until they rejoin", "[quorum]") {
  QuorumCluster cluster(3);
  MakeStatic(cluster);
  cluster.StartAll();
  REQUIRE(AwaitAllSeats(cluster, 3));
  REQUIRE(cluster.Propose(cluster.AwaitLeader(), {"1"}).ok());
  REQUIRE(cluster.Read(1).ok());
  CHECK(ReasonOf(FormNewQuorum(StorageOfMember(cluster, 1)).status()) == Reason::kInUse);
  cluster.Crash(1);
  // 1. While node 1 is down, nodes 2 and 3 commit the record "1000". In one variant, node 2 also takes a snapshot.
  // 2. Nodes 2 and 3 crash, and node 3 loses its disk.
  // 3. The operator forms a new quorum from node 1, whose log lacks "1000".
  REQUIRE(cluster.Propose(cluster.AwaitLeader(), {"1000"}).ok());
  REQUIRE(cluster.Read(2).ok());
  if (GENERATE(false, true)) REQUIRE(cluster.TakeSnapshot(2).ok());
  cluster.Crash(2);
  cluster.Crash(3);
  cluster.ReplaceDisk(3);
  const StoredQuorum behind = InspectQuorumDirectory(StorageOfMember(cluster, 2)).value();
  CHECK(InspectQuorumDirectory(StorageOfMember(cluster, 1)).value().log_end < behind.log_end);
  CHECK(behind.voters.size() == 3);
  CHECK(ReasonOf(FormNewQuorum(StorageOfMember(cluster, 3)).status()) == Reason::kRefused);

  const Epoch epoch = FormNewQuorum(StorageOfMember(cluster, 1)).value();
  CHECK(ReasonOf(RejoinQuorum(StorageOfMember(cluster, 1), epoch).status()) == Reason::kRefused);
  REQUIRE(cluster.Start(1).ok());
  REQUIRE(cluster.AwaitLeader() == 1);
  CHECK(cluster.Propose(1, {"10"}).value().results.front() == "11");
  CHECK(cluster.At(1).node->Describe().problems.at(0).kind == "too_few_voters");

  REQUIRE(cluster.Start(2).ok());
  REQUIRE(cluster.Await([&] { return !cluster.At(2).fault.ok(); }));
  CHECK(absl::StrContains(cluster.At(2).fault.message(), "left behind"));
  CHECK(absl::StrContains(cluster.At(2).fault.message(), "recover /data --rejoin "));
  CHECK(cluster.CountLogged(2, "move their directories away") == 0);
  cluster.Crash(2);
  CHECK(InspectQuorumDirectory(StorageOfMember(cluster, 2)).value().log_end == behind.log_end);

  FileStorageOptions kept = StorageOfMember(cluster, 2);
  kept.path = RejoinQuorum(StorageOfMember(cluster, 2), epoch).value();
  CHECK(InspectQuorumDirectory(kept).value().log_end == behind.log_end);

  // Nodes 2 and 3 now have empty logs. They are a majority of the static voters, but must not elect a leader.
  cluster.Crash(1);
  REQUIRE(cluster.Start(2).ok());
  REQUIRE(cluster.Start(3).ok());
  CHECK_FALSE(cluster.Await([&] { return cluster.Leader() != 0; }, absl::Seconds(5)));
  REQUIRE(cluster.Start(1).ok());
  REQUIRE(AwaitAllSeats(cluster, 3));
  cluster.Crash(1);
  CHECK(cluster.Propose(cluster.AwaitLeader(), {"100"}).value().results.front() == "111");
}

TEST_CASE("Quorums that are formed from identical data directories begin in different epochs", "[quorum]") {
  // FormNewQuorum picks a random epoch. The test fails only if all four epochs are equal, which has a chance of 2^-51.
  std::vector<Epoch> epochs;
  for (int copy = 0; copy < 4; ++copy) {
    QuorumCluster cluster(1);
    cluster.StartAll();
    REQUIRE(cluster.Propose(cluster.AwaitLeader(), {"1"}).ok());
    cluster.Crash(1);
    epochs.push_back(FormNewQuorum(StorageOfMember(cluster, 1)).value());
  }
  CHECK(std::count(epochs.begin(), epochs.end(), epochs.front()) < 4);
}

}  // namespace
}  // namespace quorate::quorum
