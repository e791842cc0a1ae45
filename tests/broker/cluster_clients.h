// The producers of a simulated cluster (ReplicasCluster). Each producer writes to one partition, and resends a batch
// until it is acknowledged.
#ifndef QUORATE_TESTS_BROKER_CLUSTER_CLIENTS_H_
#define QUORATE_TESTS_BROKER_CLUSTER_CLIENTS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "broker/cluster_controller.h"
#include "broker/cluster_stage.h"

namespace quorate::broker {

class ClusterClients {
 public:
  ClusterClients(ClusterStage& stage, ClusterController& controller)
      : stage_(stage), controller_(controller), producers_(static_cast<size_t>(stage.options.producers)) {}

  void Produce(int producer);
  [[nodiscard]] bool all_acknowledged() const;

 private:
  struct Batch {
    std::vector<std::string> values;
    std::shared_ptr<const std::string> bytes;
    size_t number = 0;  // the batch's position among its producer's batches, from 0
    bool on_its_way = false;
  };

  struct Producer {
    std::deque<Batch> open;  // the unacknowledged batches, oldest first
    int32_t next_sequence = 0;
    size_t batches = 0;
    int64_t records = 0;
  };

  void SendOpen(int producer);
  void Send(int producer, const Batch& batch);
  void OnProduced(int producer, size_t number, int16_t error);

  ClusterStage& stage_;
  ClusterController& controller_;

  std::vector<Producer> producers_;
};

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_CLUSTER_CLIENTS_H_
