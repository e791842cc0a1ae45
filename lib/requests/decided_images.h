// File: requests/decided_images.h
//
// The images that the active controller made when it decided, kept until their records are committed: its own node
// takes them as they are, and doesn't decode and apply the same records again. Only decisions that create topics and
// change partitions are kept, which are those that come by the million.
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
  // What the log makes of `base` up to `end`, if all of that was kept. Whatever begins below `end` is forgotten.
  std::optional<metadata::BuiltImage> Take(const MetadataImagePtr& base, MetadataProvenance end);
  // The log may have other records in their places.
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
