// File: broker/replicas_log.h
//
// Goes through a partition's log, batch by batch, reading no more than headers where the bytes lie in files: to learn
// what is known of producers, and to find an offset by its time.
//
// Thread-safe, except where it says otherwise.
#ifndef QUORATE_BROKER_REPLICAS_LOG_H_
#define QUORATE_BROKER_REPLICAS_LOG_H_

#include <functional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "journal/journal.h"
#include "partition/batch_info.h"
#include "wire/record_batch.h"

namespace quorate::broker {

// The batches in some pieces, one after the other. One thread at a time.
class PieceWalk {
 public:
  explicit PieceWalk(const std::vector<Piece>& pieces) : pieces_(pieces) {}

  // The next batch's header; false at the end, or when the rest is no whole batch.
  bool Next(wire::BatchHeader* header);
  // All of the batch that Next gave last.
  absl::Status ReadBatch(std::string* bytes) const;
  // Whether the batch that Next gave last is an LZ4 frame that Kafka's Java client refuses.
  [[nodiscard]] bool is_linked_lz4() const { return is_linked_lz4_; }
  // Cuts the pieces before the batch that Next gave last.
  static void CutBefore(const PieceWalk& at, std::vector<Piece>* pieces);

 private:
  const std::vector<Piece>& pieces_;
  size_t piece_ = 0;
  uint64_t next_ = 0;    // in that piece
  size_t in_piece_ = 0;  // of the last batch
  uint64_t position_ = 0;
  uint64_t size_ = 0;
  bool is_linked_lz4_ = false;
};

partition::BatchInfo ToInfo(const wire::BatchHeader& header);
// The same, with what a control batch's record says.
partition::BatchInfo ToInfo(const wire::BatchHeader& header, const PieceWalk& walk);

// Whole batches that begin below `limit`.
void CutAt(Offset limit, std::vector<Piece>* pieces);
// The same for a consumer. Logs of release 0.2.0 may hold LZ4 frames that Kafka's Java client refuses; those are
// compressed anew, so the result may be a little larger or smaller.
void CutForConsumer(Offset limit, std::vector<Piece>* pieces);

// Calls `visit` for each batch that ends above `from` and begins below `to`, until it returns false. Then `done`. A
// damaged range ends the walk with kCorruption, unless `on_skip` is set: that is called, and the walk goes on behind
// it.
using Visitor = absl::AnyInvocable<bool(const wire::BatchHeader& header, const PieceWalk& walk)>;
void WalkLog(journal::Journal* journal, journal::PartitionKey key, Offset from, Offset to, Visitor visit,
             absl::AnyInvocable<void(absl::Status) &&> done,
             std::function<void(journal::OffsetRange)> on_skip = nullptr);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_LOG_H_
