// File: quorum/log/disk_watch.h
//
// Measures the free space of the log's disk, each second and as the log grows, and acts on what DiskRoom decides.
//
// All calls must run on the engine's strand (its serial executor). The measurements run on a thread of
// their own, because a follower pauses while one is overdue, and a snapshot can hold its thread for long.
#ifndef QUORATE_QUORUM_LOG_DISK_WATCH_H_
#define QUORATE_QUORUM_LOG_DISK_WATCH_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "quorum/context/engine_context.h"
#include "quorum/log/log_driver.h"

namespace quorate::quorum {

class DiskWatch {
 public:
  // The ways to free space.
  struct Cleanup {
    std::function<void()> shorten_log;  // null without a snapshot store; no disk is watched then
    std::function<void(const absl::Status&)> revoke_views;
  };

  DiskWatch(EngineContext& context, LogDriver& log, Cleanup cleanup);

  void Start();
  // Waits for a running measurement. Call it off the strand, once the engine has stopped.
  void Close() { thread_.reset(); }
  void AfterEvents() {
    if (log_.logged_bytes() >= measure_at_) Measure();
    if (MustPause() != is_paused_) SwitchPause();
  }

 private:
  void Tick();
  void Measure();
  [[nodiscard]] bool MustPause() const;
  void SwitchPause();
  void TellCore();
  void OnMeasured(uint64_t free, uint64_t reserve, uint64_t logged);
  void Report();

  EngineContext& context_;
  LogDriver& log_;
  const Cleanup cleanup_;

  std::string place_;
  uint64_t measure_at_ = UINT64_MAX;
  bool measuring_ = false;
  bool is_paused_ = false;
  std::unique_ptr<Executor> thread_;  // null if no disk is watched
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_LOG_DISK_WATCH_H_
