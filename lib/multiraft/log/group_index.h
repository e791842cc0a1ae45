// File: multiraft/log/group_index.h
//
// What the shared log holds of one group, and where. Writing an entry and replaying it both go through Apply.
//
// The log's oldest blocks are freed once their live entries have been copied to its end. A replay therefore starts in
// the middle of a group's story, and meets old batches after newer ones. It still ends right: an entry is copied only
// while it is live, so whatever ends its life comes later in the log than the copy.
//
// Not thread-safe.
#ifndef QUORATE_MULTIRAFT_LOG_GROUP_INDEX_H_
#define QUORATE_MULTIRAFT_LOG_GROUP_INDEX_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/container/btree_map.h"
#include "multiraft/log/log_entries.h"

namespace quorate::multiraft {

// Where an entry's body lies.
struct Place {
  Offset block = kNoOffset;
  uint32_t position = 0;  // in the block's entries
  uint32_t bytes = 0;
  friend bool operator==(const Place&, const Place&) = default;
};

struct IndexedBatch {
  Offset end = {};
  Epoch epoch = {};
  uint32_t crc = 0;
  Place place = {};
  // A batch has a longer body than the entry for a lost one.
  [[nodiscard]] bool is_lost() const { return place.bytes < Batch::kHeaderBytes; }
};

class GroupIndex {
 public:
  using Batches = absl::btree_map<Offset, IndexedBatch>;  // by base offset
  // The body of the newest entry of a type.
  struct Latest {
    std::string body;
    Offset block = kNoOffset;  // kNoOffset: there is none
  };

  // Returns false if the entry is malformed.
  bool Apply(const Entry& entry, const Place& place);
  // Whether the batch that a kLostBatch entry names is here intact, from an earlier copy.
  [[nodiscard]] bool HasIntact(absl::string_view lost_batch) const;

  [[nodiscard]] const Latest& definition() const { return definition_; }
  [[nodiscard]] const Latest& vote() const { return vote_; }
  [[nodiscard]] const Bounds& bounds() const { return bounds_; }
  [[nodiscard]] Offset bounds_block() const { return bounds_block_; }
  [[nodiscard]] const Batches& batches() const { return batches_; }
  [[nodiscard]] LogPosition end() const;
  // The position at a batch boundary of the log; nullopt for any other offset.
  [[nodiscard]] std::optional<LogPosition> BoundaryAt(Offset offset) const;
  // The size of the live entries.
  [[nodiscard]] uint64_t bytes() const;
  // What a digest repeats of them.
  [[nodiscard]] uint64_t digest_bytes() const;

 private:
  void Put(const BatchFacts& facts, const Place& place);
  // Removes [from, to). A lost range that reaches beyond `to` keeps that part.
  void Remove(Offset from, Offset to);

  Latest definition_;
  Latest vote_;
  Bounds bounds_;
  Offset bounds_block_ = kNoOffset;
  Batches batches_;
  uint64_t batch_bytes_ = 0;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LOG_GROUP_INDEX_H_
