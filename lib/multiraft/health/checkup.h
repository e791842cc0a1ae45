// File: multiraft/health/checkup.h
//
// Measures how long this host's work waits, lets sickness.h judge that, and raises the problems that heartbeats reveal.
//
// One thread calls Beat. The other methods are thread-safe.
#ifndef QUORATE_MULTIRAFT_HEALTH_CHECKUP_H_
#define QUORATE_MULTIRAFT_HEALTH_CHECKUP_H_

#include <atomic>
#include <cstdint>
#include <vector>

#include "base/mutex.h"
#include "base/problem_list.h"
#include "base/stoppable_executor.h"
#include "multiraft/groups/group_port.h"
#include "multiraft/health/congestion.h"
#include "multiraft/health/meters.h"
#include "multiraft/health/sickness.h"
#include "multiraft/links/host_links.h"
#include "multiraft/log/shared_log.h"

namespace quorate::multiraft {

class Checkup {
 public:
  struct Parts {
    const SharedLog* log = nullptr;
    const HostLinks* links = nullptr;
    Ports* ports = nullptr;
    ProblemList* problems = nullptr;
    ExecutorFactory* executors = nullptr;
    absl::Duration host_timeout = {};
  };

  explicit Checkup(const Parts& parts) : parts_(parts) {}

  // `upkeep_beats` is how long the host's own task has waited.
  Vitals Beat(int64_t upkeep_beats);
  // Waits for a thread of the state machines.
  void Stop() { apply_.Stop(); }

  [[nodiscard]] bool is_sick() const { return is_sick_; }
  [[nodiscard]] bool disk_hangs() const { return disk_hangs_; }
  [[nodiscard]] absl::Duration oldest_work() const { return absl::Milliseconds(oldest_work_ms_.load()); }
  [[nodiscard]] std::vector<NodeId> CongestedPeers() const;

 private:
  void ReportCongestion();
  void TimeWrites();
  void TimeApplyThreads();
  void ReportDuplicate();
  [[nodiscard]] bool LeadsReplaceably() const;

  const Parts parts_;
  const absl::Duration beat_ = parts_.links->beat_period();
  Sickness sickness_{beat_, parts_.host_timeout};
  Congestion congestion_{beat_, sickness_.unit()};
  WaitMeter write_wait_;
  uint64_t timed_write_ = 0;
  int64_t last_write_beats_ = 0;
  WaitMeter apply_wait_;
  uint64_t messages_sent_ = 0;
  uint64_t probes_ = 0;
  NodeId duplicate_ = kNoNode;

  mutable Mutex mutex_;
  std::vector<NodeId> congested_ QUORATE_GUARDED_BY(mutex_);

  std::atomic<bool> is_probing_{false};
  std::atomic<bool> is_sick_{false};
  std::atomic<bool> disk_hangs_{false};
  std::atomic<int64_t> oldest_work_ms_{0};
  StoppableExecutor apply_{parts_.executors, "quorate-watch"};
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_HEALTH_CHECKUP_H_
