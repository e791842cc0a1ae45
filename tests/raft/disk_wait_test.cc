// The age of the oldest unfinished write, by itself and as the core keeps it.
#include "raft/disk_wait.h"

#include "raft/one_core.h"
#include "support/catch.h"

namespace quorate::raft {
namespace {

Instant AtMillis(int64_t ms) { return Instant::FromNanos(1'000'000'000 + ms * 1'000'000); }

TEST_CASE("the oldest append that isn't durable says since when the disk owes something") {
  DiskWait wait;
  CHECK_FALSE(wait.since().has_value());
  wait.Appended(AtMillis(0), Offset(3));
  wait.Appended(AtMillis(5), Offset(4));
  wait.Appended(AtMillis(5), Offset(6));  // one moment, one entry
  CHECK(wait.since() == AtMillis(0));
  wait.Durable(Offset(2));
  CHECK(wait.since() == AtMillis(0));
  wait.Durable(Offset(3));
  CHECK(wait.since() == AtMillis(5));
  wait.Durable(Offset(5));
  CHECK(wait.since() == AtMillis(5));
  wait.Durable(Offset(9));
  CHECK_FALSE(wait.since().has_value());
}

TEST_CASE("what is cut needs no disk; what is left of it does") {
  DiskWait wait;
  wait.Appended(AtMillis(0), Offset(3));
  wait.Appended(AtMillis(5), Offset(6));
  wait.Appended(AtMillis(7), Offset(9));
  wait.Truncated(Offset(5), Offset(0));
  CHECK(wait.since() == AtMillis(0));
  wait.Durable(Offset(3));
  CHECK(wait.since() == AtMillis(5));
  wait.Appended(AtMillis(9), Offset(6));
  wait.Durable(Offset(5));
  CHECK(wait.since() == AtMillis(9));
  wait.Truncated(Offset(5), Offset(5));
  CHECK_FALSE(wait.since().has_value());
  wait.Appended(AtMillis(10), Offset(8));
  wait.Reset(AtMillis(12), Offset(100));
  CHECK(wait.since() == AtMillis(12));
  wait.Durable(Offset(100));
  CHECK_FALSE(wait.since().has_value());
}

TEST_CASE("a vote counts like an append, and the newest stands for those before it") {
  DiskWait wait;
  wait.Storing(AtMillis(0), 1);
  wait.Storing(AtMillis(3), 2);
  wait.Appended(AtMillis(2), Offset(1));
  CHECK(wait.since() == AtMillis(0));
  wait.Stored(2);
  CHECK(wait.since() == AtMillis(2));
  wait.Storing(AtMillis(4), 3);
  wait.Durable(Offset(1));
  CHECK(wait.since() == AtMillis(4));
  wait.Stored(3);
  CHECK_FALSE(wait.since().has_value());
}

TEST_CASE("F-D12: a leader's disk hangs when the others' have stored what it hasn't, and took far less time") {
  DiskWait own;
  DisksElsewhere others;
  const auto append = [&](int64_t ms, int64_t end) {
    own.Appended(AtMillis(ms), Offset(end));
    others.Appended(AtMillis(ms), Offset(end));
  };
  const auto hangs = [&](int64_t ms) { return others.AreAheadOf(own, AtMillis(ms), absl::Milliseconds(600)); };
  append(0, 1);
  CHECK_FALSE(hangs(1000));  // nobody else has it either
  others.Stored(AtMillis(200), Offset(1));
  CHECK_FALSE(hangs(599));
  CHECK_FALSE(hangs(799));  // the others needed a quarter of that
  CHECK(hangs(800));
  own.Durable(Offset(1));
  CHECK_FALSE(hangs(5000));
  append(6000, 2);
  CHECK_FALSE(hangs(9000));
}

TEST_CASE("F-D12: one follower that was lucky doesn't make the leader's disk a slow one") {
  DiskWait own;
  DisksElsewhere others;
  own.Appended(AtMillis(0), Offset(1));
  others.Appended(AtMillis(0), Offset(1));
  others.Stored(AtMillis(400), Offset(1));
  others.Committed(own, AtMillis(1200), Offset(0), Offset(1));
  others.Committed(own, AtMillis(4000), Offset(1), Offset(2));  // says nothing of that append
  CHECK_FALSE(others.AreAheadOf(own, AtMillis(4799), absl::Milliseconds(600)));
  CHECK(others.AreAheadOf(own, AtMillis(4800), absl::Milliseconds(600)));
}

TEST_CASE("F-D12: the core's figure is that of its votes and appends, in any role") {
  OneCore core;
  REQUIRE(core.WaitForRole(ReplicaRole::kProspective));
  CHECK_FALSE(core.core->disk_waits_since().has_value());
  core.Respond(2, VoteResponse{PeerError::kNone, core.core->epoch(), {}, true, true});
  REQUIRE(core.core->role() == ReplicaRole::kCandidate);
  CHECK(core.core->disk_waits_since() == core.now);
  const Instant voted = core.now;
  core.Wait(absl::Milliseconds(20));
  CHECK(core.core->disk_waits_since() == voted);
  core.Store();
  CHECK_FALSE(core.core->disk_waits_since().has_value());
  core.Respond(2, VoteResponse{PeerError::kNone, core.core->epoch(), {}, false, true});
  REQUIRE(core.core->role() == ReplicaRole::kLeader);
  CHECK(core.core->disk_waits_since() == core.now);
  core.Sync();
  CHECK_FALSE(core.core->disk_waits_since().has_value());
}

}  // namespace
}  // namespace quorate::raft
