// File: broker/replicas/aborted_transactions.h
//
// Lists the aborted transactions in a read_committed Fetch response (K-F5). Also rebuilds abort markers that a log has
// lost.
//
// A marker is the control batch that commits or aborts a transaction. A slice is a buffer with record batches. In a
// repair, the leader sends its own batches to replace a damaged range of another replica's log.
//
// A function that takes a Replica must run on that partition's strand (its serial executor). The other functions may
// run on any thread, but their calls must not overlap.
#ifndef QUORATE_BROKER_REPLICAS_ABORTED_TRANSACTIONS_H_
#define QUORATE_BROKER_REPLICAS_ABORTED_TRANSACTIONS_H_

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "broker/journal/journal.h"
#include "cluster/partition/replica.h"
#include "wire/messages/fetch.h"

namespace quorate::broker {

class MarkerSearch;

class AbortedInResponse {
 public:
  explicit AbortedInResponse(const std::vector<BufferSlice>& slices);

  // Adds the aborted transactions that the replica keeps in memory. `from` is the offset at which the read began.
  void AddKnown(const partition::Replica& replica, Offset from);
  // A replica keeps only a limited number of aborted transactions in memory. This function adds the aborted
  // transactions that the replica has dropped. It searches for their markers, first in the response and then in the
  // log's later batches. `done` runs once, possibly before the call returns. `done` must keep this object alive.
  // `search` is null if the replica has dropped none at or after the response's start.
  void AddForgotten(MarkerSearch* search, const partition::Replica& replica, journal::Journal::Done done);
  // Returns the aborted transactions that have a batch in the response.
  //
  // A consumer that meets an aborted transaction skips the producer's batches until it sees an abort marker. If the log
  // has lost that marker, the consumer would skip the producer's next transaction too. In that case, Finish truncates
  // `slices` before the next transaction. The consumer then gets the next transaction in a separate response.
  std::vector<wire::FetchResponse::AbortedTransaction> Finish(std::vector<BufferSlice>* slices) const;

 private:
  std::vector<partition::BatchInfo> batches_;  // the response's transactional batches
  uint64_t bytes_ = 0;
  Offset end_ = kNoOffset;
  bool is_readable_ = true;
  std::map<std::pair<Offset, int64_t>, Offset> aborted_;  // (last offset, producer id) → first offset
};

[[nodiscard]] int32_t LeaderEpochAt(const partition::Replica& replica, Offset offset);

struct RebuiltMarker {
  int64_t producer_id = -1;
  int16_t producer_epoch = 0;
  bool commits = false;

  [[nodiscard]] BufferSlice BuildAt(Offset offset, const partition::Replica& replica) const;
};

// Returns the abort markers that the replica has seen in `range`, and still remembers.
std::map<Offset, RebuiltMarker> RememberedAborts(const partition::Replica& replica, partition::OffsetRange range);
// Adjusts a repair, so that the repaired log never holds aborted records without their abort marker. `range` is the
// damaged part of this replica's log, and `batches` are the leader's replacement. Replicas compact their logs
// independently, so either the leader or this replica may have removed a marker.
//
// The function handles two cases:
// - An aborted transaction ends inside `range`, and the leader has removed the abort marker. The function rebuilds the
//   marker and adds it to `batches`.
// - The topic is compacted, and an aborted transaction ends after `range`. This replica may have removed the abort
//   marker. The repair would then restore the records but not the marker, which lies outside `range`. So the function
//   drops the transaction's records from `batches`.
void FitRepairToAborted(const partition::Replica& replica, partition::OffsetRange range,
                        std::vector<BufferSlice>* batches);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_ABORTED_TRANSACTIONS_H_
