// Tests appends, reads and restarts of the journal, the write-ahead log that a data directory's partitions share.
#include "broker/journal/fixtures.h"
#include "broker/journal/wal/tail.h"

namespace quorate::journal {
namespace {

// The test saves each partition's producer snapshot just before it removes the partition. The snapshots must not force
// a separate sync for each removal.
TEST_CASE("Removing 100 partitions takes fewer than 10 syncs", "[journal]") {
  constexpr int kPartitions = 100;
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  for (int p = 0; p < kPartitions; ++p) {
    REQUIRE(machine.Create(Key(p)) == absl::OkStatus());
    REQUIRE(machine.Append(Key(p), MakeBatch(0, 1, 1, 10)) == absl::OkStatus());
  }
  if (GENERATE(false, true)) machine.Settle();
  const uint64_t before = machine.files.CountOf(testing::FileCall::kSync);
  std::vector<uint64_t> syncs;
  for (int p = 0; p < kPartitions; ++p) {
    machine.journal->SaveProducerSnapshot(Key(p), Offset(1), "producers", [](const absl::Status& /*status*/) {});
    machine.journal->Remove(Key(p), [&](const absl::Status& status) {
      if (status.ok()) syncs.push_back(machine.files.CountOf(testing::FileCall::kSync) - before);
    });
  }
  machine.Run();
  REQUIRE(syncs.size() == kPartitions);
  CHECK(syncs.back() < 10);
  if (GENERATE(false, true)) machine.Settle();
  machine.files.Crash();
  machine.Stop();
  machine.files.Restart(testing::Survival::kNone);
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.journal->Partitions().empty());
  machine.Settle();
  CHECK_FALSE(machine.files.Exists(absl::StrCat(kPath, "/orders-0")).value());
}

TEST_CASE("Appended batches are read from memory at once, and from the disk after a restart", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const std::string first = MakeBatch(0, 1, 3, 100);
  const std::string second = MakeBatch(3, 2, 2, 5000);
  std::optional<absl::Status> answer;
  machine.journal->Append({{Key(0), {ToPiece(first)}, Offset(0)}}, [&](absl::Status status) { answer = status; });
  CHECK_FALSE(answer.has_value());
  const auto tail = machine.journal->ReadTail(Key(0), Offset(0), 1 << 20);
  REQUIRE(tail.has_value());
  CHECK(Join(*tail) == first);
  machine.Run();
  REQUIRE(answer == absl::OkStatus());
  REQUIRE(machine.Append(Key(0), second, 3) == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 0).value() == first + second);
  CHECK(Join(*machine.journal->ReadTail(Key(0), Offset(4), 1)) == second);
  CHECK(machine.journal->ReadTail(Key(0), Offset(5), 1)->empty());

  machine.Stop();
  REQUIRE(machine.Start() == absl::OkStatus());
  const std::vector<KnownPartition> known = machine.journal->Partitions();
  REQUIRE(known.size() == 1);
  CHECK(known[0].topic == "orders");
  CHECK(known[0].end == Offset(5));
  CHECK_FALSE(machine.journal->ReadTail(Key(0), Offset(0), 100).has_value());
  CHECK(machine.ReadAll(Key(0), 0).value() == first + second);
  const PartitionState state = machine.Open(Key(0)).value();
  CHECK(state.start == Offset(0));
  CHECK(state.high_watermark == Offset(3));
  CHECK(state.end == Offset(5));
  CHECK(state.epochs == std::vector<EpochStart>{{Epoch(1), Offset(0)}, {Epoch(2), Offset(3)}});
}

TEST_CASE("The tail cache's limit covers the bookkeeping of tiny batches", "[journal]") {
  constexpr size_t kLimit = 64u << 10;
  Tail tail(kLimit);
  Tail::Partition* const partition = tail.Add(Key(0), Offset(0), Offset(0));
  for (uint64_t call = 1; call <= 2000; ++call) {
    tail.Append(Key(0), partition, {partition->end, partition->end, call, ToPiece(std::string(70, 'x'))});
    tail.SetDurable(call);
  }
  const size_t batch_bytes = 70 * (partition->entries.size() - partition->begin);
  CHECK(batch_bytes + partition->entries.capacity() * sizeof(Tail::Entry) <= kLimit);
}

TEST_CASE("The tail cache keeps room for a partition's batches only while the partition is busy", "[journal]") {
  const size_t cached = GENERATE(as<size_t>{}, 1000, 1024, 1025);
  Tail tail(cached * (1 + Tail::kEntryBytes));
  const BufferSlice one_byte = ToPiece("x");
  uint64_t call = 0;
  const auto append = [&](const PartitionKey& key) {
    Tail::Partition* partition = tail.Find(key);
    tail.Append(key, partition, {partition->end, partition->end, ++call, one_byte});
    tail.SetDurable(call);
  };
  Tail::Partition* const busy = tail.Add(Key(0), Offset(0), Offset(0));
  for (size_t i = 0; i < 3 * cached; ++i) append(Key(0));
  // A steady load doesn't reallocate.
  const size_t capacity = busy->entries.capacity();
  size_t changes = 0;
  for (size_t i = 0; i < 5 * cached; ++i) {
    append(Key(0));
    if (busy->entries.capacity() != capacity) ++changes;
  }
  CHECK(changes == 0);
  Offset first_kept = busy->end - 3;
  SECTION("another partition becomes busy") {
    tail.Add(Key(1), Offset(0), Offset(0));
    for (size_t i = 0; i < cached - 3; ++i) append(Key(1));
  }
  SECTION("the log start offset advances") { tail.Forget(busy, first_kept); }
  SECTION("the log is truncated") {
    first_kept = busy->known_from;
    tail.Truncate(busy, first_kept + 3);
  }
  CHECK(busy->entries.capacity() < 100);
  CHECK(Join(tail.Read(*busy, first_kept, 100).value()) == "xxx");
}

TEST_CASE("Batches move from the journal into Kafka segments, and the journal's space is reused", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  for (int p = 0; p < 3; ++p) REQUIRE(machine.Create(Key(p)) == absl::OkStatus());
  std::vector<std::string> logs(3);
  std::vector<int64_t> ends(3);
  for (int i = 0; i < 600; ++i) {
    const int p = i % 3;
    const std::string batch = MakeBatch(ends[p], 1, 2, 4000);
    REQUIRE(machine.Append(Key(p), batch, ends[p]) == absl::OkStatus());
    logs[p] += batch;
    ends[p] += 2;
    machine.RunFor(absl::Milliseconds(50));
    REQUIRE(machine.journal->HasQueueSpace());
  }
  CHECK(machine.files.TotalBytes() < 5'000'000 + (1u << 20) + 200'000);
  for (int p = 0; p < 3; ++p) CHECK(machine.ReadAll(Key(p), 0).value() == logs[p]);
  machine.Settle();
  const std::string path = absl::StrCat(kPath, "/orders-1/00000000000000000000");
  CHECK(machine.files.Contents(path + ".log") == logs[1]);
  CHECK(machine.files.Contents(absl::StrCat(kPath, "/replication-offset-checkpoint")) ==
        "0\n3\norders 0 398\norders 1 398\norders 2 398\n");
  machine.Stop();
  REQUIRE(machine.Start() == absl::OkStatus());
  for (int p = 0; p < 3; ++p) CHECK(machine.ReadAll(Key(p), 0).value() == logs[p]);
}

}  // namespace
}  // namespace quorate::journal
