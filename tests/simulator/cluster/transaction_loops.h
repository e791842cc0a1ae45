// Runs two consume-transform-produce loops: one on the old transaction protocol, and one on KIP-890's protocol. Now and
// then a new process takes over a loop, and the old process may keep running as a zombie. Some client requests are sent
// again after a delay, and some transaction requests between brokers are delayed.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_TRANSACTION_LOOPS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_TRANSACTION_LOOPS_H_

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/xoshiro.h"
#include "simulator/cluster/transaction_ledger.h"

namespace quorate::cluster_simulator {

class TransactionLoops {
 public:
  TransactionLoops(Cluster* cluster, Ledger* ledger, UnmarkedBatches* batches);
  ~TransactionLoops();

  // Creates the output topics. The offsets topic must exist already.
  void Start();
  // Lets each process take its next step.
  void Tick();
  // Kills all processes, and leaves their transactions to the coordinator.
  void Stop();
  // Starts reading the output partitions again from the beginning.
  void Rewind();

  // The caller repeats these final checks until they pass. Each check sends the requests that it needs, and returns a
  // description of the problem, or "" if there is none.
  std::string OpenTransaction();
  std::string UnstableOffset();
  std::string PartialTransaction();
  [[nodiscard]] bool HasExcusedLoop() const;
  // A loss may have left transactions of earlier loops open for good, and these block the readers.
  [[nodiscard]] bool may_hang() const { return !former_loops_.empty(); }

 private:
  class Process;
  struct Loop {
    std::string name;
    bool bumps_epochs = false;
    std::pair<int64_t, int16_t> newest_epoch = {-1, -1};  // the highest producer id and epoch from InitProducerId
    Process* newest = nullptr;
    // The final checks use the fields below.
    bool in_flight = false;                                  // a check's request awaits its response
    std::string state = "unknown";                           // the transaction's state, as its coordinator reported it
    std::optional<int64_t> committed_offset = std::nullopt;  // the group's offset, once a check has fetched it
  };

  // A stale marker can only hit an open transaction of its own producer epoch. So while requests stall, processes keep
  // their epochs, leave each transaction open for a while, and abort more often.
  [[nodiscard]] bool awaits_stale_markers() const { return cluster_->network().stalls(); }
  // Gives each excused loop a successor with an unused transactional id and group.
  void ReplaceExcusedLoops();
  void SendPlainRecord(NamedPartition output);

  Cluster* const cluster_;
  Ledger* const records_;
  TransactionLedger ledger_;
  Xoshiro random_;
  std::list<Loop> loops_;
  std::list<Loop> former_loops_;
  std::vector<std::unique_ptr<Process>> processes_;  // includes dead processes, whose callbacks may still run
  bool running_ = false;
  bool delays_next_verification_ = false;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_TRANSACTION_LOOPS_H_
