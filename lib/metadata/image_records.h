// File: metadata/image_records.h
//
// An image as the records that make it: what a snapshot consists of. The order is canonical (features,
// metadata.version first; brokers by id; topics by name, each with its partitions; configs; producer ids), so that
// equal images give equal records, byte for byte, and loading what was written gives the image back (invariant I-18).
//
// The records come one at a time, and between two of them nothing is held but a place in the image: a snapshot of two
// million partitions is written with the memory of one.
//
// One thread at a time.
#ifndef QUORATE_METADATA_IMAGE_RECORDS_H_
#define QUORATE_METADATA_IMAGE_RECORDS_H_

#include <cstddef>
#include <optional>

#include "absl/functional/function_ref.h"
#include "metadata/image_state.h"
#include "metadata/records.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

class ImageRecords {
 public:
  // `image` outlives it.
  explicit ImageRecords(const MetadataImage& image) : state_(image.state()) {}
  // Valid until the next call; null: that was all. Costs O(log n).
  const Record* Next();

 private:
  const ImageState& state_;
  ImageSections::Cursors cursors_;
  size_t section_ = 0;  // whose records come next
  std::optional<Record> record_;
};

// visit(record) -> false to stop.
void ForEachRecord(const MetadataImage& image, absl::FunctionRef<bool(const Record&)> visit);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_IMAGE_RECORDS_H_
