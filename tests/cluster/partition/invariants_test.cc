// The classes of the partition module check their preconditions at every call. These tests violate the preconditions
// and expect the checks to fail.
#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "cluster/partition/leading.h"
#include "cluster/partition/log_state.h"
#include "cluster/partition/replica.h"
#include "support/broken_invariant.h"
#include "support/catch.h"

namespace quorate::partition {
namespace {

// A log with start offset 10, high watermark 20 and end offset 30.
struct OpenLog {
  OpenLog() { log.Open({Offset(10), Offset(20), Offset(30), {}, {}}, &out); }
  LogState log;
  Effects out;
};

TEST_CASE("invariants of a replica's log") {
  Effects out;
  CHECK(BrokenInvariant([] { OpenLog().log.CheckInvariants(); }).empty());
  CHECK(Breaks("log.high_watermark <= log.end", [&] {
    LogState().Open({Offset(0), Offset(2), Offset(1), {}, {}}, &out);
  }));
  CHECK(Breaks("batch.end() > end_", [] { OpenLog().log.Append({.base = Offset(29)}, 0); }));
  CHECK(Breaks("offset > high_watermark_", [&] { OpenLog().log.SetWatermark(Offset(19), &out); }));
  CHECK(Breaks("offset <= end_", [&] { OpenLog().log.SetWatermark(Offset(31), &out); }));
  CHECK(Breaks("open_", [&] { LogState().Truncate(Offset(0), &out); }));
  CHECK(Breaks("offset >= start_", [&] { OpenLog().log.Truncate(Offset(9), &out); }));
  CHECK(Breaks("open_", [&] { LogState().Reset(Offset(0), &out); }));
  CHECK(Breaks("offset >= Offset(0)", [&] { OpenLog().log.Reset(kNoOffset, &out); }));
  CHECK(Breaks("epoch > last_epoch()", [] { EpochList({{3, Offset(0)}}).Begin(3, Offset(7)); }));
  CHECK(Breaks("error != wire::kNone", [&] { Replica(ReplicaOptions()).Close(wire::kNone, &out); }));
}

TEST_CASE("CheckInvariants detects inconsistent offsets after an invalid call") {
  OpenLog one;
  const auto leaves = [&](absl::string_view condition, absl::FunctionRef<void()> step) {
    one = OpenLog();
    return !BrokenInvariant(step).empty() && Breaks(condition, [&] { one.log.CheckInvariants(); });
  };
  CHECK(leaves("start_ <= high_watermark_", [&] { one.log.SetWatermark(Offset(9), &one.out); }));
  CHECK(leaves("high_watermark_ <= end_", [&] { one.log.SetWatermark(Offset(31), &one.out); }));
  CHECK(leaves("durable_ <= end_", [&] { one.log.Append({.base = Offset(25)}, 0); }));
}

TEST_CASE("a leader detects when other code changes its log or its assignment") {
  OpenLog one;
  const ReplicaOptions options{.self = NodeId(1)};
  Placement placement;
  PartitionInfo& info = placement.partition;
  info.leader = NodeId(1);
  info.replicas = info.isr = {NodeId(1), NodeId(2)};
  LastRefusal refusal;
  Leading leading(options, placement, &one.log, &refusal);
  leading.Begin(Instant(), std::nullopt, &one.out);
  const Instant late = Instant() + absl::Minutes(1);  // by then, the follower has been silent for too long
  const auto check = [&] { leading.CheckInvariants(); };
  CHECK(BrokenInvariant(check).empty());
  SECTION("a closed log") {
    one.log.Close();
    CHECK(Breaks("log_.open()", check));
  }
  SECTION("another leader") {
    info.leader = NodeId(2);
    CHECK(Breaks("assignment_.leader == options_.self", check));
  }
  SECTION("another epoch") {
    ++info.leader_epoch;
    CHECK(Breaks("last_epoch() == assignment_.leader_epoch", check));
  }
  SECTION("a shorter log") {
    one.log.Reset(Offset(5), &one.out);
    one.log.BeginEpoch(info.leader_epoch, Offset(5));
    CHECK(Breaks("epoch_start_ <= log_.end()", check));
  }
  SECTION("a pending ISR change with an old partition epoch") {
    REQUIRE(leading.ProposeIsr(late, /*resigns=*/false, &one.out).has_value());
    ++info.partition_epoch;
    CHECK(Breaks("proposal_->partition_epoch ==", check));
  }
  SECTION("the leader is missing from the replica list") {
    info.replicas = {NodeId(2)};
    CHECK(Breaks("!wanted.empty()", [&] { leading.ProposeIsr(late, /*resigns=*/false, &one.out); }));
  }
}

TEST_CASE("an invariant fails if a follower fetches from beyond its leader's log end") {
  PartitionInfo info;
  info.replicas = {NodeId(1), NodeId(2)};
  Followers followers;
  followers.Reset(Instant(), info, NodeId(1));
  CHECK(Breaks("from <= leader_end",
               [&] { followers.OnFetch(Instant(), NodeId(2), kNoBrokerEpoch, Offset(8), Offset(0), Offset(7)); }));
}

}  // namespace
}  // namespace quorate::partition
