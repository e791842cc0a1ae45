#include "quorum/session_records.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "quorate/status.h"
#include "raft/control_records.h"

namespace quorate::quorum {

using raft::SessionRecordType;

std::string EncodeOpenSession(uint32_t sessions_max) {
  std::string record = raft::SessionRecordPrefix(SessionRecordType::kOpenSession);
  AppendLittleEndian(sessions_max, &record);
  return record;
}

void AddSessionPrefixes(const std::optional<ProposalId>& id, absl::Span<std::string> records) {
  if (id.has_value()) {
    std::string prefix = raft::SessionRecordPrefix(SessionRecordType::kFirstRecord);
    AppendLittleEndian(id->session.epoch.value(), &prefix);
    AppendLittleEndian(id->session.offset.value(), &prefix);
    AppendLittleEndian(id->sequence, &prefix);
    AppendLittleEndian(id->settled_below, &prefix);
    AppendLittleEndian(static_cast<uint32_t>(records.size()), &prefix);
    records.front().insert(0, prefix);
    records.remove_prefix(1);
  }
  const std::string prefix = raft::SessionRecordPrefix(SessionRecordType::kRecord);
  for (std::string& record : records) record.insert(0, prefix);
}

absl::StatusOr<std::vector<LoggedProposal>> DecodeSessionBatch(const Batch& batch) {
  std::vector<LoggedProposal> proposals;
  Offset offset = batch.base_offset();
  uint32_t missing = 0;  // records that the last proposal still lacks
  for (const absl::string_view record : batch.Records()) {
    const std::optional<SessionRecordType> type = raft::SessionRecordTypeOf(record);
    ByteReader in(record);
    in.Take<uint32_t>();
    bool is_valid = false;
    if (type == SessionRecordType::kRecord) {
      is_valid = true;
      if (missing == 0) {
        proposals.push_back({.offset = offset});
      } else {
        --missing;
      }
      proposals.back().records.push_back(record.substr(kSessionPrefixBytes));
    } else if (type == SessionRecordType::kOpenSession && missing == 0) {
      proposals.push_back({.offset = offset, .id = ProposalId(), .sessions_max = in.Take<uint32_t>()});
      is_valid = in.AtEnd() && proposals.back().sessions_max > 0;
    } else if (type == SessionRecordType::kFirstRecord && missing == 0) {
      ProposalId id;
      id.session.epoch = Epoch(in.Take<int32_t>());
      id.session.offset = Offset(in.Take<int64_t>());
      id.sequence = in.Take<uint64_t>();
      id.settled_below = in.Take<uint64_t>();
      missing = in.Take<uint32_t>() - 1;
      is_valid = in.ok() && !id.opens_session() && missing < batch.end_offset() - offset;
      if (is_valid) proposals.push_back({offset, id, {record.substr(kSessionPrefixBytes + kProposalIdBytes)}});
    }
    if (!is_valid) {
      return MakeError(Reason::kCorruption, Outcome::kUnknown,
                       absl::StrCat("the record at offset ", offset.value(), " is no valid record of a session"));
    }
    ++offset;
  }
  return proposals;
}

}  // namespace quorate::quorum
