// File: broker/batches/record_batch.h
//
// Reads and changes the header of a record batch (magic 2) in place. Logs, Produce requests and Fetch responses all
// hold consecutive batches in this format. broker/batches/records.h reads the records inside a batch, and
// broker/batches/batch_check.h validates a producer's batches.
//
//   for (absl::string_view rest = bytes; std::optional<Batch> batch = TakeBatch(&rest);) …
//
// The CRC doesn't cover the base offset or the leader epoch, so the broker can set both fields without recomputing the
// CRC.
//
// The functions keep no state and the types only hold data, so any thread may use them.
#ifndef QUORATE_BROKER_BATCHES_RECORD_BATCH_H_
#define QUORATE_BROKER_BATCHES_RECORD_BATCH_H_

#include <cstdint>
#include <optional>

#include "absl/strings/string_view.h"

namespace quorate::wire {

// The codec of a batch's records. The values are the numbers that the batch's attributes store.
enum class Compression : int8_t { kNone = 0, kGzip = 1, kSnappy = 2, kLz4 = 3, kZstd = 4 };
absl::string_view ToString(Compression compression);  // the name as in compression.type, such as "gzip"

inline constexpr size_t kBatchHeaderBytes = 61;
inline constexpr size_t kBatchLengthEnd = 12;  // batch_length counts the bytes after this position
inline constexpr size_t kBatchCrcStart = 21;   // the CRC covers the attributes and everything after them
inline constexpr int8_t kBatchMagic = 2;

inline constexpr int16_t kCompressionBits = 0x07;
inline constexpr int16_t kLogAppendTimeBit = 0x08;
inline constexpr int16_t kTransactionalBit = 0x10;
inline constexpr int16_t kControlBit = 0x20;
inline constexpr int16_t kDeleteHorizonBit = 0x40;

struct BatchHeader {
  int64_t base_offset = 0;
  int32_t batch_length = 0;
  int32_t partition_leader_epoch = -1;
  int8_t magic = kBatchMagic;
  uint32_t crc = 0;
  int16_t attributes = 0;
  int32_t last_offset_delta = -1;  // keeps its value when compaction drops records
  int64_t base_timestamp = -1;     // milliseconds since 1970; -1 if there is none
  int64_t max_timestamp = -1;
  int64_t producer_id = -1;  // -1 if the producer isn't idempotent; epoch and sequence are then meaningless
  int16_t producer_epoch = -1;
  int32_t base_sequence = -1;
  int32_t records_count = 0;

  [[nodiscard]] size_t size() const { return kBatchLengthEnd + static_cast<size_t>(batch_length); }
  [[nodiscard]] int64_t last_offset() const { return base_offset + last_offset_delta; }
  [[nodiscard]] int64_t next_offset() const { return last_offset() + 1; }
  [[nodiscard]] int8_t codec() const { return static_cast<int8_t>(attributes & kCompressionBits); }
  [[nodiscard]] bool is_log_append_time() const { return (attributes & kLogAppendTimeBit) != 0; }
  [[nodiscard]] bool is_transactional() const { return (attributes & kTransactionalBit) != 0; }
  [[nodiscard]] bool is_control() const { return (attributes & kControlBit) != 0; }
  [[nodiscard]] bool has_delete_horizon() const { return (attributes & kDeleteHorizonBit) != 0; }
  // The last record's sequence number. Sequences wrap from 2^31 - 1 to 0.
  [[nodiscard]] int32_t last_sequence() const;
};

// `at` must point to at least kBatchHeaderBytes bytes. The header isn't validated.
BatchHeader ReadBatchHeader(const char* at);

struct Batch {
  BatchHeader header;
  absl::string_view bytes;  // the whole batch, including its header

  [[nodiscard]] absl::string_view records() const { return bytes.substr(kBatchHeaderBytes); }  // perhaps compressed
};

// Takes the first batch off `bytes`. Returns nullopt unless `bytes` begins with a complete batch of magic 2. The CRC
// isn't checked.
std::optional<Batch> TakeBatch(absl::string_view* bytes);

bool HasRightCrc(absl::string_view batch);

// These change a batch in place. `batch` points to its first byte.
void SetBaseOffset(int64_t offset, char* batch);
void SetLeaderEpoch(int32_t epoch, char* batch);

// Writes the kBatchHeaderBytes bytes of the header, without recomputing the length or the CRC.
void WriteBatchHeader(const BatchHeader& header, char* at);
// The CRC of a batch with this header and these records.
uint32_t CrcOf(const BatchHeader& header, absl::string_view records);

}  // namespace quorate::wire

#endif  // QUORATE_BROKER_BATCHES_RECORD_BATCH_H_
