// The instances of --workers, and the events that hit them. Beside Kafka's clients, the controllers are the cluster's
// Machines. Otherwise they are instances too, and run the application.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_FLEET_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_FLEET_H_

#include <deque>
#include <vector>

#include "simulator/cluster/admin.h"
#include "simulator/cluster/events.h"
#include "simulator/cluster/instance.h"

namespace quorate::cluster_simulator {

class Fleet {
 public:
  static constexpr absl::Duration kTick = absl::Milliseconds(100);

  // Starts the first instances. Destroy the fleet before the cluster stops.
  Fleet(Cluster* cluster, Ledger* ledger, Events* events);

  void Apply(const Event& event);
  // Ends the faults of links and machines, and starts the controllers. The applications keep their flaws.
  void Heal();
  void MendApplications();
  // Restarts the controllers in turn with the newest quorate.version, unless they have it.
  void Upgrade();
  void CreateMissingTopics();

  // The newest metadata that any running node has had.
  const MetadataImage& image();
  Instance& At(int host) { return instances_[static_cast<size_t>(host - instances_.front().host())]; }
  std::deque<Instance>& instances() { return instances_; }
  // Null if no process runs there.
  Node* NodeOn(int host) { return IsMachine(host) ? cluster_->At(host).node() : At(host).node(); }
  // The host of the active controller, or of any controller if none is active.
  int ControllerHost();
  Conduct& conduct() { return conduct_; }
  [[nodiscard]] const KeyLedger& keys() const { return keys_; }

 private:
  [[nodiscard]] bool IsMachine(int host) const { return host <= cluster_->plan().nodes(); }
  void Tick();
  int RunningHostFrom(int host);
  void Hit(EventKind kind, int host);
  void Cut(EventKind kind, int host, Random& random);
  void AddFlaw(EventKind kind, int host, Random& random);
  void ChangeTopic(EventKind kind, int host, Random& random);
  void CreateTopic(const DeclaredTopic& topic);
  void ChangeController(Random& random);
  void StartAnother();
  void ReplaceWorkers(Random& random);

  Cluster* const cluster_;
  Events* const events_;
  Admin admin_;
  Conduct conduct_;
  KeyLedger keys_;
  std::vector<DeclaredTopic> topics_;
  std::deque<Instance> instances_;
  MetadataImagePtr image_ = MetadataImage::Empty();
  bool is_upgraded_;
  Gate gate_;
  Lane ticks_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_FLEET_H_
