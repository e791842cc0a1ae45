// File: quorate/client_session.h
//
// With a client session, a proposal is applied only once, even if the client sends it several times (Raft thesis,
// section 6.3).
//
//   const SessionId session = *OpenSessionAndWait(*node);                   // open it once; see quorate/blocking.h
//   Proposal proposal{.records = {"+1"}, .id = ProposalId{session, n, n}};  // n = 0, 1, 2 …, one at a time
//   // Propose it, on whichever node leads, until the outcome is known.
//
// A retried proposal doesn't reach the state machine again. The retry gets the offset and the results of the first
// attempt. Each member remembers the results that its own state machine computed, and the retry may reach any member.
// The state machine must therefore compute the same results on every member. A retry must have the same records: other
// bytes under a number that has been used fail with kInvalidArgument.
//
// Write does all of that for you, on a member and on a ProposalClient. A service with a protocol of its own hands each
// client a session from QuorumMember::OpenSession, and passes the client's numbers on in WriteOptions::id.
//
// The quorum keeps its sessions in the log and in snapshots, so all members agree on them. When the quorum holds too
// many sessions or proposals, the least recently used session expires, and its proposals fail with kSessionExpired. A
// session never expires just because time has passed. A restore from a backup ends all sessions.
#ifndef QUORATE_CLIENT_SESSION_H_
#define QUORATE_CLIENT_SESSION_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/types.h"

namespace quorate {

// Identifies a session. Treat it as opaque: `offset` is a random number and no place in the log.
struct SessionId {
  Epoch epoch = {};
  Offset offset = {};  // 0 means no session

  // The text form, for a header or a field of the application's protocol: 24 hexadecimal digits.
  [[nodiscard]] std::string ToString() const;
  // Takes either letter case, and ignores white space around the text. Other text is kInvalidArgument.
  static absl::StatusOr<SessionId> Parse(absl::string_view text);
  friend bool operator==(const SessionId&, const SessionId&) = default;
};

// Names one proposal. Every attempt carries the same session and sequence.
struct ProposalId {
  SessionId session = {};
  uint64_t sequence = 0;  // unique within the session; need not be ascending
  // Declares that the caller has stopped waiting for the proposals whose sequence is below this value. The quorum
  // forgets the results of those proposals, and never applies them afterwards. Must not exceed `sequence`.
  uint64_t settled_below = 0;

  // To open a session, QuorumNode::OpenSession sends a proposal that has an empty id and no records.
  [[nodiscard]] bool opens_session() const { return session == SessionId(); }
  friend bool operator==(const ProposalId&, const ProposalId&) = default;
};

// These limits decide when sessions expire, and all members must expire the same sessions. The limits are therefore
// part of the log's format, and can't be configured.
namespace limits {
inline constexpr uint32_t kSessionsMax = 1u << 18;
// In a ProposalId, `sequence - settled_below` must be less than this limit, or the proposal fails with kOverloaded.
inline constexpr uint64_t kSessionWindowMax = 1u << 16;
// The most proposals that the quorum remembers, over all sessions. Proposals below settled_below don't count.
inline constexpr size_t kSessionProposalsMax = 1u << 18;
// The limits on the size of remembered results, per proposal and in total. The quorum drops the largest results
// first, and of those with a similar size the oldest. A retry then fails with kTooLarge and isn't applied again.
// Writes that share a proposal each have the first limit to themselves.
inline constexpr size_t kSessionResultBytesMax = 1u << 20;
inline constexpr size_t kSessionResultsBytesMax = 32u << 20;
}  // namespace limits

}  // namespace quorate

#endif  // QUORATE_CLIENT_SESSION_H_
