#include "broker/journal/decompression_turn.h"

#include <cstddef>
#include <utility>

#include "broker/batches/compression.h"
#include "broker/batches/records.h"
#include "wire/errors.h"

namespace quorate::journal {
namespace {

constexpr int32_t kRatioWithoutTurn = 5;

Mutex& DecompressionTurn() {
  static auto* const turn = new Mutex;  // never destroyed, since I/O threads may run during the exit
  return *turn;
}

bool HasCodec(const wire::Batch& batch) {
  return static_cast<wire::Compression>(batch.header.codec()) != wire::Compression::kNone;
}

}  // namespace

wire::BatchError CheckBatchInTurn(const wire::Batch& batch, const wire::BatchRules& rules, int64_t now_ms,
                                  wire::AcceptedBatch* accepted) {
  if (!HasCodec(batch) || rules.decompression_ratio_max <= kRatioWithoutTurn)
    return wire::CheckBatch(batch, rules, now_ms, accepted);
  wire::BatchRules modest = rules;
  modest.decompression_ratio_max = kRatioWithoutTurn;
  wire::BatchError error = wire::CheckBatch(batch, modest, now_ms, accepted);
  if (error.code != wire::kMessageTooLarge) return error;
  const MutexLock turn(DecompressionTurn());
  return wire::CheckBatch(batch, rules, now_ms, accepted);
}

absl::StatusOr<absl::string_view> PlainRecords::Decompress(const wire::Batch& batch) {
  if (!HasCodec(batch)) return batch.records();
  const size_t max = wire::DecompressedBytesMax(batch.records().size(), INT32_MAX, kRatioWithoutTurn);
  absl::StatusOr<std::string> plain =
      wire::Decompress(static_cast<wire::Compression>(batch.header.codec()), batch.records(), max);
  if (absl::IsResourceExhausted(plain.status())) {
    turn_.emplace(DecompressionTurn());
    return wire::DecompressRecords(batch, &memory_);
  }
  if (!plain.ok()) return plain.status();
  memory_ = *std::move(plain);
  return absl::string_view(memory_);
}

}  // namespace quorate::journal
