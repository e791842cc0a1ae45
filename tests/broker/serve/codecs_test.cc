// Tests that consumers get only batches that Kafka's Java client can decompress, and that the compression settings take
// effect.
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "broker/batches/compression.h"
#include "broker/batches/records.h"
#include "broker/journal/compaction/compaction_pass.h"
#include "broker/replicas_fixture.h"

namespace quorate::broker {
namespace {

std::string CompressibleText(size_t bytes) {
  Xoshiro random(3);
  std::string text;
  while (text.size() < bytes) absl::StrAppend(&text, "word", random.Below(300), " ");
  return text;
}

// Returns an LZ4 frame that Kafka's Java client can't read, because its header declares linked (dependent) blocks. The
// blocks are stored uncompressed.
std::string LinkedLz4Frame(absl::string_view plain) {
  std::string frame = "\x04\x22\x4d\x18\x40\x40\xc0";
  for (size_t at = 0; at < plain.size(); at += 65536) {
    const absl::string_view block = plain.substr(at, 65536);
    AppendLittleEndian(static_cast<uint32_t>(block.size() | 0x80000000u), &frame);
    absl::StrAppend(&frame, block);
  }
  return frame + std::string(4, '\0');
}

std::string WithLz4Payload(const std::string& plain_batch, const std::string& payload) {
  wire::BatchHeader header = wire::ReadBatchHeader(plain_batch.data());
  header.partition_leader_epoch = 0;
  header.attributes = static_cast<int16_t>(wire::Compression::kLz4);
  header.batch_length = static_cast<int32_t>(wire::kBatchHeaderBytes - wire::kBatchLengthEnd + payload.size());
  header.crc = wire::CrcOf(header, payload);
  std::string bytes(wire::kBatchHeaderBytes, '\0');
  wire::WriteBatchHeader(header, bytes.data());
  return bytes + payload;
}

void CheckPortableLz4(absl::string_view bytes, const std::string& records) {
  const std::optional<wire::Batch> batch = wire::TakeBatch(&bytes);
  REQUIRE(batch.has_value());
  CHECK(wire::HasRightCrc(batch->bytes));
  CHECK(batch->records().substr(0, 5) == "\x04\x22\x4d\x18\x60");
  CHECK(wire::IsPortable(wire::Compression::kLz4, batch->records()));
  std::string memory;
  CHECK((wire::DecompressRecords(*batch, &memory).value_or("") == records));
}

TEST_CASE("an LZ4 batch that the Java client can't read is recompressed before it is stored", "[codecs]") {
  const std::string plain = Sent{.values = {CompressibleText(200'000)}}.Build();
  const std::string records = plain.substr(wire::kBatchHeaderBytes);
  const auto frame = [](absl::string_view bytes) { return wire::Compress(wire::Compression::kLz4, bytes); };
  const std::string skippable("\x50\x2a\x4d\x18\0\0\0\0", 8);
  for (const std::string& payload :
       {LinkedLz4Frame(records), frame(records.substr(0, 9)) + frame(records.substr(9)), skippable + frame(records)}) {
    CHECK_FALSE(wire::IsPortable(wire::Compression::kLz4, payload));
    OneBroker broker;
    const journal::PartitionKey key{broker.CreateTopic("orders").value(), 0};
    REQUIRE(broker.SendNow("orders", WithLz4Payload(plain, payload)).error_code == 0);
    CheckPortableLz4(broker.machine.ReadAll(key, 0).value(), records);
  }
}

TEST_CASE("both fetches and compaction recompress a stored LZ4 batch with linked blocks", "[codecs]") {
  const std::string plain = Sent{.values = {CompressibleText(200'000)}, .key = "key"}.Build();
  const std::string records = plain.substr(wire::kBatchHeaderBytes);
  std::string linked = WithLz4Payload(plain, LinkedLz4Frame(records));
  OneBroker broker;
  const journal::PartitionKey key{broker.CreateTopic("orders").value(), 0};
  REQUIRE(broker.machine.Create(key).ok());
  REQUIRE(broker.machine.Append(key, linked, 1).ok());
  CheckPortableLz4(journal::Join(broker.ReadNow("orders", 0).records), records);
  broker.machine.Settle();
  broker.Crash();
  broker.Start();
  CheckPortableLz4(journal::Join(broker.ReadNow("orders", 0).records), records);

  const wire::BatchHeader header = wire::ReadBatchHeader(linked.data());
  std::string cleaned;
  const auto is_newest = [](absl::string_view, int64_t) { return true; };
  CHECK(journal::CleanBatch({header, linked}, is_newest, false, {}, &cleaned) == journal::BatchFate::kChanged);
  CheckPortableLz4(cleaned, records);

  linked[1000] ^= 1;
  CHECK_FALSE(wire::MakePortable({header, linked}).has_value());
}

TEST_CASE("a higher compression level stores fewer bytes", "[codecs]") {
  const std::string plain = Sent{.values = {CompressibleText(100'000)}}.Build();
  const auto stored_bytes = [&](wire::Compression codec, int32_t partition::Settings::*level, int32_t value) {
    OneBroker broker;
    broker.settings["orders"].compression = static_cast<int8_t>(codec);
    broker.settings["orders"].*level = value;
    broker.CreateTopic("orders");
    REQUIRE(broker.SendNow("orders", plain).error_code == 0);
    return SizeOf(broker.ReadNow("orders", 0).records);
  };
  using partition::Settings;
  using enum wire::Compression;
  CHECK(stored_bytes(kGzip, &Settings::gzip_level, 9) < stored_bytes(kGzip, &Settings::gzip_level, 1));
  CHECK(stored_bytes(kLz4, &Settings::lz4_level, 17) < stored_bytes(kLz4, &Settings::lz4_level, 1));
  CHECK(stored_bytes(kZstd, &Settings::zstd_level, 22) < stored_bytes(kZstd, &Settings::zstd_level, -131072));
}

TEST_CASE("quorate.decompression.ratio.max limits a batch's decompressed size", "[codecs]") {
  const std::string batch =
      Sent{.values = {std::string(17 << 20, 'x')}, .compression = wire::Compression::kZstd}.Build();
  OneBroker broker;
  broker.settings["generous"].decompression_ratio_max = INT32_MAX;
  broker.CreateTopic("orders");
  broker.CreateTopic("generous");
  CHECK(broker.SendNow("orders", batch).error_code == wire::kMessageTooLarge);
  CHECK(broker.SendNow("generous", batch).error_code == 0);
}

}  // namespace
}  // namespace quorate::broker
