// How committed records reach any state machine: merged into few calls, and with snapshots at the right moments.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorum/quorum_cluster.h"
#include "quorum/session_support.h"
#include "quorum/snapshot_support.h"
#include "quorum/sole_voter.h"
#include "quorum/state/apply/apply_call_size.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

// Commits each proposal in a batch of its own while the apply thread is busy, and returns the responses.
std::vector<absl::StatusOr<Proposed>> ProposeToBusyNode(QuorumCluster& cluster,
                                                        const std::vector<Proposal>& proposals) {
  std::vector<absl::StatusOr<Proposed>> responses;
  cluster.At(1).threads.Keep("quorate-apply");
  for (const Proposal& proposal : proposals) {
    cluster.At(1).node->Propose(proposal, [&](const absl::StatusOr<Proposed>& each) { responses.push_back(each); });
    cluster.executor().RunUntilIdle();
  }
  cluster.At(1).threads.LetGo();
  REQUIRE(cluster.Await([&] { return responses.size() == proposals.size(); }));
  return responses;
}

TEST_CASE("Records that wait share a call of Apply, also in sessions", "[quorum][applying]") {
  QuorumCluster cluster(1);
  cluster.StartAll();
  REQUIRE(cluster.AwaitLeader() == 1);
  const bool in_session = GENERATE(false, true);
  const SessionId session = OpenSessionAt(cluster, 1).value();
  std::vector<Proposal> proposals(32, Proposal{.records = {"1"}});  // what a new leader's window holds
  for (size_t i = 0; in_session && i < proposals.size(); ++i) proposals[i].id = ProposalId{session, i + 1, 0};
  int calls = 0;
  cluster.At(1).machine->on_apply = [&](size_t /*records*/) { ++calls; };
  const auto responses = ProposeToBusyNode(cluster, proposals);
  for (size_t i = 0; i < responses.size(); ++i) CHECK(responses[i].value().results.at(0) == absl::StrCat(i + 1));
  CHECK(calls <= 2);
}

TEST_CASE("M-30: a repetition that waits for the same call as its original gets the same result",
          "[quorum][applying]") {
  QuorumCluster cluster(1);
  cluster.StartAll();
  REQUIRE(cluster.AwaitLeader() == 1);
  const Proposal proposal{.records = {"5", "6"}, .id = ProposalId{OpenSessionAt(cluster, 1).value(), 1, 0}};
  for (const auto& response : ProposeToBusyNode(cluster, {proposal, proposal, proposal})) {
    CHECK(response.value().results == std::vector<std::string>{"5", "11"});
  }
  CHECK(cluster.At(1).machine->sum == 11);
}

TEST_CASE("F-H02: a state machine is stuck only if one call takes too long", "[quorum][applying]") {
  QuorumCluster cluster(1);
  cluster.StartAll();
  REQUIRE(cluster.AwaitLeader() == 1);
  std::vector<size_t> calls;
  bool seemed_stuck = false;
  cluster.At(1).machine->on_apply = [&](size_t records) {
    calls.push_back(records);
    cluster.clock().Advance(absl::Milliseconds(10) * static_cast<int64_t>(records));
    seemed_stuck = seemed_stuck || cluster.At(1).node->Describe().apply_age >= QuorumTimeouts().apply_stall;
  };
  REQUIRE(cluster.Propose(1, std::vector<std::string>(6000, "1"), absl::Minutes(5)).ok());
  CHECK_FALSE(seemed_stuck);
  CHECK(calls.at(1) < calls.at(0));
}

TEST_CASE("M-71: calls of Apply are short, unless their cost is per call", "[quorum][applying]") {
  const absl::Duration per_call = absl::Milliseconds(GENERATE(0, 20, 90, 110, 500));
  const absl::Duration per_record = absl::Microseconds(GENERATE(1, 500, 10'000));
  const auto cost = [&](size_t records) { return per_call + per_record * static_cast<int64_t>(records); };
  ApplyCallSize size(QuorumTimeouts().apply_stall);
  size.NoteCall(1, absl::Microseconds(1));  // it was fast until now
  for (int i = 0; i < 20; ++i) size.NoteCall(size.records(), cost(size.records()));
  int64_t records = 0;
  absl::Duration total;
  absl::Duration longest;
  for (int i = 0; i < 100; ++i) {
    const absl::Duration took = cost(size.records());
    records += static_cast<int64_t>(size.records());
    total += took;
    longest = std::max(longest, took);
    size.NoteCall(size.records(), took);
  }
  CHECK(longest <= std::max({absl::Milliseconds(100), 8 * cost(0), cost(2)}));
  CHECK(total / records < cost(1024) / 1024 * 1.2);
}

TEST_CASE("M-71: dear records don't pass for a cost per call", "[quorum][applying]") {
  ApplyCallSize size(QuorumTimeouts().apply_stall);
  size.NoteCall(1, absl::Milliseconds(40));
  for (int call = 0; call < 40; ++call) {
    size.NoteCall(size.records(), absl::Milliseconds(40) * static_cast<int64_t>(size.records()));
    CHECK(size.records() <= 2);
  }
}

TEST_CASE("M-71: callers hear of results between batches, and only of deadlines inside one", "[quorum][applying]") {
  QuorumCluster cluster(1);
  cluster.StartAll();
  REQUIRE(cluster.AwaitLeader() == 1);
  QuorumCluster::Member& member = cluster.At(1);
  member.machine->on_apply = [&](size_t records) {
    cluster.clock().Advance(absl::Milliseconds(10) * static_cast<int64_t>(records));
  };
  REQUIRE(cluster.Propose(1, {"0"}).ok());
  cluster.executor().RunUntilIdle();
  const bool has_batch_before = GENERATE(false, true);
  std::vector<int64_t> sums;  // that the callbacks see
  const auto note = [&](const auto&) { sums.push_back(member.machine->sum); };
  member.threads.Keep("quorate-apply");
  if (has_batch_before) member.node->Propose({.records = {"1"}}, note);
  cluster.executor().RunUntilIdle();
  member.node->Propose({.records = std::vector<std::string>(100, "1")}, note);
  cluster.executor().RunUntilIdle();
  member.node->ReadBarrier(absl::Milliseconds(1), note);
  member.node->Propose({}, note);  // it is refused, but has time left
  cluster.executor().RunFor(absl::Milliseconds(2));
  member.threads.LetGo();
  cluster.executor().RunUntilIdle();
  CHECK(sums == (has_batch_before ? std::vector<int64_t>{1, 1, 1, 101} : std::vector<int64_t>{10, 100, 100}));
}

TEST_CASE("M-73: a state machine that keeps up refuses nothing after a hasty caller or a stall", "[quorum][applying]") {
  SoleVoter node(/*pending_bytes_max=*/1 << 20);
  const bool stalls = GENERATE(false, true);
  int failed = 0;
  Offset next_call_end;
  node.HoldApplying(true);
  for (int call = 0; call < 60; ++call) {
    if (call == 2 && !stalls) node.engine().Propose({{"a"}, std::nullopt, absl::Milliseconds(50)}, [](const auto&) {});
    // A call takes 200 ms, however many records it has.
    for (int record = 0; record < (call == 2 && stalls ? 40 : 5); ++record) {
      node.engine().Propose({{"a"}, std::nullopt, absl::Seconds(1)}, [&, call](const absl::StatusOr<Proposed>& result) {
        failed += call > 5 && !result.ok() ? 1 : 0;
      });
      node.Sync();
      node.Wait(absl::Milliseconds(40));
    }
    node.ApplyUpTo(std::exchange(next_call_end, node.engine().high_watermark()));
  }
  CHECK(failed == 0);
}

TEST_CASE("M-73: behind a slow record, proposals wait outside the log until their deadline", "[quorum][applying]") {
  SoleVoter node(/*pending_bytes_max=*/1 << 20);
  const bool ends_in_time = GENERATE(false, true);
  const Offset start = node.engine().high_watermark();
  int succeeded = 0;
  int refused = 0;
  node.HoldApplying(true);
  for (int record = 0; record < 450; ++record) {
    node.engine().Propose({.records = {"a"}}, [&](const absl::StatusOr<Proposed>& result) {
      succeeded += result.ok() ? 1 : 0;
      const absl::Status& status = result.status();
      refused += ReasonOf(status) == Reason::kOverloaded && OutcomeOf(status) == Outcome::kNotApplied ? 1 : 0;
    });
    node.Sync();
    node.Wait(absl::Milliseconds(10));
  }
  CHECK(node.engine().high_watermark() - start == 32);
  if (!ends_in_time) node.Wait(absl::Seconds(5));
  node.HoldApplying(false);
  node.Sync();
  CHECK(refused == (ends_in_time ? 0 : 450 - 32));
  CHECK(node.engine().high_watermark() - start == 450 - refused);
  if (ends_in_time) CHECK(succeeded == 450);
}

TEST_CASE("No snapshot is captured before the log of the start is replayed", "[quorum][applying]") {
  QuorumCluster cluster(1);
  SnapshotEvery(cluster, 0);
  cluster.StartAll();
  REQUIRE(cluster.AwaitLeader() == 1);
  const std::string large = std::string(600'000, '0') + "1";
  for (int i = 0; i < 12; ++i) REQUIRE(cluster.Propose(1, {large}).ok());
  const Offset end = cluster.At(1).node->Describe().log_end;
  cluster.Crash(1);
  SnapshotEvery(cluster, 1000);
  REQUIRE(cluster.Start(1).ok());
  REQUIRE(cluster.Await([&] { return SnapshotOf(cluster, 1).end > Offset(0); }));
  CHECK(SnapshotOf(cluster, 1).end >= end);
}

TEST_CASE("The default threshold for snapshots grows with the state", "[quorum][applying]") {
  QuorumCluster cluster(1);
  cluster.segment_bytes = 8u << 20;
  cluster.StartAll();
  REQUIRE(cluster.AwaitLeader() == 1);
  const std::string mebibyte(1u << 20, '0');
  cluster.At(1).machine->applied.assign(24, mebibyte);
  REQUIRE(cluster.TakeSnapshot(1).ok());
  for (int i = 0; i < 21; ++i) REQUIRE(cluster.Propose(1, {mebibyte}).ok());
  cluster.executor().RunUntilIdle();
  CHECK(cluster.At(1).machine->captures == 1);
}

TEST_CASE("A quorum that begins with existing state gives it to every newcomer", "[quorum][applying]") {
  QuorumCluster cluster(1);
  cluster.adjust = [](QuorumOptions& options) { options.existing_state = options.self.id == NodeId(1); };
  cluster.At(1).threads.Keep("quorate-snapshot");
  cluster.StartAll();
  cluster.At(1).machine->applied = {"40"};
  cluster.At(1).machine->sum = 40;
  REQUIRE(cluster.AwaitLeader() == 1);
  REQUIRE(cluster.Propose(1, {"2"}).ok());
  REQUIRE(cluster.Start(cluster.AddMember()).ok());
  cluster.executor().RunFor(absl::Seconds(3));
  CHECK(cluster.At(2).machine->sum == 0);
  CHECK_FALSE(cluster.At(1).node->Describe().not_ready.empty());
  cluster.At(1).threads.LetGo();
  CHECK(cluster.Await([&] { return cluster.At(2).machine->sum == 42; }));
  CHECK(cluster.Await([&] { return cluster.At(1).node->Describe().not_ready.empty(); }));
}

TEST_CASE("Existing state is refused unless its node founds the quorum alone", "[quorum][applying]") {
  QuorumCluster cluster(3);
  cluster.adjust = [](QuorumOptions& options) { options.existing_state = true; };
  CHECK(absl::StrContains(cluster.Start(1).message(), "as the only voter"));
}

}  // namespace
}  // namespace quorate::quorum
