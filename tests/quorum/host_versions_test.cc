// Tests a rolling update of the application that embeds the quorum. The new version writes records that the old version
// can't read.
#include <string>
#include <utility>

#include "quorate/host_version.h"
#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

using Source = HostVersion::Source;

// A record that only version 2 of the application understands. Version 1 halts when it reads this record.
constexpr const char* kNewRecord = "2000";

void StartProgram(QuorumCluster& cluster, int id, int32_t version) {
  cluster.adjust = [version](QuorumOptions& options) { options.host_version = version; };
  REQUIRE(cluster.Start(id).ok());
  if (version < 2) cluster.At(id).machine->fails_at = kNewRecord;
}

absl::Status ProposeNewRecord(QuorumCluster& cluster, int at) {
  std::optional<absl::Status> answer;
  Proposal proposal;
  proposal.records = {kNewRecord};
  proposal.host_version = 2;
  cluster.At(at).node->Propose(std::move(proposal),
                               [&](const absl::StatusOr<Proposed>& reply) { answer = reply.status(); });
  REQUIRE(cluster.Await([&] { return answer.has_value(); }));
  return *answer;
}

bool AwaitLowest(QuorumCluster& cluster, int at, const HostVersion& lowest) {
  return cluster.Await([&] { return cluster.At(at).node->LowestHostVersion() == lowest; });
}

TEST_CASE("A new kind of record is refused until all voters can read it, so no member halts", "[quorum]") {
  QuorumCluster cluster(3);
  for (int id = 1; id <= 3; ++id) StartProgram(cluster, id, id == 3 ? 0 : 1);
  for (const int updated : {1, 2, 3}) {
    int leader = cluster.AwaitLeader();
    REQUIRE(leader != 0);
    const absl::Status refused = ProposeNewRecord(cluster, leader);
    CHECK(ReasonOf(refused) == Reason::kUnsupportedVersion);
    CHECK(OutcomeOf(refused) == Outcome::kNotApplied);
    CHECK(cluster.Propose(leader, {"1"}).ok());
    cluster.Crash(updated);
    StartProgram(cluster, updated, 2);
    if (updated == 3) break;
    // Member 3 is updated last. Until then, it runs application version 0, which is the lowest in the quorum.
    for (int id = 1; id <= 3; ++id) {
      CHECK(AwaitLowest(cluster, id, {0, NodeId(3), id == 3 ? Source::kItself : Source::kConnected}));
    }
  }
  REQUIRE(cluster.Await([&] {
    const int leader = cluster.Leader();
    return leader != 0 && cluster.At(leader).node->LowestHostVersion().version == 2;
  }));
  CHECK(ProposeNewRecord(cluster, cluster.Leader()).ok());
  for (int id = 1; id <= 3; ++id) {
    CHECK(cluster.Await([&] { return cluster.At(id).machine->sum == 2003; }));
    CHECK(cluster.At(id).fault.ok());
  }
}

TEST_CASE("LowestHostVersion names the voter with the lowest version and the source of that information", "[quorum]") {
  QuorumCluster cluster(3);
  StartProgram(cluster, 1, 2);
  CHECK(cluster.At(1).node->LowestHostVersion() == HostVersion{0, NodeId(2), Source::kNotHeard});
  StartProgram(cluster, 2, 1);
  StartProgram(cluster, 3, 2);
  CHECK(AwaitLowest(cluster, 1, {1, NodeId(2), Source::kConnected}));
  CHECK(AwaitLowest(cluster, 2, {1, NodeId(2), Source::kItself}));
  for (const int id : {1, 2, 3}) REQUIRE(cluster.Read(id).ok());
  cluster.Crash(2);
  CHECK(AwaitLowest(cluster, 1, {1, NodeId(2), Source::kRemembered}));

  // Only voters count towards the lowest version. Removing voter 2 therefore raises it.
  const int leader = cluster.AwaitLeader();
  REQUIRE(cluster.RemoveVoter(leader, cluster.At(2).key).ok());
  CHECK(cluster.At(leader).node->LowestHostVersion().version == 2);
  CHECK(ProposeNewRecord(cluster, leader).ok());
}

TEST_CASE("A majority remembers the agreed version after a restart while one voter is down", "[quorum]") {
  QuorumCluster cluster(3);
  for (int id = 1; id <= 3; ++id) StartProgram(cluster, id, 2);
  REQUIRE(ProposeNewRecord(cluster, cluster.AwaitLeader()).ok());
  // The second snapshot trims the log, so that only the snapshots have the agreement.
  for (int snapshots = GENERATE(0, 2); snapshots > 0; --snapshots) {
    REQUIRE(cluster.Propose(cluster.Leader(), {"1"}).ok());
    for (int id = 1; id <= 3; ++id) REQUIRE((cluster.Read(id).ok() && cluster.TakeSnapshot(id).ok()));
  }
  cluster.CrashAll();
  for (int id = 1; id <= 2; ++id) StartProgram(cluster, id, 3);
  CHECK(ProposeNewRecord(cluster, cluster.AwaitLeader()).ok());
  for (int id = 1; id <= 2; ++id) CHECK(AwaitLowest(cluster, id, {2, NodeId(3), Source::kRemembered}));
}

TEST_CASE("The agreed version falls when a voter is rolled back", "[quorum]") {
  QuorumCluster cluster(3);
  for (int id = 1; id <= 3; ++id) StartProgram(cluster, id, 2);
  REQUIRE(cluster.At(cluster.AwaitLeader()).node->LowestHostVersion().version == 2);
  cluster.Crash(3);
  StartProgram(cluster, 3, 1);
  cluster.Await([] { return false; }, absl::Seconds(5));
  cluster.CrashAll();
  for (int id = 1; id <= 2; ++id) StartProgram(cluster, id, 2);
  CHECK(ReasonOf(ProposeNewRecord(cluster, cluster.AwaitLeader())) == Reason::kUnsupportedVersion);
}

TEST_CASE("An application version is formatted as readable text", "[quorum]") {
  CHECK(HostVersion{}.ToString() == "no voter is known yet");
  CHECK(HostVersion{1, NodeId(3), Source::kConnected}.ToString() ==
        "the program of node 3 reads records up to version 1");
  CHECK(HostVersion{0, NodeId(3), Source::kNotHeard}.ToString() ==
        "node 3 hasn't said what its program reads: it wasn't connected since this node started");
}

}  // namespace
}  // namespace quorate::quorum
