// File: controller/placement_upkeep.h
//
// Decides when the controller looks at the applications' partitions by itself (docs/internals/placer.md). A *pass* runs
// in short steps after the brokers or the placer's memory have changed. It repairs each ownership partition, and then
// evens out the owners' loads. Raft groups move slowly, so their balance runs with the timers.
//
// Not thread-safe; owned by the controller.
#ifndef QUORATE_CONTROLLER_PLACEMENT_UPKEEP_H_
#define QUORATE_CONTROLLER_PLACEMENT_UPKEEP_H_

#include <optional>

#include "controller/absent_nodes.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/node_histories.h"
#include "controller/refusals.h"
#include "controller/sessions.h"
#include "quorate/environment.h"

namespace quorate::controller {

class PlacementUpkeep {
 public:
  explicit PlacementUpkeep(const ControllerConfig& config) : config_(config) {}

  // Call it when this controller becomes active.
  void Begin(const MetadataImage& image);
  // Call it for each record that the log has taken. `image` includes the record's batch.
  void Note(const metadata::Record& record, const MetadataImage& image);
  // Asks for a pass after a short pause.
  void Restart(const MetadataImage& image);

  [[nodiscard]] Instant next_deadline() const;
  // Takes one step. The draft must be empty.
  void OnTime(Instant now, const Sessions& sessions, Draft& draft);

  [[nodiscard]] Refusals& refusals() { return refusals_; }

 private:
  struct Pass {
    std::optional<PartitionId> resumes_at = {};  // nullopt before the first step
    bool is_repaired = false;
    bool has_changed = false;
  };

  void NoteBroker(NodeId id, const MetadataImage& image);
  void WakeGroupBalance(const MetadataImage& image);
  void RunTimers(Instant now, const Sessions& sessions, Draft& draft);
  void Step(Instant now, Draft& draft);
  void Repair(Draft& draft);
  [[nodiscard]] bool balances() const { return config_.leader_balance_interval != absl::InfiniteDuration(); }

  const ControllerConfig& config_;
  Refusals refusals_;
  NodeHistories histories_;
  AbsentNodes absent_{config_};
  Instant timers_due_ = Instant::Infinite();
  Instant pass_due_ = Instant::Infinite();
  bool must_pause_ = false;                    // Restart was called since the last step
  Instant pause_end_ = Instant();              // no pass balances earlier
  Instant pause_limit_ = Instant::Infinite();  // of the present pause
  bool groups_may_move_ = false;
  std::optional<Pass> pass_;
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_PLACEMENT_UPKEEP_H_
