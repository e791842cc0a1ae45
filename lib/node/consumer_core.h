// File: node/consumer_core.h
//
// The implementation of a Consumer. Read is a PartitionRead whose response is decoded on the thread for application
// code. For Poll, each assigned partition is prefetched, one response at a time. The next read begins when the previous
// one is taken, so it runs while the application works. The polling thread decodes the records.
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
    uint64_t round = 0;                     // changes with Assign and Seek; responses of earlier rounds are dropped
    bool requested = false;                 // until the response is taken
    std::optional<absl::StatusOr<RawRecords>> ready;  // an error is passed to the application
    Instant paused_until;
  };
  using AssignedMap = std::map<TopicPartition, Assigned>;

  void ReadAhead();
  void OnReady(const TopicPartition& partition, uint64_t round, absl::StatusOr<RawRecords> raw);
  // Waits for results and takes them: records, or else one error. `until` is real time.
  absl::StatusOr<AssignedMap> Take(Instant until);
  void GoOn(const TopicPartition& partition, uint64_t round, ReadFrom from, absl::Duration backoff);

  const std::shared_ptr<RecordAccess> access_;
  const ConsumerOptions options_;
  const std::shared_ptr<ConsumerCalls> calls_;
  const std::shared_ptr<ConsumerOffsets> offsets_;

  std::mutex mutex_;                 // guards what follows
  std::condition_variable changed_;  // something is ready, or it ended
  absl::Status ended_;               // OK until the consumer ends
  AssignedMap assigned_;
  uint64_t last_round_ = 0;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_CONSUMER_CORE_H_
