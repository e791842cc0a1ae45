// The clients of the simulated partition (world.h) are idempotent producers, and an operator who deletes records. A
// producer has up to five batches in flight. It resends each batch until the batch is acknowledged.
#ifndef QUORATE_TESTS_CLUSTER_PARTITION_WORLD_CLIENTS_H_
#define QUORATE_TESTS_CLUSTER_PARTITION_WORLD_CLIENTS_H_

#include <cstdint>
#include <vector>

#include "cluster/partition/model_controller.h"
#include "cluster/partition/stage.h"
#include "cluster/partition/world_brokers.h"
#include "cluster/partition/world_checker.h"

namespace quorate::partition {

class WorldClients {
 public:
  WorldClients(Stage& stage, ModelController& controller, WorldReferee& referee, WorldBrokers& brokers)
      : stage_(stage),
        controller_(controller),
        referee_(referee),
        brokers_(brokers),
        producers_(static_cast<size_t>(stage.options.producers)) {}

  void Produce(int producer);
  void DeleteRecords();
  [[nodiscard]] size_t Unacknowledged() const;

 private:
  struct Batch {
    int64_t record = 0;
    size_t number = 0;  // how many batches the producer created before this one
    BatchInfo info;
    bool on_its_way = false;
  };

  struct Producer {
    std::deque<Batch> open;  // the unacknowledged batches, oldest first
    int32_t next_sequence = 0;
    size_t batches = 0;
  };

  void SendOpen(int producer);
  void OnProduceRequest(int id, int producer, const Batch& batch);
  void OnProduceAnswer(int producer, int64_t record, int16_t error, Offset offset);

  Stage& stage_;
  ModelController& controller_;
  WorldReferee& referee_;
  WorldBrokers& brokers_;

  std::vector<Producer> producers_;
  int64_t last_record_ = 0;
};

}  // namespace quorate::partition

#endif  // QUORATE_TESTS_CLUSTER_PARTITION_WORLD_CLIENTS_H_
