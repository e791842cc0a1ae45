// Runs three quorum members in this process, on real threads. Callers keep requesting reads while there is no leader.
#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>

#include "lasting.h"
#include "quorate/quorum_node.h"
#include "quorate/storage_adapters.h"
#include "quorate/system.h"
#include "quorate/transport_adapters.h"

namespace quorate::bench {
namespace {

constexpr int kMembers = 3;
constexpr absl::Duration kReadTimeout = absl::Seconds(5);
constexpr absl::Duration kAnswerPatience = absl::Minutes(2);

// Tracks the newest epoch in which a leader has committed a record.
class Leaders {
 public:
  void Note(Epoch epoch) {
    const std::lock_guard<std::mutex> lock(mutex_);
    newest_ = std::max(newest_, epoch);
    changed_.notify_all();
  }
  // Waits until a leader commits a record in an epoch after `epoch`, and returns the leader's epoch. Returns nullopt on
  // a timeout.
  std::optional<Epoch> AwaitAfter(Epoch epoch) {
    std::unique_lock<std::mutex> lock(mutex_);
    if (!changed_.wait_for(lock, absl::ToChronoSeconds(kAnswerPatience), [&] { return newest_ > epoch; })) return {};
    return newest_;
  }
  Epoch newest() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return newest_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  Epoch newest_;
};

struct ReadingMember final : StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord>) override { return absl::OkStatus(); }
  void OnLeadership(const Leadership& leadership) override {
    if (leadership.is_self) leaders->Note(leadership.epoch);
  }
  Leaders* leaders = nullptr;
  std::unique_ptr<QuorumNode> node;
};

ReplicaKey KeyOf(int id) { return {NodeId(id), DirectoryId(Uuid(2026, static_cast<uint64_t>(id)))}; }
Endpoint AddressOf(int id) { return {"CONTROLLER", "member-" + std::to_string(id), 9093}; }

class Quorum {
 public:
  absl::Status Start() {
    for (int id = 1; id <= kMembers; ++id) {
      QuorumOptions options;
      options.cluster_id = ClusterId(Uuid(2026, 1));
      options.self = KeyOf(id);
      for (int voter = 1; voter <= kMembers; ++voter) {
        options.initial_voters.push_back({KeyOf(voter), {AddressOf(voter)}, 0, 1});
      }
      ReadingMember& member = members_[id];
      member.leaders = &leaders;
      QuorumDependencies dependencies;
      dependencies.log = NewMemoryLogStore(disk_.get());
      dependencies.election_state = NewMemoryElectionStateStore(disk_.get());
      dependencies.transport = network_->MakeTransport(AddressOf(id));
      dependencies.state_machine = &member;
      absl::StatusOr<std::unique_ptr<QuorumNode>> node =
          QuorumNode::Create(std::move(options), std::move(dependencies));
      if (!node.ok()) return node.status();
      member.node = *std::move(node);
      if (absl::Status started = member.node->Start(); !started.ok()) return started;
    }
    return absl::OkStatus();
  }
  void Connect(bool up) {
    for (int from = 1; from <= kMembers; ++from) {
      for (int to = 1; to <= kMembers; ++to) {
        if (from != to) network_->SetLink(AddressOf(from).Address(), AddressOf(to).Address(), up);
      }
    }
  }
  void Read(int nth) {
    members_[1 + nth % kMembers].node->ReadBarrier(kReadTimeout, [](const absl::StatusOr<Offset>&) {});
  }

  Leaders leaders;

 private:
  std::unique_ptr<Executor> wire_ = ThreadExecutorFactory()->MakeSerial("wire");
  std::unique_ptr<Executor> disk_ = ThreadExecutorFactory()->MakeSerial("disk");
  std::unique_ptr<InProcessNetwork> network_ = InProcessNetwork::Create(wire_.get(), SystemClock());
  std::map<int, ReadingMember> members_;
};

}  // namespace

absl::StatusOr<double> LeaderAfterWaitingReads(int reads_per_second, absl::Duration outage) {
  constexpr auto kStep = std::chrono::milliseconds(5);
  Quorum quorum;
  if (absl::Status started = quorum.Start(); !started.ok()) return started;
  if (!quorum.leaders.AwaitAfter(Epoch(0)).has_value()) return absl::DeadlineExceededError("no leader at the start");

  quorum.Connect(false);
  std::atomic<bool> over = false;
  std::thread callers([&] {
    const Instant began = SystemClock()->Now();
    for (int64_t asked = 0; !over.load(); std::this_thread::sleep_for(kStep)) {
      const auto due = static_cast<int64_t>(absl::ToDoubleSeconds(SystemClock()->Now() - began) * reads_per_second);
      for (; asked < due; ++asked) quorum.Read(static_cast<int>(asked % kMembers));
    }
  });
  std::this_thread::sleep_for(absl::ToChronoMilliseconds(outage));
  const Epoch before = quorum.leaders.newest();
  const Instant back = SystemClock()->Now();
  quorum.Connect(true);
  const std::optional<Epoch> led = quorum.leaders.AwaitAfter(before);
  const absl::Duration took = SystemClock()->Now() - back;
  over = true;
  callers.join();
  if (!led.has_value()) return absl::DeadlineExceededError("no leader within two minutes of the outage's end");
  return absl::ToDoubleSeconds(took);
}

}  // namespace quorate::bench
