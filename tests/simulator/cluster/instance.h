// One machine of --workers. It may be running a process with a real ClusterMember.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_INSTANCE_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_INSTANCE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/member_start.h"
#include "simulator/cluster/cluster.h"
#include "simulator/cluster/flawed_application.h"

namespace quorate::cluster_simulator {

class Instance final : private Clock, private ExecutorFactory {
 public:
  // `topics` lack their data plane.
  Instance(int host, std::vector<DeclaredTopic> topics, Cluster* cluster, const Conduct* conduct, KeyLedger* ledger);
  ~Instance() override { Kill(); }

  // Does nothing if the process is already running.
  void Start();
  void Kill() { End(HostState::kProcessGone); }
  void CutPower() { End(HostState::kPoweredOff); }
  // Begins a controlled shutdown, after which the process ends.
  void Leave();
  void Freeze(bool is_frozen) { gate_.closed = is_frozen; }
  // A supervisor restarts the process, which crashes after `life`, or as soon as it has a shard. nullopt ends that.
  void CrashAfterEachStart(std::optional<absl::Duration> life) { life_ = life; }
  // Takes effect at the next start.
  void AllowNewestLevel() { level_ = kQuorateVersionMax; }
  // One round of the application's main thread, and of the supervisor.
  void Tick();

  [[nodiscard]] int host() const { return host_; }
  [[nodiscard]] bool is_controller() const { return host_ <= kLastControllerHost; }
  [[nodiscard]] bool is_worker() const { return host_ >= kFirstWorkerHost; }
  [[nodiscard]] bool runs() const { return application_ != nullptr; }
  [[nodiscard]] bool leaves() const { return leaves_; }
  [[nodiscard]] bool crashes() const { return life_.has_value(); }
  // Null until a worker has its id.
  [[nodiscard]] Node* node() const { return member_ == nullptr ? nullptr : member_->node(); }
  [[nodiscard]] const FlawedApplication* application() const { return application_.get(); }

 private:
  class Sink;

  Instant Now() override { return clock_rate_.ToOwn(cluster_->scheduler().Now()); }
  absl::Time WallNow() override { return cluster_->scheduler().WallNow(); }
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override;
  ClusterMemberOptions MakeOptions();
  void StartMember(NodeId id);
  void End(HostState state);
  void Trace(absl::string_view what);
  bool Check(const std::string& property, const absl::Status& status);

  const int host_;
  const std::vector<DeclaredTopic> topics_;
  Cluster* const cluster_;
  const Conduct* const conduct_;
  KeyLedger* const ledger_;
  Xoshiro random_;
  Disk disk_;
  Gate gate_;
  const ClockRate clock_rate_;
  HangingCalls calls_;
  int16_t level_;
  std::optional<absl::Duration> life_;
  Instant changed_at_;  // when the process last started or ended
  bool leaves_ = false;
  bool has_left_ = false;
  bool has_halted_ = false;
  bool is_dying_ = false;
  std::unique_ptr<FlawedApplication> application_;
  std::optional<node::MemberPlan> plan_;
  std::optional<NodeId> worker_id_;
  std::unique_ptr<node::WorkerIdRequest> id_request_;
  std::unique_ptr<ClusterMember> member_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_INSTANCE_H_
