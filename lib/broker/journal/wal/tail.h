// File: broker/journal/wal/tail.h
//
// The tail: an in-memory cache of every partition's newest batches and log end offset, for followers and consumers. A
// batch enters the cache when Append is called, before the batch is on disk. The oldest batches are evicted first. A
// batch is evicted only once it is on disk.
//
// The batches are written to the journal, the write-ahead log that all partitions share. A call is one request to the
// journal, such as an append. Calls are numbered in the order of their arrival.
//
// Not thread-safe. The WriteQueue owns the tail, and locks its own mutex around each use.
#ifndef QUORATE_BROKER_JOURNAL_WAL_TAIL_H_
#define QUORATE_BROKER_JOURNAL_WAL_TAIL_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "base/buffer_slice.h"
#include "broker/journal/journal.h"
#include "quorate/types.h"

namespace quorate::journal {

class Tail {
 public:
  // What an entry costs beside its batches: its places in two lists, and its buffer's owner.
  static constexpr uint64_t kEntryBytes = 256;

  struct Entry {
    Offset first;
    Offset last;
    uint64_t call = 0;  // number of the call that appended these batches
    BufferSlice slice;
  };
  struct Partition {
    Offset end;
    Offset high_watermark;
    bool watermark_is_new = false;  // high_watermark has risen since it was last written to the journal
    bool removed = false;           // the partition is removed, but the removal isn't on disk yet
    bool importing = false;         // an import is in flight, and may change `end`
    uint64_t truncated_by = 0;      // number of the last accepted truncation
    uint64_t emptied_by = 0;        // number of the last call that created or reset the partition
    uint64_t call = 0;              // number of the last call that removed the partition or appended to it
    uint64_t changed_by = 0;        // number of the last call that changes the partition in any way
    Offset known_from;              // `entries` has all batches at or above this offset
    std::vector<Entry> entries;     // entries before index `begin` are evicted
    size_t begin = 0;
  };

  explicit Tail(uint64_t bytes_max) : bytes_max_(bytes_max) {}

  [[nodiscard]] Partition* Find(const PartitionKey& key);
  [[nodiscard]] bool Has(const PartitionKey& key) const { return partitions_.contains(key); }
  Partition* Add(const PartitionKey& key, Offset end, Offset high_watermark);
  void Erase(const PartitionKey& key) { partitions_.erase(key); }

  void Append(const PartitionKey& key, Partition* partition, Entry entry);
  // Drops everything at or above `end`.
  void Truncate(Partition* partition, Offset end);
  // Drops the batches that lie entirely below `start`.
  void Forget(Partition* partition, Offset start);
  // Records that all calls up to number `call` are on disk, so that their batches may be evicted.
  void SetDurable(uint64_t call);
  // Reads batches from memory. Returns nullopt if they aren't in the cache.
  std::optional<std::vector<BufferSlice>> Read(const Partition& partition, Offset from, size_t max_bytes) const;

 private:
  struct Oldest {
    PartitionKey key;
    uint64_t call = 0;
    uint64_t bytes = 0;
  };

  const uint64_t bytes_max_;
  uint64_t bytes_ = 0;
  absl::flat_hash_map<PartitionKey, std::unique_ptr<Partition>> partitions_;
  std::deque<Oldest> order_;  // all entries in append order, including some that are already dropped
};

// Returns whole batches, starting with the batch that holds offset `from`. The result has as many batches as fit into
// `max_bytes`, but at least one.
absl::string_view SelectBatches(absl::string_view batches, Offset from, size_t max_bytes);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_WAL_TAIL_H_
