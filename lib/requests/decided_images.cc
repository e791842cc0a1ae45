#include "requests/decided_images.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "metadata/topics_section.h"

namespace quorate::requests {

void DecidedImages::Add(absl::Span<const metadata::Record> records, MetadataImagePtr image) {
  Decision decision;
  decision.begin = image->provenance().end - static_cast<int64_t>(records.size());
  decision.image = std::move(image);
  decision.partitions.reserve(records.size());
  for (const metadata::Record& record : records) {
    if (const auto* change = std::get_if<metadata::PartitionChangeRecord>(&record)) {
      decision.partitions.push_back(change->id);
    } else if (const auto* partition = std::get_if<metadata::PartitionRecord>(&record)) {
      decision.partitions.push_back(partition->id);
    } else if (const auto* topic = std::get_if<metadata::TopicRecord>(&record)) {
      decision.topics_created.push_back({topic->id, topic->name});
    } else {
      return;
    }
  }
  decisions_.push_back(std::move(decision));
}

std::optional<metadata::BuiltImage> DecidedImages::Take(const MetadataImagePtr& base, MetadataProvenance end) {
  metadata::BuiltImage built{base, {}};
  MetadataDelta& delta = built.delta;
  delta.base = base;
  for (; !decisions_.empty() && decisions_.front().begin < end.end; decisions_.pop_front()) {
    Decision& next = decisions_.front();
    if (next.begin != built.image->provenance().end) continue;  // it lies after a gap, as do all later ones
    built.image = std::move(next.image);
    std::move(next.topics_created.begin(), next.topics_created.end(), std::back_inserter(delta.topics_created));
    delta.partitions.insert(delta.partitions.end(), next.partitions.begin(), next.partitions.end());
  }
  // Two logs that have a record of the same epoch at one offset are the same up to there.
  const MetadataProvenance reached = built.image->provenance();
  if (reached.end != end.end || reached.epoch != end.epoch) return std::nullopt;
  metadata::SortUnique(delta.partitions);
  return built;
}

}  // namespace quorate::requests
