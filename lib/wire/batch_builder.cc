#include "wire/batch_builder.h"

#include <algorithm>
#include <string>

#include "base/invariant.h"
#include "wire/batch_records.h"
#include "wire/compression.h"

namespace quorate::wire {

BatchBuilder::BatchBuilder(const Options& options) {
  header_.base_offset = options.base_offset;
  header_.partition_leader_epoch = options.leader_epoch;
  header_.attributes = static_cast<int16_t>(options.compression);
  if (options.transactional) header_.attributes |= kTransactionalBit;
  if (options.control) header_.attributes |= kControlBit;
  header_.producer_id = options.producer_id;
  header_.producer_epoch = options.producer_epoch;
  header_.base_sequence = options.base_sequence;
}

void BatchBuilder::Add(const NewRecord& record) {
  if (header_.records_count == 0) header_.base_timestamp = record.timestamp;
  header_.max_timestamp = std::max(header_.max_timestamp, record.timestamp);
  Writer body;
  body.Int<int8_t>(0);
  body.ZigZag(record.timestamp - header_.base_timestamp);
  body.ZigZag(header_.records_count);
  WriteNullable(record.key, &body);
  WriteNullable(record.value, &body);
  body.ZigZag(static_cast<int64_t>(record.headers.size()));
  for (const auto& [key, value] : record.headers) {
    WriteNullable(key, &body);
    WriteNullable(value, &body);
  }
  records_.ZigZag(static_cast<int64_t>(body.size()));
  records_.Bytes(body.own());
  ++header_.records_count;
  ++header_.last_offset_delta;
}

std::string BatchBuilder::Build() {
  const auto compression = static_cast<Compression>(header_.codec());
  const std::string records =
      compression == Compression::kNone ? std::string(records_.own()) : Compress(compression, records_.own());
  QUORATE_INVARIANT(header_.records_count > 0 && header_.last_offset_delta == header_.records_count - 1,
                    "records=", header_.records_count, " last_delta=", header_.last_offset_delta);
  QUORATE_INVARIANT(records.size() <= INT32_MAX - kBatchHeaderBytes, "bytes=", records.size());
  header_.batch_length = static_cast<int32_t>(kBatchHeaderBytes - kBatchLengthEnd + records.size());
  header_.crc = CrcOf(header_, records);
  std::string batch(kBatchHeaderBytes, '\0');
  WriteBatchHeader(header_, batch.data());
  return batch + records;
}

std::string EmptyBatch(int64_t offset, int32_t leader_epoch) {
  BatchHeader header;
  header.base_offset = offset;
  header.partition_leader_epoch = leader_epoch;
  header.last_offset_delta = 0;
  header.batch_length = static_cast<int32_t>(kBatchHeaderBytes - kBatchLengthEnd);
  header.crc = CrcOf(header, {});
  std::string batch(kBatchHeaderBytes, '\0');
  WriteBatchHeader(header, batch.data());
  return batch;
}

std::string EndTransactionMarker(bool commit, int64_t producer_id, int16_t producer_epoch, int32_t coordinator_epoch,
                                 int64_t timestamp) {
  Writer key;
  key.Int<int16_t>(0);  // the version
  key.Int<int16_t>(commit ? 1 : 0);
  Writer value;
  value.Int<int16_t>(0);
  value.Int(coordinator_epoch);
  BatchBuilder builder(
      {.producer_id = producer_id, .producer_epoch = producer_epoch, .transactional = true, .control = true});
  builder.Add({.timestamp = timestamp, .key = key.own(), .value = value.own()});
  return builder.Build();
}

}  // namespace quorate::wire
