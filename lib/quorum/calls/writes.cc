#include "quorum/calls/writes.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/calls/refusals.h"
#include "quorum/calls/session_table.h"

namespace quorate::quorum {
namespace {

template <typename Text>
void PutTexts(const std::vector<Text>& texts, std::string* out) {
  size_t bytes = out->size();
  for (const Text& text : texts) bytes += sizeof(uint32_t) + text.size();
  out->reserve(bytes);
  for (const Text& text : texts) PutSized(text, out);
}

// Each text gets room for `spare` more bytes.
std::vector<std::string> TakeTexts(ByteReader* in, size_t spare = 0) {
  std::vector<std::string> texts;
  while (in->ok() && !in->AtEnd() && texts.size() < limits::kBatchRecordsMax) {
    const absl::string_view text = TakeSized(in);
    texts.emplace_back().reserve(text.size() + spare);
    texts.back().append(text.data(), text.size());
  }
  return texts;
}

absl::StatusOr<Proposed> DecodeProposeResult(const SideResult& result) {
  if (!result.ok()) return result.status();
  ByteReader in(*result);
  Proposed proposed{Offset(in.Take<int64_t>()), Epoch(in.Take<int32_t>()), TakeTexts(&in)};
  if (!in.AtEnd()) return MalformedCall();
  return proposed;
}

std::string EncodeSessionProposal(const SessionProposal& proposal) {
  std::string out;
  out.reserve(sizeof(ProposalId) * 2 + (proposal.records.empty() ? 0 : proposal.records.front().size()));
  AppendLittleEndian(proposal.id.session.epoch.value(), &out);
  AppendLittleEndian(proposal.id.session.offset.value(), &out);
  AppendLittleEndian(proposal.id.sequence, &out);
  AppendLittleEndian(proposal.id.settled_below, &out);
  AppendLittleEndian(proposal.terms.host_version, &out);
  AppendLittleEndian(static_cast<uint8_t>(proposal.terms.frees_space), &out);
  PutTexts(proposal.records, &out);
  return out;
}

}  // namespace

std::string EncodeProposeCall(const Proposal& proposal) {
  return EncodeSessionProposal({.id = *proposal.id,
                                .records = {proposal.records.begin(), proposal.records.end()},
                                .terms = {proposal.host_version, proposal.frees_space}});
}

std::optional<Proposal> DecodeProposeCall(absl::string_view bytes) {
  ByteReader in(bytes);
  Proposal proposal;
  proposal.id =
      ProposalId{{Epoch(in.Take<int32_t>()), Offset(in.Take<int64_t>())}, in.Take<uint64_t>(), in.Take<uint64_t>()};
  proposal.host_version = in.Take<int32_t>();
  proposal.frees_space = in.Take<uint8_t>() != 0;
  proposal.records = TakeTexts(&in, kSessionPrefixBytes + kProposalIdBytes);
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
  if (count_ < limits::kSessionWindowMax && bytes_ + *bytes <= context_.options.pending_bytes_max)
    return context_.tenancy == nullptr ? absl::OkStatus() : context_.tenancy->AdmitProposal(*bytes, bytes_);
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                   absl::StrCat("the queue of writes is full: ", count_, " writes with ", bytes_,
                                " bytes wait (limits: pending_bytes_max = ", context_.options.pending_bytes_max, ", ",
                                limits::kSessionWindowMax, " writes)"));
}

void Writes::Add(Proposal proposal, ProposalDone done) {
  size_t bytes = 0;
  if (absl::Status refusal = Admit(proposal, &bytes); !refusal.ok()) return std::move(done)(std::move(refusal));
  bytes_ += bytes;
  ++count_;
  session_.Add({.records = std::move(proposal.records),
                .bytes = bytes,
                .terms = {proposal.host_version, proposal.frees_space},
                .timeout = proposal.timeout,
                .deadline = context_.Now() + proposal.timeout,
                .done = std::move(done)});
}

void Writes::Send(bool would_wait) {
  if (!session_.HasNext(would_wait)) return;
  const Instant now = context_.Now();
  while (const std::optional<SessionProposal> proposal = session_.Next(now, would_wait)) {
    caller_.Call(
        CallKind::kPropose, EncodeSessionProposal(*proposal), proposal->deadline,
        [this, ticket = proposal->ticket](const SideResult& result) { OnResult(ticket, DecodeProposeResult(result)); });
  }
}

void Writes::OnResult(uint64_t ticket, absl::StatusOr<Proposed> result) {
  const bool is_unapplied = result.ok() && result->base_offset >= applied_end_ && session_.Awaits(ticket);
  if (!is_unapplied) return session_.OnResult(context_.Now(), ticket, std::move(result));
  static const auto* const late =
      new absl::Status(MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                                 "the write is committed, but its deadline passed before this member had applied it"));
  session_.OnCommitted(ticket, *late);
  const Offset base = result->base_offset;
  unapplied_.emplace(std::pair(base, ticket), *std::move(result));
}

void Writes::NoteApplied(Offset applied_end) {
  applied_end_ = applied_end;
  const Instant now = context_.Now();
  while (!unapplied_.empty() && unapplied_.begin()->first.first < applied_end) {
    const auto applied = unapplied_.extract(unapplied_.begin());
    session_.OnResult(now, applied.key().second, std::move(applied.mapped()));
  }
  if (now < session_.NextDeadline()) return;
  session_.Expire(now, [this](absl::Duration /*timeout*/) { return caller_.DeadlineError(); });
  std::erase_if(unapplied_, [this](const auto& entry) { return !session_.Awaits(entry.first.second); });
}

void Writes::Complete() {
  for (auto& [write, result] : session_.TakeEnded()) {
    --count_;
    bytes_ -= write.bytes;
    HeedRefusal(&result);
    std::move(write.done)(std::move(result));
  }
}

void Writes::FailAll(const absl::Status& why) {
  session_.FailUncarried(why);
  unapplied_.clear();
  Complete();
}

Instant Writes::NextDeadline() const {
  if (empty()) return Instant::Infinite();
  return std::min(session_.NextDeadline(), session_.IsGathering() ? caller_.GatheringEnd() : Instant::Infinite());
}

}  // namespace quorate::quorum
