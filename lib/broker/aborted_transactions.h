// File: broker/aborted_transactions.h
//
// Lists the aborted transactions in a read_committed Fetch response (K-F5). Also rebuilds abort markers that a log has
// lost.
//
// A function that takes a Replica must run on that partition's strand (its serial executor). The other functions may
// run on any thread, one at a time.
#ifndef QUORATE_BROKER_ABORTED_TRANSACTIONS_H_
#define QUORATE_BROKER_ABORTED_TRANSACTIONS_H_

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "journal/journal.h"
#include "partition/replica.h"
#include "wire/messages/fetch.h"

namespace quorate::broker {

class AbortedInResponse {
 public:
  explicit AbortedInResponse(const std::vector<BufferSlice>& slices);

  // Adds the aborted transactions that the replica remembers. `from` is the offset that the slices were read from.
  void AddKnown(const partition::Replica& replica, Offset from);
  // Adds the aborted transactions that the replica no longer remembers. The function searches for their markers in the
  // response, and in the log after the response's last batch. `done` runs once, possibly before the call returns.
  // `done` must hold a reference that keeps this object alive.
  void AddForgotten(journal::Journal* journal, journal::PartitionKey key, const partition::Replica& replica,
                    journal::Journal::Done done);
  // Returns the aborted transactions to list in the response. Only transactions that have a batch in the response are
  // listed.
  //
  // A consumer skips all batches of a listed producer until it sees that producer's abort marker. If the log has lost
  // the marker, the consumer would skip the producer's next transaction too. In that case, Finish truncates `slices`
  // before the next transaction.
  std::vector<wire::FetchResponse::AbortedTransaction> Finish(std::vector<BufferSlice>* slices) const;

 private:
  void Add(const partition::Producers& producers, Offset from);

  std::vector<partition::BatchInfo> batches_;  // the response's transactional batches
  Offset begin_ = kNoOffset;
  Offset end_ = kNoOffset;
  bool is_readable_ = true;
  std::map<std::pair<Offset, int64_t>, Offset> aborted_;  // (last offset, producer id) → first offset
};

[[nodiscard]] int32_t LeaderEpochAt(const partition::Replica& replica, Offset offset);

// Builds the markers of the aborted transactions that end in `range`. If all replicas have lost that range, the leader
// sends these markers instead of the lost batches. Without these markers, a follower would end the aborted transaction
// at the producer's next marker. If that marker is a commit, the aborted records would count as committed.
std::vector<BufferSlice> AbortMarkersIn(const partition::Replica& replica, partition::OffsetRange range);
// Adjusts the `batches` that a leader has sent to repair this replica's damaged `range`. The repaired log must never
// hold aborted records without their abort marker. Replicas compact their logs independently, so either the leader or
// this replica may have removed a marker.
//
// The function makes two adjustments:
// - If the leader has removed an abort marker, the function adds the marker to `batches`.
// - In a compacted topic, the function drops the records of each aborted transaction that ends after `range`, because
//   this replica may have removed that transaction's marker.
void FitRepairToAborted(const partition::Replica& replica, partition::OffsetRange range,
                        std::vector<BufferSlice>* batches);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_ABORTED_TRANSACTIONS_H_
