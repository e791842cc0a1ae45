#include "quorum/writes.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::quorum {
namespace {

void PutTexts(const std::vector<std::string>& texts, std::string* out) {
  for (const std::string& text : texts) PutSized(text, out);
}

std::vector<std::string> TakeTexts(ByteReader* in) {
  std::vector<std::string> texts;
  while (in->ok() && !in->AtEnd() && texts.size() < limits::kBatchRecordsMax) texts.emplace_back(TakeSized(in));
  return texts;
}

absl::StatusOr<Proposed> DecodeProposeResult(const SideResult& result) {
  if (!result.ok()) return result.status();
  ByteReader in(*result);
  Proposed proposed{Offset(in.Take<int64_t>()), Epoch(in.Take<int32_t>()), TakeTexts(&in)};
  if (!in.AtEnd()) return MalformedCall();
  return proposed;
}

}  // namespace

std::string EncodeProposeCall(const Proposal& proposal) {
  std::string out;
  out.reserve(sizeof(ProposalId) * 2 + (proposal.records.empty() ? 0 : proposal.records.front().size()));
  AppendLittleEndian(proposal.id->session.epoch.value(), &out);
  AppendLittleEndian(proposal.id->session.offset.value(), &out);
  AppendLittleEndian(proposal.id->sequence, &out);
  AppendLittleEndian(proposal.id->settled_below, &out);
  AppendLittleEndian(proposal.host_version, &out);
  AppendLittleEndian(static_cast<uint8_t>(proposal.frees_space), &out);
  PutTexts(proposal.records, &out);
  return out;
}

std::optional<Proposal> DecodeProposeCall(absl::string_view bytes) {
  ByteReader in(bytes);
  Proposal proposal;
  proposal.id =
      ProposalId{{Epoch(in.Take<int32_t>()), Offset(in.Take<int64_t>())}, in.Take<uint64_t>(), in.Take<uint64_t>()};
  proposal.host_version = in.Take<int32_t>();
  proposal.frees_space = in.Take<uint8_t>() != 0;
  proposal.records = TakeTexts(&in);
  if (!in.AtEnd()) return std::nullopt;
  return proposal;
}

SideResult EncodeProposeResult(const absl::StatusOr<Proposed>& proposed) {
  if (!proposed.ok()) return proposed.status();
  std::string out;
  AppendLittleEndian(proposed->base_offset.value(), &out);
  AppendLittleEndian(proposed->epoch.value(), &out);
  PutTexts(proposed->results, &out);
  return out;
}

absl::Status Writes::Admit(const Proposal& proposal, size_t* bytes) const {
  if (proposal.id.has_value() || proposal.expected_epoch.has_value()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "Write chooses the id and the epoch itself; to set one of them, call Propose");
  }
  if (absl::Status fits = CheckProposal(proposal.records, bytes); !fits.ok()) return fits;
  const uint64_t window = writes_.empty() ? 0 : next_sequence_ - writes_.begin()->first;
  if (window < limits::kSessionWindowMax && bytes_ + *bytes <= context_.options.pending_bytes_max)
    return context_.tenancy == nullptr ? absl::OkStatus() : context_.tenancy->AdmitProposal(*bytes, bytes_);
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                   absl::StrCat("the queue of writes is full: ", bytes_, " bytes wait, and ", window,
                                " writes began since the oldest (limits: pending_bytes_max = ",
                                context_.options.pending_bytes_max, ", ", limits::kSessionWindowMax, " writes)"));
}

void Writes::Add(Proposal proposal, ProposalDone done) {
  size_t bytes = 0;
  if (absl::Status refusal = Admit(proposal, &bytes); !refusal.ok()) return std::move(done)(std::move(refusal));
  bytes_ += bytes;
  const uint64_t sequence = next_sequence_++;
  const Instant deadline = context_.Now() + proposal.timeout;
  const auto added =
      writes_.emplace_hint(writes_.end(), sequence, Write{std::move(proposal), bytes, deadline, std::move(done)});
  if (session_.has_value()) return Send(sequence, added->second);
  sessionless_.insert(sequence);
  deadlines_.emplace(deadline, sequence);
  OpenSession();
}

// A repetition opens a second session, which stays unused until it expires.
void Writes::OpenSession() {
  if (sessionless_.empty() || std::exchange(is_opening_, true)) return;
  const Proposal open{.id = ProposalId()};
  caller_.Call(CallKind::kPropose, EncodeProposeCall(open), context_.Now() + open.timeout,
               [this](const SideResult& result) { OnOpened(DecodeProposeResult(result)); });
}

void Writes::OnOpened(const absl::StatusOr<Proposed>& opened) {
  is_opening_ = false;
  if (ReasonOf(opened.status()) == Reason::kDeadlineExceeded) return OpenSession();
  if (opened.ok()) session_ = SessionId{opened->epoch, opened->base_offset};
  for (const uint64_t sequence : std::exchange(sessionless_, {})) {
    Write& write = writes_.at(sequence);
    deadlines_.erase({write.deadline, sequence});
    opened.ok() ? Send(sequence, write) : Finish(sequence, WithOutcome(opened.status(), Outcome::kNotApplied));
  }
}

void Writes::Send(uint64_t sequence, Write& write) {
  write.proposal.id = ProposalId{*session_, sequence, writes_.begin()->first};
  caller_.Call(CallKind::kPropose, EncodeProposeCall(std::exchange(write.proposal, {})), write.deadline,
               [this, sequence, session = *session_](const SideResult& result) {
                 OnResult(sequence, session, DecodeProposeResult(result));
               });
}

void Writes::OnResult(uint64_t sequence, SessionId session, absl::StatusOr<Proposed> result) {
  if (result.ok() && result->results.empty()) result = MalformedCall();
  if (!result.ok()) {
    if (ReasonOf(result.status()) != Reason::kSessionExpired) return Finish(sequence, result.status());
    // M-110: only later writes get the next session. Under a new number, this one could be applied twice.
    if (session_ == session) session_.reset();
    return Finish(sequence, MakeError(Reason::kSessionExpired, OutcomeOf(result.status()),
                                      "this member's client session has expired, and its next write opens another; if "
                                      "that happens often, raise sessions_max"));
  }
  Write& write = writes_.at(sequence);
  write.committed = *std::move(result);
  if (write.committed->base_offset < applied_end_) return Finish(sequence, absl::OkStatus());
  unapplied_.emplace(write.committed->base_offset, sequence);
  deadlines_.emplace(write.deadline, sequence);
}

void Writes::Step(Offset applied_end) {
  applied_end_ = applied_end;
  while (!unapplied_.empty() && unapplied_.begin()->first < applied_end)
    Finish(unapplied_.begin()->second, absl::OkStatus());
  while (!deadlines_.empty() && NextDeadline() <= context_.Now()) {
    const uint64_t sequence = deadlines_.begin()->second;
    Finish(sequence,
           sessionless_.contains(sequence)
               ? caller_.DeadlineError()
               : MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                           "the write is committed, but its deadline passed before this member had applied it"));
  }
}

void Writes::FailCommitted(const absl::Status& why) {
  while (!unapplied_.empty()) Finish(unapplied_.begin()->second, WithOutcome(why, Outcome::kUnknown));
}

void Writes::Finish(uint64_t sequence, const absl::Status& status) {
  Write write = std::move(writes_.extract(sequence).mapped());
  bytes_ -= write.bytes;
  sessionless_.erase(sequence);
  deadlines_.erase({write.deadline, sequence});
  if (write.committed.has_value()) unapplied_.erase({write.committed->base_offset, sequence});
  if (!status.ok()) return std::move(write.done)(status);
  std::move(write.done)(*std::move(write.committed));
}

}  // namespace quorate::quorum
