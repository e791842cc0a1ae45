// File: quorum/session_records.h
//
// Encodes the proposals of client sessions for the log (docs/internals/formats/records.md).
//
// They travel in control batches, so that a release without sessions halts at them instead of showing them to its state
// machine. Each of the application's records gets a prefix and keeps its own offset.
//
// Pure functions; any thread.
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

// The prefix of every record, and the further bytes of a proposal's first one.
inline constexpr size_t kSessionPrefixBytes = 4;
inline constexpr size_t kProposalIdBytes = 32;

// One proposal of a batch. Each record of a proposal without an id is one of these.
struct LoggedProposal {
  Offset offset = {};
  std::optional<ProposalId> id = {};
  std::vector<absl::string_view> records = {};  // without prefixes; none if it opens a session
  uint32_t sessions_max = 0;                    // if it opens a session
};

// The leader's limit is written into the record, so that all members expire the same sessions.
std::string EncodeOpenSession(uint32_t sessions_max);
// Prefixes the records in place. A proposal without an id needs this only to share a batch with one that has an id.
void AddSessionPrefixes(const std::optional<ProposalId>& id, absl::Span<std::string> records);
// For a batch of which raft::CarriesProposals holds. The views point into it.
absl::StatusOr<std::vector<LoggedProposal>> DecodeSessionBatch(const Batch& batch);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_SESSION_RECORDS_H_
