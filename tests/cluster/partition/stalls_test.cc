// Tests how a leader detects a stalled replica that delays commits. The stalled replica may be a follower or the leader
// itself.
#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/partition/replica.h"
#include "support/catch.h"
#include "wire/errors.h"

namespace quorate::partition {
namespace {

using Ids = std::vector<int>;

// A partition on brokers 1, 2 and 3, with broker 1 as the leader. The leader's ISR proposals take effect at once.
// Kafka's lag timeout (replica.lag.time.max.ms) is 30 s. The leader can remove a stalled replica earlier, after a stall
// timeout of 750 ms to 5 s.
struct LeaderOfThree {
  explicit LeaderOfThree(int32_t min_isr = 1)
      : replica({NodeId(1), absl::Seconds(30), min_isr, {absl::Milliseconds(750), absl::Seconds(5)}}) {
    info.replicas = info.isr = {NodeId(1), NodeId(2), NodeId(3)};
    info.leader = NodeId(1);
    info.leader_epoch = info.partition_epoch = 0;
    replica.OnOpened(now, StoredLog(), &effects);
    Assign();
    replica.OnEpochDurable(now, 0, &effects);
    Catch({2, 3});
  }

  void Assign() {
    replica.OnAssignment(now, info, {{NodeId(2), BrokerEpoch(2), true}, {NodeId(3), BrokerEpoch(3), true}}, &effects);
  }
  void Append(int16_t acks = -1) {
    BatchInfo batch;
    batch.last_delta = 0;
    REQUIRE(replica.Append(now, batch, {.token = ++token, .acks = acks}, &effects).append);
  }
  void Fetch(int id, Offset from) {
    replica.OnFollowerFetch(
        now, {NodeId(id), BrokerEpoch(id), from, Offset(0), info.leader_epoch, from > Offset(0) ? 0 : -1}, &effects);
  }
  // Reports to the leader that the replicas in `ids` have the whole log on their disks.
  void Catch(const Ids& ids) {
    for (const int id : ids) id == 1 ? replica.OnDurable(now, replica.end(), &effects) : Fetch(id, replica.end());
  }
  // Advances the clock and returns the ISR. Calls ProposeIsr only when `effects.isr` is set, as a real broker does.
  Ids Pass(absl::Duration time) {
    const Instant end = now + time;
    for (Decide(); replica.next_deadline() <= end; Decide()) {
      now = std::max(now, replica.next_deadline());
      replica.OnTime(now, &effects);
    }
    now = end;
    Ids isr;
    for (const NodeId id : info.isr) isr.push_back(id.value());
    return isr;
  }
  void Decide() {
    if (!std::exchange(effects.isr, false)) return;
    const std::optional<IsrProposal> proposal = replica.ProposeIsr(now, &effects);
    if (!proposal.has_value()) return;
    info.isr.clear();
    for (const IsrMember& member : proposal->isr) info.isr.push_back(member.id);
    ++info.partition_epoch;
    if (!Contains(info.isr, info.leader)) {
      info.leader = info.isr.front();
      ++info.leader_epoch;
    }
    Assign();
  }

  Instant now = Instant() + absl::Hours(1);
  PartitionInfo info;
  Replica replica;
  Effects effects;
  uint64_t token = 0;
};

TEST_CASE("a stalled follower leaves the ISR within a second, and rejoins after a growing backoff", "[stalls]") {
  LeaderOfThree leader;
  for (const int backoff : {1, 2, 4}) {
    leader.Append();
    leader.Catch({1, 2});
    CHECK(leader.Pass(absl::Milliseconds(700)) == Ids{1, 2, 3});
    CHECK(leader.Pass(absl::Milliseconds(100)) == Ids{1, 2});
    CHECK(leader.replica.high_watermark() == leader.replica.end());
    leader.Catch({3});
    CHECK(leader.Pass(absl::Seconds(backoff) - absl::Milliseconds(100)) == Ids{1, 2});
    CHECK(leader.Pass(absl::Milliseconds(100)) == Ids{1, 2, 3});
  }
  CHECK(leader.replica.next_deadline() == Instant::Infinite());  // an idle leader needs no timer
}

TEST_CASE("a leader whose disk hangs gives up leadership within a second", "[stalls]") {
  LeaderOfThree leader;
  leader.Append(GENERATE(int16_t{-1}, int16_t{1}));
  leader.Catch({2, 3});
  CHECK(leader.Pass(absl::Seconds(1)) == Ids{2, 3});
}

TEST_CASE("a leader whose disk hangs fails pending writes, even if it never learns of a successor", "[stalls]") {
  LeaderOfThree leader;
  const int16_t acks = GENERATE(int16_t{-1}, int16_t{1});
  const bool have_followers_left = GENERATE(false, true);
  leader.replica.SetDiskHangs(have_followers_left);
  leader.Append(acks);
  if (!have_followers_left) leader.Catch({2, 3});
  for (const Instant end = leader.now + absl::Seconds(1); leader.replica.next_deadline() <= end;) {
    leader.now = leader.replica.next_deadline();
    leader.replica.OnTime(leader.now, &leader.effects);
  }
  REQUIRE(leader.effects.finished.size() == 1);
  CHECK(leader.effects.finished.front().error == wire::kNotLeaderOrFollower);
  BatchInfo batch;
  batch.last_delta = 0;
  CHECK(leader.replica.Append(leader.now, batch, {.token = 9, .acks = acks}, &leader.effects).error ==
        wire::kNotLeaderOrFollower);
  leader.Catch({1});
  leader.Append(acks);
}

TEST_CASE("no follower leaves the ISR early if too few replicas would remain", "[stalls]") {
  const auto [min_isr, healthy] = GENERATE(std::pair(1, Ids{}), std::pair(1, Ids{1}), std::pair(1, Ids{2}),
                                           std::pair(3, Ids{1, 2}), std::pair(3, Ids{2, 3}));
  LeaderOfThree leader(min_isr);
  leader.Append();
  leader.Catch(healthy);
  CHECK(leader.Pass(absl::Seconds(29)) == Ids{1, 2, 3});
}

TEST_CASE("a leader whose disk hangs resigns after the lag timeout even if the ISR gets too small", "[stalls]") {
  LeaderOfThree leader(3);
  leader.Append();
  leader.Catch({2, 3});
  CHECK(leader.Pass(absl::Seconds(31)) == Ids{2, 3});
}

TEST_CASE("a leader whose disk hangs resigns instead of dropping the followers that it can't serve", "[stalls]") {
  LeaderOfThree leader;
  leader.Append();
  CHECK(leader.Pass(absl::Seconds(31)) == Ids{1, 2, 3});
  leader.effects.isr = true;  // simulate the broker's periodic lag check
  CHECK(leader.Pass(absl::ZeroDuration()) == Ids{2, 3});
}

TEST_CASE("A new leader deletes all records only once it knows its high watermark", "[stalls]") {
  LeaderOfThree leader;
  Replica& replica = leader.replica;
  leader.Append();
  leader.Catch({1});
  ++leader.info.leader_epoch;
  ++leader.info.partition_epoch;
  leader.Assign();
  replica.OnEpochDurable(leader.now, leader.info.leader_epoch, &leader.effects);
  Effects early;
  replica.DeleteRecords(leader.now, kNoOffset, ++leader.token, Instant::Infinite(), &early);
  REQUIRE(early.finished.size() == 1);
  CHECK(early.finished.front().error == wire::kLeaderNotAvailable);

  leader.Catch({2, 3});
  replica.DeleteRecords(leader.now, kNoOffset, ++leader.token, Instant::Infinite(), &leader.effects);
  CHECK(replica.start() == Offset(1));
}

TEST_CASE("DeleteRecords waits for a fenced replica only if that replica is in the ELR", "[stalls]") {
  LeaderOfThree leader(3);
  leader.Append();
  leader.Catch({1, 2, 3});
  leader.info.isr = {NodeId(1), NodeId(2)};
  const bool is_eligible = GENERATE(false, true);
  if (is_eligible) leader.info.elr = {NodeId(3)};
  ++leader.info.partition_epoch;
  Replica& replica = leader.replica;
  Effects effects;
  replica.OnAssignment(leader.now, leader.info, {{NodeId(2), BrokerEpoch(2), true}, {NodeId(3), BrokerEpoch(3), false}},
                       &effects);
  replica.DeleteRecords(leader.now, Offset(1), ++leader.token, Instant::Infinite(), &effects);
  replica.OnStartDurable(leader.now, Offset(1), &effects);
  replica.OnFollowerFetch(leader.now, {NodeId(2), BrokerEpoch(2), Offset(1), Offset(1), 0, 0}, &effects);
  CHECK(effects.finished.empty() == is_eligible);
}

TEST_CASE("DeleteRecords waits for a follower that is repairing its log only if it is in the ELR", "[stalls]") {
  LeaderOfThree leader(3);
  leader.Append();
  leader.Catch({1, 2, 3});
  leader.info.isr = {NodeId(1), NodeId(2)};
  const bool is_eligible = GENERATE(false, true);
  if (is_eligible) leader.info.elr = {NodeId(3)};
  ++leader.info.partition_epoch;
  Replica& replica = leader.replica;
  Effects effects;
  replica.OnAssignment(leader.now, leader.info, {{NodeId(2), BrokerEpoch(2), true}, {NodeId(3), BrokerEpoch(3), true}},
                       &effects);
  replica.DeleteRecords(leader.now, Offset(1), ++leader.token, Instant::Infinite(), &effects);
  replica.OnStartDurable(leader.now, Offset(1), &effects);
  replica.OnFollowerFetch(leader.now, {NodeId(2), BrokerEpoch(2), Offset(1), Offset(1), 0, 0}, &effects);
  CHECK(effects.finished.empty());
  replica.OnFollowerFetch(leader.now, {NodeId(3), BrokerEpoch(3), Offset(1), kNoOffset, 0, 0}, &effects);
  CHECK(effects.finished.empty() == is_eligible);
}

TEST_CASE("a busy partition keeps its ISR", "[stalls]") {
  LeaderOfThree leader;
  SECTION("the leader itself was paused") {
    leader.Append();
    leader.Catch({1, 2});
    leader.now = leader.now + absl::Seconds(10);
    CHECK(leader.Pass(absl::Milliseconds(300)) == Ids{1, 2, 3});
  }
  SECTION("all replicas are slow, and one is slower than the rest") {
    leader.Append();
    leader.Pass(absl::Seconds(1));
    leader.Catch({1, 2});
    CHECK(leader.Pass(absl::Seconds(2)) == Ids{1, 2, 3});
  }
  SECTION("a follower works through a backlog for which no producer waits") {
    for (int i = 0; i < 11; ++i) leader.Append(0);
    leader.Catch({1, 2});
    for (int64_t from = 1; from <= 8; ++from) {
      CHECK(leader.Pass(absl::Seconds(3)) == Ids{1, 2, 3});
      leader.Fetch(3, Offset(from));
    }
  }
}

TEST_CASE("followers that left the ISR because they stopped fetching rejoin only after a fetch", "[stalls]") {
  LeaderOfThree leader(2);
  leader.Append();
  leader.Catch({1});
  leader.Pass(absl::Seconds(31));
  for (int i = 0; i < 3; ++i) {
    leader.effects.isr = true;  // simulate the broker's periodic lag check
    CHECK(leader.Pass(absl::Seconds(1)) == Ids{1});
  }
  leader.Catch({2});
  CHECK(leader.Pass(absl::ZeroDuration()) == Ids{1, 2});
}

TEST_CASE("writes stop waiting for a silent follower once the controller removes it from the ISR", "[stalls]") {
  LeaderOfThree leader;
  leader.Append();
  leader.Catch({1, 2});
  leader.info.isr = {NodeId(1), NodeId(2)};
  ++leader.info.partition_epoch;
  leader.Assign();
  CHECK(leader.replica.high_watermark() == leader.replica.end());
  CHECK(leader.Pass(absl::ZeroDuration()) == Ids{1, 2});
  leader.Catch({3});
  CHECK(leader.Pass(absl::ZeroDuration()) == Ids{1, 2, 3});
}

TEST_CASE("a write doesn't wait for a follower that left the ISR while the partition was idle", "[stalls]") {
  LeaderOfThree leader;
  leader.info.isr = {NodeId(1), NodeId(2)};
  ++leader.info.partition_epoch;
  leader.Assign();
  // The controller refuses to add broker 3 back to the ISR, because that broker is unresponsive.
  const std::optional<IsrProposal> proposal = leader.replica.ProposeIsr(leader.now, &leader.effects);
  REQUIRE(proposal.has_value());
  leader.replica.OnIsrResponse(leader.now, *proposal, wire::kIneligibleReplica, &leader.effects);
  leader.Append();
  leader.Catch({1, 2});
  CHECK(leader.replica.high_watermark() == leader.replica.end());
  leader.Catch({3});
  CHECK(leader.Pass(absl::ZeroDuration()) == Ids{1, 2, 3});
}

TEST_CASE("a new leader drops a stalled follower that delays only the response to a duplicate batch", "[stalls]") {
  LeaderOfThree leader;
  BatchInfo batch;
  batch.last_delta = batch.first_sequence = 0;
  batch.producer_id = batch.producer_epoch = 0;
  REQUIRE(leader.replica.Append(leader.now, batch, {.token = 1, .acks = -1}, &leader.effects).append);
  leader.Catch({1});
  leader.info.leader_epoch = leader.info.partition_epoch = 1;
  leader.Assign();
  leader.replica.OnEpochDurable(leader.now, 1, &leader.effects);
  leader.Catch({2});
  const Admission repeated = leader.replica.Append(leader.now, batch, {.token = 2, .acks = -1}, &leader.effects);
  REQUIRE(repeated.error == 0);
  REQUIRE_FALSE(repeated.append);
  CHECK(leader.Pass(absl::Seconds(2)) == Ids{1, 2});
  CHECK(leader.replica.high_watermark() == leader.replica.end());
}

TEST_CASE("a follower that fetches below the high watermark leaves the ISR at once", "[stalls]") {
  LeaderOfThree leader;
  leader.Append();
  leader.Catch({1, 2, 3});
  leader.Pass(absl::ZeroDuration());
  leader.Fetch(3, Offset(0));
  CHECK(leader.Pass(absl::ZeroDuration()) == Ids{1, 2});
}

TEST_CASE("a leader keeps changing its ISR after the controller refuses its resignation", "[stalls]") {
  LeaderOfThree leader;
  leader.replica.Resign(leader.now, &leader.effects);
  const IsrProposal resignation = leader.replica.ProposeIsr(leader.now, &leader.effects).value();
  leader.replica.OnIsrResponse(leader.now, resignation, wire::kInvalidRequest, &leader.effects);
  leader.Append();
  leader.Catch({1, 2});
  CHECK(leader.Pass(absl::Seconds(1)) == Ids{1, 2});
}

TEST_CASE("a proposal that removes a lagging member doesn't also add a replica", "[stalls]") {
  LeaderOfThree leader;
  leader.info.isr = {NodeId(1), NodeId(2)};
  ++leader.info.partition_epoch;
  leader.Assign();
  leader.Append();
  leader.now = leader.now + absl::Seconds(31);
  // Broker 2 lags, and broker 3 has caught up. If one proposal made both changes, the controller could refuse it
  // because of broker 3. Broker 2 would then stay in the ISR.
  leader.Catch({1, 3, 3});
  const IsrProposal proposal = leader.replica.ProposeIsr(leader.now, &leader.effects).value();
  REQUIRE(proposal.isr.size() == 1);
  CHECK(proposal.isr.front().id == NodeId(1));
}

TEST_CASE("a follower that the controller refuses doesn't keep another follower out of the ISR", "[stalls]") {
  const int suspect = GENERATE(2, 3);
  const int healthy = 5 - suspect;
  LeaderOfThree leader(2);
  leader.info.isr = {NodeId(1)};
  ++leader.info.partition_epoch;
  leader.Assign();
  leader.Catch({2, 3});
  // The controller refuses every proposal that names the suspect.
  for (int i = 0; i < 2; ++i) {
    const IsrProposal proposal = leader.replica.ProposeIsr(leader.now, &leader.effects).value();
    if (std::ranges::find(proposal.isr, NodeId(suspect), &IsrMember::id) == proposal.isr.end()) break;
    leader.replica.OnIsrResponse(leader.now, proposal, wire::kIneligibleReplica, &leader.effects);
  }
  CHECK(leader.Pass(absl::ZeroDuration()) == Ids{1, healthy});
  // The controller no longer suspects that broker.
  CHECK(leader.Pass(absl::ZeroDuration()) == Ids{1, 2, 3});
}

TEST_CASE("a resigning leader transfers leadership as soon as the ISR has another member", "[stalls]") {
  LeaderOfThree leader;
  SECTION("the leader's log is closed") {
    leader.replica.Close(wire::kKafkaStorageError, &leader.effects);
    leader.replica.Resign(leader.now, &leader.effects);
    CHECK(leader.Pass(absl::ZeroDuration()) == Ids{2, 3});
  }
  SECTION("the leader is alone in the ISR at first") {
    leader.Append();
    leader.Catch({1});
    leader.Pass(absl::Seconds(31));
    leader.replica.Resign(leader.now, &leader.effects);
    CHECK(leader.Pass(absl::Seconds(1)) == Ids{1});
    leader.Catch({3});
    CHECK(leader.Pass(absl::ZeroDuration()) == Ids{1, 3});
    CHECK(leader.Pass(absl::ZeroDuration()) == Ids{3});
  }
}

TEST_CASE("an isolated leader whose followers are silent fails its producers' requests", "[stalls]") {
  LeaderOfThree leader;
  const auto error_of = [&](int16_t acks) {
    BatchInfo batch;
    batch.last_delta = 0;
    return leader.replica.Append(leader.now, batch, {.token = ++leader.token, .acks = acks}, &leader.effects).error;
  };
  leader.Append();
  leader.Catch({1});
  leader.Pass(absl::Seconds(2));
  CHECK(leader.effects.finished.empty());  // the write still waits, because the followers may only be slow
  leader.replica.SetIsolated(true);
  leader.Pass(absl::Milliseconds(200));
  CHECK(leader.effects.finished == std::vector<Finished>{{1, wire::kNotLeaderOrFollower, Offset(0)}});
  CHECK(error_of(-1) == wire::kNotLeaderOrFollower);
  CHECK(error_of(1) == wire::kNotLeaderOrFollower);

  // Once its followers fetch again, the isolated leader accepts writes, even after an idle minute.
  leader.Catch({1, 2, 3});
  leader.Pass(absl::Minutes(1));
  CHECK(error_of(-1) == 0);
  CHECK(error_of(-1) == 0);
}

}  // namespace
}  // namespace quorate::partition
