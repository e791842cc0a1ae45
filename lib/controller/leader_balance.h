// File: controller/leader_balance.h
//
// Leaderships go back to the preferred replicas by themselves (auto.leader.rebalance.enable). Without that the broker
// that was restarted last leads nothing after a rolling restart, and the others do its work.
//
// From time to time all partitions are looked at, unless nothing has changed since they were last found in order; a
// slice at a time, so that heartbeats in between are heard. A leadership moves only to a preferred replica that is in
// service and in sync. The pause between two passes is what keeps a broker that comes and goes from taking its
// partitions along each time.
//
// Not thread-safe; no clock of its own.
#ifndef QUORATE_CONTROLLER_LEADER_BALANCE_H_
#define QUORATE_CONTROLLER_LEADER_BALANCE_H_

#include <optional>
#include <string>

#include "absl/time/time.h"
#include "controller/draft.h"
#include "controller/suspicions.h"
#include "quorate/environment.h"

namespace quorate::controller {

class LeaderBalance {
 public:
  // Infinite: leaderships stay where they are.
  explicit LeaderBalance(absl::Duration interval) : interval_(interval) {}

  // This controller has become the active one: those who were cut off with the last one have time to come back.
  void Begin(Instant now);
  // Partitions or brokers did.
  void OnChanged() { changed_ = true; }

  [[nodiscard]] Instant next_deadline() const { return due_; }
  // At that time, or later: one slice. The next one is due at once, if there is more to look at.
  void OnTime(Instant now, const Suspicions& suspicions, Draft& draft);

 private:
  const absl::Duration interval_;
  Instant due_ = Instant::Infinite();
  bool changed_ = true;
  std::optional<std::string> at_;  // during a pass: the topic where it goes on
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_LEADER_BALANCE_H_
