// File: quorum/writes/propose_codec.h
//
// The requests and results of the calls that carry proposals to the leader (docs/internals/formats/side-messages.md).
//
// Pure functions. Decoding is safe on any bytes.
#ifndef QUORATE_QUORUM_WRITES_PROPOSE_CODEC_H_
#define QUORATE_QUORUM_WRITES_PROPOSE_CODEC_H_

#include <optional>
#include <string>
#include <vector>

#include "quorum/context/side_link.h"
#include "quorum/pending.h"
#include "quorum/writes/write_session.h"

namespace quorate::quorum {

// Refuses the ids that mean something to the session table, or belong to a WriteSession.
absl::Status CheckCallersId(const ProposalId& id);

// ---- CallKind::kPropose ----

std::string EncodeProposeCall(const ProposalId& id, const WriteTerms& terms,
                              absl::Span<const absl::string_view> records);
// The proposal has an id.
std::string EncodeProposeCall(const Proposal& proposal);
// The proposal comes without its records, which stay in `bytes`.
std::optional<Proposal> DecodeProposeCall(absl::string_view bytes, std::vector<absl::string_view>* records);
SideResult EncodeProposeResult(const absl::StatusOr<Proposed>& proposed);
absl::StatusOr<Proposed> DecodeProposeResult(const SideResult& result);

// ---- CallKind::kProposeNumbered: each record has the id at its index ----

std::string EncodeNumberedCall(absl::Span<const ProposalId> ids, const WriteTerms& terms,
                               absl::Span<const absl::string_view> records);
std::optional<Proposal> DecodeNumberedCall(absl::string_view bytes, std::vector<ProposalId>* ids,
                                           std::vector<absl::string_view>* records);
SideResult EncodeNumberedResult(const absl::StatusOr<Proposed>& proposed, const NumberedRecords& numbered);
// Adds the skipped records' responses to `numbered`, whose ids are those of the call.
absl::StatusOr<Proposed> DecodeNumberedResult(const SideResult& result, NumberedRecords* numbered);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_PROPOSE_CODEC_H_
