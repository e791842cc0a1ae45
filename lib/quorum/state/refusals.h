// File: quorum/state/refusals.h
//
// A refusal travels as its record's result, behind a mark. So sessions, notes, snapshots and all protocols carry it
// unchanged, and a repeated write gets the same refusal. Several calls may share one proposal, so a refusal becomes an
// error only where the results are dealt out. ResultOrRefusal (quorate/state_machine.h) is the other end.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_QUORUM_STATE_REFUSALS_H_
#define QUORATE_QUORUM_STATE_REFUSALS_H_

#include <cstdint>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/types/span.h"
#include "quorate/quorum_node.h"
#include "quorate/write_options.h"

namespace quorate::quorum {

// From this quorum level on, a refusal keeps its code.
inline constexpr int16_t kRefusalCodesLevel = 7;

// A result may quote a user's data, so one that begins with the mark is escaped.
void EncodeRefusal(const absl::Status& refusal, int16_t level, std::string* result);

// The refusal of a proposal's only record. OK for a success, and for several records.
absl::Status RefusalOf(absl::Span<const std::string> results);
// Replaces the result by that refusal. A success stays escaped, because its caller may pass it to ResultOrRefusal.
void FailIfRefused(absl::StatusOr<Proposed>* proposed);
// Decodes the result of a write that has one record.
void HeedRefusal(absl::StatusOr<Proposed>* written);

// QuorumNode::Propose, for a caller that deals the results out itself: a refusal stays a marked result.
void ProposeKeepingMarks(QuorumNode& node, Proposal proposal,
                         absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_REFUSALS_H_
