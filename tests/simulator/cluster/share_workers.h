// The members of a share group that reads all ordinary topics. They accept, release, reject and renew records, sit on
// them, and die. A worker asks a leader of any recent metadata, so it also reaches deposed ones.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_SHARE_WORKERS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_SHARE_WORKERS_H_

#include <array>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "simulator/cluster/share_ledger.h"
#include "wire/messages/share_fetch.h"

namespace quorate::cluster_simulator {

class ShareWorkers {
 public:
  ShareWorkers(Cluster* cluster, Ledger* ledger, const UnmarkedBatches* batches)
      : cluster_(cluster), ledger_(ledger), checker_(cluster, ledger, batches) {}

  // Configures the group. Call it while the cluster is healthy.
  void Start();
  void Tick(bool has_traffic);
  // Lets the workers accept all records. Returns what is still missing, or "".
  std::string Finish(const std::vector<PartitionHistory*>& readable);

 private:
  using Verdicts = std::vector<std::pair<Delivery, shares::Acknowledgement>>;
  // A worker has one session, with one broker.
  struct Worker {
    std::string member;
    int broker = 0;
    int32_t epoch = 0;  // of the session
    bool in_flight = false;
    std::vector<Delivery> held;
  };

  void Heartbeat();
  void Work(Worker* worker);
  Verdicts Judge(Worker* worker);
  void Fetch(Worker* worker, Verdicts verdicts);
  void Acknowledge(Worker* worker, Verdicts verdicts, bool closes);
  // Returns false if the session has ended.
  bool OnResponse(Worker* worker, int16_t error);
  void Confirm(const Verdicts& verdicts, const PartitionId& id, uint64_t requested_at);
  void Take(Worker* worker, PartitionHistory* partition, const wire::ShareFetchResponse::PartitionData& data,
            uint64_t requested_at);

  Cluster* const cluster_;
  Ledger* const ledger_;
  ShareLedger checker_;
  std::array<Worker, 4> workers_;
  bool is_started_ = false;
  bool is_finishing_ = false;
  int members_ = 0;
  // One member stands for the workers in the group, because a leader doesn't check the assignment.
  int32_t member_epoch_ = 0;
  bool is_beating_ = false;
  bool is_assigned_ = false;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_SHARE_WORKERS_H_
