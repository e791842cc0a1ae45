// File: cluster/requests/decided_images.h
//
// A decision is a group of records that the active controller proposes together. For each decision, the controller
// builds the resulting metadata image. This class keeps the images until their records are committed. The controller's
// node can then reuse an image, instead of building it a second time from the committed records.
// The class keeps a decision only if all its records create topics, or create or change partitions. Only decisions of
// this kind can have millions of records.
//
// The class holds at most one image per uncommitted proposal. Use it only on the quorum engine's serial executor.
#ifndef QUORATE_CLUSTER_REQUESTS_DECIDED_IMAGES_H_
#define QUORATE_CLUSTER_REQUESTS_DECIDED_IMAGES_H_

#include <algorithm>
#include <deque>
#include <iterator>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/types/span.h"
#include "metadata/image_builder.h"
#include "metadata/records.h"
#include "metadata/topics_section.h"
#include "quorate/metadata.h"

namespace quorate::requests {

class DecidedImages {
 public:
  // Call it after proposing `records`. `image` is the result of applying them.
  void Add(absl::Span<const metadata::Record> records, MetadataImagePtr image) {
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

  // `base` is the caller's current image, and `end` is the end of the committed records. Returns the kept image that
  // ends at `end`, together with its changes since `base`. Returns nullopt if a decision between `base` and `end`
  // wasn't kept. The call always drops the decisions that begin below `end`.
  std::optional<metadata::BuiltImage> Take(const MetadataImagePtr& base, MetadataProvenance end) {
    metadata::BuiltImage built{base, {}};
    MetadataDelta& delta = built.delta;
    delta.base = base;
    for (; !decisions_.empty() && decisions_.front().begin < end.end; decisions_.pop_front()) {
      Decision& next = decisions_.front();
      if (next.begin != built.image->provenance().end) continue;  // an earlier decision wasn't kept
      built.image = std::move(next.image);
      std::move(next.topics_created.begin(), next.topics_created.end(), std::back_inserter(delta.topics_created));
      delta.partitions.insert(delta.partitions.end(), next.partitions.begin(), next.partitions.end());
    }
    // Check that the image ends at the same offset and epoch as the committed log. If so, Raft's log matching property
    // guarantees that the image was built from exactly the committed records.
    const MetadataProvenance reached = built.image->provenance();
    if (reached.end != end.end || reached.epoch != end.epoch) return std::nullopt;
    metadata::SortUnique(delta.partitions);
    return built;
  }

  // Call when the proposed records may have been overwritten in the log, for example by a new leader.
  void Clear() { decisions_.clear(); }

 private:
  struct Decision {
    Offset begin;
    MetadataImagePtr image;
    std::vector<MetadataDelta::Topic> topics_created;
    std::vector<PartitionId> partitions;
  };
  std::deque<Decision> decisions_;
};

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_DECIDED_IMAGES_H_
