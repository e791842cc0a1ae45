// File: multiraft/log/log_shortener.h
//
// Keeps the sum of the groups' logs near QuorumHostOptions::log_bytes. Above that, it sweeps over the groups, and asks
// those with more than half of the average for a snapshot. At a quarter more, records wait for these snapshots (M-181).
//
// Some logs can't be shortened: their group is closed or stuck, takes no snapshots, or hasn't committed them. Waiting
// for those would stop the host for good. So the ceiling rises above them, and also whenever waiting has freed nothing
// for a while. It sinks again with the logs.
//
// All methods but is_behind run on the executor, which must stop before this object is destroyed.
#ifndef QUORATE_MULTIRAFT_LOG_LOG_SHORTENER_H_
#define QUORATE_MULTIRAFT_LOG_LOG_SHORTENER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "multiraft/log/shared_log.h"

namespace quorate::multiraft {

class Ports;

class LogShortener {
 public:
  struct Parts {
    SharedLog* log = nullptr;
    const Ports* ports = nullptr;
    uint64_t log_bytes = 0;
    std::function<void()> check_soon = {};  // any thread may call it
  };
  explicit LogShortener(Parts parts) : parts_(std::move(parts)) {}

  // Takes the next step. A `target` below log_bytes says that the disk is short.
  void Check(uint64_t target);
  void Tick(absl::Duration passed);
  // Whether records must wait.
  [[nodiscard]] bool is_behind() const;

 private:
  // Returns the next groups of the sweep, with the sizes of their logs.
  std::vector<std::pair<ClusterId, uint64_t>> Choose(uint64_t target);

  const Parts parts_;
  std::atomic<uint64_t> excused_bytes_{0};
  std::atomic<int> running_{0};
  std::optional<ClusterId> next_;  // nullopt: no sweep runs
  uint64_t fixed_bytes_ = 0;       // of the groups in this sweep that can't shorten their logs
  bool has_asked_ = false;         // any of the others
  absl::Duration rest_;            // until the next sweep, unless much is written
  uint64_t logged_at_sweep_ = 0;
  uint64_t live_at_tick_ = 0;
  absl::Duration futile_for_;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LOG_LOG_SHORTENER_H_
