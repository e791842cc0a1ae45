// Runs two consume-transform-produce loops: one on the old transaction protocol, and one on KIP-890's protocol. Now and
// then a new process takes over a loop, and the old process may keep running as a zombie. Some client requests are sent
// again after a delay, and some transaction requests between brokers are delayed.
#ifndef QUORATE_TESTS_CLUSTER_SIMULATOR_TRANSACTION_LOOPS_H_
#define QUORATE_TESTS_CLUSTER_SIMULATOR_TRANSACTION_LOOPS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/xoshiro.h"
#include "cluster_simulator/transaction_ledger.h"

namespace quorate::cluster_simulator {

class TransactionLoops {
 public:
  TransactionLoops(Cluster* cluster, Ledger* ledger);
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
  [[nodiscard]] bool MayHaveLostData() const { return ledger_.MayHaveLostData(); }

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

  void SendPlainRecord(NamedPartition output);

  Cluster* const cluster_;
  Ledger* const records_;
  TransactionLedger ledger_;
  Xoshiro random_;
  std::vector<Loop> loops_;
  std::vector<std::unique_ptr<Process>> processes_;  // includes dead processes, whose callbacks may still run
  bool running_ = false;
  bool delays_next_verification_ = false;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_CLUSTER_SIMULATOR_TRANSACTION_LOOPS_H_
