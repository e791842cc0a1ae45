// File: quorum/state/session_table.h
//
// Tracks a quorum's client sessions and their applied proposals, so that a retried proposal isn't applied twice
// (quorate/client_session.h).
//
// All members must have the same sessions and proposals in their tables, or they would disagree about which proposals
// to apply. So these contents depend only on the log (M-30).
//
// The table also keeps the state machine's result for each proposal. If the results take too much memory, the table
// drops the largest results, but keeps their sessions and proposals. The table must not expire sessions to free that
// memory. A result's size may differ between members, so the members would expire different sessions.
//
// Only the apply thread uses the table.
#ifndef QUORATE_QUORUM_STATE_SESSION_TABLE_H_
#define QUORATE_QUORUM_STATE_SESSION_TABLE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/inlined_vector.h"
#include "absl/container/node_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "base/little_endian.h"
#include "quorate/batch.h"
#include "quorate/client_session.h"
#include "quorate/quorum_node.h"
#include "quorate/state_machine.h"

namespace quorate::quorum {

// From this quorum level on, a session keeps a checksum of each proposal's records.
inline constexpr int16_t kProposalChecksumsLevel = 7;
uint32_t ChecksumOfRecords(absl::Span<const absl::string_view> records);

struct AppliedProposal : Proposed {
  std::optional<uint32_t> checksum = {};  // unset below kProposalChecksumsLevel
};

class SessionTable {
 public:
  // Adds a session. If there are then more than `sessions_max` sessions, the least recently used ones expire.
  void Open(SessionId id, uint32_t sessions_max) { Open(id, id.offset, sessions_max); }
  // The same for a session whose id isn't the `offset` of its record. Returns false if that id is taken.
  bool Open(SessionId id, Offset offset, uint32_t sessions_max);
  // Checks the proposal that the log has at `offset`. Returns nullopt if it is new; the caller then applies it and
  // calls Remember. Otherwise the caller skips the proposal, and responds with the returned value.
  std::optional<absl::StatusOr<Proposed>> Admit(const ProposalId& id, Offset offset,
                                                std::optional<uint32_t> checksum = {});
  // Whether Admit would return nullopt now. It changes nothing.
  [[nodiscard]] bool IsNew(const ProposalId& id) const;
  void Remember(const ProposalId& id, const Proposed& response, std::optional<uint32_t> checksum = {});
  // Adds the results to a proposal that was remembered without them, unless the table has forgotten it since.
  void KeepResults(const ProposalId& id, std::vector<std::string> results);
  // Visits the proposals at `from` or later whose results are kept.
  void ForEachResult(Offset from, absl::FunctionRef<void(const Proposed&)> visit) const;

  // Encodes the table for a snapshot, where its records precede the state machine's records. Returns no records if no
  // session was ever opened. The encoded `versions` of the state (state_versions.h) go along, unless they are empty.
  [[nodiscard]] std::vector<std::string> Encode(absl::string_view versions = {}) const;
  // The records for an encoded MessageState, which follow those of Encode.
  static std::vector<std::string> EncodeMessages(absl::string_view messages);
  // Replaces the table with the next `count` records.
  absl::Status Load(SnapshotRecords& records, uint64_t count, std::string* versions = nullptr,
                    std::string* messages = nullptr);

  [[nodiscard]] size_t sessions() const { return sessions_.size(); }
  // Whether a snapshot says that its state differs from the majority's (soundness.h).
  [[nodiscard]] bool is_marked() const { return is_marked_; }
  void set_marked(bool is_marked) { is_marked_ = is_marked; }
  [[nodiscard]] size_t proposals() const { return proposals_; }
  [[nodiscard]] size_t result_bytes() const { return result_bytes_; }

 private:
  struct Session {
    SessionId id = {};
    Offset last_used = {};
    uint64_t settled_below = 0;  // the client has stopped waiting for all lower sequence numbers
    std::map<uint64_t, AppliedProposal> applied =
        {};  // keyed by sequence number; DropResults may clear Proposed::results
  };

  absl::StatusOr<Proposed> AnswerInquiry(const Session& session, const ProposalId& id);
  Session* Add(Session session);
  void Keep(Session* session, uint64_t sequence, AppliedProposal response);
  void CountResults(Proposed* response);
  void UncountResults(const Proposed& response);
  void DropResults(Proposed* response);
  void ForgetBelow(Session* session, uint64_t sequence);
  void ExpireOldest();

  absl::node_hash_map<Offset, Session> sessions_;  // keyed by SessionId::offset
  // Keyed by Session::last_used, or by an earlier value of it. Only ExpireOldest corrects a key, so a write costs none.
  std::map<Offset, Session*> by_last_use_;
  absl::btree_map<Offset, Proposed*> with_results_;  // keyed by base offset, so the oldest is first
  // The order in which results are dropped. Small ones aren't listed, and go last, by age.
  std::map<std::pair<int, Offset>, Proposed*> largest_first_;
  size_t proposals_ = 0;
  bool is_marked_ = false;
  size_t result_bytes_ = 0;
};

// Adapts a callback, which may be null, to the result of a session's opening.
absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> WithSessionId(
    absl::AnyInvocable<void(absl::StatusOr<SessionId>) &&> done);

// ---- Session records ------------------------------------------------------------------------------------------------
//
// Encodes the proposals of client sessions for the log (docs/internals/formats/records.md).
//
// The proposals are stored in control batches. A release that predates sessions halts on such a batch, instead of
// passing the records to its state machine. Each of the application's records gets a prefix and keeps its own offset.
//
// The functions keep no state, so any thread may call them.

// Every record has a prefix. A proposal's first record also carries the proposal's id.
inline constexpr size_t kSessionPrefixBytes = 4;
inline constexpr size_t kProposalIdBytes = 32;

// One proposal of a batch. Outside a session, each record counts as a proposal of its own.
struct LoggedProposal {
  Offset offset = {};
  std::optional<ProposalId> id = {};
  absl::InlinedVector<absl::string_view, 1> records =
      {};                      // prefixes are stripped; empty if the proposal opens a session
  uint32_t sessions_max = 0;   // set only if the proposal opens a session
  Offset session_number = {};  // likewise: its SessionId::offset
};

// Returns the record that opens a session. The record holds the leader's `sessions_max`, so that all members use the
// same limit and expire the same sessions. `random` draws the session's number (M-92). Without it, the record's offset
// names the session, as in logs below quorum level 3.
std::string EncodeOpenSession(uint32_t sessions_max, Random* random = nullptr, bool gathers = false);
void AppendProposalId(const ProposalId& id, std::string* out);
ProposalId TakeProposalId(ByteReader* in);
// Copies a proposal's records, at least one, with their prefixes into `buffer`, and returns views of the copies.
std::vector<absl::string_view> PackSessionRecords(const ProposalId& id, absl::Span<const absl::string_view> records,
                                                  std::string* buffer);
// The same for records that are each a proposal, with the id at their index.
std::vector<absl::string_view> PackNumberedRecords(absl::Span<const ProposalId> ids,
                                                   absl::Span<const absl::string_view> records, std::string* buffer);
// Prefixes the records of a proposal without an id. That is needed only if another proposal in its batch has one.
void AddSessionPrefixes(absl::Span<std::string> records);
// Requires raft::CarriesProposals to be true for `batch`. The returned views point into the batch.
absl::StatusOr<std::vector<LoggedProposal>> DecodeSessionBatch(const Batch& batch);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_SESSION_TABLE_H_
