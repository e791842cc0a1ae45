// File: broker/batches/batch_check.h
//
// Validates a producer's records for one partition, and prepares them for storage. The checks are stricter than
// Kafka's: they refuse some malformed batches that Kafka would store, such as a batch with offset gaps (K-L12). Such a
// batch would cause problems for consumers for as long as it stayed in the log.
//
//   Batch batch;
//   BatchError error = TakeProducedBatch(records, api_version, &batch);       // before the topic is looked up
//   AcceptedBatch accepted;
//   if (error.ok()) error = CheckBatch(batch, rules, now_ms, &accepted);      // only on the partition's leader
//
// The checks run in Kafka's order, and the first failure rejects the whole batch.
//
// The functions keep no state and the types only hold data, so any thread may use them.
#ifndef QUORATE_BROKER_BATCHES_BATCH_CHECK_H_
#define QUORATE_BROKER_BATCHES_BATCH_CHECK_H_

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "broker/batches/compression.h"
#include "broker/batches/record_batch.h"
#include "wire/errors.h"

namespace quorate::wire {

// The topic settings that apply to a produced batch. The defaults are Kafka's.
struct BatchRules {
  int32_t max_message_bytes = 1'048'588;
  int64_t max_decompressed_message_bytes = 2147483639;
  std::optional<Compression> compression = {};  // compression.type; nullopt keeps the producer's codec
  bool log_append_time = false;                 // message.timestamp.type
  int64_t timestamp_before_max_ms = std::numeric_limits<int64_t>::max();
  int64_t timestamp_after_max_ms = 3'600'000;
  bool needs_keys = false;  // the topic is compacted
  CompressionLevels levels = {};
  int32_t decompression_ratio_max = kDecompressionRatioDefault;
};

struct BatchError {
  struct Record {
    int32_t index = 0;
    std::string message;
  };
  ErrorCode code = kNone;
  std::string message;          // human-readable
  std::vector<Record> records;  // for the RecordErrors of the Produce response
  [[nodiscard]] bool ok() const { return code == kNone; }
};

// The batch to store: a header of kBatchHeaderBytes, followed by the records. The leader still has to set the base
// offset and the leader epoch. Setting them leaves the CRC valid, because the CRC doesn't cover those two fields.
struct AcceptedBatch {
  BatchHeader header;
  absl::string_view records;  // points into the request, or into `repacked`
  bool as_sent = true;        // false if `header` differs from the one that the producer sent
  std::shared_ptr<const std::string> repacked;
};

// Extracts the batch from a partition's `records`, and fails unless there is exactly one (K-L2). `version` is the
// version of the Produce request.
BatchError TakeProducedBatch(std::optional<absl::string_view> records, int16_t version, Batch* batch);

// Validates `batch` and fills `*accepted`. `now_ms` is the broker's time in milliseconds since 1970. It is used for
// LogAppendTime and for the limits on timestamps.
BatchError CheckBatch(const Batch& batch, const BatchRules& rules, int64_t now_ms, AcceptedBatch* accepted);

}  // namespace quorate::wire

#endif  // QUORATE_BROKER_BATCHES_BATCH_CHECK_H_
