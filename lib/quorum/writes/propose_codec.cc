#include "quorum/writes/propose_codec.h"

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/state/gathering.h"
#include "quorum/state/session_table.h"

namespace quorate::quorum {
namespace {

template <typename Texts>
size_t BytesOfTexts(const Texts& texts) {
  size_t bytes = 0;
  for (const auto& text : texts) bytes += sizeof(uint32_t) + text.size();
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

void PutTerms(const WriteTerms& terms, std::string* out) {
  AppendLittleEndian(terms.host_version, out);
  AppendLittleEndian(static_cast<uint8_t>(terms.frees_space), out);
}

void TakeTerms(ByteReader* in, Proposal* proposal) {
  proposal->host_version = in->Take<int32_t>();
  proposal->frees_space = in->Take<uint8_t>() != 0;
}

void PutProposed(const Proposed& proposed, std::string* out) {
  out->reserve(out->size() + sizeof(Offset) + sizeof(Epoch) + BytesOfTexts(proposed.results));
  AppendLittleEndian(proposed.base_offset.value(), out);
  AppendLittleEndian(proposed.epoch.value(), out);
  for (const std::string& result : proposed.results) PutSized(result, out);
}

absl::StatusOr<Proposed> TakeProposed(ByteReader* in) {
  Proposed proposed{Offset(in->Take<int64_t>()), Epoch(in->Take<int32_t>()), TakeTexts<std::string>(in)};
  if (!in->AtEnd()) return MalformedCall();
  return proposed;
}

}  // namespace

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

std::string EncodeProposeCall(const ProposalId& id, const WriteTerms& terms,
                              absl::Span<const absl::string_view> records) {
  std::string out;
  out.reserve(sizeof(ProposalId) * 2 + BytesOfTexts(records));
  AppendProposalId(id, &out);
  PutTerms(terms, &out);
  for (const absl::string_view record : records) PutSized(record, &out);
  return out;
}

std::string EncodeProposeCall(const Proposal& proposal) {
  const std::vector<absl::string_view> records(proposal.records.begin(), proposal.records.end());
  return EncodeProposeCall(*proposal.id, {proposal.host_version, proposal.frees_space}, records);
}

std::optional<Proposal> DecodeProposeCall(absl::string_view bytes, std::vector<absl::string_view>* records) {
  ByteReader in(bytes);
  Proposal proposal;
  proposal.id = TakeProposalId(&in);
  TakeTerms(&in, &proposal);
  *records = TakeTexts<absl::string_view>(&in);
  if (!in.AtEnd()) return std::nullopt;
  return proposal;
}

SideResult EncodeProposeResult(const absl::StatusOr<Proposed>& proposed) {
  if (!proposed.ok()) return proposed.status();
  std::string out;
  PutProposed(*proposed, &out);
  return out;
}

absl::StatusOr<Proposed> DecodeProposeResult(const SideResult& result) {
  if (!result.ok()) return result.status();
  ByteReader in(*result);
  return TakeProposed(&in);
}

std::string EncodeNumberedCall(absl::Span<const ProposalId> ids, const WriteTerms& terms,
                               absl::Span<const absl::string_view> records) {
  std::string out;
  out.reserve(sizeof(ProposalId) * (ids.size() + 1) + BytesOfTexts(records));
  PutTerms(terms, &out);
  for (size_t i = 0; i < ids.size(); ++i) {
    AppendProposalId(ids[i], &out);
    PutSized(records[i], &out);
  }
  return out;
}

std::optional<Proposal> DecodeNumberedCall(absl::string_view bytes, std::vector<ProposalId>* ids,
                                           std::vector<absl::string_view>* records) {
  ByteReader in(bytes);
  Proposal proposal;
  TakeTerms(&in, &proposal);
  while (in.ok() && !in.AtEnd() && ids->size() < limits::kBatchRecordsMax) {
    if (!CheckCallersId(ids->emplace_back(TakeProposalId(&in))).ok()) return std::nullopt;
    records->push_back(TakeSized(&in));
  }
  if (!in.AtEnd() || ids->empty()) return std::nullopt;
  proposal.id = ids->front();
  return proposal;
}

SideResult EncodeNumberedResult(const absl::StatusOr<Proposed>& proposed, const NumberedRecords& numbered) {
  if (!proposed.ok()) return proposed.status();
  std::string out;
  AppendLittleEndian(static_cast<uint32_t>(numbered.skipped.size()), &out);
  for (const auto& [index, response] : numbered.skipped) {
    AppendLittleEndian(index, &out);
    PutSideResult(EncodeProposeResult(response), &out);
  }
  PutProposed(*proposed, &out);
  return out;
}

absl::StatusOr<Proposed> DecodeNumberedResult(const SideResult& result, NumberedRecords* numbered) {
  if (!result.ok()) return result.status();
  ByteReader in(*result);
  for (auto left = in.Take<uint32_t>(); left > 0 && in.ok(); --left) {
    const auto index = in.Take<uint32_t>();
    if (index >= numbered->ids.size()) return MalformedCall();
    numbered->skipped.emplace_back(index, DecodeProposeResult(TakeSideResult(&in)));
  }
  absl::StatusOr<Proposed> proposed = TakeProposed(&in);
  if (proposed.ok() && proposed->results.size() != numbered->ids.size()) return MalformedCall();
  return proposed;
}

}  // namespace quorate::quorum
