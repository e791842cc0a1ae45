// File: broker/client/read_epochs.h
//
// Remembers the leader epochs of the positions that a consumer has given to the application. The application passes
// plain offsets to Commit, Seek and Read. After an unclean election, only the epoch tells whether such an offset lies
// in the part of the log that was replaced (KIP-320).
//
// A position's epoch is that of the batch before it. In a gap that compaction has left, it is that of the next batch.
//
// Thread-safe.
#ifndef QUORATE_BROKER_CLIENT_READ_EPOCHS_H_
#define QUORATE_BROKER_CLIENT_READ_EPOCHS_H_

#include <map>
#include <vector>

#include "absl/types/span.h"
#include "base/mutex.h"
#include "quorate/consumer.h"
#include "quorate/metadata.h"

namespace quorate::client {

inline constexpr Epoch kNoLeaderEpoch{-1};

struct EpochPosition {
  TopicPartition partition;
  Offset offset;
  Epoch epoch = kNoLeaderEpoch;
};
using EpochPositions = std::vector<EpochPosition>;

// The positions above `begin` and up to `end` have this epoch. If the two are equal, the span is that one position.
struct EpochSpan {
  Offset begin;
  Offset end;
  Epoch epoch;
};

// Returns the position's epoch in the last span that has it, or kNoLeaderEpoch.
Epoch EpochIn(absl::Span<const EpochSpan> spans, Offset position);

class ReadEpochs {
 public:
  // Notes the positions of `spans` up to `end`. They replace what was known about the same offsets.
  void Note(const TopicPartition& partition, TopicId topic, absl::Span<const EpochSpan> spans, Offset end);
  void Note(const TopicPartition& partition, TopicId topic, Offset offset, Epoch epoch) {
    Note(partition, topic, {EpochSpan{offset, offset, epoch}}, offset);
  }
  // Returns kNoLeaderEpoch if the offset isn't known, or belongs to a deleted topic.
  [[nodiscard]] Epoch Find(const MetadataImage& image, const TopicPartition& partition, Offset offset) const;

  // The leader's log has no epoch above `common` and up to `lost`. Returns the first offset that was read in one of
  // those epochs, or INT64_MAX. It may lie below the end of `common` in the leader's log, if a replica leads again that
  // an earlier unclean election had passed over.
  [[nodiscard]] Offset FirstLost(const TopicPartition& partition, Epoch common, Epoch lost) const;
  // The reader has gone back, so FirstLost ignores the epochs up to `lost` from now on. That ends the loop in a log
  // whose list of epochs contradicts its batches.
  void OnRewound(const TopicPartition& partition, Epoch lost);

 private:
  struct Known {
    TopicId topic;
    std::vector<EpochSpan> spans;  // in the order in which they were noted
    Epoch rewound = kNoLeaderEpoch;
  };

  mutable Mutex mutex_;
  std::map<TopicPartition, Known> known_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::client

#endif  // QUORATE_BROKER_CLIENT_READ_EPOCHS_H_
