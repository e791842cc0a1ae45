// File: broker/replicas/marker_search.h
//
// Finds the aborted transactions that a replica has dropped from memory, by reading ahead of a consumer to their
// markers. A search outlives its fetch: the consumer's next fetch continues it, and takes the batches that it has
// already read. So a replay reads the log about once, however far the markers lie from their records.
#ifndef QUORATE_BROKER_REPLICAS_MARKER_SEARCH_H_
#define QUORATE_BROKER_REPLICAS_MARKER_SEARCH_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/buffer_slice.h"
#include "base/mutex.h"
#include "broker/journal/journal.h"
#include "broker/replicas/batch_walk.h"
#include "cluster/partition/replica.h"
#include "quorate/environment.h"

namespace quorate::broker {

// Calls must come from one thread at a time, and those that take a Replica from its partition's strand.
class MarkerSearch : public std::enable_shared_from_this<MarkerSearch> {
 public:
  using Room = std::shared_ptr<std::atomic<int64_t>>;  // the bytes that a broker's searches may still keep

  MarkerSearch(journal::Journal* journal, journal::PartitionKey key, Offset from, Room room);
  ~MarkerSearch() { *room_ += static_cast<int64_t>(kept_bytes_); }
  MarkerSearch(const MarkerSearch&) = delete;
  MarkerSearch& operator=(const MarkerSearch&) = delete;

  // Returns the kept batches at the consumer's position, as Journal::Read would. Returns nothing if they are too few to
  // be worth a response.
  [[nodiscard]] std::vector<BufferSlice> Read(uint64_t max_bytes) const;
  // Takes the transactional `batches` of a response that has `bytes` and ends at `end`, and reads on until their
  // outcomes are known. `done` runs once, possibly before the call returns.
  void Decide(const std::vector<partition::BatchInfo>& batches, Offset end, uint64_t bytes,
              const partition::Replica& replica, journal::Journal::Done done);
  [[nodiscard]] const std::deque<partition::Producers::Aborted>& aborted() const { return aborted_; }

 private:
  friend class MarkerSearches;
  struct Open {
    Offset first;
    int16_t epoch = 0;
  };
  struct Kept {
    Offset begin;  // the end of the log's previous batch
    Offset end;
    std::string bytes;
    [[nodiscard]] uint64_t cost() const { return sizeof(Kept) + bytes.size(); }
  };

  [[nodiscard]] bool StillMatches(const partition::Replica& replica) const;
  void MoveTo(Offset from);
  void Observe(const partition::BatchInfo& batch);
  void Keep(const wire::BatchHeader& header, const BatchWalk& walk);
  [[nodiscard]] bool HasOpenBelow(Offset end) const;

  journal::Journal* const journal_;
  const journal::PartitionKey key_;
  const Room room_;
  const Offset compacted_to_;
  Offset from_;     // the consumer's position
  Offset scanned_;  // the search has seen all batches from from_ up to here
  // A replica's log is the one that was searched if it still has this epoch just below this offset.
  partition::EpochEnd committed_;
  bool is_reusable_ = false;
  std::map<int64_t, Open> open_;
  std::deque<partition::Producers::Aborted> aborted_;  // in the order of their markers
  std::deque<Kept> kept_;
  uint64_t kept_bytes_ = 0;
};

// A broker's searches between two fetches. Thread-safe.
class MarkerSearches {
 public:
  MarkerSearches(journal::Journal* journal, uint64_t bytes_max)
      : journal_(journal), room_(std::make_shared<std::atomic<int64_t>>(bytes_max)) {}

  // Like Journal::ReadTail, for the batches that a search has kept.
  std::optional<std::vector<BufferSlice>> Read(journal::PartitionKey key, Offset from, uint64_t max_bytes,
                                               const partition::Replica& replica, Instant now);
  // Returns a search that covers `from`, or a new one. The caller has it to itself.
  std::shared_ptr<MarkerSearch> Take(journal::PartitionKey key, Offset from, const partition::Replica& replica);
  void PutBack(std::shared_ptr<MarkerSearch> search, Instant now);
  void DropIdle(Instant now);

 private:
  struct Waiting {
    std::shared_ptr<MarkerSearch> search;
    Instant since;
  };
  std::shared_ptr<MarkerSearch> Remove(std::list<Waiting>::iterator at) QUORATE_REQUIRES(mutex_);

  journal::Journal* const journal_;
  const MarkerSearch::Room room_;
  Mutex mutex_;
  std::list<Waiting> waiting_ QUORATE_GUARDED_BY(mutex_);  // oldest first
  size_t transactions_ QUORATE_GUARDED_BY(mutex_) = 0;     // open and aborted ones, in all waiting searches
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_MARKER_SEARCH_H_
