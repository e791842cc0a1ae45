// File: metadata/image_snapshot.h
//
// An image on its way into a snapshot and out of one (KIP-630). Capturing is keeping the pointer, since an image never
// changes; writing streams its records from wherever the quorum likes, while the next images are made. Loading builds
// an image from nothing, beside the one in use, so that only putting it in its place needs the strand.
//
// One record of the metadata is one record of the snapshot. Only the kinds that a writer of this version writes are
// taken back: a snapshot has states, not changes, and one that hides a change of something has another writer
// than ours (fault F-P12).
//
// One thread at a time, any thread.
#ifndef QUORATE_METADATA_IMAGE_SNAPSHOT_H_
#define QUORATE_METADATA_IMAGE_SNAPSHOT_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "metadata/image_state.h"
#include "metadata/records.h"
#include "quorate/metadata.h"
#include "quorate/state_machine.h"

namespace quorate::metadata {

// ---- Image records --------------------------------------------------------------------------------------------------
//
// An image as the records that make it: what a snapshot consists of. The order is canonical (features,
// metadata.version first; brokers by id; topics by name, each with its partitions; configs; producer ids), so that
// equal images give equal records, byte for byte, and loading what was written gives the image back (invariant I-18).
//
// The records come one at a time, and between two of them nothing is held but a place in the image: a snapshot of two
// million partitions is written with the memory of one.
//
// One thread at a time.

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

// ---- Image snapshot -------------------------------------------------------------------------------------------------

class ImageSnapshotSource final : public SnapshotSource {
 public:
  explicit ImageSnapshotSource(MetadataImagePtr image) : image_(std::move(image)), records_(*image_) {}
  absl::StatusOr<std::optional<std::string>> Next() override;

 private:
  const MetadataImagePtr image_;
  ImageRecords records_;
};

// The image that `records` make, as of `position`. kCorruption, with the record's number, when they can't; an error of
// `records` as it is.
absl::StatusOr<MetadataImagePtr> LoadImage(SnapshotRecords& records, LogPosition position);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_IMAGE_SNAPSHOT_H_
