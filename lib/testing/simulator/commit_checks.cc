#include "testing/simulator/commit_checks.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"

namespace quorate::testing::simulator {

void CommitChecks::CheckHighWatermark(Replica* replica, const raft::Core& core) {
  const Offset high = core.high_watermark();
  const Offset before = replica->high_watermark;
  if (high < before || high > core.log_end().end) {
    return evidence_.Fail(
        "I-10", absl::StrCat("the high watermark of node ", replica->node, " moves from ", before.value(), " to ",
                             high.value(), ", its log ends at ", core.log_end().end.value()));
  }
  replica->high_watermark = high;
  // A leader that commits its own removal has stepped down by the end of the step (M-35).
  const bool led = replica->role == ReplicaRole::kLeader && core.epoch() == replica->leads;
  if (core.role() == ReplicaRole::kLeader || led) {
    CheckBacking(*replica, high);
    if (core.epoch() == evidence_.newest_epoch() && high < evidence_.history.committed_end()) {
      evidence_.Fail("I-10", absl::StrCat("leader ", replica->node, " of the newest epoch moves the high watermark to ",
                                          high.value(), "; it had been ", evidence_.history.committed_end().value()));
    }
  } else if (high > evidence_.history.committed_end()) {
    return evidence_.Fail(
        "I-08", absl::StrCat("node ", replica->node, " takes its log for committed up to offset ", high.value(),
                             "; no leader committed more than ", evidence_.history.committed_end().value()));
  }
  const std::vector<LogEntry>& entries = replica->log.entries();
  for (size_t i = replica->log.IndexOf(std::max(before, replica->log.start())); i < entries.size(); ++i) {
    if (entries[i].end > high) break;
    if (auto wrong = evidence_.history.Commit(entries[i], core.epoch())) {
      return evidence_.Fail("I-07", absl::StrCat("on node ", replica->node, ": ", *wrong));
    }
  }
  if (core.role() == ReplicaRole::kLeader && evidence_.on_moment) evidence_.on_moment(replica->node, Moment::kCommits);
}

// I-08, I-09, I-16: the last committed record is of the leader's epoch, and is on the disks of a majority of the
// current voters.
void CommitChecks::CheckBacking(const Replica& replica, Offset high) {
  const LogEntry* last = replica.log.Covering(high - 1);
  // A log that begins at the high watermark, after a snapshot, commits nothing new.
  if (last == nullptr) return;
  if (evidence_.history.IsCommitted(*last)) return;
  if (last->epoch != *replica.leads) {
    evidence_.Fail("I-09",
                   absl::StrCat("leader ", replica.node, " of epoch ", replica.leads->value(), " commits up to offset ",
                                high.value(), ", a record of epoch ", last->epoch.value()));
  }
  size_t backing = 0;
  for (const Voter& voter : replica.voters().voters()) {
    const Replica* holder = evidence_.Find(voter.key);
    if (holder == nullptr || holder->durable < high) continue;
    const LogEntry* copy = holder->log.Covering(high - 1);
    backing += copy != nullptr && copy->chain == last->chain ? 1 : 0;
  }
  if (backing > replica.voters().size() / 2) return;
  evidence_.Fail("I-08",
                 absl::StrCat("leader ", replica.node, " commits up to offset ", high.value(),
                              ", which is on the disks of ", backing, " of ", replica.voters().size(), " voters"));
}

bool CommitChecks::HoldsCommitted(const Replica& replica) const {
  if (evidence_.history.committed().empty()) return true;
  const LogEntry& last = evidence_.history.committed().back().entry;
  return replica.durable >= last.end &&
         (replica.log.start() >= last.end || replica.log.ChainAt(last.end) == last.chain);
}

bool CommitChecks::CommittedIsSafeWithout(const std::set<ReplicaKey>& without) const {
  // a voter that began with an empty log may withhold its vote until it has caught up with a leader.
  if (evidence_.history.committed().empty()) return false;
  const auto votes = [](const Replica& replica) {
    return replica.core == nullptr || replica.core->missing_records().empty();
  };
  bool judged = false;
  for (const auto& [key, judge] : evidence_.replicas) {
    if (without.contains(key) || judge->voters().empty() || !HoldsCommitted(*judge)) continue;
    judged = true;
    size_t holding = 0;
    for (const Voter& voter : judge->voters().voters()) {
      if (without.contains(voter.key)) continue;
      for (const auto& [other, replica] : evidence_.replicas) {
        holding += other.Matches(voter.key) && HoldsCommitted(*replica) && votes(*replica) ? 1 : 0;
      }
    }
    if (holding <= judge->voters().size() / 2) return false;
  }
  return judged;
}

}  // namespace quorate::testing::simulator
