// What the operator and faults do to the application's topics, and what a healed cluster owes them.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_SHARD_TOPICS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_SHARD_TOPICS_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "simulator/cluster/admin.h"
#include "simulator/cluster/events.h"

namespace quorate::cluster_simulator {

// All methods do nothing unless Plan::shards is set.
class ShardTopics {
 public:
  ShardTopics(Cluster* cluster, Ledger* ledger, Events* events)
      : cluster_(cluster), events_(events), admin_(cluster, ledger) {}

  void Create();
  // Sometimes adds a step of the operator's or the application's to the event.
  void Accompany(const Event& event);
  // All brokers stop. The others return first, with logs that are shorter than the survivor's.
  void ShortenLogsBeside(Machine& survivor, Random& random);
  // The running broker's logs shrink or vanish, and perhaps the next broker's too. Then the third broker may fail.
  void LoseLogs(Machine& broker, bool hits_two, Random& random);
  // The other brokers restart with their nodes' directories, but without the application's logs. Before they have
  // caught up, the survivor crashes for a while.
  void BlankVolumesBeside(Machine& survivor, Random& random);
  // The broker loses the logs that it follows, and is silent. The operator then removes their other replicas.
  void MoveToLostLogs(Machine& broker, Random& random);

  // From now on, MissingService also waits for a new write in each partition.
  void ExpectWrites();
  // Describes a partition without an owner, a full ISR or an expected write, or returns "".
  std::string MissingService();

 private:
  void CreateTopic(const std::string& name, Random& random);
  std::vector<PartitionHistory> Partitions();

  Cluster* const cluster_;
  Events* const events_;
  Admin admin_;
  std::map<PartitionId, uint64_t> acknowledged_before_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_SHARD_TOPICS_H_
