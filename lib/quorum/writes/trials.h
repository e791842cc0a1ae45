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
// What a trial writes, every voter will write. So an ordinary trial gets only a small part of their room, which is safe
// beside a host's other groups, and with measurements that are seconds old. A proposal that needs more is tried again
// as a large one: with the host's turn, and after all voters have measured anew.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_WRITES_TRIALS_H_
#define QUORATE_QUORUM_WRITES_TRIALS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "quorum/pending.h"
#include "quorum/state/state_context.h"
#include "quorum/state/trial_order.h"

namespace quorate::quorum {

// From this quorum level on, a database with trials gets a key (DiskStateMachine::ApplyLoggedKey).
inline constexpr int16_t kDatabaseKeyLevel = 7;

struct TrialRoom {
  uint64_t bytes = UINT64_MAX;        // the least that a voter has for its database
  std::optional<Instant> as_of = {};  // the oldest of their measurements; unset if one is missing
};

class Trials {
 public:
  Trials(StateContext& context, PendingProposals& proposals) : context_(context), proposals_(proposals) {}

  void Enable() { is_enabled_ = true; }  // before the start
  [[nodiscard]] bool is_enabled() const { return is_enabled_; }
  // The database has a migration, but no key. Its records then wait for the key as soon as the level allows one.
  void SetLacksKey(bool lacks) { lacks_key_ = lacks; }
  void SetRoom(const TrialRoom& room) { room_ = room; }
  // Whether a large trial has begun to wait for new measurements since the last call.
  bool TakeWishForRoom();

  // Whether the next batch must wait. An event ends the wait.
  [[nodiscard]] bool HoldsBatch() const { return is_enabled_ && MustWait(); }
  // True: append `batch` now, with `*stamp_ms`. Otherwise its proposals have gone to PendingProposals::tried.
  bool Passes(std::vector<ProposalWaiterPtr>& batch, int64_t* stamp_ms);
  void AfterEvents(Offset applied_end);
  // Stops and undoes the trial, if there is one.
  void End();
  [[nodiscard]] TrialPace pace() const { return pace_; }
  [[nodiscard]] Instant NextDeadline() const;

 private:
  enum class Stage : uint8_t { kRunning, kPassed, kAppended };
  enum class Large : uint8_t { kUnwanted, kAwaitsTurn, kAwaitsRoom, kGranted };

  [[nodiscard]] bool MustWait() const;
  [[nodiscard]] uint64_t BytesAllowed() const;
  void FollowOrder();
  void PrepareLargeTrial();
  void Begin(int64_t stamp_ms);
  void OnVerdict(const TrialVerdict& verdict);
  [[nodiscard]] absl::Status ErrorOf(const TrialVerdict& verdict, const ProposalWaiter& waiter) const;
  void WatchRunning();
  void StopWatching();

  StateContext& context_;
  PendingProposals& proposals_;
  bool is_enabled_ = false;
  bool lacks_key_ = false;
  bool wishes_room_ = false;
  TrialRoom room_;
  Large large_ = Large::kUnwanted;
  Instant wished_at_;  // for Large::kAwaitsRoom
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
