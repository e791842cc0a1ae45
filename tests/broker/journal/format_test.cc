// Pins the on-disk formats that docs/internals/formats/journal.md and catalog.md describe. A failure here means that
// data from a released version can no longer be read. If you change a format, raise its version number and keep the
// code that reads the old format. See also rule F-P12 in docs/internals/rules.md.
#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "broker/journal/catalog/catalog_file.h"
#include "broker/journal/file_names.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/wal/frame_codec.h"

namespace quorate::journal {
namespace {

std::string FromHex(absl::string_view text) { return absl::HexStringToBytes(absl::StrReplaceAll(text, {{" ", ""}})); }

// Tests compare hex text, so that a failure shows where the bytes differ.
std::string ToHex(absl::string_view bytes) { return absl::BytesToHexString(bytes); }

TEST_CASE("journal, version 1", "[journal]") {
  const std::string header = FromHex(
      "51 52 4a 31 01 00 00 00 44 44 33 33 22 22 11 11 88 88 77 77 66 66 55 55 00 10 00 00 00 00 00 00"
      "00 10 00 00 00 00 00 00");
  const std::string created = FromHex(
      "51 52 46 32 28 00 00 00 00 20 00 00 00 00 00 00 00 10 00 00 00 00 00 00 01 00 00 00 00 00 00 00"
      "e8 03 00 00 00 00 00 00 03 00 00 00 02 00 00 00 00 00 00 00 00 00 00 00 00 00 00 00 39 63 b3 50"
      "01 00 00 00 00 00 00 00 00 00 00 00 00 00 00 00 ff ff ff ff ff ff ff ff 00 00 00 00 00 00 00 00"
      "06 00 6f 72 64 65 72 73");
  const std::string appended = FromHex(
      "51 52 46 32 46 00 00 00 00 30 00 00 00 00 00 00 68 20 00 00 00 00 00 00 01 00 00 00 00 00 00 00"
      "e8 03 00 00 00 00 00 00 03 00 00 00 01 00 00 00 00 00 00 00 00 00 00 00 00 00 00 00 b7 94 70 be"
      "00 00 00 00 00 00 00 00 00 00 00 3a 00 00 00 05 02 e9 9b 8d d8 00 00 00 00 00 00 00 00 01 8b cf"
      "e5 68 00 00 00 01 8b cf e5 68 00 ff ff ff ff ff ff ff ff ff ff ff ff ff ff 00 00 00 01 10 00 00"
      "00 02 6b 02 76 00 00 00");
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(3)) == absl::OkStatus());
  wire::BatchBuilder builder({.leader_epoch = 5});
  builder.Add({.timestamp = 1'700'000'000'000, .key = "k", .value = "v"});
  REQUIRE(machine.Append(Key(3), builder.Build()) == absl::OkStatus());
  const std::string bytes = machine.files.Contents(absl::StrCat(kPath, "/", SegmentName(kBlockBytes)));
  const absl::string_view view = bytes;
  CHECK(ToHex(view.substr(0, header.size())) == ToHex(header));
  CHECK(ToHex(view.substr(kBlockBytes - 4, 4)) == "7678eff8");
  CHECK(ToHex(view.substr(kBlockBytes, created.size())) == ToHex(created));
  CHECK(ToHex(view.substr(2 * kBlockBytes, appended.size())) == ToHex(appended));
}

TEST_CASE("catalog, version 1", "[journal]") {
  const std::string bytes = FromHex(
      "51 52 4b 31 01 00 00 00 44 44 33 33 22 22 11 11 88 88 77 77 66 66 55 55 88 30 00 00 00 00 00 00"
      "40 30 00 00 00 00 00 00 88 30 00 00 00 00 00 00 29 00 00 00 00 00 00 00 20 01 00 00 00 00 00 00"
      "00 00 00 00 00 00 00 00 00 00 00 00 a0 a9 0b a4 c8 00 00 00 ac 9c 84 4d 01 01 00 00 00 00 00 00"
      "00 e8 03 00 00 00 00 00 00 03 00 00 00 06 00 6f 72 64 65 72 73 88 30 00 00 00 00 00 00 0a 00 00"
      "00 00 00 00 00 0c 00 00 00 00 00 00 00 0f 00 00 00 00 00 00 00 0a 00 00 00 00 00 00 00 01 00 00"
      "01 00 00 00 05 00 00 00 0a 00 00 00 00 00 00 00 01 00 00 00 0a 00 00 00 00 00 00 00 bc 02 00 00"
      "00 00 00 00 00 68 e5 cf 8b 01 00 00 09 68 e5 cf 8b 01 00 00 0d 00 00 00 00 00 00 00 00 00 00 00"
      "00 00 00 00 01 00 00 00 40 30 00 00 00 00 00 00 46 00 00 00 00 00 00 00 0e 00 00 00 00 00 00 00"
      "0e 00 00 00 00 00 00 00 01 00 00 00 0e 00 00 00 00 00 00 00 00 00 00 00 00 00 00 00 19 00 00 00");
  SharedCatalog catalog;
  catalog.With([](Catalog& now) {
    now.applied = 12424;
    now.broker_epoch = 41;
    PartitionLog& log = now.partitions[Key(3)];
    log.topic = "orders";
    log.start = log.cleaned_to = Offset(10);
    log.high_watermark = Offset(12);
    log.end = Offset(15);
    log.sweep = true;
    log.epochs = {{Epoch(5), Offset(10)}};
    log.segments = {{Offset(10), 700, 1'700'000'000'000, 1'700'000'000'009, Offset(13)}};
    log.segments[0].appended.wall_ms = 1'700'000'000'010;
    log.runs = {{12352, 70, Offset(14), Offset(14)}};
    log.snapshots = {{Offset(14), 0, 25}};
  });
  testing::SimFileSystem files;
  REQUIRE(files.CreateDirectories(kPath).ok());
  REQUIRE(WriteCatalog(&files, kPath, kDirectory, &catalog, [] { return uint64_t{12424}; }).ok());
  const std::string path = absl::StrCat(kPath, "/", CatalogName(12424));
  const std::string trailer = FromHex("08 00 00 00 ed 98 f2 c8 0a 68 e5 cf 8b 01 00 00");
  CHECK(ToHex(files.Contents(path)) == ToHex(bytes + trailer));
  const bool is_of_1_1 = GENERATE(false, true);
  if (is_of_1_1) files.SetContents(path, bytes);

  Catalog read;
  const absl::StatusOr<CatalogHeader> header = ReadCatalog(&files, path, kDirectory, &read);
  REQUIRE(header.ok());
  CHECK(header->needs_from == 12352);
  CHECK(read.broker_epoch == 41);
  const PartitionLog& log = read.partitions.at(Key(3));
  CHECK(log.as_of == 12424);
  CHECK(log.end == Offset(15));
  CHECK(log.segments.at(0).max_timestamp_offset == Offset(13));
  CHECK(log.segments.at(0).appended.wall_ms == (is_of_1_1 ? INT64_MAX : 1'700'000'000'010));
  CHECK(log.runs.at(0).bytes == 70);
  CHECK(log.snapshots.at(0).bytes == 25);
}

TEST_CASE("The journal refuses a catalog file from a later release, and changes no file", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  machine.Stop();
  const std::string path = absl::StrCat(kPath, "/", CatalogName(kBlockBytes));
  std::string bytes = machine.files.Contents(path);
  bytes[4] = 2;
  const uint32_t sum = Crc32c(absl::string_view(bytes).substr(0, 76));
  WriteLittleEndian(sum, bytes.data() + 76);
  machine.files.SetContents(path, bytes);
  const std::vector<std::string> names = machine.files.List(kPath).value();
  const absl::Status refused = machine.Start();
  CHECK(ReasonOf(refused) == Reason::kUnsupportedVersion);
  CHECK(machine.files.List(kPath).value() == names);
  CHECK(machine.files.Contents(path) == bytes);
}

}  // namespace
}  // namespace quorate::journal
