#include "journal/compaction/compaction_survey.h"

#include <algorithm>
#include <optional>

#include "wire/batch_records.h"

namespace quorate::journal {

void CompactionSurvey::Add(const wire::Batch& batch) {
  const wire::BatchHeader& header = batch.header;
  if (header.producer_id < 0) return;
  Producer& producer = producers_[header.producer_id];
  producer.newest_ms = std::max(producer.newest_ms, header.max_timestamp);
  if (!header.is_control()) {
    producer.last_data = header.base_offset;
    if (header.is_transactional() && producer.open_since < 0) producer.open_since = header.base_offset;
    return;
  }
  producer.last_marker = header.base_offset;
  const std::optional<bool> commits = wire::CommitsTransaction(batch);
  if (!commits.has_value()) return;
  producer.endings[header.base_offset] = *commits;
  producer.open_since = -1;
}

CompactionSurvey::Ending CompactionSurvey::EndingOf(const wire::BatchHeader& batch) const {
  if (!batch.is_transactional()) return Ending::kCommitted;
  const auto found = producers_.find(batch.producer_id);
  if (found == producers_.end()) return Ending::kUnknown;
  const auto ending = found->second.endings.lower_bound(batch.base_offset);
  if (ending == found->second.endings.end()) return Ending::kUnknown;
  return ending->second ? Ending::kCommitted : Ending::kAborted;
}

Offset CompactionSurvey::FirstUnknown(Offset end) const {
  for (const auto& [id, producer] : producers_) {
    if (producer.open_since >= 0) end = std::min(end, Offset(producer.open_since));
  }
  return end;
}

bool CompactionSurvey::IsLastOfProducer(const wire::BatchHeader& batch, int64_t since_ms) const {
  const auto found = producers_.find(batch.producer_id);
  if (found == producers_.end() || found->second.newest_ms < since_ms) return false;
  const Producer& producer = found->second;
  return batch.base_offset == (producer.last_data >= 0 ? producer.last_data : producer.last_marker);
}

}  // namespace quorate::journal
