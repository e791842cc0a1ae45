// A test fixture that runs a quorum Engine without a QuorumNode around it.
#ifndef QUORATE_TESTS_QUORUM_SOLE_VOTER_H_
#define QUORATE_TESTS_QUORUM_SOLE_VOTER_H_

#include <memory>
#include <utility>
#include <vector>

#include "base/xoshiro.h"
#include "quorate/storage_adapters.h"
#include "quorate/testing/manual_executor.h"
#include "quorate/transport_adapters.h"
#include "quorum/engine.h"
#include "support/catch.h"

namespace quorate::quorum {

// The only voter of a quorum. It applies records directly on the engine's serial executor. Its log writes complete only
// when the test calls Sync. With `alone` set to false, the quorum has a second voter that never starts, so no leader is
// elected.
class SoleVoter final : private CommitSink {
 public:
  explicit SoleVoter(size_t pending_bytes_max, raft::Observer* observer = nullptr, bool alone = true,
                     std::shared_ptr<LogSink> log_sink = nullptr) {
    network_ = InProcessNetwork::Create(&executor_, &clock_);
    QuorumOptions options;
    options.cluster_id = ClusterId(Uuid(1, 2));
    options.self = {NodeId(1), DirectoryId(Uuid(5, 1))};
    options.initial_voters = {{options.self, {{"CONTROLLER", "node-1", 9093}}, 0, 1}};
    if (!alone) {
      options.initial_voters.push_back({{NodeId(2), DirectoryId(Uuid(5, 2))}, {{"CONTROLLER", "node-2", 9093}}, 0, 1});
    }
    options.batch_bytes_max = 1024;
    options.pending_bytes_max = pending_bytes_max;
    QuorumDependencies dependencies;
    dependencies.log = NewMemoryLogStore(&disk_);
    dependencies.election_state = NewMemoryElectionStateStore(&executor_);
    dependencies.snapshots = NewMemorySnapshotStore();
    dependencies.transport = network_->MakeTransport({"CONTROLLER", "node-1", 9093});
    dependencies.clock = &clock_;
    dependencies.random = &random_;
    dependencies.executors = &executors_;
    dependencies.observer = observer;
    dependencies.log_sink = std::move(log_sink);
    FillDefaults(&dependencies);
    engine_ = std::make_unique<Engine>(std::move(options), std::move(dependencies), static_cast<CommitSink*>(this));
    REQUIRE(engine_->Start().ok());
    executor_.RunUntilIdle();
    Sync();
    REQUIRE(engine_->IsActiveLeader() == alone);
  }
  ~SoleVoter() override {
    engine_.reset();
    disk_.RunUntilIdle();
    executor_.RunUntilIdle();
  }

  Engine& engine() { return *engine_; }
  // Completes the pending log operations, and runs the tasks that follow from them.
  void Sync() {
    while (disk_.RunUntilIdle() + executor_.RunUntilIdle() > 0) {
    }
  }
  void Wait(absl::Duration span) { executor_.RunFor(span); }
  // While `hold` is true, committed records queue up unapplied. A call with false applies the queued records.
  void HoldApplying(bool hold) {
    hold_ = hold;
    if (hold) return;
    engine_->RunOnStrand([this] {
      for (const Offset end : std::exchange(held_, {})) engine_->Applied(end);
    });
    executor_.RunUntilIdle();
  }
  // Applies those of the queued records that lie below `end`.
  void ApplyUpTo(Offset end) {
    engine_->RunOnStrand([this, end] {
      for (; !held_.empty() && held_.front() <= end; held_.erase(held_.begin())) engine_->Applied(held_.front());
    });
    executor_.RunUntilIdle();
  }

 private:
  void Commit(CommittedChunk chunk) override {
    for (const auto& waiter : chunk.proposals) waiter->Complete(Proposed{waiter->base_offset, waiter->epoch, {}});
    if (hold_) return held_.push_back(chunk.end());
    engine_->Applied(chunk.end());
  }
  void LeadershipChanged(const Leadership&) override {}
  void Halted(const absl::Status&) override {}

  testing::ManualClock clock_;
  testing::ManualExecutor executor_{&clock_};
  testing::ManualExecutor disk_{&clock_};
  testing::ManualExecutorFactory executors_{&executor_};
  Xoshiro random_{1};
  bool hold_ = false;
  std::vector<Offset> held_;
  std::unique_ptr<InProcessNetwork> network_;
  std::unique_ptr<Engine> engine_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_TESTS_QUORUM_SOLE_VOTER_H_
