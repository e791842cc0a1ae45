#include "quorum/state/apply/trial_runner.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "quorum/state/gathering.h"

namespace quorate::quorum {
namespace {

// After so long, a batch ends with the present proposal. Its callers and the leader's reads all wait for the trial.
constexpr absl::Duration kTrialSlice = absl::Milliseconds(100);

// The state may have changed after that, and the record may be quick.
constexpr absl::Duration kStoppedRecordLife = absl::Seconds(1);

// What the earlier proposals of a batch will have done to the session table.
class SessionsAhead {
 public:
  // False for a proposal that the applier will skip, such as a repetition.
  bool Admit(const ProposalId& id, const SessionTable& table) {
    Session& session = sessions_[id.session.offset];
    session.settled_below = std::max(session.settled_below, id.settled_below);
    return session.taken.insert(SequenceOf(id)).second && id.sequence >= session.settled_below && table.IsNew(id);
  }

 private:
  struct Session {
    uint64_t settled_below = 0;
    std::set<uint64_t> taken;
  };
  std::map<Offset, Session> sessions_;
};

}  // namespace

absl::StatusOr<TrialVerdict> TrialRunner::Run(const TrialOrder& order, absl::Time time, const SessionTable& sessions,
                                              const MessageState* messages) {
  if (absl::Status undone = Undo(); !undone.ok()) return undone;
  epoch_ = order.begin.epoch;
  time_ = time;
  const Instant slice_end = clock_->Now() + kTrialSlice;
  SessionsAhead ahead;
  TrialVerdict verdict;
  Offset offset = order.begin.end;
  for (const TrialOrder::Entry& proposal : order.proposals) {
    if (verdict.passed > 0 && (order.is_cancelled || clock_->Now() >= slice_end)) break;
    std::vector<MessageState::Incoming> applied;
    if (IsMessageProposal(proposal.id) && messages != nullptr) {
      applied = messages->Preview(proposal.records);
    } else if (!proposal.records.empty() && (!proposal.id.has_value() || ahead.Admit(*proposal.id, sessions))) {
      for (size_t i = 0; i < proposal.records.size(); ++i) applied.push_back({i});
    }
    if (!applied.empty()) {
      absl::StatusOr<TrialResult> result = RunProposal(order, proposal, offset, applied);
      if (!result.ok()) return result.status();
      if (!result->failure.ok()) {
        if (absl::Status undone = Undo(); !undone.ok()) return undone;
        return TrialVerdict{verdict.passed, std::move(result->failure), clock_->Now() >= proposal.stop_at};
      }
      if (!result->has_run) {
        tried_.clear();
        is_open_ = false;
        return TrialVerdict{.passed = order.proposals.size()};
      }
    }
    offset += static_cast<int64_t>(proposal.offsets);
    ++verdict.passed;
  }
  return verdict;
}

absl::StatusOr<TrialResult> TrialRunner::RunProposal(const TrialOrder& order, const TrialOrder::Entry& proposal,
                                                     Offset offset, absl::Span<const MessageState::Incoming> applied) {
  const auto is_overdue = [&] { return order.is_cancelled || clock_->Now() >= proposal.stop_at; };
  const TrialLimits limits{is_overdue, proposal.bytes_max};
  absl::StatusOr<TrialResult> result;
  for (const auto& [index, sender] : applied) {
    tried_.push_back({offset + static_cast<int64_t>(index), proposal.records[index], std::string(sender)});
    result = RunRecord(tried_.back(), limits, proposal.stop_at);
    if (!result.ok() || !result->has_run || !result->failure.ok()) break;
  }
  return result;
}

// Writes that have shared a failed proposal come again one by one. The endless one must not use up the others' time.
absl::StatusOr<TrialResult> TrialRunner::RunRecord(Tried& record, const TrialLimits& limits, Instant stop_at) {
  const Instant began = clock_->Now();
  if (stopped_.has_value() && began - stopped_->at > kStoppedRecordLife) stopped_.reset();
  if (stopped_.has_value() && 2 * (stop_at - began) < stopped_->had && stopped_->data == record.data)
    return TrialResult{true, stopped_->failure};
  is_open_ = true;
  const CommittedRecord committed{record.offset, epoch_,          record.data,   &record.result,
                                  time_,         &record.refusal, record.sender, &record.sent};
  absl::StatusOr<TrialResult> result = database_->Try({&committed, 1}, limits);
  if (!result.ok() || result->failure.ok()) return result;
  if (const Instant now = clock_->Now(); now >= stop_at) stopped_ = {record.data, now - began, now, result->failure};
  return result;
}

bool TrialRunner::HasRun(absl::Span<const CommittedRecord> records) const {
  return std::ranges::equal(records, tried_, [this](const CommittedRecord& record, const Tried& tried) {
    return record.offset == tried.offset && record.epoch == epoch_ && record.time == time_ &&
           record.data == tried.data && record.sender == tried.sender;
  });
}

absl::StatusOr<bool> TrialRunner::Settle(absl::Span<const CommittedRecord> committed) {
  if (!is_open_) return false;
  if (!HasRun(committed)) {
    if (absl::Status undone = Undo(); !undone.ok()) return undone;
    return false;
  }
  for (size_t i = 0; i < committed.size(); ++i) {
    if (committed[i].result != nullptr) *committed[i].result = std::move(tried_[i].result);
    *committed[i].refusal = std::move(tried_[i].refusal);
    *committed[i].sent = std::move(tried_[i].sent);
  }
  tried_.clear();
  is_open_ = false;
  return true;
}

absl::Status TrialRunner::Undo() {
  tried_.clear();
  return std::exchange(is_open_, false) ? database_->UndoTrial() : absl::OkStatus();
}

}  // namespace quorate::quorum
