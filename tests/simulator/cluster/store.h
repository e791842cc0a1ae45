// The sharded service of --raft: its instances, their clients, and the checks of progress.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_H_

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "simulator/cluster/store_instance.h"

namespace quorate::cluster_simulator {

inline constexpr char kStoreTopic[] = "carts";
inline constexpr absl::Duration kStoreScrubInterval = absl::Seconds(2);  // in a plan that damages files

// Runs the cluster until the response arrives. nullopt: there is none, or it has an error.
template <typename Response, typename Request>
std::optional<Response> AskInstance(Cluster& cluster, int host, const Request& request) {
  const auto answer = std::make_shared<std::optional<std::optional<Response>>>();
  cluster.Send<Response>(host, request, 0, absl::Seconds(10), [answer](const Response* response) {
    answer->emplace();
    if (response != nullptr && response->error_code == 0) **answer = *response;
  });
  cluster.Await([&] { return answer->has_value(); }, absl::Seconds(20));
  return answer->value_or(std::nullopt);
}

class Store {
 public:
  // Starts the first instances. Destroy the store before the cluster stops.
  explicit Store(Cluster* cluster);

  // Shows the ledger all replicas, and renews image().
  void Observe();
  void End(StoreInstance& instance, HostState state = HostState::kProcessGone);
  // Ends all faults, and starts all instances that aren't gone.
  void Heal();
  // From now on, image() follows only the history that begins in `epoch`.
  void OnRecovery(Epoch epoch);

  // Runs, and restarts the instances that stop, until `problem` returns "".
  void Require(const std::string& property, absl::FunctionRef<std::string()> problem);
  // Each of these two heals first. The second passes over the partitions that need the operator.
  void AwaitControllers();
  void AwaitAssignments();
  // Makes one call, which the ledger checks. `done` hears whether it has succeeded.
  void Call(StoreInstance& instance, const std::string& key, bool writes, absl::AnyInvocable<void(bool) &&> done);
  // Writes to the partition through `instance`, and then reads it, each until it succeeds.
  void RequireService(const std::string& property, const PartitionId& id, StoreInstance& instance);
  // Whether lost disks have left the partition without a majority. All instances must be running.
  bool HasLostMajority(const PartitionId& id);
  // Names a replica of a former topic that is neither deleted nor reported as a stray.
  std::string Leftover();

  // The newest metadata that any instance has had.
  [[nodiscard]] const MetadataImage& image() const { return *image_; }
  [[nodiscard]] std::vector<PartitionId> Partitions() const;
  // The partition's open replicas as last observed, and the one with the best log, or null.
  const std::map<NodeId, QuorumDescription>& Views(const PartitionId& id) { return views_[id]; }
  const QuorumDescription* BestView(const PartitionId& id);
  StoreInstance& At(int host) { return instances_[static_cast<size_t>(host) - 1]; }
  std::deque<StoreInstance>& instances() { return instances_; }
  StoreLedger& ledger() { return ledger_; }
  [[nodiscard]] bool has_pending_calls() const { return pending_calls_ > 0; }
  void set_traffic(bool has_traffic) { has_traffic_ = has_traffic; }

 private:
  void Tick();
  std::string Deviation(const PartitionId& id);

  Cluster* const cluster_;
  Xoshiro random_;
  StoreLedger ledger_;
  MetadataImagePtr image_ = MetadataImage::Empty();
  Epoch first_epoch_ = Epoch(0);
  std::map<PartitionId, std::map<NodeId, QuorumDescription>> views_;
  std::map<std::pair<PartitionId, NodeId>, BrokerEpoch> begun_in_;  // the registration under which a founder began
  bool has_traffic_ = true;
  int pending_calls_ = 0;
  int last_record_ = 0;
  std::deque<StoreInstance> instances_;
  Gate gate_;
  Lane ticks_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_H_
