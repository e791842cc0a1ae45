// File: multiraft/log/block_map.h
//
// Finds a durable block of the shared log in its segment file, so that a group reads its own batches and nothing else.
//
// Not thread-safe. A BatchSource may go to any thread.
#ifndef QUORATE_MULTIRAFT_LOG_BLOCK_MAP_H_
#define QUORATE_MULTIRAFT_LOG_BLOCK_MAP_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "multiraft/log/group_index.h"
#include "storage/segment.h"

namespace quorate::multiraft {

// A batch that can be read without a lock, whatever happens to the log meanwhile.
struct BatchSource {
  Offset base = {};
  IndexedBatch indexed = {};
  std::shared_ptr<const storage::SegmentFile> segment =
      {};  // null if the batch is lost, or its block isn't on disk yet
  uint64_t position = 0;
  Bytes unwritten = {};

  [[nodiscard]] std::string Where() const;
};

// Reads and verifies the batches. A damaged or lost one is kCorruption, and a shortage of descriptors isn't. Blocks.
std::vector<absl::StatusOr<Batch>> ReadBatches(absl::Span<const BatchSource> sources);

class BlockMap {
 public:
  using Segments = std::vector<std::unique_ptr<storage::Segment>>;

  // Appends the next blocks, which have these sizes as batches and end at the end of `segments`.
  void Add(absl::Span<const uint32_t> sizes, const Segments& segments);
  // `start` is the base of a segment.
  void Trim(Offset start);
  // Sets `segment` and `position`.
  void Locate(BatchSource* source) const;

  [[nodiscard]] Offset end() const { return end_; }
  [[nodiscard]] uint64_t bytes() const { return bytes_; }
  // The end of the oldest segments that fit into `bytes`: at least one, and at most half of them. kNoOffset if there is
  // only one segment.
  [[nodiscard]] Offset EndOfOldest(uint64_t bytes) const;

 private:
  struct Part {
    Offset base;
    std::shared_ptr<const storage::SegmentFile> segment;
    std::vector<uint32_t> positions = {};  // of its blocks' frames
    uint64_t bytes = storage::SegmentHeader::kBytes;
  };

  std::deque<Part> parts_;
  Offset end_;
  uint64_t bytes_ = 0;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LOG_BLOCK_MAP_H_
