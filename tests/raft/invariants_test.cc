// The classes of the Raft core check their preconditions at every call, in every build. A failed check halts the node.
// These tests trigger each check.
#include "raft/disk_wait.h"
#include "raft/leader_watch.h"
#include "raft/one_core.h"
#include "raft/outbox.h"
#include "raft/progress.h"
#include "raft/reads.h"
#include "raft/replica_log.h"
#include "raft/running_change.h"
#include "raft/snapshot_download.h"
#include "raft/snapshot_reads.h"
#include "raft/snapshots.h"
#include "raft/transfer.h"
#include "raft/vote_rules.h"
#include "support/broken_invariant.h"
#include "support/catch.h"

namespace quorate::raft {
namespace {

const Instant kNow = Instant::FromNanos(1'000'000'000);
constexpr LogPosition kTen{Epoch(2), Offset(10)};

ReplicaLog LogFromTen() {
  RecoveredState recovered;
  recovered.log = {kTen, kTen};
  return ReplicaLog(recovered, Voters({1}), 1000);
}

TEST_CASE("invariants of the log") {
  CHECK(BrokenInvariant([] {
          ReplicaLog log = LogFromTen();
          CHECK(log.Append(OneCore::Data(10, 2)).ok());
          log.CheckCommitted(Offset(11));
          CHECK(log.Durable(Offset(11), 1));
        }).empty());
  CHECK(Breaks("new_end >= start_.end", [] { LogFromTen().TruncateTo(Offset(9)); }));
  CHECK(Breaks("start.end <= end_", [] { LogFromTen().TrimTo({Epoch(2), Offset(11)}); }));
  CHECK(Breaks("start.end >= start_.end", [] { LogFromTen().ResetTo({Epoch(2), Offset(9)}, {}); }));
  CHECK(Breaks("high_watermark >= start_.end", [] { LogFromTen().CheckCommitted(Offset(9)); }));
  CHECK(Breaks("high_watermark <= end_", [] { LogFromTen().CheckCommitted(Offset(11)); }));
  CHECK(Breaks("generation <= generation_", [] { (void)LogFromTen().Durable(Offset(10), 2); }));
}

TEST_CASE("invariants of the vote rules") {
  Xoshiro random(1);
  EngineConfig config;
  config.self = OneCore::Key(1);
  CoreState state(config, RecoveredState(), &random);
  const VoteTally tally(Voters({1}));
  const auto ask = [&](int epoch) {
    CHECK_FALSE(GrantsVote(state, Message(), VoteRequest{Epoch(epoch), {}, false}, HistoryId()));
  };
  const auto count = [&] { CHECK(CountGrants(state, tally) == RoundResult::kOpen); };
  CHECK(Breaks("request.epoch == state.epoch", [&] { ask(1); }));
  CHECK(Breaks("state.As<Prospective>() != nullptr", count));
  state.role = Candidate{{tally, 1, kNow, kNow}, kNow};
  CHECK(Breaks("state.voted_for == state.config.self", [&] { ask(0); }));
  CHECK(Breaks("state.voted_for == state.config.self", count));
}

TEST_CASE("invariants of the epoch index, the voter history and the cache of recent batches") {
  CHECK(Breaks("wrong == entries_.end()", [] { (void)EpochIndex({{Epoch(2), Offset(1)}, {Epoch(2), Offset(3)}}); }));
  CHECK(Breaks("epoch >= LastEpoch()", [] { EpochIndex({}, kTen).Assign(Epoch(1), Offset(10)); }));
  CHECK(Breaks("end >= start_.end", [] { EpochIndex({}, kTen).TruncateTo(Offset(9)); }));
  CHECK(Breaks("start.end >= start_.end", [] { EpochIndex({}, kTen).TrimTo({Epoch(1), Offset(9)}); }));
  CHECK(Breaks("offset > entries_.back().offset", [] {
    VoterHistory history(Voters({1}));
    history.Append(Offset(4), Voters({1, 2}));
    history.Append(Offset(4), Voters({1, 2, 3}));
  }));
  CHECK(Breaks("twice == voters_.end()", [] { (void)Voters({1, 2, 1}); }));
  CHECK(Breaks("batch.base_offset() >= batches_.back().end_offset()", [] {
    LogTail tail(1000);
    tail.Append(OneCore::Data(4, 1));
    tail.Append(OneCore::Data(4, 1));
  }));
}

TEST_CASE("invariants of pending disk writes") {
  CHECK(Breaks("end >= appends_.back().end", [] {
    DiskWait wait;
    wait.Appended(kNow, Offset(5));
    wait.Appended(kNow, Offset(4));
  }));
  CHECK(Breaks("sequence > stores_.back().sequence", [] {
    DiskWait wait;
    wait.Storing(kNow, 1);
    wait.Storing(kNow, 1);
  }));
  CHECK(Breaks("sequence <= requested_", [] { Outbox(Outbox::Sender()).Stored(1); }));
  CHECK(Breaks("request_id <= last_request_id_", [] { Outbox(Outbox::Sender()).Ask({}, 1, VoteRequest()); }));
}

TEST_CASE("invariants of a leader's follower state") {
  const auto fetch = [](uint64_t session) {
    FetchRequest request;
    request.session = session;
    return request;
  };
  CHECK(Breaks("open_", [&] { Progress().Acknowledge(fetch(1)); }));
  CHECK(Breaks("request.session == session_", [&] {
    Progress progress;
    progress.Open(Message(), fetch(1), 0);
    progress.Acknowledge(fetch(2));
  }));
  CHECK(Breaks("end > send_position_", [] { Progress().Sent(Offset(0), 10); }));
  CHECK(Breaks("rounds_.empty() || id > rounds_.back().id", [] {
    ReadQueue reads;
    reads.BeginRound(1, Offset(0));
    reads.BeginRound(1, Offset(0));
  }));
  CHECK(Breaks("chosen <= 1", [] {
    const Successor successor{.key = OneCore::Key(1), .chosen = true};
    (void)RankSuccessors({successor, successor}, Handover::kAtOnce, Offset(0));
  }));
  CHECK(Breaks("leader_end >= target_", [] {
    CatchUp catch_up(kNow, Offset(5), absl::Seconds(1), absl::Seconds(1));
    (void)catch_up.Step(kNow, Offset(4), Offset(0), std::nullopt);
  }));
  CHECK(Breaks("catch_up.has_value()", [] {
    RunningChange change{VoterChange()};
    change.phase = PendingVoterChange::Phase::kCatchingUp;
    (void)change.Deadline();
  }));
}

TEST_CASE("invariants of snapshot transfers") {
  CHECK(Breaks("std::holds_alternative<SnapshotRequest>", [] { SnapshotReads().Ask(Message()); }));
  CHECK(Breaks("Next() != nullptr", [] { SnapshotReads().Begin(1); }));
  CHECK(Breaks("now >= ready_at()", [] {
    SendBudget budget(100);
    budget.Spend(kNow, 1000);
    budget.Spend(kNow, 1000);
  }));
  CHECK(Breaks("bytes <= info_.bytes - position_", [] { SnapshotDownload(kTen).Written(1); }));
}

TEST_CASE("invariants of roles") {
  CHECK(Breaks("life == Life::kNew", [] {
    OneCore one;
    one.core->Start(one.now);
  }));
  CHECK(Breaks("info_.id != kNoNode", [] { LeaderWatch(NodeId(1), Timing(QuorumTimeouts(), nullptr)).IsSilent(); }));
}

}  // namespace
}  // namespace quorate::raft
