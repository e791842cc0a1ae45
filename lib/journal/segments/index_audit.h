// File: journal/segments/index_audit.h
//
// Compares a segment's offset index and time index with its batches, and builds both anew on the way.
//
// One thread at a time.
#ifndef QUORATE_JOURNAL_SEGMENTS_INDEX_AUDIT_H_
#define QUORATE_JOURNAL_SEGMENTS_INDEX_AUDIT_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "quorate/types.h"
#include "wire/record_batch.h"

namespace quorate::journal {

class IndexAudit {
 public:
  // `index` and `time_index` are the files' contents, empty for a missing file.
  IndexAudit(Offset base, uint32_t interval_bytes, std::string index, std::string time_index);

  // Takes each batch of the segment, in order.
  void Add(uint64_t position, const wire::BatchHeader& header);
  // Call after the last batch. True if an entry names no batch, or most entries are missing.
  [[nodiscard]] bool NeedsRebuild() const;
  [[nodiscard]] const std::string& index() const { return index_.rebuilt; }
  [[nodiscard]] const std::string& time_index() const { return time_index_.rebuilt; }

 private:
  struct Index {
    std::string stored;
    size_t confirmed = 0;  // bytes of `stored`
    std::string rebuilt = {};
    void Confirm(const std::string& entry);
  };

  const Offset base_;
  const uint64_t interval_bytes_;
  Index index_;
  Index time_index_;
  uint64_t indexed_position_ = 0;
  int64_t max_timestamp_ = -1;
  std::string pending_time_entry_;  // for max_timestamp_, until the next entry of the offset index
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_SEGMENTS_INDEX_AUDIT_H_
