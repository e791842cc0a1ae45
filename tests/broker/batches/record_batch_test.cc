// Tests the record batch codec against batches from Kafka 4.4's logs. Headers and transaction markers that quorate
// writes must have the same bytes as Kafka's.
#include "broker/batches/record_batch.h"

#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/batches/batch_builder.h"
#include "broker/batches/compression.h"
#include "broker/batches/records.h"
#include "support/catch.h"

namespace quorate::wire {
namespace {

struct RecordedBatch {
  std::string name;
  std::string bytes;
  std::string fields;
};

std::vector<RecordedBatch> ReadBatches() {
  std::ifstream file(absl::StrCat(QUORATE_SOURCE_DIR, "/tests/broker/batches/recorded_batches.txt"));
  std::vector<RecordedBatch> batches;
  for (std::string line; std::getline(file, line);) {
    if (line.empty() || line.front() == '#') continue;
    RecordedBatch batch{line, "", ""};
    std::getline(file, line);
    batch.bytes = absl::HexStringToBytes(line);
    std::getline(file, batch.fields);
    batches.push_back(std::move(batch));
  }
  return batches;
}

std::string Shown(const BatchHeader& header) {
  return absl::StrJoin(
      {header.base_offset, int64_t{header.partition_leader_epoch}, int64_t{header.attributes},
       int64_t{header.last_offset_delta}, header.base_timestamp, header.max_timestamp, header.producer_id,
       int64_t{header.producer_epoch}, int64_t{header.base_sequence}, int64_t{header.records_count}},
      " ");
}

TEST_CASE("batches from Kafka's logs decode, and their headers encode to the same bytes", "[wire][batch]") {
  const std::vector<RecordedBatch> batches = ReadBatches();
  REQUIRE(batches.size() == 16);
  for (const RecordedBatch& recorded : batches) {
    INFO(recorded.name);
    absl::string_view rest = recorded.bytes;
    const std::optional<Batch> batch = TakeBatch(&rest);
    REQUIRE(batch.has_value());
    CHECK(rest.empty());
    CHECK(Shown(batch->header) == recorded.fields);
    CHECK(HasRightCrc(batch->bytes));
    CHECK(CrcOf(batch->header, batch->records()) == batch->header.crc);
    std::string header(kBatchHeaderBytes, '\0');
    WriteBatchHeader(batch->header, header.data());
    CHECK(header == recorded.bytes.substr(0, kBatchHeaderBytes));

    const absl::StatusOr<std::string> plain =
        Decompress(static_cast<Compression>(batch->header.codec()), batch->records(), 1 << 20);
    REQUIRE(plain.ok());
    RecordReader reader(*plain);
    int count = 0;
    while (const std::optional<RecordView> record = reader.Next()) {
      ++count;
      if (recorded.name.find("Java producer") == std::string::npos) continue;
      CHECK(record->key == "key");
      CHECK(record->value == absl::StrCat("the same words again and again, number ", count));
    }
    CHECK(reader.ok());
    CHECK(count == batch->header.records_count);
  }
}

TEST_CASE("a transaction marker has the same bytes as the marker that Kafka writes", "[wire][batch]") {
  int markers = 0;
  for (const RecordedBatch& recorded : ReadBatches()) {
    if (recorded.name.find("control batch") == std::string::npos) continue;
    INFO(recorded.name);
    const BatchHeader header = ReadBatchHeader(recorded.bytes.data());
    std::string marker = EndTransactionMarker(recorded.name.find("commit") != std::string::npos, header.producer_id,
                                              header.producer_epoch, 0, header.max_timestamp);
    SetBaseOffset(header.base_offset, marker.data());
    SetLeaderEpoch(header.partition_leader_epoch, marker.data());
    CHECK(absl::BytesToHexString(marker) == absl::BytesToHexString(recorded.bytes));
    CHECK(CommitsTransaction({header, recorded.bytes}) == (recorded.name.find("commit") != std::string::npos));
    ++markers;
  }
  CHECK(markers == 2);
}

TEST_CASE("a batch from BatchBuilder can be read back with every codec", "[wire][batch]") {
  for (const Compression compression :
       {Compression::kNone, Compression::kGzip, Compression::kSnappy, Compression::kLz4, Compression::kZstd}) {
    INFO(ToString(compression));
    BatchBuilder builder(
        {.compression = compression, .producer_id = 7, .producer_epoch = 1, .base_sequence = INT32_MAX});
    builder.Add({.timestamp = 1000, .key = "k", .value = "v", .headers = {{"h", "x"}, {"null", {}}}});
    builder.Add({.timestamp = 900});
    std::string bytes = builder.Build();
    bytes += bytes.substr(0, 80);
    SetBaseOffset(40, bytes.data());
    SetLeaderEpoch(3, bytes.data());
    absl::string_view rest = bytes;
    const std::optional<Batch> batch = TakeBatch(&rest);
    REQUIRE(batch.has_value());
    CHECK(HasRightCrc(batch->bytes));
    CHECK(batch->header.base_offset == 40);
    CHECK(batch->header.next_offset() == 42);
    CHECK(batch->header.partition_leader_epoch == 3);
    CHECK(batch->header.max_timestamp == 1000);
    CHECK(batch->header.last_sequence() == 0);
    CHECK_FALSE(TakeBatch(&rest).has_value());

    std::string memory;
    RecordReader reader(*DecompressRecords(*batch, &memory));
    CHECK(memory.empty() == (compression == Compression::kNone));
    const std::optional<RecordView> first = reader.Next();
    const std::optional<RecordView> second = reader.Next();
    REQUIRE((first.has_value() && second.has_value()));
    CHECK(first->key == "k");
    HeaderReader headers(*first);
    CHECK(headers.Next()->value == "x");
    CHECK(headers.Next()->value == std::nullopt);
    CHECK_FALSE(headers.Next().has_value());
    CHECK(headers.ok());
    CHECK(second->timestamp_delta == -100);
    CHECK_FALSE(second->value.has_value());
    CHECK_FALSE(reader.Next().has_value());
    CHECK(reader.ok());
  }
}

}  // namespace
}  // namespace quorate::wire
