#include "quorum/writes/group_validator.h"

#include <algorithm>
#include <string>
#include <utility>

#include "quorum/state/apply/catch_up.h"
#include "quorum/state/message_records.h"
#include "quorum/writes/calls.h"

namespace quorate::quorum {
namespace {

absl::Status ValidationIsLate() {
  return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied, "the deadline passed before validate had returned");
}

}  // namespace

absl::Status ValidateRecords(const QuorumOptions& options, const Proposal& proposal) {
  const size_t own_records = IsMessageProposal(proposal.id) ? 1 : 0;
  for (const std::string& record : absl::MakeConstSpan(proposal.records).subspan(own_records)) {
    if (absl::Status valid = options.validate(record); !valid.ok()) return valid;
  }
  return absl::OkStatus();
}

void GroupValidator::Add(Proposal proposal, Done done) {
  size_t bytes = 0;
  absl::Status refusal = CheckProposal(proposal.records, &bytes);
  if (refusal.ok()) refusal = CheckTimeout(proposal.timeout);
  if (refusal.ok() && bytes_ >= context_.options.pending_bytes_max)
    refusal = MakeError(Reason::kOverloaded, Outcome::kNotApplied, "proposals of pending_bytes_max wait for validate");
  if (!refusal.ok()) return std::move(done)(refusal);
  const Job& job = jobs_.emplace_back(Job{std::move(proposal), bytes + sizeof(Job), context_.Now(), std::move(done)});
  bytes_ += job.bytes;
  if (thread_ == nullptr) thread_ = context_.dependencies.executors->MakeSerial("quorate-apply");
  thread_->Post([this, &job] {
    const bool is_late = context_.Now() >= job.added_at + job.proposal.timeout;
    const absl::Status valid = is_late ? ValidationIsLate() : ValidateRecords(context_.options, job.proposal);
    context_.RunUnlessStopped([this, valid] { End(valid); });
  });
  if (!std::exchange(is_watching_, true)) LookLater();
}

void GroupValidator::End(const absl::Status& valid) {
  Job job = std::move(jobs_.front());
  jobs_.pop_front();
  ended_at_ = context_.Now();
  bytes_ -= job.bytes;
  if (!job.done) return;
  if (!valid.ok()) return std::move(job.done)(valid);
  job.proposal.timeout -= context_.Now() - job.added_at;
  if (job.proposal.timeout <= absl::ZeroDuration()) return std::move(job.done)(ValidationIsLate());
  std::move(job.done)(std::move(job.proposal));
}

void GroupValidator::FailAll(const absl::Status& why) {
  for (Job& job : jobs_) {
    if (job.done) std::exchange(job.done, nullptr)(why);
  }
}

void GroupValidator::LookLater() {
  static constexpr absl::Duration kPeriod = absl::Milliseconds(100);
  context_.RunLater(kPeriod, [this] {
    const Instant now = context_.Now();
    if (context_.core->role() != ReplicaRole::kLeader)
      FailAll(
          MakeError(Reason::kLeadershipLost, Outcome::kNotApplied, "leadership changed before validate had returned"));
    for (Job& job : jobs_) {
      if (job.done && now >= job.added_at + job.proposal.timeout) std::exchange(job.done, nullptr)(ValidationIsLate());
    }
    is_watching_ = !jobs_.empty();
    context_.validation_lags = is_watching_ && now - jobs_.front().added_at >= kPeriod;
    // The lag doesn't show a hang for long, because each record that the next leader commits ends it.
    if (is_watching_ && now - std::max(ended_at_, jobs_.front().added_at) > kApplyLagMax) {
      context_.problems.Raise(MakeProblem("apply_hangs", "a call of validate doesn't return"), "validate");
    } else {
      context_.problems.Clear("apply_hangs", "validate");
    }
    if (is_watching_) LookLater();
  });
}

}  // namespace quorate::quorum
