// Three ClusterMembers on one thread, in virtual time, with simulated disks and an in-process network.
//
// Each task takes some virtual time, as if all three shared one core. If tasks took none, no call would ever wait
// behind another, and the code that gathers calls when it measures queueing would never run.
#ifndef QUORATE_BENCH_MICRO_INSTANCE_TRIO_H_
#define QUORATE_BENCH_MICRO_INSTANCE_TRIO_H_

#include <array>
#include <cstdint>
#include <memory>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/xoshiro.h"
#include "quorate/cluster_member.h"
#include "quorate/testing/manual_executor.h"
#include "quorate/transport_adapters.h"
#include "testing/sim_file_system.h"
#include "wake_counters.h"

namespace quorate::bench {

class InstanceTrio {
 public:
  static constexpr int kInstances = 3;

  // `configure` adds to each instance's options. Returns once all three are ready.
  absl::Status Start(absl::FunctionRef<void(ClusterMemberOptions&)> configure);

  // Runs tasks until `condition` holds. The error names `what` if that takes a virtual minute.
  absl::Status Await(absl::string_view what, absl::FunctionRef<bool()> condition);
  void RunFor(absl::Duration span);

  [[nodiscard]] ClusterMember& member(int index) { return *members_[static_cast<size_t>(index)]; }
  [[nodiscard]] InProcessNetwork& network() { return *network_; }
  [[nodiscard]] int64_t wake_ups() const { return executors_.count(); }

 private:
  // Runs one task, or moves the clock to the next timer but not beyond `end`.
  void Step(Instant end);

  testing::ManualClock clock_;
  testing::ManualExecutor executor_{&clock_};
  WakeCounters executors_{&executor_};
  Xoshiro random_{11};
  std::unique_ptr<Executor> network_thread_ = executors_.MakeSerial("network");
  std::unique_ptr<InProcessNetwork> network_ = InProcessNetwork::Create(network_thread_.get(), &clock_);
  std::array<testing::SimFileSystem, kInstances> disks_;
  std::array<std::unique_ptr<ClusterMember>, kInstances> members_;
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_MICRO_INSTANCE_TRIO_H_
