// Tests that corrupt data is reported with its file and byte position, and is never served. All other data must stay
// available. The journal is the write-ahead log that all partitions share, and a frame is one entry in it. A batch
// "settles" when it is copied from the journal into its partition's segment. The catalog is the file that lists every
// partition's segments and offsets.
#include "absl/strings/match.h"
#include "broker/journal/catalog/catalog_file.h"
#include "broker/journal/file_names.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/wal/frame_codec.h"

namespace quorate::journal {
namespace {

struct Place {
  std::string path;
  uint64_t position = 0;
};

// Returns the file and the position of `batch`.
Place FindOnDisk(Machine* machine, const std::string& directory, const std::string& batch) {
  const std::vector<std::string> names = machine->files.List(directory).value();
  for (const std::string& name : names) {
    const std::string path = absl::StrCat(directory, "/", name);
    if (machine->files.IsDirectory(path).value()) continue;
    const size_t position = machine->files.Contents(path).find(batch);
    if (position != std::string::npos) return {path, position};
  }
  FAIL("the batch is in no file of " << directory);
  return {};
}

void FlipInside(Machine* machine, const Place& place) {
  machine->files.FlipBit(place.path, 8 * (place.position + 100));
}

std::string Named(const Place& place) { return absl::StrCat(place.path, " is damaged at byte ", place.position); }

struct Log {
  std::vector<std::string> batches;
  explicit Log(Machine* machine) {
    for (int i = 0; i < 5; ++i) {
      batches.push_back(MakeBatch(i, 1, 1, 2000 + i));
      REQUIRE(machine->Append(Key(0), batches.back(), i + 1) == absl::OkStatus());
    }
    // Let the journal write another frame. That frame proves to recovery that these batches were durable.
    machine->RunFor(absl::Seconds(3));
  }
};

void CheckOnlyThird(Machine* machine, const Log& log, const Place& place) {
  CHECK(machine->Read(Key(0), 0, 1 << 20).value().size() >= 1);
  CHECK(machine->ReadAll(Key(0), 3).value() == log.batches[3] + log.batches[4]);
  const absl::Status corrupt = machine->Read(Key(0), 2, 1 << 20).status();
  CHECK(ReasonOf(corrupt) == Reason::kCorruption);
  CHECK(absl::StrContains(corrupt.message(), Named(place)));
  CHECK(absl::StrContains(machine->Open(Key(0)).value().damage, Named(place)));
  CHECK(machine->journal->Partitions()[0].damaged);
  CHECK(machine->Append(Key(0), MakeBatch(5, 1, 1, 10)) == absl::OkStatus());
}

TEST_CASE("A corrupt batch in the journal is detected at startup", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(machine.Create(Key(1)) == absl::OkStatus());
  REQUIRE(machine.Call([&](auto done) { machine.journal->SetBrokerEpoch(7, std::move(done)); }).ok());
  const Log log(&machine);
  machine.Stop();
  const Place place = FindOnDisk(&machine, kPath, log.batches[2]);
  FlipInside(&machine, place);
  REQUIRE(machine.Start() == absl::OkStatus());
  CheckOnlyThird(&machine, log, place);
  CHECK(machine.Open(Key(1)).value().damage.empty());
  // LastBrokerEpoch returns nullopt only if the journal can't tell which records it may have lost. Here the journal
  // knows that the damage is at offset 2, so it returns the stored epoch.
  CHECK(machine.journal->LastBrokerEpoch() == 7);
  // The journal copies the corrupt batch unchanged into a segment, and reads of it still fail.
  machine.Settle();
  CHECK(ReasonOf(machine.Read(Key(0), 2, 1 << 20).status()) == Reason::kCorruption);
  CHECK(Join(machine.Read(Key(0), 3, 1).value()) == log.batches[3]);
  // A follower resets its log, which clears the damage.
  REQUIRE(machine.Call([&](auto done) { machine.journal->Reset(Key(0), Offset(0), std::move(done)); }).ok());
  CHECK(machine.Open(Key(0)).value().damage.empty());
}

TEST_CASE("A corrupt batch in a segment is detected when it is read", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const Log log(&machine);
  machine.Settle();
  machine.Stop();
  const Place place = FindOnDisk(&machine, absl::StrCat(kPath, "/orders-0"), log.batches[2]);
  FlipInside(&machine, place);
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.Open(Key(0)).value().damage.empty());
  CheckOnlyThird(&machine, log, place);
}

TEST_CASE("A batch in a segment isn't served if any byte of its header is corrupt", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const Log log(&machine);
  machine.Settle();
  const Place place = FindOnDisk(&machine, absl::StrCat(kPath, "/orders-0"), log.batches[2]);
  machine.Stop();
  for (uint64_t byte = 0; byte < wire::kBatchHeaderBytes; ++byte) {
    INFO("byte " << byte);
    const uint64_t bit = 8 * (place.position + byte) + byte % 8;
    machine.files.FlipBit(place.path, bit);
    REQUIRE(machine.Start() == absl::OkStatus());
    CHECK(machine.ReadAll(Key(0), 0, 1).status().message() == machine.Read(Key(0), 2, 1 << 20).status().message());
    const absl::Status corrupt = machine.Read(Key(0), 2, 1 << 20).status();
    CHECK(ReasonOf(corrupt) == Reason::kCorruption);
    CHECK(absl::StrContains(corrupt.message(), place.path));
    CHECK(Join(machine.Read(Key(0), 0, 1 << 20).value()) == log.batches[0] + log.batches[1]);
    // Expect to read the later batches only if this batch's length (bytes 8 to 11) and magic (byte 16) are intact.
    const bool length_is_right = byte < 8 || byte >= 12;
    if (length_is_right && byte != 16) CHECK(machine.ReadAll(Key(0), 3).value() == log.batches[3] + log.batches[4]);
    machine.Stop();
    machine.files.FlipBit(place.path, bit);
  }
}

TEST_CASE("A batch corrupted at run time is served neither from the journal nor from its segment", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const Log log(&machine);
  machine.Stop();
  REQUIRE(machine.Start() == absl::OkStatus());  // the restart has emptied the cache
  const Place place = FindOnDisk(&machine, kPath, log.batches[2]);
  const uint64_t byte = GENERATE(7, 15, 100);  // base offset, leader epoch, a record
  machine.files.FlipBit(place.path, 8 * (place.position + byte));
  CHECK(ReasonOf(machine.Read(Key(0), 2, 1 << 20).status()) == Reason::kCorruption);
  CHECK(machine.ReadAll(Key(0), 3).value() == log.batches[3] + log.batches[4]);
  machine.Settle();
  CHECK(ReasonOf(machine.Read(Key(0), 2, 1 << 20).status()) == Reason::kCorruption);
  CHECK(machine.ReadAll(Key(0), 3).value() == log.batches[3] + log.batches[4]);
  CHECK(absl::StrContains(machine.Open(Key(0)).value().damage, place.path));
}

TEST_CASE("Recovery loses at most one append if a batch's header is damaged outside the CRC's range", "[journal]") {
  const bool is_followed = GENERATE(true, false);  // a later frame proves that the damaged frame was durable
  const std::string appended[] = {MakeBatch(0, 1, 2, 30), MakeBatch(2, 1, 2, 40), MakeBatch(7, 2, 1, 50)};
  const std::string& hit = appended[GENERATE(0, 1, 2)];
  const std::string all = appended[0] + appended[1] + appended[2];
  const std::string next = MakeBatch(8, 2, 1, 60);
  const std::string other = MakeBatch(0, 1, 1, 70);
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  for (int p = 0; p < 2; ++p) REQUIRE(machine.Create(Key(p)) == absl::OkStatus());
  REQUIRE(machine.Append(Key(1), other) == absl::OkStatus());
  REQUIRE(machine.Append(Key(0), all) == absl::OkStatus());
  if (is_followed) REQUIRE(machine.Append(Key(0), next) == absl::OkStatus());
  machine.Stop();
  const Place place = FindOnDisk(&machine, kPath, hit);
  const testing::SimDisk intact = machine.files.SaveDisk();
  for (uint64_t byte = 0; byte < wire::kBatchCrcStart; ++byte) {
    INFO("byte " << byte);
    machine.files.LoadDisk(intact);
    machine.files.FlipBit(place.path, 8 * (place.position + byte) + byte % 8);
    if (byte % 2 == 1) machine.files.FlipBit(place.path, 8 * (place.position + byte) + (byte + 3) % 8);
    REQUIRE(machine.Start() == absl::OkStatus());
    CHECK(machine.ReadAll(Key(1), 0).value() == other);
    const PartitionState state = machine.Open(Key(0)).value();
    CHECK(state.epochs == std::vector<EpochStart>{{Epoch(1), Offset(0)}, {Epoch(2), Offset(7)}});
    if (is_followed) {
      CHECK(state.damaged == std::vector<OffsetRange>{{Offset(0), Offset(8)}});
      CHECK(ReasonOf(machine.Read(Key(0), 2, 1 << 20).status()) == Reason::kCorruption);
      CHECK(machine.ReadAll(Key(0), 8).value() == next);
    } else {
      // The damaged frame is the last one. Recovery must not drop it as a torn write, because the append may have been
      // acknowledged. Recovery corrects the damaged byte instead.
      CHECK(machine.ReadAll(Key(0), 0).value() == all);
    }
    machine.Stop();
  }
}

TEST_CASE("One damaged byte in a frame's header loses no data", "[journal]") {
  const bool is_followed = GENERATE(true, false);  // a later frame proves that the damaged frame was durable
  const std::string batches[] = {MakeBatch(0, 1, 1, 30), MakeBatch(1, 1, 2, 400), MakeBatch(3, 1, 1, 50)};
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  for (int i = 0; i < (is_followed ? 3 : 2); ++i) REQUIRE(machine.Append(Key(0), batches[i]) == absl::OkStatus());
  machine.Stop();
  const Place place = FindOnDisk(&machine, kPath, batches[1]);
  const testing::SimDisk intact = machine.files.SaveDisk();
  for (uint64_t byte = 0; byte < FrameHeader::kBytes; ++byte) {
    for (const int error : {0x01, 0x02, 0x80, 0xff}) {
      INFO("byte " << byte << " error " << error);
      machine.files.LoadDisk(intact);
      for (uint64_t bit = 0; bit < 8; ++bit) {
        if ((error >> bit) % 2 == 0) continue;
        machine.files.FlipBit(place.path, 8 * (place.position - FrameHeader::kBytes + byte) + bit);
      }
      REQUIRE(machine.Start() == absl::OkStatus());
      const std::string all = batches[0] + batches[1] + (is_followed ? batches[2] : "");
      CHECK(machine.ReadAll(Key(0), 0).value() == all);
      machine.Settle();
      CHECK(machine.ReadAll(Key(0), 0).value() == all);
      CHECK(machine.Open(Key(0)).value().damage.empty());
      machine.Stop();
    }
  }
}

TEST_CASE("One flipped bit in a journal file's header or in a partition's creation frame loses no data", "[journal]") {
  const bool is_followed = GENERATE(true, false);
  const std::string batch = MakeBatch(0, 1, 1, 30);
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  if (is_followed) REQUIRE(machine.Append(Key(0), batch) == absl::OkStatus());
  machine.Stop();
  const Place topic = FindOnDisk(&machine, kPath, "orders");
  const testing::SimDisk intact = machine.files.SaveDisk();
  // Skip the middle of the journal file's header, which has only zeros.
  for (uint64_t byte = 0; byte < topic.position + 6; byte = byte == 48 ? kBlockBytes - 8 : byte + 1) {
    INFO("byte " << byte);
    machine.files.LoadDisk(intact);
    machine.files.FlipBit(topic.path, 8 * byte + byte % 8);
    for (int start = 0; start < 2; ++start) {
      REQUIRE(machine.Start() == absl::OkStatus());
      REQUIRE(machine.journal->Partitions().size() == 1);
      CHECK(machine.journal->Partitions()[0].topic == "orders");
      CHECK(machine.ReadAll(Key(0), 0).value() == (is_followed ? batch : ""));
      machine.Stop();
    }
  }
}

TEST_CASE("The journal refuses to start if two damaged header bytes make a frame's partition unknown", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const Log log(&machine);
  machine.Stop();
  const Place place = FindOnDisk(&machine, kPath, log.batches[2]);
  machine.files.FlipBit(place.path, 8 * (place.position - 30));
  machine.files.FlipBit(place.path, 8 * (place.position - 20));
  const absl::Status refused = machine.Start();
  CHECK(ReasonOf(refused) == Reason::kCorruption);
  CHECK(absl::StrContains(refused.message(), place.path));
  CHECK(absl::StrContains(refused.message(), "let the node join as a new replica"));
}

TEST_CASE("A damaged last frame counts as a torn write, unless a catalog records the frame as durable", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const std::string first = MakeBatch(0, 1, 1, 100);
  const std::string last = MakeBatch(1, 1, 1, 200);
  REQUIRE(machine.Append(Key(0), first) == absl::OkStatus());
  REQUIRE(machine.Append(Key(0), last) == absl::OkStatus());
  machine.Stop();
  const Place place = FindOnDisk(&machine, kPath, last);
  machine.files.FlipBit(place.path, 8 * (place.position - 30));
  machine.files.FlipBit(place.path, 8 * (place.position - 20));
  const bool known = GENERATE(false, true);
  if (known) {
    SharedCatalog catalog;
    const std::string path = absl::StrCat(kPath, "/", CatalogName(kBlockBytes));
    catalog.With([&](Catalog& now) { REQUIRE(ReadCatalog(&machine.files, path, kDirectory, &now).ok()); });
    REQUIRE(
        WriteCatalog(&machine.files, kPath, kDirectory, &catalog, [&] { return kBlockBytes + place.position; }).ok());
  }
  const absl::Status started = machine.Start();
  CHECK(started.ok() == !known);
  CHECK((ReasonOf(started) == Reason::kCorruption) == known);
  if (started.ok()) CHECK(machine.ReadAll(Key(0), 0).value() == first);
}

TEST_CASE("A missing journal is never replaced by an empty journal", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  machine.Stop();
  const std::vector<std::string> names = machine.files.List(kPath).value();
  for (const std::string& name : names) {
    REQUIRE(machine.files.Remove(absl::StrCat(kPath, "/", name)).ok());
  }
  machine.options.create = false;
  CHECK(ReasonOf(machine.Start()) == Reason::kCorruption);
}

TEST_CASE("If journal files are missing, the error message has no byte position", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(machine.Call([&](auto done) { machine.journal->SetBrokerEpoch(7, std::move(done)); }).ok());
  machine.Settle();
  REQUIRE(machine.Append(Key(0), MakeBatch(0, 1, 1, 100)) == absl::OkStatus());
  machine.RunFor(absl::Seconds(3));
  machine.Stop();
  machine.options.create = false;
  const std::string lost = GENERATE("quorate-catalog.", "quorate-journal.");
  const std::vector<std::string> names = machine.files.List(kPath).value();
  for (const std::string& name : names) {
    if (name.starts_with(lost)) REQUIRE(machine.files.Remove(JoinPath(kPath, name)).ok());
  }
  const absl::Status refusal = machine.Start();
  CHECK(ReasonOf(refusal) == Reason::kCorruption);
  CHECK_THAT(std::string(refusal.message()), !matchers::Contains("at byte"));
}

TEST_CASE("If a partition is unknown, the error message includes the partition's number", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  const PartitionKey key = Key(7);
  const absl::Status retained =
      machine.Ask<Offset>([&](auto done) { machine.journal->Retain(key, {}, std::move(done)); }).status();
  for (const absl::Status& refusal : {machine.Append(key, MakeBatch(0, 1, 1, 100)), machine.Read(key, 0, 100).status(),
                                      machine.Open(key).status(), machine.Truncate(key, 0).status(), retained}) {
    CHECK_THAT(std::string(refusal.message()),
               Catch::Matchers::EndsWith(absl::StrCat(key.topic.ToString(), "-", key.partition)));
  }
}

TEST_CASE("A missing journal is detected even if the catalogs remain", "[journal]") {
  Machine machine;
  machine.options.flush = GENERATE(FlushMode::kJournal, FlushMode::kNone);
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Call([&](auto done) { machine.journal->SetBrokerEpoch(7, std::move(done)); }) == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  if (GENERATE(false, true)) machine.Settle();
  REQUIRE(machine.Append(Key(0), MakeBatch(0, 1, 1, 100)) == absl::OkStatus());
  machine.RunFor(absl::Seconds(3));
  machine.Stop();
  const std::vector<std::string> names = machine.files.List(kPath).value();
  for (const std::string& name : names) {
    if (name.starts_with("quorate-journal.")) REQUIRE(machine.files.Remove(JoinPath(kPath, name)).ok());
  }
  CHECK(ReasonOf(machine.Start()) == Reason::kCorruption);
}

TEST_CASE("Startup detects that the newest journal file was removed or truncated", "[journal]") {
  Machine machine;
  for (const int64_t epoch : {7, 8}) {
    machine.Stop();
    REQUIRE(machine.Start() == absl::OkStatus());
    REQUIRE(machine.Call([&](auto done) { machine.journal->SetBrokerEpoch(epoch, std::move(done)); }).ok());
    REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  }
  const std::string last = MakeBatch(1, 1, 1, 100);
  REQUIRE(machine.Append(Key(0), MakeBatch(0, 1, 1, 100)) == absl::OkStatus());
  REQUIRE(machine.Append(Key(0), last) == absl::OkStatus());
  machine.files.Crash();
  machine.Stop();
  machine.files.Restart(testing::Survival::kNone);
  const std::string newest = JoinPath(kPath, machine.files.List(kPath).value().back());
  const std::string bytes = machine.files.Contents(newest);
  REQUIRE(absl::StrContains(bytes, last));
  SECTION("untouched") {
    REQUIRE(machine.Start() == absl::OkStatus());
    CHECK(machine.journal->LastBrokerEpoch() == 8);
  }
  SECTION("removed") {
    REQUIRE(machine.files.Remove(newest).ok());
    CHECK(ReasonOf(machine.Start()) == Reason::kCorruption);
  }
  SECTION("truncated between two group commits") {
    machine.files.SetContents(newest, bytes.substr(0, bytes.find(last) / 4096 * 4096));
    REQUIRE(machine.Start() == absl::OkStatus());
    // A missing broker epoch means that acknowledged records may be lost.
    CHECK(machine.journal->LastBrokerEpoch() == std::nullopt);
  }
}

TEST_CASE("The journal can start if one catalog is corrupt, but not if two are", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const Log log(&machine);
  machine.Settle();
  machine.Stop();
  const auto spoil_newest = [&] {
    std::string newest;
    const std::vector<std::string> names = machine.files.List(kPath).value();
    for (const std::string& name : names) {
      if (name.starts_with("quorate-catalog.") && !name.ends_with(".damaged")) newest = name;
    }
    machine.files.FlipBit(absl::StrCat(kPath, "/", newest), 200 * 8);
  };
  spoil_newest();
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 0).value() ==
        absl::StrCat(log.batches[0], log.batches[1], log.batches[2], log.batches[3], log.batches[4]));
  machine.Stop();
  spoil_newest();
  CHECK(ReasonOf(machine.Start()) == Reason::kCorruption);
}

TEST_CASE("A directory with another topic's id is reported as damage, and is neither served nor deleted", "[journal]") {
  const PartitionKey other{Uuid(77, 88), 0};
  const std::string ours = MakeBatch(0, 1, 1, 100, 1000);
  const std::string theirs = MakeBatch(0, 1, 1, 100, 2000);
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(machine.Create(other, "other") == absl::OkStatus());
  REQUIRE(machine.Append(Key(0), ours) == absl::OkStatus());
  REQUIRE(machine.Append(other, theirs) == absl::OkStatus());
  machine.Settle();
  const auto exchange = [&] {
    machine.Stop();
    REQUIRE(machine.files.Rename("/data/orders-0", "/data/x").ok());
    REQUIRE(machine.files.Rename("/data/other-0", "/data/orders-0").ok());
    REQUIRE(machine.files.Rename("/data/x", "/data/other-0").ok());
    REQUIRE(machine.Start() == absl::OkStatus());
  };
  exchange();
  CHECK(absl::StrContains(machine.Open(Key(0)).value().damage, other.topic.ToString()));
  machine.RunFor(absl::Minutes(2));
  CHECK(ReasonOf(machine.Read(Key(0), 0, 1 << 20).status()) == Reason::kCorruption);
  const std::string aside = absl::StrCat("/data/orders-0.", other.topic.ToString(), "-stray");
  SECTION("The directories are put back") {
    exchange();
    machine.RunFor(absl::Minutes(1));
    CHECK(machine.ReadAll(Key(0), 0).value() == ours);
  }
  SECTION("The partition gets another append, with or without a truncation") {
    const int64_t next_offset = GENERATE(0, 1);
    if (next_offset == 0) REQUIRE(machine.Truncate(Key(0), 0).ok());
    const std::string next = MakeBatch(next_offset, 2, 1, 50);
    REQUIRE(machine.Append(Key(0), next) == absl::OkStatus());
    machine.Settle();
    CHECK(machine.ReadAll(Key(0), next_offset).value() == next);
    const auto is_due = [](const PartitionKey& /*key*/, const std::string& /*path*/) { return true; };
    REQUIRE(machine.Call([&](auto done) { machine.journal->SweepStrays(is_due, std::move(done)); }).ok());
    CHECK(machine.files.Contents(JoinPath(aside, OffsetFileName(Offset(0), kLogSuffix))) == theirs);
  }
  SECTION("The directory's new -stray name is already in use") {
    REQUIRE(machine.files.CreateDirectories(aside).ok());
    REQUIRE(machine.Append(Key(0), MakeBatch(1, 2, 1, 50)) == absl::OkStatus());
    machine.Settle();
    const std::string second = absl::StrCat("/data/orders-0~1.", other.topic.ToString(), "-stray");
    CHECK(machine.files.Contents(JoinPath(second, OffsetFileName(Offset(0), kLogSuffix))) == theirs);
  }
  SECTION("The partition is removed") {
    REQUIRE(machine.Call([&](auto done) { machine.journal->Remove(Key(0), std::move(done)); }).ok());
    machine.Settle();
    CHECK(FindOnDisk(&machine, "/data/orders-0", theirs).position == 0);
  }
}

TEST_CASE("A flipped bit in partition.metadata isn't mistaken for another topic's id", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const Log log(&machine);
  machine.Settle();
  machine.Stop();
  const std::string path = JoinPath("/data/orders-0", kPartitionMetadataName);
  machine.files.FlipBit(path, 8 * (machine.files.Contents(path).size() - 20) + 1);
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.Open(Key(0)).value().damage.empty());
}

TEST_CASE("A re-created topic takes over its directory only after the old topic's partition is removed", "[journal]") {
  const PartitionKey stray{Uuid(0x1111'1111'1111'1111, 0x2222'2222'2222'2222), 0};
  const PartitionKey successor{Uuid(0x3333'3333'3333'3333, 0x4444'4444'4444'4444), 0};
  const std::string old_batch = MakeBatch(0, 1, 1, 100);
  const std::string new_batch = MakeBatch(0, 1, 1, 200);
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(stray) == absl::OkStatus());
  REQUIRE(machine.Append(stray, old_batch) == absl::OkStatus());
  machine.Settle();
  REQUIRE(machine.Create(successor) == absl::OkStatus());
  REQUIRE(machine.Append(successor, new_batch) == absl::OkStatus());
  machine.RunFor(absl::Seconds(30));
  CHECK(machine.files.Contents("/data/orders-0/00000000000000000000.log") == old_batch);
  CHECK(machine.ReadAll(successor, 0, 100'000).value() == new_batch);

  REQUIRE(machine.Call([&](auto done) { machine.journal->Remove(stray, std::move(done)); }).ok());
  machine.RunFor(absl::Seconds(30));
  CHECK(machine.files.Contents("/data/orders-0/00000000000000000000.log") == new_batch);
  CHECK(machine.journal->DamagedRanges(successor).empty());
}

TEST_CASE("A data directory goes offline if it is removed while the journal is running", "[journal]") {
  absl::Status reported;
  Machine machine;
  machine.options.on_offline = [&](const absl::Status& status) { reported = status; };
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  machine.RunFor(absl::Seconds(3));
  const std::vector<std::string> names = machine.files.List(kPath).value();
  for (const std::string& name : names) REQUIRE(machine.files.Remove(JoinPath(kPath, name)).ok());
  if (GENERATE(false, true)) REQUIRE(machine.files.Remove(kPath).ok());
  machine.Append(Key(0), MakeBatch(0, 1, 1, 100)).IgnoreError();
  machine.RunFor(absl::Seconds(2));
  CHECK(absl::StrContains(reported.message(), "/data/quorate-journal."));
  CHECK(ReasonOf(machine.Append(Key(0), MakeBatch(1, 1, 1, 100))) == Reason::kStorage);
}

}  // namespace
}  // namespace quorate::journal
