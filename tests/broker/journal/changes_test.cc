// Tests the changes to a partition's log other than appends: truncation, reset, a new log start offset, removal and
// re-creation. Machine::Settle() copies batches from the journal (the shared write-ahead log) into the partition's
// segments.
#include "broker/journal/fixtures.h"

namespace quorate::journal {
namespace {

Reason ReasonFor(const absl::Status& status) { return ReasonOf(status); }

// Five batches of three records each: offsets 0, 3, 6, 9, 12.
std::vector<std::string> AppendFive(Machine* machine, PartitionKey key) {
  std::vector<std::string> batches;
  for (int i = 0; i < 5; ++i) {
    batches.push_back(MakeBatch(3 * i, 1 + i / 2, 3, 500));
    REQUIRE(machine->Append(key, batches.back(), 3 * i) == absl::OkStatus());
  }
  return batches;
}

TEST_CASE("A truncation removes the whole batch that holds the offset, in the journal or in a segment", "[journal]") {
  const bool settled = GENERATE(false, true);
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const std::vector<std::string> batches = AppendFive(&machine, Key(0));
  if (settled) machine.Settle();
  REQUIRE(machine.Truncate(Key(0), 10).value() == Offset(9));
  CHECK(machine.Truncate(Key(0), 100).value() == Offset(9));
  const std::string left = batches[0] + batches[1] + batches[2];
  CHECK(machine.ReadAll(Key(0), 0).value() == left);
  PartitionState state = machine.Open(Key(0)).value();
  CHECK(state.end == Offset(9));
  CHECK(state.high_watermark == Offset(9));
  CHECK(state.epochs == std::vector<EpochStart>{{Epoch(1), Offset(0)}, {Epoch(2), Offset(6)}});
  // The next append replaces the truncated batches, on disk too.
  const std::string next = MakeBatch(9, 7, 2, 900);
  REQUIRE(machine.Append(Key(0), next) == absl::OkStatus());
  machine.Settle();
  machine.Stop();
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 0).value() == left + next);
  state = machine.Open(Key(0)).value();
  CHECK(state.epochs.back() == EpochStart{Epoch(7), Offset(9)});
}

TEST_CASE("A file range that a reader holds keeps its bytes after a truncation", "[journal]") {
  Machine machine;
  SendableFiles sendable(&machine.files);
  machine.options.files = &sendable;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const std::vector<std::string> batches = AppendFive(&machine, Key(0));
  machine.Settle();
  machine.Stop();
  REQUIRE(machine.Start() == absl::OkStatus());
  // The first read of this segment returns a copy in memory. The second read returns a range of the file.
  const std::string all = machine.ReadAll(Key(0), 0, 1 << 20).value();
  const std::vector<BufferSlice> held = machine.Read(Key(0), 0, 1 << 20).value();
  REQUIRE(held.size() == 1);
  REQUIRE(held[0].file != nullptr);
  REQUIRE(machine.Truncate(Key(0), 3).value() == Offset(3));
  REQUIRE(machine.Append(Key(0), MakeBatch(3, 9, 1, 3000)) == absl::OkStatus());
  machine.RunFor(absl::Minutes(1));
  CHECK(Join(held) == all);
  machine.Stop();
}

TEST_CASE("A deleted segment's file is closed in the background once no reader holds a range of it", "[journal]") {
  Machine machine;
  SendableFiles sendable(&machine.files);
  machine.options.files = &sendable;
  machine.options.tail_bytes = 0;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(machine.Append(Key(0), MakeBatch(0, 1, 1, 96'000)) == absl::OkStatus());
  machine.Settle();
  std::vector<BufferSlice> held = machine.Read(Key(0), 0, 1 << 20).value();
  REQUIRE(held.at(0).file != nullptr);
  REQUIRE(machine.Call([&](auto done) { machine.journal->Remove(Key(0), std::move(done)); }).ok());
  machine.RunFor(absl::Minutes(1));
  if (GENERATE(false, true)) {
    machine.Stop();
    held.clear();
    CHECK(sendable.open() == 0);  // the background threads have stopped, so clear() has closed the file
    return;
  }
  const size_t open = sendable.open();
  held.clear();
  CHECK(sendable.open() == open);
  machine.RunFor(absl::Milliseconds(1));
  CHECK(sendable.open() == open - 1);
  machine.Stop();
}

TEST_CASE("A segment's first read returns a file range only if it covers many bytes in large batches", "[journal]") {
  Machine machine;
  SendableFiles sendable(&machine.files);
  machine.options.files = &sendable;
  machine.options.tail_bytes = 0;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const size_t batch_bytes = GENERATE(as<size_t>{}, 4000, 16'000);
  const size_t total_bytes = GENERATE(as<size_t>{}, 32'000, 96'000);
  std::string all;
  for (int64_t offset = 0; all.size() < total_bytes; ++offset) {
    const std::string batch = MakeBatch(offset, 1, 1, batch_bytes);
    REQUIRE(machine.Append(Key(0), batch) == absl::OkStatus());
    all += batch;
  }
  machine.Settle();
  {
    const std::vector<BufferSlice> slices = machine.Read(Key(0), 0, 1 << 20).value();
    REQUIRE(slices.size() == 1);
    CHECK((slices[0].file != nullptr) == (batch_bytes == 16'000 && total_bytes == 96'000));
    CHECK((Join(slices) == all));
  }
  machine.Stop();
}

TEST_CASE("A small read from a large append doesn't keep the whole append in memory", "[journal]") {
  Machine machine;
  machine.options.tail_bytes = 0;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const std::string first = MakeBatch(0, 1, 1, 1000);
  REQUIRE(machine.Append(Key(0), first + MakeBatch(1, 1, 1, 20'000)) == absl::OkStatus());
  if (GENERATE(false, true)) machine.Settle();
  const std::vector<BufferSlice> slices = machine.Read(Key(0), 0, 10'000).value();
  REQUIRE(Join(slices) == first);
  CHECK(static_cast<const std::string*>(slices[0].owner.get())->capacity() < 2 * first.size());
}

TEST_CASE("If the log starts mid-batch, truncating to the start drops the batch from the tail cache", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(machine.Append(Key(0), MakeBatch(0, 1, 2, 100)) == absl::OkStatus());
  REQUIRE(machine.Call([&](auto done) { machine.journal->AdvanceLogStart(Key(0), Offset(1), std::move(done)); }).ok());
  REQUIRE(machine.Truncate(Key(0), 1).value() == Offset(1));
  const std::string next = MakeBatch(1, 2, 1, 50);
  REQUIRE(machine.Append(Key(0), next) == absl::OkStatus());
  CHECK(Join(machine.journal->ReadTail(Key(0), Offset(1), 1 << 20).value()) == next);
}

TEST_CASE("The tail cache matches the log when other changes are queued beside a truncation", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const std::vector<std::string> batches = AppendFive(&machine, Key(0));
  Journal& journal = *machine.journal;
  const auto ignore = [](const auto& /*result*/) {};
  const auto append = [&](const std::string& batch, Offset previous_end, Journal::Done done) {
    journal.Append({PartitionAppend{Key(0), {ToPiece(batch)}, Offset(0), previous_end}}, std::move(done));
  };
  const auto create_with_batches = [&] {
    journal.Create(Key(0), "orders", ignore);
    for (const std::string& batch : batches) append(batch, kNoOffset, ignore);
  };
  Offset start(0);
  Offset end(9);
  SECTION("a refused truncation comes first") {
    journal.Truncate(Key(0), Offset(-1), ignore);
    journal.Truncate(Key(0), end, ignore);
  }
  SECTION("an earlier truncation finds no partition") {
    journal.Remove(Key(0), ignore);
    journal.Truncate(Key(0), Offset(3), ignore);
    create_with_batches();
    journal.Truncate(Key(0), end, ignore);
  }
  SECTION("the partition is removed and recreated between two truncations") {
    journal.Truncate(Key(0), Offset(3), ignore);
    journal.Remove(Key(0), ignore);
    create_with_batches();
    journal.Truncate(Key(0), end, ignore);
  }
  SECTION("a reset follows") {
    start = end = Offset(1000);
    journal.Truncate(Key(0), Offset(3), ignore);
    journal.Reset(Key(0), end, ignore);
  }
  machine.Run();
  REQUIRE(machine.Open(Key(0)).value().end == end);
  const std::string kept = start == end ? "" : batches[0] + batches[1] + batches[2];
  const std::string next = MakeBatch(end.value(), 7, 1, 50);
  REQUIRE(machine.Call([&](auto done) { append(next, end, std::move(done)); }) == absl::OkStatus());
  CHECK(Join(journal.ReadTail(Key(0), start, 1 << 20).value()) == kept + next);
}

TEST_CASE("A reset empties the partition, and its log starts at the given offset", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  AppendFive(&machine, Key(0));
  REQUIRE(machine.Call([&](auto done) { machine.journal->Reset(Key(0), Offset(1000), std::move(done)); }).ok());
  const PartitionState state = machine.Open(Key(0)).value();
  CHECK(state.start == Offset(1000));
  CHECK(state.high_watermark == Offset(1000));
  CHECK(state.end == Offset(1000));
  CHECK(state.epochs.empty());
  CHECK(machine.ReadAll(Key(0), 1000).value().empty());
  CHECK(ReasonFor(machine.Read(Key(0), 0, 100).status()) == Reason::kInvalidArgument);
  const std::string next = MakeBatch(1000, 2, 1, 10);
  REQUIRE(machine.Append(Key(0), next) == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 1000).value() == next);
}

TEST_CASE("Records below an advanced log start offset don't come back", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const std::vector<std::string> batches = AppendFive(&machine, Key(0));
  const auto raise = [&](int64_t to) {
    return machine.Call([&](auto done) { machine.journal->AdvanceLogStart(Key(0), Offset(to), std::move(done)); });
  };
  REQUIRE(raise(7) == absl::OkStatus());
  REQUIRE(raise(2) == absl::OkStatus());  // a lower offset changes nothing
  CHECK(ReasonFor(raise(16)) == Reason::kInvalidArgument);
  machine.files.Crash();
  machine.Stop();
  machine.files.Restart(testing::Survival::kNone);
  REQUIRE(machine.Start() == absl::OkStatus());
  const PartitionState state = machine.Open(Key(0)).value();
  CHECK(state.start == Offset(7));
  CHECK(state.high_watermark >= Offset(7));
  CHECK(state.epochs.front() == EpochStart{Epoch(2), Offset(7)});
  CHECK(machine.ReadAll(Key(0), 7).value() == batches[2] + batches[3] + batches[4]);
  CHECK(ReasonFor(machine.Read(Key(0), 6, 100).status()) == Reason::kInvalidArgument);
}

TEST_CASE("A re-created topic has none of the old topic's records, and the old files are deleted", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  const PartitionKey old = Key(0, 1);
  const PartitionKey anew = Key(0, 2);
  REQUIRE(machine.Create(old) == absl::OkStatus());
  AppendFive(&machine, old);
  machine.Settle();
  const auto remove = [&](PartitionKey key) {
    return machine.Call([&](auto done) { machine.journal->Remove(key, std::move(done)); });
  };
  REQUIRE(remove(old) == absl::OkStatus());
  REQUIRE(remove(old) == absl::OkStatus());
  REQUIRE(machine.Create(anew) == absl::OkStatus());
  const std::string batch = MakeBatch(0, 1, 1, 100);
  REQUIRE(machine.Append(anew, batch) == absl::OkStatus());
  machine.Settle();
  CHECK(machine.ReadAll(anew, 0).value() == batch);
  CHECK(ReasonFor(machine.Read(old, 0, 100).status()) == Reason::kInvalidArgument);
  const std::vector<std::string> names = machine.files.List(kPath).value();
  CHECK(std::count_if(names.begin(), names.end(), [](const std::string& name) { return name.starts_with("orders"); }) ==
        1);
  CHECK(machine.files.Contents(absl::StrCat(kPath, "/orders-0/00000000000000000000.log")) == batch);
  CHECK(machine.files.Contents(absl::StrCat(kPath, "/orders-0/partition.metadata")) ==
        absl::StrCat("version: 0\ntopic_id: ", anew.topic.ToString()));
}

TEST_CASE("A truncation to the high watermark still leaves a recent producer snapshot", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start().ok());
  REQUIRE(machine.Create(Key(0)).ok());
  for (int64_t offset = 0; offset < 30; ++offset) {
    REQUIRE(machine.Append(Key(0), MakeBatch(offset, 1, 1, 10), std::max<int64_t>(offset - 5, 0)).ok());
    REQUIRE(machine
                .Call([&](auto done) {
                  machine.journal->SaveProducerSnapshot(Key(0), Offset(offset + 1), "state", std::move(done));
                })
                .ok());
  }
  REQUIRE(machine.Truncate(Key(0), 24).ok());
  CHECK(machine.Open(Key(0)).value().snapshot_offset >= Offset(18));
}

TEST_CASE("Opening a log returns the newest producer snapshot at or below its end offset", "[journal]") {
  const bool settled = GENERATE(false, true);
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  AppendFive(&machine, Key(0));
  const auto save = [&](int64_t offset, std::string snapshot) {
    return machine.Call([&](auto done) {
      machine.journal->SaveProducerSnapshot(Key(0), Offset(offset), std::move(snapshot), std::move(done));
    });
  };
  REQUIRE(save(6, "six") == absl::OkStatus());
  REQUIRE(save(15, "fifteen") == absl::OkStatus());
  CHECK(ReasonFor(save(16, "beyond the end")) == Reason::kInvalidArgument);
  CHECK(ReasonFor(save(15, std::string((64 << 20) + 1, 'x'))) == Reason::kTooLarge);
  if (settled) machine.Settle();
  machine.Stop();
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.Open(Key(0)).value().snapshot == "fifteen");
  REQUIRE(machine.Truncate(Key(0), 12).value() == Offset(12));
  const PartitionState state = machine.Open(Key(0)).value();
  CHECK(state.snapshot == "six");
  CHECK(state.snapshot_offset == Offset(6));
}

TEST_CASE("Retention deletes the oldest segments, and stops at the high watermark", "[journal]") {
  Machine machine;
  machine.clock.JumpWall(absl::FromUnixMillis(1'700'000'000'000) - absl::Hours(10) - machine.clock.WallNow());
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  SegmentLimits limits;
  limits.segment_bytes = 3000;
  machine.journal->SetSegmentLimits(Key(0), limits);
  for (int i = 0; i < 10; ++i) {
    const int64_t timestamp = 1'700'000'000'000 - absl::ToInt64Milliseconds(absl::Hours(10 - i));
    REQUIRE(machine.Append(Key(0), MakeBatch(i, 1, 1, 2000, timestamp), i < 8 ? i + 1 : 8) == absl::OkStatus());
  }
  machine.Settle();
  machine.clock.Advance(absl::Hours(10));
  const auto retain = [&](RetentionLimits wanted) {
    return machine.Ask<Offset>([&](auto done) { machine.journal->Retain(Key(0), wanted, std::move(done)); }).value();
  };
  CHECK(retain({}) == Offset(0));
  CHECK(retain({.age = absl::Hours(7) + absl::Minutes(1)}) == Offset(3));
  CHECK(retain({.bytes = 9000}) == Offset(5));
  CHECK(retain({.bytes = 0}) == Offset(8));  // retention stops at the high watermark
  machine.RunFor(absl::Minutes(1));
  CHECK_FALSE(machine.files.Exists(absl::StrCat(kPath, "/orders-0/00000000000000000007.log")).value());
  CHECK(machine.files.Exists(absl::StrCat(kPath, "/orders-0/00000000000000000008.log")).value());
}

TEST_CASE("A leader epoch without records is dropped when another leader's records take its place", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(machine.Append(Key(0), MakeBatch(0, 6, 3, 10)) == absl::OkStatus());
  const auto start_epoch = [&](int epoch) {
    return machine.Call([&](auto done) { machine.journal->StartEpoch(Key(0), Epoch(epoch), std::move(done)); });
  };
  const std::vector<EpochStart> six = {{Epoch(6), Offset(0)}};
  REQUIRE(start_epoch(7) == absl::OkStatus());
  CHECK(machine.Open(Key(0)).value().epochs.size() == 2);
  SECTION("a truncation to the log end offset drops it") {
    REQUIRE(machine.Truncate(Key(0), 3).value() == Offset(3));
    CHECK(machine.Open(Key(0)).value().epochs == six);
  }
  SECTION("an append drops it") {
    REQUIRE(machine.Append(Key(0), MakeBatch(3, 6, 1, 10)) == absl::OkStatus());
    CHECK(machine.Open(Key(0)).value().epochs == six);
  }
  machine.Settle();
  machine.Stop();
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.Open(Key(0)).value().epochs == six);
  CHECK(machine.ReadAll(Key(0), 0).ok());
}

TEST_CASE("Batches with decreasing leader epochs are stored unchanged", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  std::string all;
  for (int i = 0; i < 6; ++i) {
    const std::string batch = MakeBatch(i, 10 - i / 2, 1, 10);
    REQUIRE(machine.Append(Key(0), batch) == absl::OkStatus());
    all += batch;
  }
  machine.Settle();
  machine.Stop();
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 0).value() == all);
}

TEST_CASE("Removing a partition during the write-back to its segments affects no other partition", "[journal]") {
  Machine machine;
  machine.options.segment_bytes = 8u << 20;
  machine.options.journal_bytes = 64u << 20;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(machine.Create(Key(1)) == absl::OkStatus());
  constexpr int kBatches = 200;
  for (int i = 0; i < kBatches; ++i) {
    REQUIRE(machine.Append(Key(0), MakeBatch(i, 1, 1, 100'000)) == absl::OkStatus());
  }
  REQUIRE(machine.Append(Key(1), MakeBatch(0, 1, 1, 10)) == absl::OkStatus());
  const std::string path = "/data/orders-0/00000000000000000000.log";
  while (!machine.files.Exists(path).value()) machine.RunFor(absl::Milliseconds(10));
  REQUIRE(machine.Call([&](auto done) { machine.journal->Remove(Key(0), std::move(done)); }) == absl::OkStatus());
  machine.RunFor(absl::Minutes(1));
  CHECK(machine.journal->CheckAppend() == absl::OkStatus());
  CHECK_FALSE(machine.files.Exists("/data/orders-0").value());
  CHECK(machine.ReadAll(Key(1), 0).value() == MakeBatch(0, 1, 1, 10));
  CHECK(machine.files.Exists("/data/orders-1").value());
}

}  // namespace
}  // namespace quorate::journal
