#include "broker/batches/batch_check.h"

#include <algorithm>
#include <utility>

#include "absl/numeric/int128.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "broker/batches/compression.h"
#include "broker/batches/records.h"
#include "wire/big_endian.h"

namespace quorate::wire {
namespace {

constexpr int16_t kProduceVersionWithZstd = 7;
constexpr int32_t kBatchLengthMin = 14;  // the smallest batch length that Kafka accepts in any record format
constexpr size_t kMagicEnd = 17;
constexpr int16_t kProducerBits = kCompressionBits | kLogAppendTimeBit | kTransactionalBit;
constexpr size_t kRecordErrorsMax = 100;  // caps the errors reported, since a batch can have a million bad records

BatchError Error(ErrorCode code, std::string message) { return {code, std::move(message), {}}; }

// Returns the size of the first batch according to its length field, or 0 if the batch is incomplete.
size_t WholeBatchBytes(absl::string_view bytes) {
  if (bytes.size() < kMagicEnd) return 0;
  const auto length = ReadBigEndian<int32_t>(bytes.data() + sizeof(int64_t));
  if (length < kBatchLengthMin || static_cast<size_t>(length) > bytes.size() - kBatchLengthEnd) return 0;
  return kBatchLengthEnd + static_cast<size_t>(length);
}

// Validates the header, before the records are read (K-L3 to K-L6).
BatchError CheckHeader(const Batch& batch, const BatchRules& rules) {
  const BatchHeader& header = batch.header;
  if (header.base_offset != 0) return Error(kInvalidRecord, "the batch doesn't begin at offset 0");
  if (batch.bytes.size() > static_cast<size_t>(std::max(rules.max_message_bytes, 0))) {
    return Error(kMessageTooLarge, absl::StrCat("the batch has ", batch.bytes.size(), " bytes, max.message.bytes is ",
                                                rules.max_message_bytes));
  }
  if (!HasRightCrc(batch.bytes)) return Error(kCorruptMessage, "the batch's CRC is wrong");
  if (header.records_count <= 0) return Error(kInvalidRecord, "a batch must have at least one record");
  if (header.last_offset_delta != header.records_count - 1) {
    return Error(kInvalidRecord, absl::StrCat("the batch says that it has ", header.records_count,
                                              " records, but its last offset delta is ", header.last_offset_delta));
  }
  if ((header.attributes & ~kProducerBits) != 0) {
    return Error(kInvalidRecord, "a producer must not send control batches or unknown attributes");
  }
  if (header.codec() > static_cast<int8_t>(Compression::kZstd)) return Error(kInvalidRecord, "unknown batch codec");
  if (header.producer_id >= 0 && header.base_sequence < 0) {
    return Error(kInvalidRecord, "an idempotent producer's batch has no sequence number");
  }
  return {};
}

// The results of scanning the records.
struct Findings {
  int64_t max_timestamp = -1;
  std::vector<BatchError::Record> bad;
  size_t bad_count = 0;
  bool bad_time = false;

  void Add(int32_t index, std::string message) {
    ++bad_count;
    if (bad.size() < kRecordErrorsMax) bad.push_back({index, std::move(message)});
  }
};

void CheckRecord(const RecordView& record, int64_t timestamp, const BatchRules& rules, int64_t now_ms,
                 Findings* findings) {
  if (rules.needs_keys && !record.key.has_value()) {
    return findings->Add(record.offset_delta, "a record for a compacted topic must have a key");
  }
  if (rules.log_append_time || timestamp == -1) return;
  // The client chooses the timestamp, so a 64-bit subtraction could overflow.
  const absl::int128 ahead = absl::int128(timestamp) - now_ms;
  if (ahead <= rules.timestamp_after_max_ms && -ahead <= rules.timestamp_before_max_ms) return;
  findings->bad_time = true;
  findings->Add(record.offset_delta, absl::StrCat("timestamp ", timestamp, " is too far from the broker's time, ",
                                                  now_ms, " (message.timestamp.after.max.ms, before.max.ms)"));
}

// Checks three things (K-L7 to K-L9): every record can be parsed, the number of records matches the header, and no
// bytes follow the last record.
BatchError CheckRecords(const BatchHeader& header, absl::string_view records, const BatchRules& rules, int64_t now_ms,
                        Findings* findings) {
  RecordReader reader(records);
  int32_t count = 0;
  for (; std::optional<RecordView> record = reader.Next(); ++count) {
    if (record->offset_delta != count) {
      return Error(kInvalidRecord, absl::StrCat("record ", count, " has offset ", record->offset_delta));
    }
    const int64_t timestamp = CreateTimeOf(header, *record);
    findings->max_timestamp = std::max(findings->max_timestamp, timestamp);
    CheckRecord(*record, timestamp, rules, now_ms, findings);
  }
  if (!reader.ok() || count != header.records_count) {
    return Error(kInvalidRecord, absl::StrCat("the batch says that it has ", header.records_count, " records; after ",
                                              count, " valid records, the data ends or is malformed"));
  }
  if (findings->bad_count == 0) return {};
  return {findings->bad_time ? kInvalidTimestamp : kInvalidRecord,
          absl::StrCat(findings->bad_count, " of ", count,
                       " records are refused; the first: ", findings->bad.front().message),
          std::move(findings->bad)};
}

BatchError DecompressionError(const absl::Status& status) {
  // The broker lacks memory, and the batch may be valid. Producers retry after NOT_ENOUGH_REPLICAS, and the leader
  // keeps their later batches in order. KAFKA_STORAGE_ERROR would also make the leader hand over the partition.
  if (absl::IsUnavailable(status)) return Error(kNotEnoughReplicas, std::string(status.message()));
  if (status.code() != absl::StatusCode::kResourceExhausted)
    return Error(kInvalidRecord, std::string(status.message()));
  return Error(kMessageTooLarge,
               absl::StrCat(status.message(), " (max.decompressed.message.bytes, quorate.decompression.ratio.max)"));
}

}  // namespace

BatchError TakeProducedBatch(std::optional<absl::string_view> records, int16_t version, Batch* batch) {
  absl::string_view bytes = records.value_or("");
  constexpr absl::string_view kNotOne = "there must be exactly one whole record batch for a partition";
  if (bytes.size() < kMagicEnd) return Error(kInvalidRecord, std::string(kNotOne));
  const auto length = ReadBigEndian<int32_t>(bytes.data() + sizeof(int64_t));
  const auto magic = static_cast<int8_t>(bytes[kMagicEnd - 1]);
  if (length < kBatchLengthMin) return Error(kCorruptMessage, absl::StrCat("a batch can't have the length ", length));
  if (magic < 0 || magic > kBatchMagic) return Error(kCorruptMessage, absl::StrCat("unknown magic byte ", magic));
  const size_t size = WholeBatchBytes(bytes);
  if (size == 0 || WholeBatchBytes(bytes.substr(size)) != 0) return Error(kInvalidRecord, std::string(kNotOne));
  if (magic < kBatchMagic) return Error(kInvalidRecord, absl::StrCat("magic ", magic, " isn't supported; use magic 2"));
  const std::optional<Batch> taken = TakeBatch(&bytes);
  if (!taken.has_value()) return Error(kCorruptMessage, absl::StrCat("a batch can't have the length ", length));
  if (taken->header.codec() == static_cast<int8_t>(Compression::kZstd) && version < kProduceVersionWithZstd) {
    return Error(kUnsupportedCompressionType, "zstd needs Produce version 7");
  }
  *batch = *taken;
  return {};
}

BatchError CheckBatch(const Batch& batch, const BatchRules& rules, int64_t now_ms, AcceptedBatch* accepted) {
  if (BatchError error = CheckHeader(batch, rules); !error.ok()) return error;
  const auto codec = static_cast<Compression>(batch.header.codec());
  Decompressor decompressor;
  absl::string_view plain = batch.records();
  if (codec != Compression::kNone) {
    const size_t max =
        DecompressedBytesMax(plain.size(), rules.max_decompressed_message_bytes, rules.decompression_ratio_max);
    const absl::StatusOr<absl::string_view> result = decompressor.Run(codec, plain, max);
    if (!result.ok()) return DecompressionError(result.status());
    plain = *result;
  }
  Findings findings;
  if (BatchError error = CheckRecords(batch.header, plain, rules, now_ms, &findings); !error.ok()) return error;

  // Rewrite the batch's timestamps (K-L13) or change its codec (K-L14) if the topic's settings require it.
  accepted->header = batch.header;
  accepted->records = batch.records();
  BatchHeader& header = accepted->header;
  header.attributes =
      static_cast<int16_t>((header.attributes & ~kLogAppendTimeBit) | (rules.log_append_time ? kLogAppendTimeBit : 0));
  header.max_timestamp = rules.log_append_time ? now_ms : findings.max_timestamp;
  const Compression wanted = rules.compression.value_or(codec);
  const bool recompress = wanted != codec || !IsPortable(codec, batch.records());
  if (recompress) {
    header.attributes = static_cast<int16_t>((header.attributes & ~kCompressionBits) | static_cast<int16_t>(wanted));
    accepted->repacked = std::make_shared<const std::string>(CompressRecords(&header, plain, rules.levels));
    accepted->records = *accepted->repacked;
    if (header.size() > static_cast<size_t>(rules.max_message_bytes)) {
      return Error(kMessageTooLarge,
                   absl::StrCat("the batch has ", header.size(), " bytes after recompression to ", ToString(wanted),
                                ", max.message.bytes is ", rules.max_message_bytes));
    }
  }
  accepted->as_sent =
      !recompress && header.attributes == batch.header.attributes && header.max_timestamp == batch.header.max_timestamp;
  if (!accepted->as_sent) header.crc = CrcOf(header, accepted->records);
  // The checks above guarantee that the stored batch has its declared length and exactly one offset per record.
  QUORATE_INVARIANT(header.size() == kBatchHeaderBytes + accepted->records.size(), "says=", header.size(),
                    " records=", accepted->records.size());
  QUORATE_INVARIANT(header.last_offset_delta == header.records_count - 1, "last_delta=", header.last_offset_delta,
                    " records=", header.records_count);
  return {};
}

}  // namespace quorate::wire
