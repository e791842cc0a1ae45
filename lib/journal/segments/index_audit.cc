#include "journal/segments/index_audit.h"

#include <algorithm>
#include <utility>

#include "journal/segments/offset_index.h"

namespace quorate::journal {

IndexAudit::IndexAudit(Offset base, uint32_t interval_bytes, std::string index, std::string time_index)
    : base_(base),
      interval_bytes_(std::max(interval_bytes, kIndexIntervalMin)),
      index_{std::move(index)},
      time_index_{std::move(time_index)} {}

void IndexAudit::Index::Confirm(const std::string& entry) {
  while (stored.compare(confirmed, entry.size(), entry) == 0) confirmed += entry.size();
}

void IndexAudit::Add(uint64_t position, const wire::BatchHeader& header) {
  const auto relative = static_cast<int32_t>(header.last_offset() - base_.value());
  std::string entry;
  AppendIndexEntry(IndexEntry{relative, static_cast<int32_t>(position)}, &entry);
  index_.Confirm(entry);
  if (position - indexed_position_ > interval_bytes_) {
    indexed_position_ = position;
    index_.rebuilt += entry;
    time_index_.rebuilt += std::exchange(pending_time_entry_, {});
  }
  if (header.max_timestamp <= max_timestamp_) return;
  max_timestamp_ = header.max_timestamp;
  pending_time_entry_.clear();
  AppendTimeIndexEntry(max_timestamp_, relative, &pending_time_entry_);
  time_index_.Confirm(pending_time_entry_);
}

bool IndexAudit::NeedsRebuild() const {
  return index_.confirmed < index_.stored.size() || time_index_.confirmed < time_index_.stored.size() ||
         index_.rebuilt.size() > 2 * index_.stored.size() ||
         (time_index_.stored.empty() && !time_index_.rebuilt.empty());
}

}  // namespace quorate::journal
