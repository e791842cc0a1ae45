// A model of the controller for one partition. The controller is never down. Its updates reach the brokers after a
// delay.
#ifndef QUORATE_TESTS_CLUSTER_PARTITION_MODEL_CONTROLLER_H_
#define QUORATE_TESTS_CLUSTER_PARTITION_MODEL_CONTROLLER_H_

#include <cstdint>
#include <vector>

#include "cluster/partition/stage.h"

namespace quorate::partition {

class ModelController {
 public:
  explicit ModelController(Stage& stage) : stage_(stage) {
    truth_.leader_epoch = 0;
    truth_.partition_epoch = 0;
    for (int id = 1; id <= stage_.options.replicas; ++id) truth_.replicas.push_back(NodeId(id));
    truth_.isr = truth_.replicas;
  }

  BrokerEpoch Register(int id);
  void Fence(int id);
  void Unfence(int id);
  // Elects a random unfenced member of the ISR, and starts a new leader epoch.
  void MoveLeadership();
  // Applies the proposal if it is valid. Returns a Kafka error code, or 0.
  int16_t AlterIsr(const IsrProposal& proposal);
  [[nodiscard]] const PartitionInfo& truth() const { return truth_; }
  [[nodiscard]] const std::vector<PartitionInfo>& history() const { return history_; }
  [[nodiscard]] const std::vector<Peer>& brokers() const { return brokers_; }

 private:
  [[nodiscard]] bool IsActive(NodeId id) const;
  void Elect();

  Stage& stage_;

  PartitionInfo truth_;
  std::vector<PartitionInfo> history_;  // every state of the partition, oldest first
  std::vector<Peer> brokers_;
  int64_t last_broker_epoch_ = 0;
};

}  // namespace quorate::partition

#endif  // QUORATE_TESTS_CLUSTER_PARTITION_MODEL_CONTROLLER_H_
