// Several brokers' data planes on one thread, under virtual time: the replicas of each over a journal on a simulated
// disk, fetching from one another through messages that are late, or lost with their connection. The real controller
// decides who leads and who is in sync, the real Lifecycle registers them. Producers send again until they are
// answered.
//
// This is a fixture for scripted cases. Random faults belong to the cluster simulator.
#ifndef QUORATE_TESTS_BROKER_REPLICAS_CLUSTER_H_
#define QUORATE_TESTS_BROKER_REPLICAS_CLUSTER_H_

#include <functional>
#include <map>

#include "absl/time/time.h"
#include "broker/cluster_clients.h"
#include "broker/cluster_link.h"

namespace quorate::broker {

class ReplicasCluster {
 public:
  using Totals = ClusterTotals;

  // All brokers run, and the topic is there.
  explicit ReplicasCluster(const ClusterOptions& options);
  ~ReplicasCluster();

  void RunFor(absl::Duration time) { stage_.executor.RunFor(time); }
  // False when it didn't come true in that time.
  bool RunUntil(const std::function<bool()>& done, absl::Duration time);

  ClusterController& controller() { return controller_; }
  ClusterNode& node(int broker) { return stage_.node(broker); }
  ClusterClients& clients() { return clients_; }

  void Crash(int broker, testing::Survival survival);
  void Start(int broker);

  [[nodiscard]] size_t LogsOn(int broker) { return stage_.node(broker).journal->Partitions().size(); }
  // Everybody is in sync, and every producer was answered.
  [[nodiscard]] bool Settled();
  [[nodiscard]] const Totals& totals() const { return stage_.totals; }
  [[nodiscard]] testing::ManualClock& clock() { return stage_.clock; }

 private:
  ClusterStage stage_;
  ClusterController controller_{stage_};
  ClusterClients clients_{stage_, controller_};
  OpenCalls calls_;
  std::map<int, ClusterLink> links_;  // by broker
};

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_REPLICAS_CLUSTER_H_
