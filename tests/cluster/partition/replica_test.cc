// Tests how a single replica handles stale updates, and which mistakes its invariants catch.
#include "cluster/partition/replica.h"

#include <algorithm>
#include <string>
#include <vector>

#include "support/broken_invariant.h"
#include "support/catch.h"
#include "wire/errors.h"

namespace quorate::partition {
namespace {

constexpr NodeId kSelf(1);
constexpr NodeId kOther(2);

PartitionInfo Led(NodeId leader, int32_t leader_epoch, ReplicaList replicas = {kSelf, kOther}) {
  PartitionInfo info;
  info.replicas = info.isr = std::move(replicas);
  info.leader = leader;
  info.leader_epoch = info.partition_epoch = leader_epoch;
  return info;
}

StoredLog LogOf(int64_t end, std::vector<EpochStart> epochs) {
  StoredLog log;
  log.end = log.high_watermark = Offset(end);
  log.epochs = EpochList(std::move(epochs));
  return log;
}

BatchInfo Batch(int64_t base, int32_t records, int32_t leader_epoch = 0) {
  BatchInfo batch;
  batch.base = Offset(base);
  batch.last_delta = records - 1;
  batch.leader_epoch = leader_epoch;
  return batch;
}

struct Lone {
  Lone() : replica({.self = kSelf}) {}
  Replica replica;
  Effects effects;
};

bool Says(const std::string& broken, const char* what) { return broken.find(what) != std::string::npos; }

TEST_CASE("a replica doesn't lead in an old epoch if its log has a later epoch", "[replica]") {
  Lone lone;
  lone.replica.OnOpened(Instant(), LogOf(100, {{2, Offset(0)}, {5, Offset(60)}}), &lone.effects);
  lone.replica.OnAssignment(Instant(), Led(kSelf, 3), {}, &lone.effects);
  CHECK(lone.replica.role() == Replica::Role::kNone);
  CHECK(lone.effects.log.empty());
  CHECK(lone.replica.epochs().last_epoch() == 5);
  lone.replica.OnAssignment(Instant(), Led(kSelf, 6), {}, &lone.effects);
  CHECK(lone.replica.role() == Replica::Role::kLeader);
}

// A leader that has one write with acks=1 on its own disk, and a follower that lacks it.
struct AcksOne : Lone {
  explicit AcksOne(ReplicaList isr) {
    replica.SetMinInsyncReplicas(Instant(), 2, &effects);
    replica.OnOpened(Instant(), LogOf(0, {}), &effects);
    SetIsr(std::move(isr));
    replica.OnEpochDurable(Instant(), 0, &effects);
    Write();
  }
  void SetIsr(ReplicaList isr) {
    info.isr = std::move(isr);
    ++info.partition_epoch;
    replica.OnAssignment(Instant(), info, {{kOther, BrokerEpoch(1), true}}, &effects);
  }
  void Write() {
    const auto token = static_cast<uint64_t>(replica.end().value() + 1);
    REQUIRE(replica.Append(Instant(), Batch(0, 1), {.token = token, .acks = 1}, &effects).append);
    replica.OnDurable(Instant(), replica.end(), &effects);
  }
  void Fetch(int64_t from) {
    replica.OnFollowerFetch(Instant(), {kOther, BrokerEpoch(1), Offset(from), Offset(0), 0, from > 0 ? 0 : -1},
                            &effects);
  }

  PartitionInfo info = Led(kSelf, 0);
};

TEST_CASE("acks=1 is answered once every possible successor has the record", "[replica]") {
  AcksOne leader({kSelf, kOther});
  leader.Fetch(0);
  REQUIRE(leader.effects.finished.empty());
  wire::ErrorCode expected = wire::kNone;
  SECTION("the follower stores it") { leader.Fetch(1); }
  SECTION("the ISR falls below its minimum") { leader.SetIsr({kSelf}); }
  SECTION("the follower takes over without it") {
    leader.replica.OnAssignment(Instant(), Led(kOther, 5), {}, &leader.effects);
    expected = wire::kNotLeaderOrFollower;
  }
  CHECK(leader.effects.finished == std::vector<Finished>{{1, expected, Offset(0)}});
}

TEST_CASE("a follower rejoins only with the acks=1 records that the leader has answered alone", "[replica]") {
  AcksOne leader({kSelf});
  leader.Fetch(0);
  leader.Write();
  REQUIRE(leader.effects.finished.size() == 2);
  leader.Fetch(1);  // caught up as of its last fetch, and beyond the high watermark
  CHECK_FALSE(leader.replica.ProposeIsr(Instant(), &leader.effects).has_value());
  leader.Write();
  CHECK(leader.effects.finished.size() == 2);  // or a busy leader would outrun the follower
  leader.Fetch(2);
  CHECK(leader.replica.ProposeIsr(Instant(), &leader.effects).has_value());
}

TEST_CASE("a follower doesn't keep its old log start offset after a reset", "[replica]") {
  Lone lone;
  lone.replica.OnOpened(Instant(), LogOf(100, {{0, Offset(0)}}), &lone.effects);
  lone.replica.OnAssignment(Instant(), Led(kOther, 0), {}, &lone.effects);
  const auto asked = lone.replica.NextFetch(Instant());
  REQUIRE(asked.has_value());
  // The follower's log ends at 100. The leader's log starts at 100, in the middle of a batch with offsets 95 to 104.
  // To store that whole batch, the follower must reset its log to offset 95.
  const std::vector<BatchInfo> batches = {Batch(95, 10)};
  const Fetched answer{.high_watermark = Offset(105), .start = Offset(100), .batches = batches};
  CHECK(lone.replica.OnFetched(Instant(), *asked, answer, 0, &lone.effects) == 1);
  const std::vector<LogChange> changes = {{.kind = LogChange::Kind::kAdvanceLogStart, .offset = Offset(100)},
                                          {.kind = LogChange::Kind::kReset, .offset = Offset(95)}};
  CHECK(lone.effects.log == changes);
  lone.replica.OnStartDurable(Instant(), Offset(100), &lone.effects);
  lone.replica.OnDurable(Instant(), Offset(105), &lone.effects);
  CHECK(lone.replica.NextFetch(Instant())->start == Offset(95));
}

TEST_CASE("an open transaction holds back the last stable offset until its marker is committed", "[replica]") {
  Producers producers;
  BatchInfo batch = Batch(10, 1);
  batch.producer_id = 7;
  batch.producer_epoch = 0;
  batch.transactional = true;
  producers.Observe(batch, 0);
  CHECK(producers.LastStable(Offset(20)) == Offset(10));
  batch.base = Offset(20);
  batch.marker = Marker::kAbort;
  producers.Observe(batch, 0);
  CHECK(producers.LastStable(Offset(20)) == Offset(10));
  producers.OnHighWatermark(Offset(21));
  CHECK(producers.LastStable(Offset(21)) == Offset(21));
  CHECK(producers.AbortedIn(Offset(0), Offset(21)).size() == 1);
}

TEST_CASE("an inconsistent log is detected", "[replica]") {
  const auto open = [](StoredLog log) {
    return BrokenInvariant([&] {
      Lone lone;
      lone.replica.OnOpened(Instant(), std::move(log), &lone.effects);
    });
  };
  CHECK(open(LogOf(10, {{0, Offset(0)}})).empty());
  StoredLog backwards = LogOf(10, {});
  backwards.start = Offset(11);
  CHECK(Says(open(backwards), "log.start <= log.end"));
  CHECK(Says(open(LogOf(10, {{0, Offset(12)}})), "epochs_.last_start() <= end_"));
  CHECK(Says(BrokenInvariant([] { EpochList({{3, Offset(0)}, {2, Offset(5)}}); }), "disorder == entries_.end()"));
  CHECK(Says(BrokenInvariant([] {
               Lone lone;
               lone.replica.OnOpened(Instant(), LogOf(10, {}), &lone.effects);
               lone.replica.OnOpened(Instant(), LogOf(10, {}), &lone.effects);
             }),
             "!open_"));
}

TEST_CASE("an invariant check catches an append that would lose records", "[replica]") {
  Lone lone;
  StoredLog log = LogOf(10, {});
  // The producer state refers to a batch that the log no longer has.
  BatchInfo lost = Batch(40, 5);
  lost.producer_id = 7;
  lost.producer_epoch = 0;
  lost.first_sequence = 0;
  log.producers.Observe(lost, 0);
  lone.replica.OnOpened(Instant(), std::move(log), &lone.effects);
  lone.replica.OnAssignment(Instant(), Led(kSelf, 0, {kSelf}), {}, &lone.effects);
  const auto append = [&](const BatchInfo& batch) {
    return BrokenInvariant([&] { lone.replica.Append(Instant(), batch, {.token = 1}, &lone.effects); });
  };
  CHECK(Says(append(lost), "end <= log_.end()"));
  CHECK(Says(append(Batch(0, 0)), "batch.last_delta >= 0"));
}

constexpr int64_t kDayMs = 86'400'000;
constexpr int64_t kCopiedAtMs = 20'000 * kDayMs;
constexpr auto kFullTable = static_cast<int64_t>(Producers::kProducersMax);

// The only batch of producer `id`. Its offset is `id` too.
BatchInfo OnlyBatchOf(int64_t id, int64_t timestamp_ms = kCopiedAtMs - 7 * kDayMs) {
  return {
      .base = Offset(id), .producer_id = id, .producer_epoch = 0, .first_sequence = 0, .max_timestamp = timestamp_ms};
}

Producers Reloaded(const Producers& table) { return Producers::Decode(table.Encode(size_t{1} << 20)).value(); }

TEST_CASE("a snapshot doesn't make the idle producers of a copied log look active", "[replica]") {
  Producers table;
  BatchInfo transactional = OnlyBatchOf(0);
  transactional.transactional = true;
  table.Observe(transactional, kCopiedAtMs);
  table.Observe(OnlyBatchOf(1, kCopiedAtMs - kDayMs / 2), kCopiedAtMs);
  for (int64_t id = 2; id < kFullTable + 6000; ++id) table.Observe(OnlyBatchOf(id), kCopiedAtMs);
  table = Reloaded(table);
  table.Expire(kCopiedAtMs + 1, kDayMs);
  CHECK(table.Check(OnlyBatchOf(2 * kFullTable), Producers::kProducersMax).error == wire::kNone);
  CHECK(table.EpochOf(1).has_value());
  CHECK(table.OldestOpenSinceMs() == kCopiedAtMs);
}

TEST_CASE("a snapshot keeps the newest producers active even if their timestamps are old", "[replica]") {
  const int64_t count = GENERATE(int64_t{10}, kFullTable / 2, kFullTable);
  Producers table;
  for (int64_t id = 0; id < count; ++id) table.Observe(OnlyBatchOf(id), kCopiedAtMs);
  table = Reloaded(table);
  table.Expire(kCopiedAtMs + kDayMs - 1, kDayMs);
  for (const int64_t id : {std::max<int64_t>(count - kFullTable / 2, 0), count - 1}) {
    CHECK(table.Check(OnlyBatchOf(id), Producers::kProducersMax).duplicate_of == Offset(id));
  }
}

TEST_CASE("scattered timestamps don't make a snapshot too large", "[replica]") {
  Producers even;
  Producers scattered;
  for (int64_t id = 0; id < kFullTable; ++id) {
    even.Observe(OnlyBatchOf(id, kCopiedAtMs), kCopiedAtMs);
    scattered.Observe(OnlyBatchOf(id, id % 2 * kCopiedAtMs), kCopiedAtMs);
  }
  const size_t bytes_max = even.Encode(0).size();
  CHECK(scattered.Encode(bytes_max).size() <= bytes_max);
}

}  // namespace
}  // namespace quorate::partition
