// Tests a single replica whose log fails, is damaged, or disagrees with another replica about committed records.
#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/partition/replica.h"
#include "support/catch.h"
#include "wire/errors.h"

namespace quorate::partition {
namespace {

using ChangeKind = LogChange::Kind;

// Broker 1's replica of a partition on brokers 1, 2 and 3. Its log ends at offset 100. All records are committed and
// have leader epoch 1.
//
// Two conventions recur in the tests:
//   - `lossy_leader_epoch` is the epoch of the last election that may have lost committed records.
//   - A follower that is checking or repairing its log sends kNoOffset as the `start` of its fetches.
struct Troubled {
  Troubled() : replica({.self = NodeId(1)}) { info.replicas = {NodeId(1), NodeId(2), NodeId(3)}; }

  void Open(std::vector<OffsetRange> damaged = {}, int64_t start = 0, std::vector<EpochStart> later_epochs = {}) {
    StoredLog log;
    log.start = Offset(start);
    log.end = log.high_watermark = Offset(100);
    later_epochs.insert(later_epochs.begin(), {1, Offset(start)});
    log.epochs = EpochList(std::move(later_epochs));
    log.damaged = std::move(damaged);
    replica.OnOpened(now, std::move(log), &effects);
  }
  void Assign(int leader, int32_t leader_epoch, const std::vector<int>& isr) {
    info.leader = NodeId(leader);
    info.leader_epoch = leader_epoch;
    ++info.partition_epoch;
    info.isr.clear();
    for (const int member : isr) info.isr.push_back(NodeId(member));
    replica.OnAssignment(now, info, {{NodeId(2), BrokerEpoch(2), true}, {NodeId(3), BrokerEpoch(3), true}}, &effects);
  }
  FetchPosition Position() {
    now = now + absl::Seconds(1);  // move the clock past any backoff
    return replica.NextFetch(now).value();
  }
  void Answer(const Fetched& answer) {
    effects.clear();
    const FetchPosition asked = Position();
    replica.OnFetched(now, asked, answer, 0, &effects);
  }
  // Delivers a fetch response that has one batch for each range of offsets.
  void Send(const std::vector<std::pair<int, int>>& ranges) {
    std::vector<BatchInfo> batches;
    for (const auto& [begin, end] : ranges) {
      batches.push_back({.base = Offset(begin), .last_delta = end - begin - 1, .leader_epoch = 1});
    }
    Answer({.high_watermark = Offset(100), .start = Offset(0), .batches = batches});
  }
  void Diverge(int64_t at) { Answer({.diverging = EpochEnd{1, Offset(at)}, .start = Offset(0)}); }
  bool Resigns() {
    const std::optional<IsrProposal> proposal = replica.ProposeIsr(now, &effects);
    return proposal.has_value() && proposal->isr.front().id != NodeId(1);
  }
  bool Changed(ChangeKind kind, int64_t offset) const {
    return effects.log == std::vector<LogChange>{{.kind = kind, .offset = Offset(offset)}};
  }
  bool Reported(Incident::Kind kind) const {
    return effects.incidents.size() == 1 && effects.incidents.front().kind == kind;
  }

  Instant now;
  PartitionInfo info;
  Replica replica;
  Effects effects;
};

std::vector<OffsetRange> TwentyToThirty() { return {{Offset(20), Offset(30)}}; }

TEST_CASE("a follower keeps committed records that its leader lacks", "[failures]") {
  Troubled t;
  t.Open();
  t.info.lossy_leader_epoch = 1;  // all elections after epoch 1 were clean
  t.Assign(2, 5, {2});
  t.Diverge(40);
  CHECK(t.effects.log.empty());
  CHECK(t.Reported(Incident::Kind::kTruncationRefused));
  CHECK_FALSE(t.replica.NextFetch(t.now).has_value());

  t.Answer({.error = wire::kOffsetOutOfRange});
  const FetchPosition asked = t.Position();
  t.replica.OnLeaderOffsets(t.now, asked, Offset(0), Offset(0), &t.effects);
  CHECK(t.effects.log.empty());
  CHECK(t.effects.incidents.empty());
  CHECK(t.replica.high_watermark() == Offset(100));
}

TEST_CASE("a follower truncates committed records after an election that accepted data loss", "[failures]") {
  Troubled t;
  t.Open({}, 50);
  t.info.lossy_leader_epoch = 4;
  t.Assign(2, 5, {2});
  t.Diverge(60);
  const LogChange cut{.kind = ChangeKind::kTruncate, .offset = Offset(60), .sets_aside = true};
  CHECK(std::ranges::count(t.effects.log, cut) == 1);
}

TEST_CASE("a last member of the ISR that was given up sets its uncommitted records aside", "[failures]") {
  Troubled t;
  StoredLog log;
  log.high_watermark = Offset(50);
  log.end = Offset(100);
  log.epochs = EpochList({{1, Offset(0)}});
  t.replica.OnOpened(t.now, std::move(log), &t.effects);
  const int32_t successor_epoch = GENERATE(0, 1, 2);
  t.replica.SetSuccessorEpoch(successor_epoch);
  t.Assign(2, 5, {2});
  t.Diverge(50);
  const LogChange cut{.kind = ChangeKind::kTruncate, .offset = Offset(50), .sets_aside = successor_epoch == 2};
  CHECK(std::ranges::count(t.effects.log, cut) == 1);
}

TEST_CASE("a follower resets its log if the log starts above an unclean leader's end offset", "[failures]") {
  Troubled t;
  t.info.lossy_leader_epoch = 5;
  t.Assign(2, 5, {2});
  const LogChange set_aside{.kind = ChangeKind::kTruncate, .offset = Offset(90), .sets_aside = true};
  const auto open_empty = [&] {
    StoredLog blank;
    blank.start = blank.high_watermark = blank.end = Offset(90);
    t.replica.OnOpened(t.now, std::move(blank), &t.effects);
  };
  const auto report_offsets = [&] {
    t.Answer({.error = wire::kOffsetOutOfRange});
    const FetchPosition asked = t.Position();
    t.replica.OnLeaderOffsets(t.now, asked, Offset(0), Offset(10), &t.effects);
  };
  SECTION("the follower first sets its records aside") {
    t.Open({}, 90);
    SECTION("the diverging epoch shows the leader's end offset") { t.Diverge(10); }
    SECTION("OnLeaderOffsets reports the leader's end offset") { report_offsets(); }
    CHECK(std::ranges::count(t.effects.log, set_aside) == 1);
    open_empty();
    report_offsets();
  }
  SECTION("the follower has no epochs, and the leader's log has grown past the follower's start") {
    open_empty();
    CHECK(t.Position().start == kNoOffset);
    t.Send({{90, 100}});
  }
  CHECK(t.Changed(ChangeKind::kReset, 0));
}

TEST_CASE("a leader that lacks a follower's committed records stops leading", "[failures]") {
  Troubled t;
  t.Open();
  FollowerFetch fetch{.replica = NodeId(2), .from = Offset(120), .leader_epoch = 5, .last_epoch = 1};
  fetch.high_watermark = Offset(110);
  bool stops = false;
  SECTION("the records were committed") { stops = true; }
  SECTION("the records weren't committed") { fetch.high_watermark = Offset(100); }
  SECTION("an election accepted their loss") { t.info.lossy_leader_epoch = 5; }
  t.Assign(1, 5, {1, 2});
  t.replica.OnFollowerFetch(t.now, fetch, &t.effects);
  CHECK(t.Reported(Incident::Kind::kFollowerAhead) == stops);
  CHECK((t.replica.CheckLeader(5) != 0) == stops);
  CHECK(t.Resigns() == stops);
}

TEST_CASE("a leader whose log fails resigns, and resumes if it has no successor", "[failures]") {
  Troubled t;
  t.Open();
  const bool has_successor = GENERATE(false, true);
  t.Assign(1, 5, has_successor ? std::vector<int>{1, 2} : std::vector<int>{1});
  t.replica.OnFailed(t.now, &t.effects);
  CHECK(t.replica.Append(t.now, {}, {.token = 1}, &t.effects).error == wire::kKafkaStorageError);
  CHECK(t.replica.PlanRead({.from = Offset(0)}).error == wire::kKafkaStorageError);
  CHECK(t.Resigns() == has_successor);
  t.Open({}, 0, {{5, Offset(100)}});
  CHECK(t.replica.Append(t.now, {}, {.token = 2}, &t.effects).base == Offset(100));
}

TEST_CASE("a leader with a damaged log resigns, and waits before it resigns a second time", "[failures]") {
  Troubled t;
  t.Open();
  t.Assign(1, 5, {1, 2});
  t.replica.OnDamage(t.now, TwentyToThirty(), &t.effects);
  CHECK(t.Resigns());
  t.Assign(1, 7, {1, 2});
  CHECK_FALSE(t.Resigns());
  t.now = t.replica.next_deadline();
  REQUIRE(t.now < Instant() + absl::Seconds(10));
  t.replica.OnTime(t.now, &t.effects);
  CHECK(t.Resigns());
}

TEST_CASE("readers skip a damaged range only if no other replica can serve that range", "[failures]") {
  Troubled t;
  t.Open(TwentyToThirty());
  const ClientRead consumer{.from = Offset(25)};
  FollowerFetch follower{.replica = NodeId(2), .from = Offset(20), .start = Offset(0)};
  SECTION("a sole replica") {
    t.info.replicas = {NodeId(1)};
    t.Assign(1, 5, {1});
    CHECK(t.replica.PlanRead(consumer).skip_to == Offset(30));
    CHECK(t.replica.PlanRead({.from = Offset(19)}).skip_to == kNoOffset);
  }
  SECTION("the only replica in sync") {
    t.Assign(1, 5, {1});
    CHECK(t.replica.PlanRead(consumer).error == wire::kKafkaStorageError);
    CHECK(t.replica.PlanRead({.from = Offset(30)}).error == 0);
    // Offsets 20 to 29 are damaged. Broker 2 may skip them only once the leader knows that broker 3 lacks them too.
    // Broker 3 sends three fetches:
    //   1. From offset 25. It has part of the range.
    //   2. From offset 10, while it is still checking its log. That proves nothing.
    //   3. From offset 20. Its log ends where the damage begins, so it has none of the range.
    CHECK(t.replica.PlanFollowerRead(follower).error == wire::kKafkaStorageError);
    t.replica.OnFollowerFetch(t.now, {.replica = NodeId(3), .from = Offset(25), .start = Offset(0)}, &t.effects);
    CHECK(t.replica.PlanFollowerRead(follower).error == wire::kKafkaStorageError);
    t.replica.OnFollowerFetch(t.now, {.replica = NodeId(3), .from = Offset(10), .start = kNoOffset}, &t.effects);
    CHECK(t.replica.PlanFollowerRead(follower).error == wire::kKafkaStorageError);
    t.replica.OnFollowerFetch(t.now, {.replica = NodeId(3), .from = Offset(20), .start = Offset(0)}, &t.effects);
    CHECK(t.replica.PlanFollowerRead(follower).skip_to == Offset(30));
    follower.start = kNoOffset;
    CHECK(t.replica.PlanFollowerRead(follower).error == wire::kCorruptMessage);
  }
  SECTION("a leader with a successor") {
    t.Assign(1, 5, {1, 3});
    CHECK(t.replica.PlanFollowerRead(follower).error == wire::kKafkaStorageError);
  }
  SECTION("a follower") {
    t.Assign(2, 5, {1, 2});
    CHECK(t.replica.PlanRead(consumer).error == wire::kNotLeaderOrFollower);
  }
}

TEST_CASE("a damaged follower fetches only its damaged ranges, and truncates nothing", "[failures]") {
  Troubled t;
  t.Open({{Offset(20), Offset(30)}, {Offset(60), Offset(70)}});
  t.Assign(2, 5, {1, 2, 3});
  CHECK(t.Position().from == Offset(100));
  CHECK(t.Position().start == kNoOffset);
  t.Send({});
  const FetchPosition asked = t.Position();
  CHECK(asked.from == Offset(20));
  CHECK(asked.repair_end == Offset(30));
  t.Send({{20, 25}});
  CHECK(t.effects.repair == OffsetRange{Offset(20), Offset(25)});
  CHECK(t.Reported(Incident::Kind::kRepairStarted));
  CHECK_FALSE(t.replica.NextFetch(t.now).has_value());

  t.replica.OnRepaired(t.now, asked, std::nullopt, &t.effects);
  CHECK(t.Position() == asked);
  t.Send({{20, 25}});
  t.replica.OnRepaired(t.now, asked, Offset(25), &t.effects);
  CHECK(t.Position().from == Offset(25));
  t.Send({{25, 30}, {30, 100}});
  CHECK(t.effects.repair == OffsetRange{Offset(25), Offset(30)});
  t.replica.OnDamage(t.now, {{Offset(60), Offset(70)}}, &t.effects);
  t.replica.OnRepaired(t.now, asked, Offset(30), &t.effects);
  CHECK(t.Position().from == Offset(60));
  CHECK(t.effects.log.empty());
}

TEST_CASE("if the leader lacks a damaged range too, the follower asks the next leader for it", "[failures]") {
  Troubled t;
  t.Open(TwentyToThirty());
  t.Assign(2, 5, {2});
  t.Send({});
  t.Answer({.error = wire::kCorruptMessage, .start = Offset(24)});
  CHECK(t.Reported(Incident::Kind::kRepairImpossible));
  CHECK(t.Position().from == Offset(24));
  t.Answer({.error = wire::kCorruptMessage});
  CHECK(t.effects.log.empty());
  CHECK(t.Position().from == Offset(100));
  CHECK(t.Position().start == Offset(0));

  t.Assign(3, 6, {3});
  t.Send({});
  CHECK(t.Position().from == Offset(20));
}

TEST_CASE("a follower rebuilds its producer state after a repair, if some batches were unreadable", "[failures]") {
  Troubled t;
  StoredLog log;
  log.end = log.high_watermark = Offset(100);
  log.damaged = TwentyToThirty();
  const bool is_partial = GENERATE(false, true);
  log.producers_partial = is_partial;
  t.replica.OnOpened(t.now, std::move(log), &t.effects);
  t.Assign(2, 5, {2});
  CHECK(t.replica.awaits_producers() == is_partial);
  t.replica.OnDamage(t.now, {}, &t.effects);
  CHECK(t.Changed(ChangeKind::kTruncate, 100) == is_partial);
}

TEST_CASE("a leader skips only the offsets that are damaged on every replica", "[failures]") {
  Troubled t;
  t.Open(TwentyToThirty());
  t.Assign(1, 5, {1});
  const auto repair = [&](int follower, int64_t end) {
    const FollowerFetch fetch{
        .replica = NodeId(follower), .from = Offset(20), .last_epoch = kRepairEpoch, .high_watermark = Offset(end)};
    t.effects.clear();
    t.replica.OnFollowerFetch(t.now, fetch, &t.effects);
    return t.replica.PlanFollowerRead(fetch);
  };
  // The damage begins at offset 20 on every replica. It ends at 30 on the leader, 26 on broker 2, and 40 on broker 3.
  CHECK(repair(2, 26).damage_end == Offset(30));
  CHECK(t.effects.incidents.empty());
  const ReadPlan plan = repair(3, 40);
  CHECK(plan.skip_to == Offset(26));
  CHECK(plan.limit == Offset(26));
  CHECK(t.Reported(Incident::Kind::kGapCopied));
}

TEST_CASE("a sole ISR member hands over to an ELR member if a follower has more committed records", "[failures]") {
  Troubled t;
  t.Open();
  const bool has_eligible = GENERATE(false, true);
  if (has_eligible) t.info.elr = {NodeId(2)};
  t.Assign(1, 5, {1});
  FollowerFetch fetch{.replica = NodeId(2), .from = Offset(120), .leader_epoch = 5, .last_epoch = 1};
  fetch.high_watermark = Offset(110);
  t.replica.OnFollowerFetch(t.now, fetch, &t.effects);
  const std::optional<IsrProposal> proposal = t.replica.ProposeIsr(t.now, &t.effects);
  CHECK((proposal.has_value() && proposal->isr.empty()) == has_eligible);
}

TEST_CASE("a sole ISR member whose log fails repeatedly hands over to an ELR member", "[failures]") {
  Troubled t;
  if (GENERATE(false, true)) t.Open();
  t.info.elr = {NodeId(2)};
  t.Assign(1, 5, {1});
  t.replica.OnFailed(t.now, &t.effects);
  CHECK_FALSE(t.replica.ProposeIsr(t.now, &t.effects).has_value());
  t.now = t.now + absl::Milliseconds(640);
  t.effects.isr = false;
  t.replica.OnFailed(t.now, &t.effects);
  CHECK(t.effects.isr);
  CHECK(t.replica.ProposeIsr(t.now, &t.effects).value().isr.empty());
}

// Broker 2 as the leader in epoch 7. Its log is a copy of a compacted log, and has no batch of epoch 3.
struct CompactedLeader {
  explicit CompactedLeader(std::vector<EpochStart> epochs) : replica({.self = NodeId(2)}) {
    StoredLog log;
    log.end = log.high_watermark = Offset(150);
    log.epochs = EpochList(std::move(epochs));
    replica.OnOpened(Instant(), std::move(log), &effects);
  }
  // Responds to the follower's next fetch, without records. Returns whether the two logs diverge.
  bool Serve(Troubled& follower) {
    replica.OnAssignment(follower.now, follower.info, {}, &effects);
    const FetchPosition asked = follower.Position();
    const FollowerFetch fetch{.replica = NodeId(1),
                              .from = asked.from,
                              .start = asked.start,
                              .leader_epoch = asked.leader_epoch,
                              .last_epoch = asked.last_epoch,
                              .high_watermark = follower.replica.high_watermark()};
    replica.OnFollowerFetch(follower.now, fetch, &effects);
    const ReadPlan plan = replica.PlanFollowerRead(fetch);
    REQUIRE(plan.error == wire::kNone);
    follower.Answer({.diverging = plan.diverging, .high_watermark = plan.high_watermark, .start = plan.start});
    return plan.diverging.has_value();
  }

  Replica replica;
  Effects effects;
};

TEST_CASE("a follower copies its leader's log again if compaction has removed its last epoch", "[failures]") {
  Troubled t;
  t.replica.SetCompacted(true);
  std::vector<EpochStart> leader_epochs = {{1, Offset(0)}, {6, Offset(100)}};
  SECTION("both logs have the previous epoch") { t.Open({}, 0, {{3, Offset(60)}}); }
  SECTION("the follower's log has a gap in place of the leader's previous epoch") {
    t.Open({}, 0, {{3, Offset(60)}});
    leader_epochs = {{1, Offset(0)}, {2, Offset(40)}, {6, Offset(100)}};
  }
  SECTION("the follower has just fetched its last epoch from an earlier leader") {
    t.Open();
    t.Assign(3, 3, {1, 3});
    const std::vector<BatchInfo> batches = {{.base = Offset(100), .last_delta = 19, .leader_epoch = 3}};
    t.Answer({.high_watermark = Offset(120), .start = Offset(0), .batches = batches});
    t.replica.OnDurable(t.now, Offset(120), &t.effects);
    leader_epochs = {{1, Offset(0)}, {6, Offset(130)}};
  }
  CompactedLeader leader(leader_epochs);
  t.Assign(2, 7, {2});
  REQUIRE(leader.Serve(t));
  CHECK(t.effects.incidents.empty());
  REQUIRE(t.Changed(ChangeKind::kReset, 0));
  t.replica.OnDurable(t.now, Offset(0), &t.effects);
  CHECK_FALSE(leader.Serve(t));
  CHECK(leader.effects.incidents.empty());
}

TEST_CASE("a follower keeps a committed epoch unless compaction explains why its leader lacks it", "[failures]") {
  Troubled t;
  t.replica.SetCompacted(true);
  t.Open({}, 0, {{3, Offset(60)}});
  std::vector<int> isr = {2};
  Fetched answer{.diverging = EpochEnd{1, Offset(100)}, .high_watermark = Offset(150), .start = Offset(0)};
  SECTION("the topic isn't compacted") { t.replica.SetCompacted(false); }
  SECTION("the follower is in the ISR") { isr = {1, 2}; }
  SECTION("the follower is in the ELR") { t.info.elr = {NodeId(1)}; }
  SECTION("the leader has reused a committed offset") { answer.diverging = EpochEnd{1, Offset(99)}; }
  SECTION("the leader has committed less than the follower") { answer.high_watermark = Offset(99); }
  t.Assign(2, 7, isr);
  t.Answer(answer);
  CHECK(t.effects.log.empty());
  CHECK(t.Reported(Incident::Kind::kTruncationRefused));
}

TEST_CASE("a replica that has copied a placeholder lets a producer skip sequence numbers", "[failures]") {
  Troubled t;
  t.Open();
  t.Assign(2, 5, {1, 2});
  const bool is_placeholder = GENERATE(false, true);
  const std::vector<BatchInfo> batches = {
      {.base = Offset(100), .leader_epoch = 1, .producer_id = 7, .producer_epoch = 0, .first_sequence = 0},
      {.base = Offset(101), .leader_epoch = 2, .is_placeholder = is_placeholder}};
  t.Answer({.high_watermark = Offset(102), .start = Offset(0), .batches = batches});
  const BatchInfo next{.base = kNoOffset, .producer_id = 7, .producer_epoch = 0, .first_sequence = 2};
  const wire::ErrorCode expected = is_placeholder ? wire::kNone : wire::kOutOfOrderSequenceNumber;
  CHECK(t.replica.producers().Check(next, Producers::kProducersMax).error == expected);
}

TEST_CASE("a follower of a compacted topic only truncates an uncommitted epoch", "[failures]") {
  Troubled t;
  t.replica.SetCompacted(true);
  t.Open({}, 0, {{3, Offset(100)}});
  t.Assign(2, 7, {2});
  t.Answer({.diverging = EpochEnd{1, Offset(110)}, .high_watermark = Offset(150), .start = Offset(0)});
  CHECK(t.Changed(ChangeKind::kTruncate, 100));
}

}  // namespace
}  // namespace quorate::partition
