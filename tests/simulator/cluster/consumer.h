// A consumer for one partition. It checks every batch, and reports each record and offset gap to the Ledger, which is
// the simulator's safety checker.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_CONSUMER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_CONSUMER_H_

#include <cstdint>
#include <map>
#include <optional>

#include "broker/batches/record_batch.h"
#include "simulator/cluster/ledger.h"
#include "wire/messages/fetch.h"

namespace quorate::cluster_simulator {

class ConsumerClient {
 public:
  ConsumerClient(Cluster* cluster, Ledger* ledger, PartitionHistory* partition)
      : cluster_(cluster), ledger_(ledger), partition_(partition) {}

  // Fetches until the consumer reaches the high watermark or gets an error. Does nothing while a request is in flight.
  void Poll();
  // Makes the next Poll read from the log start offset again.
  void Rewind();
  // Rewinds, and fetches from `replica` from now on. With nullopt, fetches from the leader.
  void ReadFrom(std::optional<int> replica) {
    replica_ = replica;
    Rewind();
  }

  // Whether the consumer has read from the log start to the high watermark since the last Rewind.
  [[nodiscard]] bool at_end() const { return at_end_; }
  [[nodiscard]] int64_t position() const { return position_; }
  // The records read since the last Rewind, by offset.
  [[nodiscard]] const std::map<int64_t, RecordId>& records() const { return records_; }
  [[nodiscard]] int16_t last_error() const { return last_error_; }

 private:
  void FindLogStart(const PartitionInfo& info);
  void Fetch(const PartitionInfo& info);
  void SkipDeletedOffset();
  void OnFetched(const wire::FetchResponse::PartitionData& data);
  void OnBatch(const wire::Batch& batch);

  Cluster* const cluster_;
  Ledger* const ledger_;
  PartitionHistory* const partition_;
  int64_t position_ = -1;  // the next offset to fetch, or -1 until the log start offset is looked up
  std::optional<int> replica_;
  std::map<int64_t, RecordId> records_;
  bool in_flight_ = false;
  bool at_end_ = false;
  int16_t last_error_ = 0;
  uint64_t generation_ = 0;  // Rewind increments it, so that responses to earlier requests are ignored
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_CONSUMER_H_
