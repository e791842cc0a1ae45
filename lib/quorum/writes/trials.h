// File: quorum/writes/trials.h
//
// Has a leader's database run each batch before it enters the log (M-244; DiskStateMachine::has_trials).
//
// A logged record can't be withdrawn. If it fails, loops or fills the disk, it does so on every member, and again at
// every start. In a trial it costs only its caller an error.
//
// A trial must meet the state, the offsets and the time that the record will have. So the leader first applies its
// whole log, and has one batch under way at a time. If the batch changes before it is appended, it is tried again.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_WRITES_TRIALS_H_
#define QUORATE_QUORUM_WRITES_TRIALS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "quorum/pending.h"
#include "quorum/state/state_context.h"
#include "quorum/state/trial_order.h"

namespace quorate::quorum {

// From this quorum level on, a database with trials gets a key (DiskStateMachine::ApplyLoggedKey).
inline constexpr int16_t kDatabaseKeyLevel = 7;

class Trials {
 public:
  Trials(StateContext& context, PendingProposals& proposals) : context_(context), proposals_(proposals) {}

  void Enable() { is_enabled_ = true; }  // before the start
  [[nodiscard]] bool is_enabled() const { return is_enabled_; }
  // The database has a migration, but no key. Its records then wait for the key as soon as the level allows one.
  void SetLacksKey(bool lacks) { lacks_key_ = lacks; }
  // The least room that a voter has for its database.
  void SetRoom(uint64_t bytes) { room_ = bytes; }
  // Whether a proposal has exceeded that room since the last call.
  bool TakeLackOfRoom();

  // Whether the next batch must wait. An event ends the wait.
  [[nodiscard]] bool HoldsBatch() const { return is_enabled_ && MustWait(); }
  // True: append `batch` now, with `*stamp_ms`. Otherwise its proposals have gone to PendingProposals::tried.
  bool Passes(std::vector<ProposalWaiterPtr>& batch, int64_t* stamp_ms);
  void AfterEvents(Offset applied_end);
  // Stops and undoes the trial, if there is one.
  void End();
  [[nodiscard]] TrialPace pace() const { return pace_; }
  [[nodiscard]] Instant NextDeadline() const { return look_at_; }

 private:
  enum class Stage : uint8_t { kRunning, kPassed, kAppended };

  [[nodiscard]] bool MustWait() const;
  void Begin(int64_t stamp_ms);
  void OnVerdict(const TrialVerdict& verdict);
  [[nodiscard]] absl::Status ErrorOf(const TrialVerdict& verdict, const ProposalWaiter& waiter) const;
  void WatchRunning();
  void StopWatching();

  StateContext& context_;
  PendingProposals& proposals_;
  bool is_enabled_ = false;
  bool lacks_key_ = false;
  bool has_lacked_room_ = false;
  uint64_t room_ = UINT64_MAX;
  Offset applied_end_;

  std::shared_ptr<TrialOrder> order_;  // null without a trial; the rest describes it
  Stage stage_ = Stage::kRunning;
  size_t passed_ = 0;
  Instant began_at_;
  Instant last_stop_at_;
  Instant look_at_ = Instant::Infinite();
  TrialPace pace_ = TrialPace::kNone;
  bool relieves_calls_ = false;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_TRIALS_H_
