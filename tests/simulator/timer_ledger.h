// File: tests/simulator/timer_ledger.h
//
// Gives the replicas of one quorum or group timers, and checks their scheduled records (I-114). The simulators of
// quorums, hosts and clusters share it.
//
// Each record of the wrapped state machine renews a lease, so a run that falls quiet always has a timer left. Some
// records also set alarms, alone or many for one moment. A scheduled record, a tick, fires only one timer. Some states
// end with a timer that is a month away, which must not keep a group awake.
#ifndef QUORATE_TESTS_SIMULATOR_TIMER_LEDGER_H_
#define QUORATE_TESTS_SIMULATOR_TIMER_LEDGER_H_

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "quorate/environment.h"
#include "quorate/state_machine.h"

namespace quorate::testing::simulator {

// It must outlive its state machines.
class TimerLedger {
 public:
  static constexpr absl::Duration kLease = absl::Seconds(8);

  struct Hooks {
    std::function<Instant()> now;  // the true time
    std::function<void(const std::string& what)> fail;
    std::function<void(const std::string& what)> count;
  };

  explicit TimerLedger(Hooks hooks) : hooks_(std::move(hooks)) {}
  TimerLedger(const TimerLedger&) = delete;
  TimerLedger& operator=(const TimerLedger&) = delete;

  // The result passes all records but the ticks on to `inner`, and keeps `owner` alive.
  std::unique_ptr<StateMachine> Wrap(StateMachine* inner, NodeId member, std::shared_ptr<void> owner = nullptr);

  // Whether there is a leader, and its lease and alarms have all fired.
  [[nodiscard]] bool HasFiredAll() const;
  // The newest leader that a replica has heard of; kNoNode before the first.
  [[nodiscard]] NodeId LastLeader() const { return leaders_.empty() ? kNoNode : leaders_.rbegin()->second; }
  [[nodiscard]] std::optional<NodeId> LeaderOf(Epoch epoch) const;
  // The last epoch that `member` is known to have led, or 0.
  [[nodiscard]] Epoch LastLedBy(NodeId member) const;
  [[nodiscard]] bool HasApplied(NodeId member, Offset offset) const;

  // Sees each record but the ticks, on every replica, before the wrapped state machine does. May be empty.
  std::function<void(const CommittedRecord&)> on_record;

 private:
  class Replica;

  void CheckTick(const CommittedRecord& tick, bool has_fired);

  const Hooks hooks_;
  std::map<NodeId, const Replica*> replicas_;
  std::map<Epoch, NodeId> leaders_;
  std::pair<Epoch, Offset> last_tick_;
  std::deque<Instant> recent_ticks_;  // of that epoch: when a replica first applied each
  int idle_ticks_ = 0;                // in a row, in that epoch
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTS_SIMULATOR_TIMER_LEDGER_H_
