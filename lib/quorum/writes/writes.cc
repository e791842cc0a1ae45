#include "quorum/writes/writes.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/state/gathering.h"
#include "quorum/state/refusals.h"

namespace quorate::quorum {
namespace {

template <typename Text>
size_t BytesOfTexts(const std::vector<Text>& texts) {
  size_t bytes = 0;
  for (const Text& text : texts) bytes += sizeof(uint32_t) + text.size();
  return bytes;
}

template <typename Text>
std::vector<Text> TakeTexts(ByteReader* in) {
  size_t count = 0;
  for (ByteReader ahead = *in; ahead.ok() && !ahead.AtEnd() && count < limits::kBatchRecordsMax; ++count)
    ahead.TakeString<uint32_t>(UINT32_MAX);
  std::vector<Text> texts;
  texts.reserve(count);
  while (texts.size() < count) texts.emplace_back(in->TakeString<uint32_t>(UINT32_MAX));
  return texts;
}

absl::StatusOr<Proposed> DecodeProposeResult(const SideResult& result) {
  if (!result.ok()) return result.status();
  ByteReader in(*result);
  Proposed proposed{Offset(in.Take<int64_t>()), Epoch(in.Take<int32_t>()), TakeTexts<std::string>(&in)};
  if (!in.AtEnd()) return MalformedCall();
  return proposed;
}

std::string EncodeSessionProposal(const SessionProposal& proposal) {
  std::string out;
  out.reserve(sizeof(ProposalId) * 2 + BytesOfTexts(proposal.records));
  AppendLittleEndian(proposal.id.session.epoch.value(), &out);
  AppendLittleEndian(proposal.id.session.offset.value(), &out);
  AppendLittleEndian(proposal.id.sequence, &out);
  AppendLittleEndian(proposal.id.settled_below, &out);
  AppendLittleEndian(proposal.terms.host_version, &out);
  AppendLittleEndian(static_cast<uint8_t>(proposal.terms.frees_space), &out);
  for (const absl::string_view record : proposal.records) PutSized(record, &out);
  return out;
}

const absl::Status& CommittedTooLate() {
  static const auto* const late =
      new absl::Status(MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                                 "the write is committed, but its deadline passed before this member had applied it"));
  return *late;
}

// The other ids mean something to the session table, or belong to a WriteSession.
absl::Status CheckCallersId(const ProposalId& id) {
  const auto bad = [](absl::string_view why) { return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, why); };
  if (id.session.offset <= Offset(0) || Gathers(id.session))
    return bad(absl::StrCat("the write's session ", id.session.ToString(), " doesn't come from OpenSession"));
  if (id.settled_below <= id.sequence && id.sequence - id.settled_below < limits::kSessionWindowMax)
    return absl::OkStatus();
  return bad(absl::StrCat("the write's sequence is ", id.sequence, " and its settled_below is ", id.settled_below,
                          ": set that to the lowest sequence that the client still waits for, less than ",
                          limits::kSessionWindowMax, " below this one"));
}

// Refuses a write that no leader could take, and otherwise returns its size in `bytes`.
absl::Status CheckWrite(const Proposal& proposal, size_t* bytes) {
  *bytes = 0;
  if (proposal.id == ProposalId() && proposal.records.empty()) return absl::OkStatus();
  if (absl::Status fits = CheckProposal(proposal.records, bytes); !fits.ok()) return fits;
  return proposal.id.has_value() ? CheckCallersId(*proposal.id) : absl::OkStatus();
}

}  // namespace

std::string EncodeProposeCall(const Proposal& proposal) {
  return EncodeSessionProposal({.id = *proposal.id,
                                .records = {proposal.records.begin(), proposal.records.end()},
                                .terms = {proposal.host_version, proposal.frees_space}});
}

std::optional<Proposal> DecodeProposeCall(absl::string_view bytes, std::vector<absl::string_view>* records) {
  ByteReader in(bytes);
  Proposal proposal;
  proposal.id =
      ProposalId{{Epoch(in.Take<int32_t>()), Offset(in.Take<int64_t>())}, in.Take<uint64_t>(), in.Take<uint64_t>()};
  proposal.host_version = in.Take<int32_t>();
  proposal.frees_space = in.Take<uint8_t>() != 0;
  *records = TakeTexts<absl::string_view>(&in);
  if (!in.AtEnd()) return std::nullopt;
  return proposal;
}

SideResult EncodeProposeResult(const absl::StatusOr<Proposed>& proposed) {
  if (!proposed.ok()) return proposed.status();
  std::string out;
  out.reserve(sizeof(Offset) + sizeof(Epoch) + BytesOfTexts(proposed->results));
  AppendLittleEndian(proposed->base_offset.value(), &out);
  AppendLittleEndian(proposed->epoch.value(), &out);
  for (const std::string& result : proposed->results) PutSized(result, &out);
  return out;
}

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
  if (proposal.id.has_value()) {
    if (proposal.records.empty()) proposal.id = kOpenPlainSession;
    unsent_.push_back({EncodeProposeCall(proposal), proposal.records.size(), bytes, proposal.expected_epoch, deadline,
                       std::move(done)});
    return;
  }
  session_.Add({.records = std::move(proposal.records),
                .bytes = bytes,
                .terms = {proposal.host_version, proposal.frees_space, proposal.expected_epoch},
                .timeout = proposal.timeout,
                .deadline = deadline,
                .done = std::move(done)});
}

void Writes::Send(bool would_wait) {
  for (; !unsent_.empty(); unsent_.pop_front()) {
    Numbered& write = unsent_.front();
    std::string request = std::move(write.request);
    const Instant deadline = write.deadline;
    const std::optional<Epoch> only_in = write.expected_epoch;
    auto done = [this, write = std::move(write)](const SideResult& result) mutable {
      write.result = DecodeProposeResult(result);
      OnNumberedResult(std::move(write));
    };
    caller_.Call(CallKind::kPropose, std::move(request), deadline, std::move(done), only_in);
  }
  if (!session_.HasNext(would_wait)) return;
  const Instant now = context_.Now();
  while (const std::optional<SessionProposal> proposal = session_.Next(now, would_wait)) {
    caller_.Call(
        CallKind::kPropose, EncodeSessionProposal(*proposal), proposal->deadline,
        [this, ticket = proposal->ticket](const SideResult& result) { OnResult(ticket, DecodeProposeResult(result)); },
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

// An opening's base offset is its session's number, and no place in the log.
void Writes::OnNumberedResult(Numbered write) {
  const bool has_results = write.result.ok() && write.records > 0;
  if (has_results && write.result->results.size() != write.records) {
    write.result = MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                             "a write with another number of records was applied under this id");
  } else if (has_results && write.result->base_offset >= applied_end_) {
    check_committed_at_ = std::min(check_committed_at_, write.deadline);
    const Offset base = write.result->base_offset;
    committed_.emplace(base, std::move(write));
    return;
  }
  ended_.push_back(std::move(write));
}

void Writes::ReleaseNumbered(Instant now) {
  while (!committed_.empty() && committed_.begin()->first < applied_end_)
    ended_.push_back(std::move(committed_.extract(committed_.begin()).mapped()));
  if (!committed_.empty() && now < check_committed_at_) return;
  Instant earliest = Instant::Infinite();
  for (auto next = committed_.begin(); next != committed_.end();) {
    const auto at = next++;
    if (now < at->second.deadline) {
      earliest = std::min(earliest, at->second.deadline);
      continue;
    }
    ended_.emplace_back(std::move(committed_.extract(at).mapped())).result = CommittedTooLate();
  }
  check_committed_at_ = std::max(earliest, now + kDeadlineCheckPause);
}

void Writes::NoteApplied(Offset applied_end) {
  applied_end_ = applied_end;
  const Instant now = context_.Now();
  ReleaseNumbered(now);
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
  for (Numbered& write : ended_) {
    ended.push_back(
        {{.bytes = write.bytes, .deadline = write.deadline, .done = std::move(write.done)}, std::move(write.result)});
  }
  ended_.clear();
  if (ended.empty()) return;
  size_t bytes = 0;
  for (auto& [write, result] : ended) {
    bytes += write.bytes;
    HeedRefusal(&result);
  }
  count_ -= ended.size();
  bytes_ -= bytes;
  open_.End(ended.size(), bytes);
  taker_(std::move(ended));
}

void Writes::FailAll(const absl::Status& why) {
  session_.FailUncarried(why);
  unapplied_.clear();
  for (Numbered& write : std::exchange(unsent_, {})) ended_.emplace_back(std::move(write)).result = why;
  for (auto& [offset, write] : std::exchange(committed_, {}))
    ended_.emplace_back(std::move(write)).result = WithOutcome(why, Outcome::kUnknown);
  Complete();
}

Instant Writes::NextDeadline() const {
  if (empty()) return Instant::Infinite();
  return std::min({session_.NextDeadline(), check_committed_at_,
                   session_.IsGathering() ? caller_.GatheringEnd() : Instant::Infinite()});
}

}  // namespace quorate::quorum
