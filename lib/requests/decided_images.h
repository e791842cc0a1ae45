// File: requests/decided_images.h
//
// Keeps the images that the active controller built for its decisions until their records are committed. Its own node
// reuses them instead of decoding and applying the same records again. Only decisions that create topics or change
// partitions are kept, because only those come by the million.
//
// Bounded by the proposals that aren't committed yet. Belongs to the strand.
#ifndef QUORATE_REQUESTS_DECIDED_IMAGES_H_
#define QUORATE_REQUESTS_DECIDED_IMAGES_H_

#include <deque>
#include <optional>
#include <vector>

#include "absl/types/span.h"
#include "metadata/image_builder.h"
#include "metadata/records.h"
#include "quorate/metadata.h"

namespace quorate::requests {

class DecidedImages {
 public:
  // `records` went into the log, and `image` ends with them.
  void Add(absl::Span<const metadata::Record> records, MetadataImagePtr image);
  // Returns the result of applying the log to `base` up to `end`, if all of those decisions were kept. Drops the
  // decisions that begin below `end`.
  std::optional<metadata::BuiltImage> Take(const MetadataImagePtr& base, MetadataProvenance end);
  // Call when the log may have replaced the decisions' records with others.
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

#endif  // QUORATE_REQUESTS_DECIDED_IMAGES_H_
