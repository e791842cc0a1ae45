// File: broker/client/prefetcher.h
//
// Keeps the positions of a consumer's assigned partitions, and fetches records before Consumer::Poll needs them. The
// prefetcher buffers at most one fetch response per partition. As soon as Poll takes a response's last record, the
// partition's next fetch begins. Fetching thus overlaps with the application's work. The thread that calls Poll decodes
// the records. Each partition goes through these states:
//
//   idle → fetching → ready → decoded → idle …
//
// A response may have more records than one Poll returns. The next Poll then continues with that response, so that the
// other responses stay compressed.
//
// Thread-safe.
#ifndef QUORATE_BROKER_CLIENT_PREFETCHER_H_
#define QUORATE_BROKER_CLIENT_PREFETCHER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "broker/client/consumer_offsets.h"
#include "broker/client/local_node.h"
#include "broker/client/partition_fetch.h"
#include "quorate/consumer.h"

namespace quorate::client {

// The position at which `policy` starts reading; nullopt for kError.
std::optional<ReadFrom> ResetOf(OffsetReset policy);

// Whether positions lie behind the records of the last Poll, which the application may not have handled, or before
// them.
enum class LastPoll : uint8_t { kIncluded, kOmitted };

class Prefetcher : public std::enable_shared_from_this<Prefetcher> {
 public:
  // The start position of each partition. For a partition whose position is nullopt, Take() returns an error until the
  // application calls Seek().
  using Starts = std::vector<std::pair<TopicPartition, std::optional<ReadFrom>>>;

  Prefetcher(std::shared_ptr<LocalNode> node, ConsumerOptions options, std::shared_ptr<ReadEpochs> epochs)
      : node_(std::move(node)), options_(std::move(options)), epochs_(std::move(epochs)) {}

  // Replaces the assignment. It sends no request, so the caller may hold a lock. Call LookUpPositions afterwards.
  void Assign(const Starts& starts);
  // Finds the offsets for positions that are given as ReadFrom::End or ReadFrom::Time. If the calling thread may block,
  // waits briefly for the results.
  void LookUpPositions();
  absl::Status Seek(const TopicPartition& partition, ReadFrom from);
  absl::Status SetPaused(const std::vector<TopicPartition>& partitions, bool paused);

  [[nodiscard]] bool IsEmpty();
  std::vector<TopicPartition> Assignment();
  std::optional<Offset> Position(const TopicPartition& partition);
  // Returns the positions of those partitions whose position is already resolved to an offset.
  EpochPositions KnownPositions(LastPoll last_poll);
  // The application polls again, so it has handled all records that Take has returned.
  void OnPoll();
  // The application has handled the records before `positions`, because it commits them.
  void OnCommit(const EpochPositions& positions);
  // Returns the ids of the topics that the positions refer to.
  TopicIds Topics();

  // Returns the fetched records, or one partition's error. Waits at most `wait`, measured on the system clock. It may
  // return an empty result before that time is up.
  absl::StatusOr<Consumer::Polled> Take(absl::Duration wait);
  // Wakes a thread that is waiting in Take(). If no thread is waiting, the next call to Take() returns without waiting.
  void Interrupt();
  void Close(const absl::Status& cause);

 private:
  // A response of which Take hasn't returned all records yet.
  struct Decoded {
    FetchedRecords fetched;
    size_t returned = 0;  // the number of records at the front that Take has moved out
    size_t bytes = 0;     // before decompression
    std::vector<EpochSpan> spans = {};
  };
  struct Assigned {
    std::optional<ReadFrom> from;  // the position of the next record that Take returns
    TopicId topic;                 // the id of the topic that `from` refers to; zero if not known yet
    uint64_t generation = 0;       // changes at each Assign or Seek, so that older fetch responses are dropped
    bool paused = false;
    bool fetching = false;                            // true from the start of a fetch until Take() has used its result
    bool awaited = false;                             // LookUpPositions is waiting for this partition's offset
    std::optional<absl::StatusOr<RawRecords>> ready;  // the fetch's response or error, until Take returns it
    std::optional<Decoded> decoded;
    std::optional<ReadFrom> unhandled;  // where the records of the last Poll begin, if it returned any
    Instant backoff_until;

    [[nodiscard]] bool has_records() const { return decoded.has_value() || (ready.has_value() && ready->ok()); }
  };
  struct Readable {
    TopicPartition partition;
    uint64_t generation = 0;
  };

  Assigned StartLocked(const std::optional<NodeView>& view, const TopicPartition& partition,
                       std::optional<ReadFrom> from) QUORATE_REQUIRES(mutex_);
  // Returns the partition's state, or null if Assign or Seek has made `generation` obsolete.
  Assigned* FindLocked(const TopicPartition& partition, uint64_t generation) QUORATE_REQUIRES(mutex_);
  void StartFetches(bool lookups_only) QUORATE_EXCLUDES(mutex_);
  void OnFetched(const TopicPartition& partition, uint64_t generation, absl::StatusOr<RawRecords> raw);
  // Returns the partitions that have records, in the order in which Take serves them, or one partition's error.
  absl::StatusOr<std::vector<Readable>> AwaitReadable(absl::Duration wait);
  // Turns the partition's ready response, if it has one, into Assigned::decoded.
  void Decode(const Readable& readable) QUORATE_EXCLUDES(mutex_);
  // Moves at most `count` decoded records out, and advances the position behind them.
  FetchedRecords Cut(const TopicPartition& partition, Assigned* assigned, size_t count);

  const std::shared_ptr<LocalNode> node_;
  const ConsumerOptions options_;
  const std::shared_ptr<ReadEpochs> epochs_;

  Mutex mutex_;
  CondVar changed_;
  absl::Status closed_ QUORATE_GUARDED_BY(mutex_);  // OK until the consumer is closed
  std::map<TopicPartition, Assigned> assigned_ QUORATE_GUARDED_BY(mutex_);
  uint64_t last_generation_ QUORATE_GUARDED_BY(mutex_) = 0;
  bool interrupted_ QUORATE_GUARDED_BY(mutex_) = false;
  TopicPartition first_to_take_ QUORATE_GUARDED_BY(mutex_);  // the partition that didn't fit into the last Take
  // True after Take has returned an error. The next Take prefers records, so that a failing partition can't starve the
  // healthy partitions.
  bool records_first_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::client

#endif  // QUORATE_BROKER_CLIENT_PREFETCHER_H_
