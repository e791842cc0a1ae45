// File: broker/replicas/log_doubts.h
//
// Tracks which of this broker's logs may lack acknowledged records after a restart (metadata/log_doubt.h).
//
// Each log inherits its doubt from the proof in its directory (broker/journal/proof.h). The doubt is open while the
// replica has an unconfirmed place in the ISR or the ELR. It ends when the replica loses that place, or is in sync with
// a leader. This class also writes the new proofs, and never one that is better than an open doubt, so another restart
// forgets nothing.
//
// Thread-safe.
#ifndef QUORATE_BROKER_REPLICAS_LOG_DOUBTS_H_
#define QUORATE_BROKER_REPLICAS_LOG_DOUBTS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "absl/container/btree_map.h"
#include "base/mutex.h"
#include "broker/journal/journal.h"
#include "metadata/log_doubt.h"
#include "metadata/partition_set.h"
#include "quorate/metadata.h"

namespace quorate::broker {

// What the broker knows about the directories that have left log.dirs.
struct FormerDirectories {
  std::vector<journal::Proof> emptied = {};  // of those that have just left, and were found without records
  // Whether a sole replica was in one that is gone. Its loss is stored elsewhere, so it is no open doubt. Null if there
  // is no such replica.
  std::function<bool(const MetadataImage&, const PartitionId&, const PartitionInfo&)> has_lost = nullptr;
};

class LogDoubts {
 public:
  // The journal must have just been opened, and must stay valid until Stop has returned.
  LogDoubts(NodeId self, journal::Journal* journal, FormerDirectories former = {});

  // The broker registers with these two: it has all that it acknowledged up to that epoch, but for that doubt (K-R6).
  [[nodiscard]] BrokerEpoch proven_epoch() const { return proven_epoch_; }
  [[nodiscard]] metadata::LogDoubt worst() const { return worst_; }

  [[nodiscard]] metadata::LogDoubt Of(const PartitionId& id) const;

  void OnRegistered(BrokerEpoch epoch);
  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta);
  // Call it after the last append, and before the journal settles.
  void Stop(bool is_graceful);

 private:
  [[nodiscard]] metadata::LogDoubt AtStart(const PartitionId& id) const;
  [[nodiscard]] metadata::LogDoubt WorstOpen() const QUORATE_REQUIRES(mutex_);
  void ListOpenDoubts() QUORATE_REQUIRES(mutex_);
  [[nodiscard]] bool IsOver(const PartitionId& id) const QUORATE_REQUIRES(mutex_);
  void StoreProof() QUORATE_REQUIRES(mutex_);

  const NodeId self_;
  journal::Journal* const journal_;
  const FormerDirectories former_;
  // Only the constructor changes these five.
  size_t directories_ = 0;
  BrokerEpoch proven_epoch_ = kNoBrokerEpoch;
  metadata::LogDoubt worst_ = metadata::LogDoubt::kNone;
  metadata::LogDoubt usual_ = metadata::LogDoubt::kNone;  // of the logs that `unusual_` lacks, such as the empty ones
  absl::btree_map<PartitionId, metadata::LogDoubt> unusual_;

  mutable Mutex mutex_;
  MetadataImagePtr image_ QUORATE_GUARDED_BY(mutex_) = MetadataImage::Empty();
  BrokerEpoch epoch_ QUORATE_GUARDED_BY(mutex_) = kNoBrokerEpoch;
  bool is_listed_ QUORATE_GUARDED_BY(mutex_) = false;  // until then, every doubt is open
  absl::btree_map<metadata::LogDoubt, metadata::PartitionSet> open_ QUORATE_GUARDED_BY(mutex_);
  int64_t stored_ QUORATE_GUARDED_BY(mutex_) = -1;  // the last proof written, packed
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_LOG_DOUBTS_H_
