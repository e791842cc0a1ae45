// File: node/producer_core.h
//
// The implementation of a Producer. Records are encoded into the newest batch of their partition, and each partition
// has one batch in flight at a time. So retries keep the order, and records that arrive meanwhile are batched without
// any linger.
//
//   Send → held (the topic isn't known yet) → waiting (in a batch) → in flight → its callback
//
// The thread that sends the first record compresses and appends it. The worker compresses later batches, because
// responses arrive on the journal's thread, which must stay free.
//
// Thread-safe. batch_sender.h has the lock, and sends the batches.
#ifndef QUORATE_NODE_PRODUCER_CORE_H_
#define QUORATE_NODE_PRODUCER_CORE_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "base/xoshiro.h"
#include "node/batch_sender.h"
#include "node/partitioner.h"
#include "node/record_access.h"
#include "quorate/producer.h"

namespace quorate::node {

class ProducerCore final : public RecordAccess::User, public std::enable_shared_from_this<ProducerCore> {
 public:
  ProducerCore(std::shared_ptr<RecordAccess> access, ProducerOptions options, uint64_t seed);

  void Send(const ProducerRecord& record, Producer::Done done);
  absl::Status Flush(absl::Duration timeout);
  void End(const absl::Status& why) override;
  // After End: no callback runs from here on.
  void Finish() { state_->calls->Finish(); }

 private:
  using BatchPtr = BatchSender::BatchPtr;
  using PartitionPtr = BatchSender::PartitionPtr;
  using Turn = BatchSender::Turn;
  using Told = ProducerState::Told;

  // A record whose partition can't be chosen yet.
  struct Held {
    std::optional<int32_t> partition;
    std::optional<std::string> key;
    std::optional<std::string> value;
    std::vector<std::pair<std::string, std::optional<std::string>>> headers;
    int64_t timestamp = 0;
    size_t bytes = 0;
    Instant deadline;
    Producer::Done done;
  };
  struct Topic {
    Spread spread;
    std::map<int32_t, PartitionPtr> partitions;
    std::deque<Held> held;
    // How long the held records wait for their topic or partition; nullopt before the first check.
    std::optional<Instant> unknown_until;
  };

  // The node's time and metadata, read before the lock was taken.
  struct Now {
    Instant time;
    int64_t wall_ms = 0;
    MetadataImagePtr image;
    bool creates_topics = false;
  };
  // False: the node has ended.
  bool Look(Now* now);

  // Nullopt: the metadata doesn't have the partition yet.
  std::optional<Turn> Put(const Now& now, absl::string_view topic, std::optional<int32_t> partition,
                          const wire::NewRecord& record, size_t bytes, Instant deadline, Producer::Done* done);
  void Hold(const Now& now, const ProducerRecord& record, size_t bytes, Producer::Done done);
  void LookAgain(const std::string& topic);
  [[nodiscard]] absl::Status WhyHeld(const Now& now, const std::string& topic, Topic* state, bool* create);
  void Create(const std::string& topic);
  void GiveUp(std::deque<Held> held, const absl::Status& why);

  const std::shared_ptr<ProducerState> state_;
  const std::shared_ptr<BatchSender> sender_;
  absl::flat_hash_map<std::string, Topic> topics_;
  Xoshiro random_;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_PRODUCER_CORE_H_
