// The safety checker of the simulated share group. It knows each delivery that a worker has seen, and each
// acknowledgement that a broker has confirmed.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_SHARE_LEDGER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_SHARE_LEDGER_H_

#include <cstdint>
#include <map>
#include <string>

#include "broker/shares/window.h"
#include "simulator/cluster/ledger.h"
#include "simulator/cluster/unmarked_batches.h"

namespace quorate::cluster_simulator {

struct Delivery {
  PartitionHistory* partition = nullptr;
  int64_t offset = 0;
  RecordId id = 0;
  int16_t count = 0;
};

class ShareLedger {
 public:
  ShareLedger(Cluster* cluster, Ledger* ledger, const UnmarkedBatches* batches)
      : cluster_(cluster), ledger_(ledger), batches_(batches) {}

  // Notes new records. Returns a time of the checker's own, which rises with each call. A worker takes it when it sends
  // a request.
  uint64_t Now();

  void OnDelivered(const Delivery& delivery, uint64_t requested_at);
  void OnAcknowledging(const Delivery& delivery, shares::Acknowledgement type);
  void OnConfirmed(const Delivery& delivery, shares::Acknowledgement type, uint64_t requested_at);
  // A fetch has got no response, so it may have used up a delivery of any of the partition's records.
  void OnBlindFetch(const PartitionHistory& partition) { ++partitions_[partition.id].blind_fetches; }

  // Names a record of the partition that must still be delivered, or returns "".
  [[nodiscard]] std::string Undelivered(const PartitionHistory& partition);

 private:
  struct Record {
    uint64_t noted_at = 0;
    int64_t offset = -1;    // of its last delivery
    int deliveries = 0;     // the count of its last delivery
    int blind_fetches = 0;  // the partition's, at that time
    int excuses = 0;        // the ledger's count, at that time
    bool may_be_finished = false;
    // The last confirmed acknowledgement.
    uint64_t requested_at = 0;
    uint64_t confirmed_at = 0;
    int confirmed_deliveries = 0;
    bool is_finished = false;
  };
  struct Partition {
    int blind_fetches = 0;
    size_t known_records = 0;
  };

  [[nodiscard]] bool Stands(const Record& record, const PartitionId& id) const;
  [[nodiscard]] int delivery_limit() const;

  Cluster* const cluster_;
  Ledger* const ledger_;
  const UnmarkedBatches* const batches_;
  std::map<RecordId, Record> records_;
  std::map<PartitionId, Partition> partitions_;
  uint64_t now_ = 0;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_SHARE_LEDGER_H_
