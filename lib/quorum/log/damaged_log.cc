#include "quorum/log/damaged_log.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "raft/control_records.h"
#include "raft/quorum_notes.h"

namespace quorate::quorum {
namespace {

NodeId LeaderNamedIn(const Batch& batch) {
  if (batch.kind() != BatchKind::kControl) return kNoNode;
  const auto record = raft::DecodeControlRecord(batch.Records().front());
  const auto* change = record.ok() ? std::get_if<raft::LeaderChange>(&*record) : nullptr;
  return change != nullptr ? change->leader : kNoNode;
}

}  // namespace

std::string DescribeGap(const LogGap& gap) {
  return absl::StrCat("the records from offset ", gap.begin.value(), " to ", gap.end.value(), " can't be read (",
                      gap.where, ")");
}

std::string RepairedEvent(Offset at, absl::string_view source) {
  return absl::StrCat("event=log_repaired offset=", at.value(), " from=\"", source, "\"");
}

absl::Status DamagedLog::Visit(const Batch& batch) {
  const auto sets = raft::VoterSetsIn(batch);
  if (!sets.ok()) return sets.status();
  for (const auto& [offset, voters] : *sets) NoteVoters(voters.StoredAt(offset));
  if (runs_.empty() || runs_.back().epoch != batch.epoch())
    runs_.push_back({batch.epoch(), batch.base_offset(), {}, LeaderNamedIn(batch)});
  runs_.back().end = batch.end_offset();
  if (raft::CarriesProposals(batch)) sessions_end_ = batch.end_offset();
  return absl::OkStatus();
}

std::optional<LogPosition> DamagedLog::end() const {
  if (!survey.gaps.empty() && survey.gaps.back().end == survey.end) return survey.gaps.back().anchor;
  return LogPosition{runs_.empty() ? survey.start_epoch : runs_.back().epoch, survey.end};
}

Holds DamagedLog::Has(LogPosition position) const {
  if (position == LogPosition{survey.start_epoch, survey.begin}) return Holds::kYes;
  if (position.end <= survey.begin) return Holds::kUnknown;
  if (position.end > survey.end && end().has_value()) return Holds::kNo;
  for (const EpochRun& run : runs_) {
    if (position.end > run.begin && position.epoch < run.epoch) return Holds::kNo;
    if (position.end > run.end) continue;
    if (position.epoch == run.epoch) return Holds::kYes;  // one leader wrote both
    return position.epoch > run.epoch ? Holds::kNo : Holds::kUnknown;
  }
  return Holds::kUnknown;
}

bool DamagedLog::IsLegible() const {
  return std::all_of(survey.gaps.begin(), survey.gaps.end(), [](const LogGap& gap) { return gap.legible; });
}

RepairRequest DamagedLog::Request() const {
  const LogGap& gap = survey.gaps.front();
  return {.from = gap.begin, .until = gap.end, .anchor = gap.anchor};
}

std::vector<Batch> DamagedLog::Proven(const RepairResponse& response) const {
  const LogGap& gap = survey.gaps.front();
  const auto is_ours = [&](const Batch& batch) {
    return Has({batch.epoch(), batch.end_offset()}) == Holds::kYes ||
           (gap.anchor.has_value() && (response.anchor == Holds::kYes || batch.epoch() == gap.anchor->epoch)) ||
           (batch.base_offset() == gap.begin && batch.crc() == gap.first_crc) ||
           (batch.end_offset() == gap.end && batch.crc() == gap.last_crc);
  };
  // two logs that share a batch share all batches before it.
  std::vector<Batch> batches = response.batches;
  while (!batches.empty() && !is_ours(batches.back())) batches.pop_back();
  return batches;
}

bool DamagedLog::IsContradicted(LogPosition committed, const RepairResponse& response) const {
  const LogPosition snapshot = response.snapshot;
  const std::optional<LogPosition>& anchor = survey.gaps.front().anchor;
  if (anchor.has_value() && response.anchor == Holds::kNo && anchor->end <= std::min(committed.end, snapshot.end))
    return true;
  return snapshot.end <= committed.end ? snapshot.epoch > committed.epoch : snapshot.epoch < committed.epoch;
}

std::map<Offset, DamagedLog::VotersAt>::const_iterator DamagedLog::VotersBeforeGap() const {
  return std::prev(voter_sets_.lower_bound(survey.gaps.front().begin));
}

std::vector<ReplicaKey> DamagedLog::Witnesses(NodeId self) const {
  std::vector<ReplicaKey> keys;
  for (auto set = VotersBeforeGap(); set != voter_sets_.end(); ++set) {
    for (const Voter& voter : set->second.voters) {
      if (voter.key.id != self) keys.push_back(voter.key);
    }
  }
  return keys;
}

// The voter that the last change before the gap has removed may still lead, and commit the gap with this member's old
// acknowledgement. That does no harm among two voters, because no election then succeeds without the other holder.
std::optional<ReplicaKey> DamagedLog::LeavingVoter(Epoch last_epoch) const {
  const auto set = VotersBeforeGap();
  if (set->second.voters.size() < 3) return std::nullopt;
  const auto has_left = [&](const ReplicaKey& key) {
    return std::ranges::none_of(set->second.voters, [&](const Voter& voter) { return voter.key.id == key.id; });
  };
  if (set->first < survey.begin) {
    // A snapshot doesn't tell what the last change was, and the last removal may be years old.
    const std::vector<ReplicaKey> removed = raft::WithoutNotes(set->second.removed);
    if (removed.empty() || !has_left(removed.back()) || !MayStillLead(removed.back().id, last_epoch))
      return std::nullopt;
    return removed.back();
  }
  for (const Voter& former : std::prev(set)->second.voters) {
    if (has_left(former.key)) return former.key;
  }
  return std::nullopt;
}

// A removed voter resigns at its first commit, so it no longer leads an epoch that reaches into the snapshot.
bool DamagedLog::MayStillLead(NodeId removed, Epoch epoch) const {
  if (epoch <= survey.start_epoch) return false;
  const NodeId leader = !runs_.empty() && runs_.back().epoch == epoch ? runs_.back().leader : kNoNode;
  return leader == kNoNode || leader == removed;
}

std::optional<DamagedLog::GiveUp> DamagedLog::Judge(const std::map<ReplicaKey, RepairResponse>& answers, NodeId self,
                                                    Epoch epoch) const {
  const LogGap& gap = survey.gaps.front();
  const auto is_alone = [&](const auto& set) {
    return set.second.voters.size() == 1 && set.second.voters.front().key.id == self;
  };
  // The cut would leave a sole voter that needs nobody's consent to lead.
  if (!gap.legible && is_alone(*VotersBeforeGap())) return std::nullopt;
  const auto denies = [&](const RepairResponse& answer) {
    return answer.log_end.has_value() && (!gap.anchor.has_value() || answer.anchor == Holds::kNo);
  };
  // Nothing from the anchor on is committed. Batches before it may be, and the rules of R-05 then protect them.
  const auto give_up = [&](LogPosition best, const std::string& why) {
    return GiveUp{gap.legible ? std::nullopt : std::make_optional(std::min(best, end().value_or(best))), why};
  };
  const Epoch last_epoch = end().has_value() ? end()->epoch : epoch;
  for (const auto& [peer, answer] : answers) {
    if (!denies(answer)) continue;
    // This peer has all that was committed with this member's help (leader completeness).
    if (answer.log_end->epoch > last_epoch || (answer.leads && answer.epoch >= epoch)) {
      return give_up(*answer.log_end, absl::StrCat("the log of node ", peer.id.value(), " replaces them"));
    }
  }
  // A sole voter commits alone. And a change that is hidden in a gap can be committed without any known voter,
  // unless there were at least three.
  std::vector<ReplicaKey> witnesses = Witnesses(self);
  if (const auto leaving = LeavingVoter(last_epoch); leaving.has_value() && leaving->id != self)
    witnesses.push_back(*leaving);
  if (witnesses.empty() || std::any_of(VotersBeforeGap(), voter_sets_.end(), is_alone)) return std::nullopt;
  if (!IsLegible() && VotersBeforeGap()->second.voters.size() < 3) return std::nullopt;
  LogPosition best;
  for (const ReplicaKey& witness : witnesses) {
    const auto answer =
        std::find_if(answers.begin(), answers.end(), [&](const auto& each) { return witness.Matches(each.first); });
    if (answer == answers.end() || !denies(answer->second)) return std::nullopt;
    if (!gap.legible && answer->second.voters.offset >= gap.begin) return std::nullopt;
    best = std::max(best, *answer->second.log_end);
  }
  GiveUp verdict = give_up(best, "all other voters have answered, and none has a matching copy");
  verdict.by_poll = true;
  return verdict;
}

}  // namespace quorate::quorum
