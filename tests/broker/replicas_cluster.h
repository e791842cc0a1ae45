// Runs the replicas of several brokers on one thread, in virtual time. Each broker's replicas share a journal (a
// write-ahead log) on a simulated disk. Fetches between brokers are delayed, or lost when their connection breaks. The
// real controller chooses leaders and ISRs, and the real Lifecycle registers the brokers. Producers retry until they
// succeed.
//
// This fixture is for tests that script their faults. Tests with random faults use tests/simulator/cluster.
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

  // Starts all brokers and creates the topic.
  explicit ReplicasCluster(const ClusterOptions& options);
  ~ReplicasCluster();

  void RunFor(absl::Duration time) { stage_.executor.RunFor(time); }
  // Returns false if `done` doesn't hold within `time`.
  bool RunUntil(const std::function<bool()>& done, absl::Duration time);

  ClusterController& controller() { return controller_; }
  ClusterNode& node(int broker) { return stage_.node(broker); }
  ClusterClients& clients() { return clients_; }

  void Crash(int broker, testing::Survival survival);
  void Start(int broker);

  [[nodiscard]] size_t LogsOn(int broker) { return stage_.node(broker).journal->Partitions().size(); }
  // Returns true if all replicas are in sync and the producers have no unacknowledged batches.
  [[nodiscard]] bool Settled();
  [[nodiscard]] const Totals& totals() const { return stage_.totals; }
  [[nodiscard]] testing::ManualClock& clock() { return stage_.clock; }

 private:
  ClusterStage stage_;
  ClusterController controller_{stage_};
  ClusterClients clients_{stage_, controller_};
  OpenCalls calls_;
  std::map<int, ClusterLink> links_;  // the key is the broker id
};

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_REPLICAS_CLUSTER_H_
