// File: broker/batches/records.h
//
// Reads the records inside a batch. They must be decompressed first (broker/batches/compression.h).
//
//   RecordReader reader(batch->records());
//   while (std::optional<RecordView> record = reader.Next()) …
//   if (!reader.ok()) …  // a malformed record
//
// Not thread-safe.
#ifndef QUORATE_BROKER_BATCHES_RECORDS_H_
#define QUORATE_BROKER_BATCHES_RECORDS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "broker/batches/record_batch.h"
#include "wire/producer_epochs.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace quorate::wire {

// One record. Its views point into the batch, which must outlive them.
struct RecordView {
  int64_t timestamp_delta = 0;  // relative to the batch's base_timestamp
  int32_t offset_delta = 0;     // relative to the batch's base_offset
  std::optional<absl::string_view> key;
  std::optional<absl::string_view> value;
  int32_t headers_count = 0;
  absl::string_view headers;  // still encoded; read them with HeaderReader
};

// Returns the timestamp that the producer gave the record. A producer may choose any value, so the sum wraps around, as
// it does in Kafka.
inline int64_t CreateTimeOf(const BatchHeader& header, const RecordView& record) {
  return static_cast<int64_t>(static_cast<uint64_t>(header.base_timestamp) +
                              static_cast<uint64_t>(record.timestamp_delta));
}

class RecordReader {
 public:
  explicit RecordReader(absl::string_view records) : in_(records) {}

  // Returns nullopt after the last record. If the next record is malformed, returns nullopt and makes ok() false.
  std::optional<RecordView> Next();
  [[nodiscard]] bool ok() const { return in_.ok(); }
  [[nodiscard]] absl::string_view rest() const { return in_.rest(); }

 private:
  Reader in_;
};

struct HeaderView {
  absl::string_view key;
  std::optional<absl::string_view> value;
};

class HeaderReader {
 public:
  explicit HeaderReader(const RecordView& record) : in_(record.headers), left_(record.headers_count) {}
  std::optional<HeaderView> Next();
  [[nodiscard]] bool ok() const { return in_.ok(); }

 private:
  friend class RecordReader;
  Reader in_;
  int32_t left_;
};

// ---- The records of a stored batch ----------------------------------------------------------------------------------
//
// Reads the records of a stored batch, compressed or not, for consumers, compaction and the group coordinator.
//
//   std::string memory;
//   const absl::StatusOr<absl::string_view> records = DecompressRecords(*batch, &memory);
//   RecordReader reader(*records);
//
// The functions keep no state, so any thread may call them.

// Returns the uncompressed records, ready for a RecordReader. For a compressed batch, the result points into `*memory`.
// Otherwise it points into the batch, and `*memory` stays empty.
absl::StatusOr<absl::string_view> DecompressRecords(const Batch& batch, std::string* memory);

// Recompresses a batch that Kafka's Java client can't read (IsPortable). Returns nullopt if the batch is already
// portable, or is damaged.
std::optional<std::string> MakePortable(const Batch& batch);

// Returns true if the control batch is a commit marker, and false if it is an abort marker (K-T1). Returns nullopt if
// the batch isn't a transaction marker.
std::optional<bool> CommitsTransaction(const Batch& control);
// The epoch of the coordinator that wrote a transaction marker; -1 if the batch has none.
int32_t CoordinatorEpochOf(const Batch& marker);

// Writes a key, a value or a header's value: a length, -1 for null, and then the bytes.
void WriteNullable(const std::optional<absl::string_view>& bytes, Writer* out);

}  // namespace quorate::wire

#endif  // QUORATE_BROKER_BATCHES_RECORDS_H_
