// File: broker/replicas/lost_markers.h
//
// Rebuilds the transaction markers of a range that all replicas have lost. The leader sends them to its followers in
// place of the lost batches. Without its marker, a transaction would stay open on the follower, or would share the
// outcome of its producer's next transaction.
//
// A replica remembers aborted and open transactions, and takes all others for committed. So it can't list the lost
// commit markers from memory. It reads its log once, and looks for transactions whose batches end at damage.
//
// Use an object only on its partition's strand.
#ifndef QUORATE_BROKER_REPLICAS_LOST_MARKERS_H_
#define QUORATE_BROKER_REPLICAS_LOST_MARKERS_H_

#include <memory>
#include <optional>
#include <vector>

#include "base/buffer_slice.h"
#include "broker/journal/journal.h"
#include "cluster/partition/replica.h"
#include "quorate/environment.h"

namespace quorate::broker {

class LostMarkers {
 public:
  // Returns the markers for `range`, or nullopt unless a search has covered the replica's current damage.
  [[nodiscard]] std::optional<std::vector<BufferSlice>> In(const partition::Replica& replica,
                                                           partition::OffsetRange range) const;
  [[nodiscard]] bool is_searching() const;
  // `done` runs once, on any thread.
  void Search(journal::Journal* journal, journal::PartitionKey key, const partition::Replica& replica,
              journal::Journal::Done done);

 private:
  class Scan;
  std::shared_ptr<Scan> scan_;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_LOST_MARKERS_H_
