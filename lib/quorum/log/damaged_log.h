// File: quorum/log/damaged_log.h
//
// What a member knows about a log that doesn't open, and the rules that follow from it: which copies are right,
// and when a gap may be given up. docs/internals/protocol.md has the reasoning. No I/O.
#ifndef QUORATE_QUORUM_LOG_DAMAGED_LOG_H_
#define QUORATE_QUORUM_LOG_DAMAGED_LOG_H_

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "quorate/log_repair.h"
#include "quorum/log/repair_link.h"

namespace quorate::quorum {

// For messages: "the records from offset 5 to 7 can't be read (FILE at byte 4400)".
std::string DescribeGap(const LogGap& gap);
std::string RepairedEvent(Offset at, absl::string_view source);

class DamagedLog {
 public:
  using VotersAt = raft::RecoveredState::VotersAt;

  // The visitor of LogRepair::Survey.
  absl::Status Visit(const Batch& batch);
  void NoteVoters(const VotersAt& voters) { voter_sets_[voters.offset] = voters; }

  [[nodiscard]] Holds Has(LogPosition position) const;
  // nullopt if the log ends in a gap that isn't legible.
  [[nodiscard]] std::optional<LogPosition> end() const;
  [[nodiscard]] const std::map<Offset, VotersAt>& voter_sets() const { return voter_sets_; }
  [[nodiscard]] bool IsLegible() const;
  // The end of the last readable batch of client sessions.
  [[nodiscard]] Offset sessions_end() const { return sessions_end_; }

  // ---- About the first gap ----
  [[nodiscard]] RepairRequest Request() const;
  // Those batches of `response` that this log provably had.
  [[nodiscard]] std::vector<Batch> Proven(const RepairResponse& response) const;
  // Whether the sender's snapshot stands for other records than this log has up to `committed` (M-47).
  [[nodiscard]] bool IsContradicted(LogPosition committed, const RepairResponse& response) const;
  // The voters just before the gap and all later ones, without `self`.
  [[nodiscard]] std::vector<ReplicaKey> Witnesses(NodeId self) const;
  struct GiveUp {
    std::optional<LogPosition> lost_end = {};  // committed records may reach this far
    std::string why = {};
    bool by_poll = false;  // it rests on several answers, which may be of different times
  };
  // Whether the answers allow cutting the log at the gap. `epoch` is this member's stored epoch.
  [[nodiscard]] std::optional<GiveUp> Judge(const std::map<ReplicaKey, RepairResponse>& answers, NodeId self,
                                            Epoch epoch) const;

  LogSurvey survey;

 private:
  struct EpochRun {
    Epoch epoch;
    Offset begin;
    Offset end;
    NodeId leader;  // kNoNode if the epoch's first batch can't be read
  };

  [[nodiscard]] std::map<Offset, VotersAt>::const_iterator VotersBeforeGap() const;
  [[nodiscard]] std::optional<ReplicaKey> LeavingVoter(Epoch last_epoch) const;
  [[nodiscard]] bool MayStillLead(NodeId removed, Epoch epoch) const;

  Offset sessions_end_;
  std::vector<EpochRun> runs_;  // ascending; a run includes the gaps between its batches
  std::map<Offset, VotersAt> voter_sets_ = {{kNoOffset, {kNoOffset, {}, {}}}};  // kNoOffset: the initial voters
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_LOG_DAMAGED_LOG_H_
