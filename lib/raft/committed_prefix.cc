#include "raft/committed_prefix.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate::raft {

void CommittedPrefix::Start() {
  StoredStanding& stored = state_.stored;
  if (state_.log_is_empty()) stored.contradicted = false;
  if (stored.start_epoch == state_.log.start().epoch)
    state_.log.LearnFingerprint(stored.start_epoch, stored.start_fingerprint);
  if (state_.log.Covers(stored.committed)) {
    return state_.log.LearnFingerprint(stored.committed.epoch, stored.committed_fingerprint);
  }
  // Damage has cut the log. What is left is committed, unless a later leader has appended to it.
  stored.committed = state_.log.end() < stored.committed ? state_.log.end() : LogPosition();
  stored.committed_fingerprint = 0;
}

Offset CommittedPrefix::end() const { return std::max(state_.high_watermark, state_.stored.committed.end); }

bool CommittedPrefix::Advance() {
  StoredStanding& stored = state_.stored;
  const Offset reached = std::min(state_.high_watermark, state_.log.durable_end());
  if (reached <= stored.committed.end || reached < state_.log.start().end) return false;
  stored.committed = {state_.log.epochs().EpochAt(reached - 1), reached};
  stored.committed_fingerprint = state_.log.fingerprint(stored.committed.epoch);
  stored.contradicted = false;
  return true;
}

void CommittedPrefix::Store() {
  state_.StoreInBackground();
  last_store_ = state_.effects.store->sequence;
}

void CommittedPrefix::Save() {
  if (IsKept() && !is_halting() && Advance()) Store();
}

void CommittedPrefix::LogTrimmed() {
  const Epoch epoch = state_.log.start().epoch;
  if (!IsKept() || epoch == state_.stored.start_epoch || state_.log.fingerprint(epoch) == 0) return;
  state_.stored.start_epoch = epoch;
  state_.stored.start_fingerprint = state_.log.fingerprint(epoch);
  Store();
}

void CommittedPrefix::Stored() {
  if (is_halting() && !is_saving()) roles_.HaltWith(Reason::kCorruption, halt_cause_);
}

void CommittedPrefix::RefuseLeader(absl::string_view what) {
  if (is_halting()) return;
  halt_cause_ = absl::StrCat(
      what,
      ". Voters were probably started from older copies, and this node may be on either side. It keeps its files. Stop "
      "all nodes. Bring the newer directories back, or keep one side and replace the other's disks: see \"Older "
      "copies\" in docs/manual/recover.md");
  if (!IsKept()) return roles_.HaltWith(Reason::kCorruption, halt_cause_);
  Advance();
  state_.stored.contradicted = true;
  Store();
}

bool CommittedPrefix::RefusesCutAt(Offset offset) {
  if (offset >= end()) return false;
  // M-19, M-25: a leader that lacks committed records was not elected by the rules.
  RefuseLeader(absl::StrCat("node ", state_.leader.id().value(), ", leader of epoch ", state_.epoch.value(),
                            ", has a log that parts from this one at offset ", offset.value(),
                            ", below the high watermark ", end().value(), "; committed records are never truncated"));
  return true;
}

bool CommittedPrefix::RefusesSnapshot(LogPosition id) {
  const Epoch last = end() > Offset(0) ? state_.log.epochs().EpochAt(end() - 1) : Epoch(0);
  // M-25. Epochs never fall along a log, so they also speak of the records that one side lacks.
  const bool differs = id.end <= end() ? state_.log.Contradicts(id) || id.epoch > last : id.epoch < last;
  // A snapshot beyond this log can't show that it continues it.
  const bool is_suspect = state_.stored.contradicted && !state_.log.Covers(id);
  if (!differs && !is_suspect) return false;
  RefuseLeader(absl::StrCat("node ", state_.leader.id().value(), ", leader of epoch ", state_.epoch.value(),
                            ", has a snapshot up to offset ", id.end.value(), " of epoch ", id.epoch.value(),
                            differs ? ", which contradicts" : ", and an earlier leader has contradicted",
                            " this log up to offset ", end().value(), " of epoch ", last.value(),
                            "; committed records never change"));
  return true;
}

}  // namespace quorate::raft
