// Tests the validation of produced batches. The cases and their errors were recorded from Kafka 4.4. There is one
// difference: quorate rejects some malformed batches that Kafka stores (K-L12).
#include "broker/batches/batch_check.h"

#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fstream>
#include <functional>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "broker/batches/batch_builder.h"
#include "broker/batches/compression.h"
#include "broker/batches/records.h"
#include "support/catch.h"

namespace quorate::wire {
namespace {

constexpr int64_t kNow = 1'797'532'429'002;
constexpr int64_t kHour = 3'600'000;

// Builds a batch that holds `records`. `change` may put wrong values into the header. The CRC is computed after that
// change, so the CRC is always valid.
std::string MakeBatch(const std::vector<NewRecord>& records, const std::function<void(BatchHeader*)>& change = {},
                      const BatchBuilder::Options& options = {}) {
  BatchBuilder builder(options);
  for (const NewRecord& record : records) builder.Add(record);
  std::string bytes = builder.Build();
  BatchHeader header = ReadBatchHeader(bytes.data());
  if (change) change(&header);
  header.crc = CrcOf(header, absl::string_view(bytes).substr(kBatchHeaderBytes));
  WriteBatchHeader(header, bytes.data());
  return bytes;
}
NewRecord Simple(int64_t timestamp = kNow) { return {.timestamp = timestamp, .value = "v"}; }

struct Outcome {
  std::shared_ptr<const std::string> bytes;  // `accepted` points into this buffer
  BatchError error;
  AcceptedBatch accepted;
};
Outcome Check(const std::string& bytes, const BatchRules& rules = {}, int16_t version = 9) {
  Outcome outcome;
  outcome.bytes = std::make_shared<const std::string>(bytes);
  Batch batch;
  outcome.error = TakeProducedBatch(*outcome.bytes, version, &batch);
  if (outcome.error.ok()) outcome.error = CheckBatch(batch, rules, kNow, &outcome.accepted);
  if (!outcome.error.ok()) CHECK_FALSE(outcome.error.message.empty());
  return outcome;
}
int16_t CodeOf(const std::string& bytes, const BatchRules& rules = {}, int16_t version = 9) {
  return Check(bytes, rules, version).error.code;
}

TEST_CASE("a Produce request must carry exactly one whole batch per partition (K-L2)", "[wire][batch_check]") {
  const std::string good = MakeBatch({Simple()});
  Batch batch;
  CHECK(TakeProducedBatch(std::nullopt, 9, &batch).code == kInvalidRecord);
  CHECK(CodeOf("") == kInvalidRecord);
  CHECK(CodeOf(std::string(11, '\0')) == kInvalidRecord);
  CHECK(CodeOf(std::string(30, '\0')) == kCorruptMessage);
  CHECK(CodeOf(good) == kNone);
  CHECK(CodeOf(good + "abc") == kNone);
  CHECK(CodeOf(good + good) == kInvalidRecord);
  CHECK(CodeOf(good.substr(0, good.size() - 1)) == kInvalidRecord);
  CHECK(CodeOf(MakeBatch({Simple()}, [](BatchHeader* h) { h->magic = 0; })) == kInvalidRecord);
  CHECK(CodeOf(MakeBatch({Simple()}, [](BatchHeader* h) { h->magic = 1; })) == kInvalidRecord);
  CHECK(CodeOf(MakeBatch({Simple()}, [](BatchHeader* h) { h->magic = 3; })) == kCorruptMessage);
  CHECK(CodeOf(MakeBatch({Simple()}, [](BatchHeader* h) { h->batch_length = 20; })) == kCorruptMessage);
  CHECK(CodeOf(MakeBatch({Simple()}, [](BatchHeader* h) { h->batch_length = 100'000; })) == kInvalidRecord);
  CHECK(CodeOf(MakeBatch({Simple()}, [](BatchHeader* h) { h->batch_length = -5; })) == kCorruptMessage);
  const std::string zstd = MakeBatch({Simple()}, {}, {.compression = Compression::kZstd});
  CHECK(CodeOf(zstd, {}, 6) == kUnsupportedCompressionType);
  CHECK(CodeOf(zstd, {}, 7) == kNone);
}

TEST_CASE("the error for a batch without records says that it is empty", "[wire][batch_check]") {
  const std::string empty =
      MakeBatch({Simple()}, [](BatchHeader* h) { h->records_count = 0, h->last_offset_delta = -1; });
  CHECK(Check(empty).error.message == "a batch must have at least one record");
}

TEST_CASE("an invalid batch header is refused, with the checks in Kafka's order (K-L3 to K-L6)",
          "[wire][batch_check]") {
  const auto code = [](const std::function<void(BatchHeader*)>& change) {
    return CodeOf(MakeBatch({Simple()}, change));
  };
  CHECK(code([](BatchHeader* h) { h->base_offset = 5; }) == kInvalidRecord);
  CHECK(code([](BatchHeader* h) { h->partition_leader_epoch = 77; }) == kNone);
  CHECK(code([](BatchHeader* h) { h->last_offset_delta = 1; }) == kInvalidRecord);
  CHECK(code([](BatchHeader* h) { h->records_count = 2; }) == kInvalidRecord);
  CHECK(code([](BatchHeader* h) { h->records_count = 0, h->last_offset_delta = -1; }) == kInvalidRecord);
  CHECK(code([](BatchHeader* h) { h->attributes = kControlBit; }) == kInvalidRecord);
  CHECK(code([](BatchHeader* h) { h->attributes = kDeleteHorizonBit; }) == kInvalidRecord);
  CHECK(code([](BatchHeader* h) { h->attributes = 0x4000; }) == kInvalidRecord);
  CHECK(code([](BatchHeader* h) { h->attributes = 5; }) == kInvalidRecord);
  CHECK(code([](BatchHeader* h) { h->attributes = 1; }) == kInvalidRecord);
  CHECK(code([](BatchHeader* h) { h->producer_id = 9; }) == kInvalidRecord);
  CHECK(code([](BatchHeader* h) { h->producer_epoch = 0, h->base_sequence = 0; }) == kNone);

  std::string rotten = MakeBatch({Simple()});
  rotten.back() ^= 1;
  CHECK(CodeOf(rotten) == kCorruptMessage);
  CHECK(CodeOf(rotten, {.max_message_bytes = 20}) == kMessageTooLarge);
  const auto size = static_cast<int32_t>(rotten.size());
  CHECK(CodeOf(MakeBatch({Simple()}), {.max_message_bytes = size}) == kNone);
  CHECK(CodeOf(MakeBatch({Simple()}), {.max_message_bytes = size - 1}) == kMessageTooLarge);
}

// Builds a batch with a valid header. Its records are the bytes in `plain`, compressed with `codec`.
std::string WithRecords(const std::string& plain, int32_t count, Compression codec) {
  const std::string records = codec == Compression::kNone ? plain : Compress(codec, plain);
  BatchHeader header;
  header.attributes = static_cast<int16_t>(codec);
  header.batch_length = static_cast<int32_t>(kBatchHeaderBytes - kBatchLengthEnd + records.size());
  header.records_count = count;
  header.last_offset_delta = count - 1;
  header.crc = CrcOf(header, records);
  std::string bytes(kBatchHeaderBytes, '\0');
  WriteBatchHeader(header, bytes.data());
  return bytes + records;
}

TEST_CASE("a batch's records must match its header, compressed or not (K-L7, K-L12)", "[wire][batch_check]") {
  const std::string one = MakeBatch({Simple(-1)}).substr(kBatchHeaderBytes);
  const std::string two = MakeBatch({Simple(-1), Simple(-1)}).substr(kBatchHeaderBytes);
  const std::string second = two.substr(one.size());
  for (const Compression codec : {Compression::kNone, Compression::kGzip, Compression::kSnappy, Compression::kLz4}) {
    INFO(ToString(codec));
    CHECK(CodeOf(WithRecords(two, 2, codec)) == kNone);
    CHECK(CodeOf(WithRecords(two, 1, codec)) == kInvalidRecord);
    CHECK(CodeOf(WithRecords(two, 3, codec)) == kInvalidRecord);
    CHECK(CodeOf(WithRecords(second + one, 2, codec)) == kInvalidRecord);  // offsets 1, 0
    CHECK(CodeOf(WithRecords(one + one, 2, codec)) == kInvalidRecord);
    CHECK(CodeOf(WithRecords(one + "ab", 1, codec)) == kInvalidRecord);
    CHECK(CodeOf(WithRecords(one.substr(0, 5), 1, codec)) == kInvalidRecord);
  }
  const std::string bomb = WithRecords(std::string(size_t{40} << 20, '\0'), 1, Compression::kGzip);
  CHECK(CodeOf(bomb) == kMessageTooLarge);
}

TEST_CASE("keys and timestamps are validated for each record (K-L8, K-L9)", "[wire][batch_check]") {
  NewRecord keyed = Simple();
  keyed.key = "k";
  const BatchRules compacted{.needs_keys = true};
  CHECK(CodeOf(MakeBatch({keyed}), compacted) == kNone);
  const Outcome keyless = Check(MakeBatch({keyed, Simple(), Simple()}), compacted);
  CHECK(keyless.error.code == kInvalidRecord);
  REQUIRE(keyless.error.records.size() == 2);
  CHECK(keyless.error.records[0].index == 1);
  CHECK(keyless.error.records[1].index == 2);

  CHECK(CodeOf(MakeBatch({Simple(kNow + kHour)})) == kNone);
  CHECK(CodeOf(MakeBatch({Simple(1000)})) == kNone);
  CHECK(CodeOf(MakeBatch({Simple(-1)})) == kNone);
  const Outcome early = Check(MakeBatch({Simple(), Simple(kNow + kHour + 1)}));
  CHECK(early.error.code == kInvalidTimestamp);
  REQUIRE(early.error.records.size() == 1);
  CHECK(early.error.records[0].index == 1);
  CHECK(CodeOf(MakeBatch({Simple(kNow - 11)}), {.timestamp_before_max_ms = 10}) == kInvalidTimestamp);
  CHECK(CodeOf(MakeBatch({Simple(kNow + 2 * kHour)}), {.log_append_time = true}) == kNone);
  // If one record has both a missing key and a bad timestamp, the missing key decides the error.
  CHECK(CodeOf(MakeBatch({Simple(kNow + 2 * kHour)}), compacted) == kInvalidRecord);
  // If the two faults are in different records, the bad timestamp decides the error.
  keyed.timestamp = kNow + 2 * kHour;
  CHECK(CodeOf(MakeBatch({Simple(), keyed}), compacted) == kInvalidTimestamp);
}

TEST_CASE("a batch is stored as it was sent, or corrected with a new CRC (K-L13)", "[wire][batch_check]") {
  const std::string sent = MakeBatch({Simple(), Simple(kNow + 5)});
  const Outcome same = Check(sent);
  CHECK(same.accepted.as_sent);
  CHECK(same.accepted.records == absl::string_view(sent).substr(kBatchHeaderBytes));

  const auto check_stored = [](const AcceptedBatch& accepted) {
    std::string bytes(kBatchHeaderBytes, '\0');
    WriteBatchHeader(accepted.header, bytes.data());
    SetBaseOffset(123, bytes.data());
    absl::StrAppend(&bytes, accepted.records);
    CHECK(HasRightCrc(bytes));
    absl::string_view rest = bytes;
    CHECK(TakeBatch(&rest).has_value());
    CHECK(rest.empty());
  };
  const Outcome wrong_max = Check(MakeBatch({Simple()}, [](BatchHeader* h) { h->max_timestamp = -1; }));
  CHECK_FALSE(wrong_max.accepted.as_sent);
  CHECK(wrong_max.accepted.header.max_timestamp == kNow);
  check_stored(wrong_max.accepted);

  const Outcome bit = Check(MakeBatch({Simple()}, [](BatchHeader* h) { h->attributes = kLogAppendTimeBit; }));
  CHECK(bit.accepted.header.attributes == 0);
  check_stored(bit.accepted);

  const Outcome appended = Check(MakeBatch({Simple(1000)}), {.log_append_time = true});
  CHECK(appended.accepted.header.is_log_append_time());
  CHECK(appended.accepted.header.max_timestamp == kNow);
  CHECK(appended.accepted.header.base_timestamp == 1000);
  check_stored(appended.accepted);
}

TEST_CASE("a batch is recompressed if the topic specifies a different codec (K-L14)", "[wire][batch_check]") {
  const std::string value(1000, 'x');
  const std::vector<NewRecord> records = {{.timestamp = kNow, .key = "k", .value = value}};
  for (const Compression from : {Compression::kNone, Compression::kSnappy}) {
    for (const Compression to : {Compression::kNone, Compression::kGzip, Compression::kZstd}) {
      INFO(ToString(from) << " to " << ToString(to));
      const std::string sent = MakeBatch(records, {}, {.compression = from});
      const Outcome outcome = Check(sent, {.compression = to});
      REQUIRE(outcome.error.ok());
      CHECK(outcome.accepted.as_sent == (from == to));
      CHECK(outcome.accepted.header.codec() == static_cast<int8_t>(to));
      CHECK(outcome.accepted.header.crc == CrcOf(outcome.accepted.header, outcome.accepted.records));
      CHECK(outcome.accepted.header.size() == kBatchHeaderBytes + outcome.accepted.records.size());
      const std::string plain = *Decompress(to, outcome.accepted.records, 1 << 20);
      RecordReader reader(plain);
      CHECK(reader.Next()->value == value);
    }
  }
  const std::string packed = MakeBatch(records, {}, {.compression = Compression::kGzip});
  CHECK(CodeOf(packed, {.max_message_bytes = 200}) == kNone);
  CHECK(CodeOf(packed, {.max_message_bytes = 200, .compression = Compression::kNone}) == kMessageTooLarge);
}

TEST_CASE("a batch is stored uncompressed if the topic's codec fails", "[wire][batch_check]") {
  const std::string sent = MakeBatch({{.timestamp = kNow, .key = "k", .value = "v"}});
  // The invalid level stands in for a lack of memory: both make the same zlib call fail.
  const Outcome outcome = Check(sent, {.compression = Compression::kGzip, .levels = {.gzip = 42}});
  REQUIRE(outcome.error.ok());
  CHECK(outcome.accepted.header.codec() == static_cast<int8_t>(Compression::kNone));
  CHECK(outcome.accepted.records == sent.substr(kBatchHeaderBytes));
  CHECK(outcome.accepted.header.crc == CrcOf(outcome.accepted.header, outcome.accepted.records));
}

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)  // sanitizers need terabytes of address space
// Returns the error code for a zstd batch that has `blocks` blocks of 128 KiB, if only 32 MiB of memory are left. Call
// it in a child process, because it limits the memory of the whole process.
int CodeWithLittleMemory(int window_bits, int blocks) noexcept {
  std::string frame("\x28\xb5\x2f\xfd\x00", 5);
  frame += static_cast<char>((window_bits - 10) << 3);
  for (int i = 1; i <= blocks; ++i) frame.append(i < blocks ? "\x02\x00\x10x" : "\x03\x00\x10x", 4);
  std::string bytes = MakeBatch({Simple()}, {}, {.compression = Compression::kZstd});
  BatchHeader header = ReadBatchHeader(bytes.data());
  header.batch_length = static_cast<int32_t>(kBatchHeaderBytes - kBatchLengthEnd + frame.size());
  header.crc = CrcOf(header, frame);
  bytes = bytes.substr(0, kBatchHeaderBytes) + frame;
  WriteBatchHeader(header, bytes.data());

  rlim_t pages = 0;
  std::ifstream statm("/proc/self/statm");
  statm >> pages;
  const rlim_t limit = pages * static_cast<rlim_t>(::sysconf(_SC_PAGESIZE)) + (32u << 20);
  const rlimit little{limit, limit};
  if (::setrlimit(RLIMIT_AS, &little) != 0) return kNone;
  AcceptedBatch accepted;
  return CheckBatch({header, bytes}, {.decompression_ratio_max = INT32_MAX}, kNow, &accepted).code;
}

TEST_CASE("a batch gets a retriable error if there is no memory to decompress it", "[wire][batch_check]") {
  const auto code = [](int window_bits, int blocks) {
    const pid_t child = ::fork();
    if (child == 0) ::_exit(CodeWithLittleMemory(window_bits, blocks));
    int status = 0;
    REQUIRE(::waitpid(child, &status, 0) == child);
    return static_cast<int16_t>(WIFEXITED(status) ? WEXITSTATUS(status) : -1);
  };
  CHECK(code(27, 1) == kNotEnoughReplicas);     // the codec's window doesn't fit
  CHECK(code(17, 4096) == kNotEnoughReplicas);  // the output doesn't fit
}
#endif

}  // namespace
}  // namespace quorate::wire
