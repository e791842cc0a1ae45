// File: broker/journal/decompression_turn.h
//
// A small batch can expand to hundreds of megabytes, and every thread may get one. So the batches that expand far
// beyond their size take turns. The turn belongs to the process, as the memory does.
//
// Any thread may use these, and may wait meanwhile. The holder of a turn must not wait for a disk, or take another.
#ifndef QUORATE_BROKER_JOURNAL_DECOMPRESSION_TURN_H_
#define QUORATE_BROKER_JOURNAL_DECOMPRESSION_TURN_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "broker/batches/batch_check.h"
#include "broker/batches/record_batch.h"

namespace quorate::journal {

// Works like wire::CheckBatch.
wire::BatchError CheckBatchInTurn(const wire::Batch& batch, const wire::BatchRules& rules, int64_t now_ms,
                                  wire::AcceptedBatch* accepted);

// Holds the records of one stored batch, and the turn if they need it.
class PlainRecords {
 public:
  // Works like wire::DecompressRecords.
  absl::StatusOr<absl::string_view> Decompress(const wire::Batch& batch);

 private:
  std::optional<MutexLock> turn_;  // outlives the memory
  std::string memory_;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_DECOMPRESSION_TURN_H_
