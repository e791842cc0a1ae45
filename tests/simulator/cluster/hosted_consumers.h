// A real Consumer inside each broker's process, all in one group. Sessions and rebalances outlast the simulation, so
// only the rule for hosted members can remove the consumer of a process that has ended.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_HOSTED_CONSUMERS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_HOSTED_CONSUMERS_H_

#include <map>
#include <memory>
#include <string>

#include "quorate/consumer.h"
#include "simulator/cluster/cluster.h"

namespace quorate::cluster_simulator {

class HostedConsumers {
 public:
  explicit HostedConsumers(Cluster* cluster) : cluster_(cluster) {}

  // From now on, each running broker has a consumer that polls.
  void Start();
  // The caller repeats this check until it returns "". It describes a member whose broker's epoch has ended.
  std::string FindOrphan();

 private:
  void Poll(const Machine& machine);

  Cluster* const cluster_;
  std::map<int, std::unique_ptr<Consumer>> consumers_;  // by machine
  bool is_describing_ = false;
  std::string orphan_ = "the group of the brokers' own consumers can't be described";
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_HOSTED_CONSUMERS_H_
