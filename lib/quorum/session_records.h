// File: quorum/session_records.h
//
// Encodes the proposals of client sessions for the log (docs/internals/formats/records.md).
//
// They travel in control batches, so that a release without sessions halts at them instead of showing them to its state
// machine. Each of the application's records gets a prefix and keeps its own offset.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_QUORUM_SESSION_RECORDS_H_
#define QUORATE_QUORUM_SESSION_RECORDS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "quorate/batch.h"
#include "quorate/client_session.h"

namespace quorate::quorum {

// The level that a QuorumNode reports to its peers in place of quorate.version. Level 1 reads sessions.
inline constexpr int16_t kSessionsLevel = 1;

// Every record has a prefix. A proposal's first record also carries the proposal's id.
inline constexpr size_t kSessionPrefixBytes = 4;
inline constexpr size_t kProposalIdBytes = 32;

// One proposal of a batch. Outside a session, each record counts as a proposal of its own.
struct LoggedProposal {
  Offset offset = {};
  std::optional<ProposalId> id = {};
  std::vector<absl::string_view> records = {};  // without prefixes; none if it opens a session
  uint32_t sessions_max = 0;                    // set only if the proposal opens a session
};

// The leader's limit is written into the record, so that all members expire the same sessions.
std::string EncodeOpenSession(uint32_t sessions_max);
// Prefixes the records in place. A proposal without an id needs this only to share a batch with one that has an id.
void AddSessionPrefixes(const std::optional<ProposalId>& id, absl::Span<std::string> records);
// Requires raft::CarriesProposals to be true for `batch`. The returned views point into the batch.
absl::StatusOr<std::vector<LoggedProposal>> DecodeSessionBatch(const Batch& batch);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_SESSION_RECORDS_H_
