// File: journal/compaction/compaction_survey.h
//
// The facts that compaction needs before it drops anything: how each transaction ended, and which batch is each
// producer's last. Both are read from the batch headers and the markers.
//
// Not thread-safe.
#ifndef QUORATE_JOURNAL_COMPACTION_COMPACTION_SURVEY_H_
#define QUORATE_JOURNAL_COMPACTION_COMPACTION_SURVEY_H_

#include <cstdint>
#include <map>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "quorate/types.h"
#include "wire/record_batch.h"

namespace quorate::journal {

class CompactionSurvey {
 public:
  enum class Ending { kCommitted, kAborted, kUnknown };

  // Takes each batch of the compacted range, in order.
  void Add(const wire::Batch& batch);

  // The outcome of this batch's transaction. Batches outside of transactions count as committed.
  [[nodiscard]] Ending EndingOf(const wire::BatchHeader& batch) const;
  // The first offset of a transaction that has no marker here; `end` if there is none.
  [[nodiscard]] Offset FirstUnknown(Offset end) const;
  // Whether this batch holds the state of a producer that wrote since `since_ms` (K-L44): it is the producer's last
  // data batch, or its last marker if there is no data.
  [[nodiscard]] bool IsLastOfProducer(const wire::BatchHeader& batch, int64_t since_ms) const;

 private:
  struct Producer {
    int64_t last_data = -1;  // base offset of the batch
    int64_t last_marker = -1;
    int64_t newest_ms = -1;
    int64_t open_since = -1;               // the first offset of its transaction that hasn't ended
    std::map<int64_t, bool> endings = {};  // offset of a marker → whether it commits
  };
  absl::flat_hash_map<int64_t, Producer> producers_;
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_COMPACTION_COMPACTION_SURVEY_H_
