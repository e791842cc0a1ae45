#include "quorum/writes/writes.h"

#include <algorithm>
#include <vector>

#include "base/restated.h"
#include "quorate/status.h"
#include "quorum/context/full_disk_text.h"
#include "quorum/state/gathering.h"
#include "quorum/state/refusals.h"
#include "quorum/writes/propose_codec.h"

namespace quorate::quorum {
namespace {

// Refuses a write that no leader could take, and otherwise returns its size in `bytes`.
absl::Status CheckWrite(const Proposal& proposal, size_t* bytes) {
  *bytes = 0;
  if (proposal.id == ProposalId() && proposal.records.empty()) return absl::OkStatus();
  if (absl::Status fits = CheckProposal(proposal.records, bytes); !fits.ok()) return fits;
  return proposal.id.has_value() ? CheckCallersId(*proposal.id) : absl::OkStatus();
}

}  // namespace

bool Writes::Begin(CalledWrite& write) {
  absl::Status refusal = CheckWrite(write.proposal, &write.bytes);
  if (refusal.ok()) refusal = open_.Begin(write.bytes);
  if (!refusal.ok()) EndAtOnce(write, refusal);
  return refusal.ok();
}

absl::Status Writes::Admit(const CalledWrite& write) const {
  if (const std::optional<Epoch> epoch = write.proposal.expected_epoch; epoch.has_value()) {
    if (absl::Status leads = CheckLeads(context_, *epoch); !leads.ok()) return leads;
  }
  return context_.tenancy.AdmitProposal(write.bytes, bytes_);
}

void Writes::Refuse(CalledWrite& write, const absl::Status& why) {
  open_.End(1, write.bytes);
  EndAtOnce(write, why);
}

void Writes::EndAtOnce(CalledWrite& write, const absl::Status& why) {
  std::vector<EndedWrite> refused;
  refused.push_back({{.deadline = write.deadline, .done = std::move(write.done)}, why});
  taker_(std::move(refused));
}

void Writes::Add(CalledWrite&& write) {
  if (absl::Status refusal = Admit(write); !refusal.ok()) return Refuse(write, refusal);
  auto& [proposal, deadline, done, bytes] = write;
  bytes_ += bytes;
  ++count_;
  SessionWrite own{.records = std::move(proposal.records),
                   .bytes = bytes,
                   .terms = {proposal.host_version, proposal.frees_space, proposal.expected_epoch},
                   .timeout = proposal.timeout,
                   .deadline = deadline,
                   .done = std::move(done)};
  if (!proposal.id.has_value()) return session_.Add(std::move(own));
  const ProposalId id = own.records.empty() ? kOpenPlainSession : *proposal.id;
  numbered_.Add(id, std::move(own));
}

void Writes::Send(bool would_wait) {
  if (would_wait ? numbered_.MustLeave() : numbered_.has_waiting()) numbered_.Send();
  if (!session_.HasNext(would_wait)) return;
  const Instant now = context_.Now();
  while (const std::optional<SessionProposal> proposal = session_.Next(now, would_wait)) {
    caller_.Call(
        CallKind::kPropose, EncodeProposeCall(proposal->id, proposal->terms, proposal->records), proposal->deadline,
        [this, ticket = proposal->ticket](const SideResult& result, bool /*is_in_doubt*/) {
          OnResult(ticket, DecodeProposeResult(result));
        },
        proposal->terms.expected_epoch, proposal->id.opens_session());
  }
}

void Writes::OnResult(uint64_t ticket, absl::StatusOr<Proposed> result) {
  const bool is_unapplied = result.ok() && result->base_offset >= applied_end_ && session_.Awaits(ticket);
  if (!is_unapplied) return session_.OnResult(context_.Now(), ticket, std::move(result));
  session_.OnCommitted(ticket, CommittedTooLate());
  const Offset base = result->base_offset;
  unapplied_.emplace(std::pair(base, ticket), *std::move(result));
}

void Writes::NoteApplied(Offset applied_end) {
  applied_end_ = applied_end;
  const Instant now = context_.Now();
  numbered_.NoteApplied(now, applied_end);
  while (!unapplied_.empty() && unapplied_.begin()->first.first < applied_end) {
    const auto applied = unapplied_.extract(unapplied_.begin());
    session_.OnResult(now, applied.key().second, std::move(applied.mapped()));
  }
  if (now < session_.NextDeadline()) return;
  session_.Expire(now, [this](absl::Duration /*timeout*/) { return caller_.DeadlineError(); });
  std::erase_if(unapplied_, [this](const auto& entry) { return !session_.Awaits(entry.first.second); });
}

void Writes::Complete() {
  std::vector<EndedWrite> ended = session_.TakeEnded();
  numbered_.TakeEnded(&ended);
  if (ended.empty()) return;
  size_t bytes = 0;
  for (auto& [write, result] : ended) {
    bytes += write.bytes;
    HeedRefusal(&result);
    if (result.ok() || ReasonOf(result.status()) != Reason::kDeadlineExceeded) continue;
    if (const absl::string_view cause = FullDiskText(context_); !cause.empty())
      result = Restated(result.status(), OutcomeOf(result.status()), "", cause);
  }
  count_ -= ended.size();
  bytes_ -= bytes;
  open_.End(ended.size(), bytes);
  taker_(std::move(ended));
}

void Writes::FailAll(const absl::Status& why) {
  session_.FailUncarried(why);
  unapplied_.clear();
  numbered_.FailAll(why);
  Complete();
}

Instant Writes::NextDeadline() const {
  if (empty()) return Instant::Infinite();
  return std::min({session_.NextDeadline(), numbered_.NextDeadline(),
                   IsGathering() ? caller_.GatheringEnd() : Instant::Infinite()});
}

}  // namespace quorate::quorum
