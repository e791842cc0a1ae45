// An idempotent producer for one partition. It sends with acks=all and repeats a batch until it is acknowledged.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_PRODUCER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_PRODUCER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "simulator/cluster/ledger.h"
#include "wire/messages/produce.h"

namespace quorate::cluster_simulator {

class ProducerClient {
 public:
  ProducerClient(Cluster* cluster, Ledger* ledger, PartitionHistory* partition)
      : cluster_(cluster), ledger_(ledger), partition_(partition) {}

  // Begins a new batch unless one is in flight.
  void Produce();
  // Gives up the batch in flight. The next batch uses a new producer id.
  void Abandon();
  // The same, even if no batch is in flight.
  void Restart();

  [[nodiscard]] bool busy() const { return !records_.empty(); }
  [[nodiscard]] int16_t last_error() const { return last_error_; }

 private:
  void Send();
  void SendLater();
  void InitProducerId(int broker);
  void OnResponse(const wire::ProduceResponse::PartitionProduceResponse& response);

  Cluster* const cluster_;
  Ledger* const ledger_;
  PartitionHistory* const partition_;
  std::vector<RecordId> records_;            // the batch in flight
  RecordId last_acknowledged_ = UINT32_MAX;  // under this producer id
  int64_t timestamp_ = 0;
  int64_t producer_id_ = -1;
  size_t id_attempts_ = 0;
  int32_t sequence_ = 0;
  int32_t leader_epoch_ = -1;  // the leader epoch of the last attempt
  int16_t last_error_ = 0;
  uint64_t generation_ = 0;  // Abandon() increments it, so that the old batch's responses and retries are ignored
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_PRODUCER_H_
