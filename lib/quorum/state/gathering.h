// File: quorum/state/gathering.h
//
// What a caller and the session table agree on, so that several writes can share one proposal
// (docs/internals/writes.md). It all travels in the fields of a ProposalId, which every release passes on.
//
// A caller asks for a *gathering session*, which its number marks. Such a session limits results per record, and takes
// *inquiries*. An inquiry names one record of a proposal, and never reaches the state machine. It returns that record's
// result, or else makes sure that the proposal never applies.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_QUORUM_STATE_GATHERING_H_
#define QUORATE_QUORUM_STATE_GATHERING_H_

#include <cstdint>

#include "quorate/client_session.h"

namespace quorate::quorum {

inline constexpr ProposalId kOpenGatheringSession{.sequence = 0x676174686572, .settled_below = 0x676174686572};
// Any other opening gives a plain session too, but a leader of release 1.1 has this one wait instead of failing it.
inline constexpr ProposalId kOpenPlainSession{.sequence = 0x706c61696e, .settled_below = 0x706c61696e};

// The highest bit of a gathering session's number. Offsets stay below it, and other random numbers have bit 62.
inline constexpr int kGatheringBit = 61;
constexpr bool Gathers(SessionId session) { return session.offset.value() >> kGatheringBit == 1; }

// An inquiry has its proposal's sequence, and from this bit on the number of its record, counted from 1.
inline constexpr int kInquiryShift = 48;
// Returns 0 for a proposal that is no inquiry.
constexpr uint64_t InquiredRecord(const ProposalId& id) {
  return Gathers(id.session) ? id.sequence >> kInquiryShift : 0;
}
constexpr uint64_t SequenceOf(const ProposalId& id) { return id.sequence - (InquiredRecord(id) << kInquiryShift); }

// The base offset with which an inquiry succeeds if its proposal never applies. A session's records follow its opening,
// so none of them has this offset.
inline constexpr Offset kNeverApplied{0};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_GATHERING_H_
