// Fuzzes the validation of a record batch. The input is the `records` field of one partition in a Produce request.
#include <string>

#include "broker/batches/batch_check.h"
#include "broker/batches/record_batch.h"
#include "fuzz/fuzz.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace quorate;
  std::string bytes(fuzz::AsText(data, size));
  wire::Batch batch;
  if (!wire::TakeProducedBatch(bytes, 9, &batch).ok()) return 0;
  // Correct the CRC. Otherwise almost every input would fail the CRC check and never reach the later checks.
  wire::BatchHeader header = batch.header;
  header.crc = wire::CrcOf(header, batch.records());
  wire::WriteBatchHeader(header, bytes.data());
  wire::TakeProducedBatch(bytes, 9, &batch);
  wire::AcceptedBatch accepted;
  wire::BatchRules rules;
  rules.compression = wire::Compression::kZstd;
  const wire::BatchError error = wire::CheckBatch(batch, rules, header.max_timestamp, &accepted);
  if (!error.ok()) {
    fuzz::Promise(!error.message.empty(), "the batch was rejected without an error message");
    return 0;
  }
  std::string stored(wire::kBatchHeaderBytes, '\0');
  wire::WriteBatchHeader(accepted.header, stored.data());
  stored.append(accepted.records.data(), accepted.records.size());
  absl::string_view rest = stored;
  fuzz::Promise(wire::HasRightCrc(stored) && wire::TakeBatch(&rest).has_value() && rest.empty(),
                "the bytes to store aren't exactly one batch with a correct CRC");
  return 0;
}
