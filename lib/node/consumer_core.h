// File: node/consumer_core.h
//
// What a Consumer does. Read is a PartitionRead whose answer is unpacked where the host's code runs. For Poll, each
// assigned partition is read ahead, one answer at a time: the next read begins when the last one is taken, so that it
// runs while the host works, and is unpacked by the thread that polls.
//
//   asked → ready → taken → asked …
//
// Thread-safe.
#ifndef QUORATE_NODE_CONSUMER_CORE_H_
#define QUORATE_NODE_CONSUMER_CORE_H_

#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "node/consumer_calls.h"
#include "node/consumer_offsets.h"
#include "node/partition_read.h"
#include "node/record_access.h"
#include "quorate/consumer.h"

namespace quorate::node {

class ConsumerCore final : public RecordAccess::User, public std::enable_shared_from_this<ConsumerCore> {
 public:
  ConsumerCore(std::shared_ptr<RecordAccess> access, ConsumerOptions options);

  void Read(const TopicPartition& partition, ReadFrom from, ReadOptions options, Consumer::ReadDone done);
  absl::Status Assign(std::vector<TopicPartition> partitions, ReadFrom from);
  absl::Status Seek(const TopicPartition& partition, ReadFrom from);
  std::optional<Offset> Position(const TopicPartition& partition);
  absl::StatusOr<Consumer::Polled> Poll(absl::Duration timeout);
  ConsumerOffsets& offsets() { return *offsets_; }
  void End(const absl::Status& why) override;
  // After End: no callback runs from here on.
  void Finish() { calls_->Close(); }

 private:
  // A partition that Poll reads.
  struct Assigned {
    ReadFrom from = ReadFrom::Beginning();  // the next read
    uint64_t round = 0;                     // since the last Assign or Seek; earlier answers are nobody's any more
    bool asked = false;                     // until the answer is taken
    std::optional<absl::StatusOr<RawRecords>> ready;  // an error: for the host
    Instant paused_until;
  };
  using AssignedMap = std::map<TopicPartition, Assigned>;

  void ReadAhead();
  void OnReady(const TopicPartition& partition, uint64_t round, absl::StatusOr<RawRecords> raw);
  // Waits until there is something, and takes it: records, or else one error. `until` is real time.
  absl::StatusOr<AssignedMap> Take(Instant until);
  void GoOn(const TopicPartition& partition, uint64_t round, ReadFrom from, absl::Duration pause);

  const std::shared_ptr<RecordAccess> access_;
  const ConsumerOptions options_;
  const std::shared_ptr<ConsumerCalls> calls_;
  const std::shared_ptr<ConsumerOffsets> offsets_;

  std::mutex mutex_;                 // guards what follows
  std::condition_variable changed_;  // something is ready, or it ended
  absl::Status ended_;               // OK while it lives
  AssignedMap assigned_;
  uint64_t last_round_ = 0;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_CONSUMER_CORE_H_
