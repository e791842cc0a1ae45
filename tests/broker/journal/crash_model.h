// An in-memory reference model of lib/broker/journal. Each change that a test submits to the journal creates a new
// version of the model. After a crash, the data directory must contain every acknowledged change. It must therefore
// match the last acknowledged version or a later version.
#ifndef QUORATE_TESTS_BROKER_JOURNAL_CRASH_MODEL_H_
#define QUORATE_TESTS_BROKER_JOURNAL_CRASH_MODEL_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "broker/journal/journal.h"

namespace quorate::journal {

struct ModelBatch {
  int64_t base = 0;
  int64_t next = 0;  // the offset after the batch
  int32_t epoch = 0;
  std::string bytes;
  friend bool operator==(const ModelBatch&, const ModelBatch&) = default;
};

struct ModelPartition {
  int64_t start = 0;
  int64_t end = 0;
  std::vector<ModelBatch> batches;
  std::vector<EpochStart> epochs;
  std::map<int64_t, std::string> snapshots;
  bool newest_snapshot_kept = true;  // false if the newest producer snapshot may be lost to truncation or corruption

  void Append(const ModelBatch& batch);
  void StartEpoch(int32_t epoch, int64_t offset);
  void AdvanceLogStart(int64_t offset);
  int64_t Truncate(int64_t offset);  // returns the new end offset
  void Reset(int64_t offset);
  [[nodiscard]] std::string Bytes() const;  // all batches from the log start offset on
};

using ModelState = std::map<PartitionKey, ModelPartition>;

// Compares a recovered partition's state (`found`) and batches (`bytes`) with `model`. Returns a description of the
// differences, or "" if there are none. Any high watermark between the log's start and end is accepted.
std::string Difference(const ModelPartition& model, const PartitionState& found, const std::string& bytes);

}  // namespace quorate::journal

#endif  // QUORATE_TESTS_BROKER_JOURNAL_CRASH_MODEL_H_
