// What a journal must hold, in memory: the naive twin of lib/journal. Each frame that is on its way makes a new
// version; after a crash the directory must be one of the versions from the last answered one on.
#ifndef QUORATE_TESTS_JOURNAL_CRASH_MODEL_H_
#define QUORATE_TESTS_JOURNAL_CRASH_MODEL_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "journal/journal.h"

namespace quorate::journal {

struct ModelBatch {
  int64_t base = 0;
  int64_t next = 0;  // the offset behind it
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
  bool newest_snapshot_kept = true;  // a truncation may go back to where only some are kept

  void Append(const ModelBatch& batch);
  void StartEpoch(int32_t epoch, int64_t offset);
  void AdvanceLogStart(int64_t offset);
  int64_t Truncate(int64_t offset);  // the end that results
  void Reset(int64_t offset);
  [[nodiscard]] std::string Bytes() const;  // of all batches from the start on
};

using ModelState = std::map<PartitionKey, ModelPartition>;

// Empty if `found` is what the model says, but for the high watermark.
std::string Difference(const ModelPartition& model, const PartitionState& found, const std::string& bytes);

}  // namespace quorate::journal

#endif  // QUORATE_TESTS_JOURNAL_CRASH_MODEL_H_
