#include "journal/compaction/batch_cleaner.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "wire/compression.h"
#include "wire/records.h"
#include "wire/writer.h"

namespace quorate::journal {
namespace {

// nullopt if any record is malformed.
std::optional<std::vector<wire::RecordView>> ReadRecords(absl::string_view bytes) {
  std::vector<wire::RecordView> records;
  wire::RecordReader reader(bytes);
  while (const std::optional<wire::RecordView> record = reader.Next()) records.push_back(*record);
  if (!reader.ok()) return std::nullopt;
  return records;
}

void WriteRecord(const wire::RecordView& record, int64_t timestamp_delta, wire::Writer* out) {
  wire::Writer body;
  body.Int<int8_t>(0);
  body.ZigZag(timestamp_delta);
  body.ZigZag(record.offset_delta);
  wire::WriteNullable(record.key, &body);
  wire::WriteNullable(record.value, &body);
  body.ZigZag(record.headers_count);
  body.Bytes(record.headers);
  out->ZigZag(static_cast<int64_t>(body.size()));
  out->Bytes(body.own());
}

std::string Assemble(wire::BatchHeader header, absl::string_view records) {
  const auto compression = static_cast<wire::Compression>(header.codec());
  std::string compressed;
  if (compression != wire::Compression::kNone) {
    compressed = wire::Compress(compression, records);
    records = compressed;
  }
  header.batch_length = static_cast<int32_t>(wire::kBatchHeaderBytes - wire::kBatchLengthEnd + records.size());
  header.crc = wire::CrcOf(header, records);
  std::string batch(wire::kBatchHeaderBytes, '\0');
  wire::WriteBatchHeader(header, batch.data());
  batch.append(records.data(), records.size());
  return batch;
}

// Rebuilds the batch with these records. A delete horizon replaces the base timestamp (K-L42).
std::string Rebuild(wire::BatchHeader header, const std::vector<wire::RecordView>& records,
                    std::optional<int64_t> horizon) {
  const int64_t old_base = header.base_timestamp;
  if (horizon.has_value()) {
    header.base_timestamp = *horizon;
    header.attributes |= wire::kDeleteHorizonBit;
  }
  int64_t newest = -1;
  wire::Writer out;
  for (const wire::RecordView& record : records) {
    const int64_t timestamp = old_base + record.timestamp_delta;
    newest = std::max(newest, timestamp);
    WriteRecord(record, timestamp - header.base_timestamp, &out);
  }
  if (!header.is_log_append_time()) header.max_timestamp = newest;
  header.records_count = static_cast<int32_t>(records.size());
  return Assemble(header, out.own());
}

bool IsPast(const wire::BatchHeader& header, const CleaningTimes& times) {
  return header.has_delete_horizon() && header.base_timestamp <= times.now_ms;
}

}  // namespace

bool VisitRecords(const wire::Batch& batch, absl::FunctionRef<void(const wire::RecordView&, int64_t offset)> visit) {
  std::string memory;
  const absl::StatusOr<absl::string_view> bytes = wire::DecompressRecords(batch, &memory);
  if (!bytes.ok()) return false;
  wire::RecordReader reader(*bytes);
  while (const std::optional<wire::RecordView> record = reader.Next()) {
    visit(*record, batch.header.base_offset + record->offset_delta);
  }
  return reader.ok();
}

BatchFate CleanBatch(const wire::Batch& batch, absl::FunctionRef<bool(absl::string_view key, int64_t offset)> is_newest,
                     bool keep_empty, const CleaningTimes& times, std::string* out) {
  if (batch.header.records_count == 0) return keep_empty ? BatchFate::kAsItIs : BatchFate::kGone;
  std::string memory;
  const absl::StatusOr<absl::string_view> bytes = wire::DecompressRecords(batch, &memory);
  if (!bytes.ok()) return BatchFate::kAsItIs;
  std::optional<std::vector<wire::RecordView>> records = ReadRecords(*bytes);
  if (!records.has_value()) return BatchFate::kAsItIs;
  const bool drops_tombstones = IsPast(batch.header, times);
  // A record without a key predates the topic's compaction, and no later record can replace it. Kafka drops it.
  const size_t dropped = std::erase_if(*records, [&](const wire::RecordView& record) {
    if (!record.key.has_value() || (drops_tombstones && !record.value.has_value())) return true;
    return !is_newest(*record.key, batch.header.base_offset + record.offset_delta);
  });
  if (records->empty() && !keep_empty) return BatchFate::kGone;
  if (records->empty()) {
    *out = EmptyBatch(batch);
    return BatchFate::kChanged;
  }
  const bool has_tombstone = std::any_of(records->begin(), records->end(),
                                         [](const wire::RecordView& record) { return !record.value.has_value(); });
  std::optional<int64_t> horizon;
  if (has_tombstone && !batch.header.has_delete_horizon()) horizon = times.now_ms + times.delete_retention_ms;
  const bool is_portable = wire::IsPortable(static_cast<wire::Compression>(batch.header.codec()), batch.records());
  if (dropped == 0 && !horizon.has_value() && is_portable) return BatchFate::kAsItIs;
  *out = Rebuild(batch.header, *records, horizon);
  return BatchFate::kChanged;
}

BatchFate CleanMarker(const wire::Batch& marker, bool keep, const CleaningTimes& times, std::string* out) {
  if (marker.header.has_delete_horizon())
    return keep || !IsPast(marker.header, times) ? BatchFate::kAsItIs : BatchFate::kGone;
  const std::optional<std::vector<wire::RecordView>> records = ReadRecords(marker.records());
  if (!records.has_value()) return BatchFate::kAsItIs;
  *out = Rebuild(marker.header, *records, times.now_ms + times.delete_retention_ms);
  return BatchFate::kChanged;
}

std::string EmptyBatch(const wire::Batch& batch) {
  wire::BatchHeader header = batch.header;
  header.attributes = static_cast<int16_t>(header.attributes & ~(wire::kCompressionBits | wire::kDeleteHorizonBit));
  header.base_timestamp = -1;
  header.records_count = 0;
  return Assemble(header, {});
}

}  // namespace quorate::journal
