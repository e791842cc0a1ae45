#include "metadata/image_records.h"

#include <tuple>
#include <variant>

namespace quorate::metadata {

const Record* ImageRecords::Next() {
  // Nearly all records are partitions in a row, which share their lists.
  auto* const partition = record_.has_value() ? std::get_if<PartitionRecord>(&*record_) : nullptr;
  if (partition != nullptr && std::get<TopicsSection::Cursor>(cursors_).NextPartition(state_, *partition)) {
    return &*record_;
  }
  record_.reset();
  size_t section = 0;
  const auto take = [&](auto& cursor) {
    if (section++ != section_ || record_.has_value()) return;
    record_ = cursor.Next(state_);
    if (!record_.has_value()) ++section_;
  };
  std::apply([&take](auto&... cursor) { (take(cursor), ...); }, cursors_);
  return record_.has_value() ? &*record_ : nullptr;
}

void ForEachRecord(const MetadataImage& image, absl::FunctionRef<bool(const Record&)> visit) {
  ImageRecords records(image);
  for (const Record* record = records.Next(); record != nullptr; record = records.Next()) {
    if (!visit(*record)) return;
  }
}

}  // namespace quorate::metadata
