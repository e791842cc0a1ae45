#include "quorum/state/session_table.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/state/gathering.h"
#include "quorum/state/state_versions.h"
#include "raft/control_records.h"

namespace quorate::quorum {
namespace {

// Each snapshot record begins with one of these tags. A session is stored as one kSessionTag record, followed by one
// kAppliedTag or kChecksummedTag record for each of its proposals.
constexpr uint8_t kSessionTag = 0;
constexpr uint8_t kAppliedTag = 1;
constexpr uint8_t kVersionsTag = 2;
constexpr uint8_t kChecksummedTag = 3;
constexpr uint8_t kMessagesTag = 4;
constexpr size_t kMessagesPieceBytes = 512u << 10;

constexpr size_t kResultOverheadBytes = 32;
constexpr size_t kProposalsReserved = 256;

// In a gathering session, a result that is too large to be kept is replaced by one of exactly the limit. That marks it
// in a way that snapshots and a database's note preserve.
bool IsOversized(const std::string& result) {
  return kResultOverheadBytes + result.size() > limits::kSessionResultBytesMax;
}

absl::Status ResultsWereDropped(Offset offset) {
  return MakeError(Reason::kTooLarge, Outcome::kUnknown,
                   absl::StrCat("the proposal was applied at offset ", offset.value(),
                                ", but its results were too large to be kept, or were in damaged snapshots"));
}

// Returns the size of the results. The function adds a fixed overhead for each result, so that even empty results count
// towards the memory limit.
size_t ResultBytesOf(const Proposed& response) {
  size_t bytes = 0;
  for (const std::string& result : response.results) bytes += kResultOverheadBytes + result.size();
  return bytes;
}

// Such results can't exceed the limit together, so they need no place in the order.
constexpr size_t kSmallResultsBytes = limits::kSessionResultsBytesMax / limits::kSessionProposalsMax;

// Sizes count in powers of two. Otherwise old results could make the table drop each new one that is a byte larger.
std::pair<int, Offset> DropOrderOf(const Proposed& response, size_t bytes) {
  return {std::countl_zero(bytes), response.base_offset};
}

// A gathering session's results can exceed a snapshot's record, and then go on in records with the same beginning.
void EncodeApplied(uint64_t sequence, const AppliedProposal& response, std::vector<std::string>* records) {
  std::string out;
  AppendLittleEndian(response.checksum.has_value() ? kChecksummedTag : kAppliedTag, &out);
  AppendLittleEndian(sequence, &out);
  AppendLittleEndian(response.base_offset.value(), &out);
  AppendLittleEndian(response.epoch.value(), &out);
  if (response.checksum.has_value()) AppendLittleEndian(*response.checksum, &out);
  const size_t head_bytes = out.size();
  for (const std::string& result : response.results) {
    if (out.size() > 2 * limits::kSessionResultBytesMax)
      records->push_back(std::exchange(out, out.substr(0, head_bytes)));
    AppendLittleEndian(static_cast<uint32_t>(result.size()), &out);
    out += result;
  }
  records->push_back(std::move(out));
}

}  // namespace

uint32_t ChecksumOfRecords(absl::Span<const absl::string_view> records) {
  uint32_t crc = 0;
  std::string length;
  for (const absl::string_view record : records) {
    length.clear();
    AppendLittleEndian(static_cast<uint32_t>(record.size()), &length);
    crc = ExtendCrc32c(ExtendCrc32c(crc, length), record);
  }
  return crc;
}

bool SessionTable::Open(SessionId id, Offset offset, uint32_t sessions_max) {
  if (sessions_.contains(id.offset)) return false;
  Add({.id = id, .last_used = offset});
  while (sessions_.size() > sessions_max) ExpireOldest();
  return true;
}

std::optional<absl::StatusOr<Proposed>> SessionTable::Admit(const ProposalId& id, Offset offset,
                                                            std::optional<uint32_t> checksum) {
  const auto found = sessions_.find(id.session.offset);
  if (found == sessions_.end() || found->second.id != id.session) {
    return MakeError(Reason::kSessionExpired, Outcome::kNotApplied,
                     absl::StrCat("the client session ", id.session.offset.value(),
                                  " has expired; open a new session. Earlier attempts may have been applied"));
  }
  Session& session = found->second;
  session.last_used = offset;
  if (id.settled_below > session.settled_below) {
    session.settled_below = id.settled_below;
    ForgetBelow(&session, id.settled_below);
  }
  if (SequenceOf(id) < session.settled_below) {
    return MakeError(
        Reason::kRefused, Outcome::kUnknown,
        absl::StrCat("sequence ", id.sequence, " is skipped, because it is below its session's settled_below of ",
                     session.settled_below));
  }
  if (InquiredRecord(id) != 0) return AnswerInquiry(session, id);
  const auto applied = session.applied.find(id.sequence);
  if (applied == session.applied.end()) return std::nullopt;
  const Proposed& response = applied->second;
  if (Gathers(id.session) && response.base_offset == kNeverApplied)
    return MakeError(Reason::kRefused, Outcome::kNotApplied, "the proposal's caller has withdrawn it");
  if (const std::optional<uint32_t> first = applied->second.checksum; first && checksum && first != checksum) {
    return MakeError(
        Reason::kInvalidArgument, Outcome::kNotApplied,
        absl::StrCat("the number ", id.sequence, " of this session has been used for other records, at offset ",
                     response.base_offset.value(), ": a retry needs the same bytes, and a new command a new number"));
  }
  if (response.results.empty() || std::ranges::any_of(response.results, IsOversized))
    return ResultsWereDropped(response.base_offset);
  return response;
}

bool SessionTable::IsNew(const ProposalId& id) const {
  const auto found = sessions_.find(id.session.offset);
  if (found == sessions_.end() || found->second.id != id.session || InquiredRecord(id) != 0) return false;
  const Session& session = found->second;
  return id.sequence >= std::max(session.settled_below, id.settled_below) && !session.applied.contains(id.sequence);
}

absl::StatusOr<Proposed> SessionTable::AnswerInquiry(const Session& session, const ProposalId& id) {
  const ProposalId inquired{id.session, SequenceOf(id)};
  // M-110: the caller will give the writes new ids, so a copy that is still on its way must not apply.
  if (!session.applied.contains(inquired.sequence)) Remember(inquired, {kNeverApplied});
  const Proposed& response = session.applied.at(inquired.sequence);
  if (response.base_offset == kNeverApplied) return Proposed{kNeverApplied, id.session.epoch, {std::string()}};
  const size_t index = InquiredRecord(id) - 1;
  const Offset offset = response.base_offset + static_cast<int64_t>(index);
  if (index >= response.results.size() || IsOversized(response.results[index])) return ResultsWereDropped(offset);
  return Proposed{offset, response.epoch, {response.results[index]}};
}

void SessionTable::Remember(const ProposalId& id, const Proposed& response, std::optional<uint32_t> checksum) {
  Keep(&sessions_.at(id.session.offset), id.sequence, {{response.base_offset, response.epoch}, checksum});
  // Expire the least recently used sessions until the number of remembered proposals is within the limit. This never
  // expires the current proposal's session: that session is the most recently used one, and a single session can't hold
  // enough proposals to exceed the limit.
  while (proposals_ > limits::kSessionProposalsMax && sessions_.size() > 1) ExpireOldest();
  KeepResults(id, response.results);
}

void SessionTable::KeepResults(const ProposalId& id, std::vector<std::string> results) {
  const auto session = results.empty() ? sessions_.end() : sessions_.find(id.session.offset);
  if (session == sessions_.end()) return;
  const auto applied = session->second.applied.find(id.sequence);
  if (applied == session->second.applied.end()) return;
  Proposed& response = applied->second;
  UncountResults(response);
  response.results = std::move(results);
  const bool is_limited_singly = Gathers(id.session) && response.results.size() > 1;
  for (std::string& result : response.results) {
    if (is_limited_singly && IsOversized(result)) std::string(limits::kSessionResultBytesMax, '\0').swap(result);
  }
  CountResults(&response);
  if (ResultBytesOf(response) > (is_limited_singly ? limits::kSessionResultsBytesMax : limits::kSessionResultBytesMax))
    DropResults(&response);
  while (result_bytes_ > limits::kSessionResultsBytesMax)
    DropResults(largest_first_.empty() ? with_results_.begin()->second : largest_first_.begin()->second);
}

void SessionTable::ForEachResult(Offset from, absl::FunctionRef<void(const Proposed&)> visit) const {
  for (auto at = with_results_.lower_bound(from); at != with_results_.end(); ++at) visit(*at->second);
}

SessionTable::Session* SessionTable::Add(Session session) {
  const Offset key = session.id.offset;
  Session* const added = &sessions_.emplace(key, std::move(session)).first->second;
  by_last_use_.emplace(added->last_used, added);
  return added;
}

void SessionTable::Keep(Session* session, uint64_t sequence, AppliedProposal response) {
  const auto [at, is_new] = session->applied.emplace(sequence, std::move(response));
  if (!is_new) return;
  ++proposals_;
  CountResults(&at->second);
}

void SessionTable::CountResults(Proposed* response) {
  if (response->results.empty()) return;
  const size_t bytes = ResultBytesOf(*response);
  result_bytes_ += bytes;
  with_results_.emplace_hint(with_results_.end(), response->base_offset, response);
  if (bytes > kSmallResultsBytes) largest_first_.emplace(DropOrderOf(*response, bytes), response);
}

void SessionTable::UncountResults(const Proposed& response) {
  if (response.results.empty()) return;
  const size_t bytes = ResultBytesOf(response);
  result_bytes_ -= bytes;
  with_results_.erase(response.base_offset);
  if (bytes > kSmallResultsBytes) largest_first_.erase(DropOrderOf(response, bytes));
}

void SessionTable::DropResults(Proposed* response) {
  UncountResults(*response);
  response->results = std::vector<std::string>();
}

// Forgets the session's proposals that are numbered below `sequence`, or all of them if `sequence` is UINT64_MAX.
void SessionTable::ForgetBelow(Session* session, uint64_t sequence) {
  auto& applied = session->applied;
  while (!applied.empty() && (applied.begin()->first < sequence || sequence == UINT64_MAX)) {
    DropResults(&applied.begin()->second);
    applied.erase(applied.begin());
    --proposals_;
  }
}

void SessionTable::ExpireOldest() {
  auto oldest = by_last_use_.extract(by_last_use_.begin());
  while (oldest.key() != oldest.mapped()->last_used) {
    oldest.key() = oldest.mapped()->last_used;
    by_last_use_.insert(std::move(oldest));
    oldest = by_last_use_.extract(by_last_use_.begin());
  }
  Session* const session = oldest.mapped();
  ForgetBelow(session, UINT64_MAX);
  const Offset key = session->id.offset;
  sessions_.erase(key);
}

std::vector<std::string> SessionTable::Encode(absl::string_view versions) const {
  std::vector<std::string> records;
  records.reserve(sessions_.size() + proposals_);
  const auto encode = [&records](const Session& session) {
    std::string& out = records.emplace_back();
    AppendLittleEndian(kSessionTag, &out);
    AppendLittleEndian(session.id.epoch.value(), &out);
    AppendLittleEndian(session.id.offset.value(), &out);
    AppendLittleEndian(session.last_used.value(), &out);
    AppendLittleEndian(session.settled_below, &out);
    for (const auto& [sequence, response] : session.applied) EncodeApplied(sequence, response, &records);
  };
  if (!versions.empty()) records.push_back(static_cast<char>(kVersionsTag) + std::string(versions));
  // Release 0.5 reads the mark as a session that nobody has, and expires that first.
  if (is_marked_) encode({.id = {Epoch(0), kNoOffset}, .last_used = kNoOffset});
  std::vector<std::pair<int64_t, const Session*>> sorted;
  sorted.reserve(sessions_.size());
  for (const auto& [number, session] : sessions_) sorted.emplace_back(number.value(), &session);
  std::ranges::sort(sorted);
  for (const auto& [number, session] : sorted) encode(*session);
  return records;
}

std::vector<std::string> SessionTable::EncodeMessages(absl::string_view messages) {
  std::vector<std::string> records;
  for (size_t at = 0; at < messages.size(); at += kMessagesPieceBytes)
    records.push_back(static_cast<char>(kMessagesTag) + std::string(messages.substr(at, kMessagesPieceBytes)));
  return records;
}

absl::Status SessionTable::Load(SnapshotRecords& records, uint64_t count, std::string* versions,
                                std::string* messages) {
  *this = SessionTable();
  Session* session = nullptr;
  for (uint64_t i = 0; i < count; ++i) {
    const absl::StatusOr<std::optional<absl::string_view>> record = records.Next();
    if (!record.ok()) return record.status();
    ByteReader in(record->value_or(""));
    const auto tag = in.Take<uint8_t>();
    bool is_valid = false;
    if (tag == kSessionTag) {
      Session next;
      next.id.epoch = Epoch(in.Take<int32_t>());
      next.id.offset = Offset(in.Take<int64_t>());
      next.last_used = Offset(in.Take<int64_t>());
      next.settled_below = in.Take<uint64_t>();
      is_valid = in.AtEnd() && !sessions_.contains(next.id.offset) && !by_last_use_.contains(next.last_used);
      is_marked_ |= next.id.offset == kNoOffset;
      if (is_valid && next.id.offset != kNoOffset) session = Add(std::move(next));
    } else if (tag == kVersionsTag && versions != nullptr) {
      *versions = std::string((*record)->substr(1));
      is_valid = true;
    } else if (tag == kMessagesTag && messages != nullptr) {
      absl::StrAppend(messages, (*record)->substr(1));
      is_valid = true;
    } else if ((tag == kAppliedTag || tag == kChecksummedTag) && session != nullptr) {
      const auto sequence = in.Take<uint64_t>();
      AppliedProposal response;
      response.base_offset = Offset(in.Take<int64_t>());
      response.epoch = Epoch(in.Take<int32_t>());
      if (tag == kChecksummedTag) response.checksum = in.Take<uint32_t>();
      while (in.ok() && !in.AtEnd()) {
        response.results.emplace_back(in.TakeString<uint32_t>(limits::kSessionResultBytesMax));
      }
      if (const auto begun = session->applied.find(sequence);
          in.ok() && Gathers(session->id) && begun != session->applied.end() && !begun->second.results.empty()) {
        UncountResults(begun->second);
        std::ranges::move(response.results, std::back_inserter(begun->second.results));
        CountResults(&begun->second);
        continue;
      }
      is_valid = in.ok() && !with_results_.contains(response.base_offset);
      if (is_valid) Keep(session, sequence, std::move(response));
    }
    if (!is_valid) {
      return MakeError(Reason::kCorruption, Outcome::kUnknown,
                       absl::StrCat("record ", i, " of the snapshot is not a valid client session"));
    }
  }
  return absl::OkStatus();
}

absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> WithSessionId(
    absl::AnyInvocable<void(absl::StatusOr<SessionId>) &&> done) {
  return [done = std::move(done)](const absl::StatusOr<Proposed>& opened) mutable {
    if (!done) return;
    if (!opened.ok()) return std::move(done)(opened.status());
    std::move(done)(SessionId{opened->epoch, opened->base_offset});
  };
}

// ---- Session records ------------------------------------------------------------------------------------------------

using raft::SessionRecordType;

std::string EncodeOpenSession(uint32_t sessions_max, Random* random, bool gathers) {
  std::string record = raft::SessionRecordPrefix(SessionRecordType::kOpenSession);
  AppendLittleEndian(sessions_max, &record);
  const int top_bit = gathers ? kGatheringBit : 62;  // beyond all offsets
  if (random != nullptr) AppendLittleEndian(uint64_t{1} << top_bit | random->Next() >> (64 - top_bit), &record);
  return record;
}

void AppendProposalId(const ProposalId& id, std::string* out) {
  AppendLittleEndian(id.session.epoch.value(), out);
  AppendLittleEndian(id.session.offset.value(), out);
  AppendLittleEndian(id.sequence, out);
  AppendLittleEndian(id.settled_below, out);
}

ProposalId TakeProposalId(ByteReader* in) {
  return {{Epoch(in->Take<int32_t>()), Offset(in->Take<int64_t>())}, in->Take<uint64_t>(), in->Take<uint64_t>()};
}

std::vector<absl::string_view> PackSessionRecords(const ProposalId& id, absl::Span<const absl::string_view> records,
                                                  std::string* buffer) {
  size_t bytes = kProposalIdBytes;
  for (const absl::string_view record : records) bytes += kSessionPrefixBytes + record.size();
  *buffer = raft::SessionRecordPrefix(SessionRecordType::kFirstRecord);
  buffer->reserve(bytes);
  AppendProposalId(id, buffer);
  AppendLittleEndian(static_cast<uint32_t>(records.size()), buffer);
  const std::string prefix = raft::SessionRecordPrefix(SessionRecordType::kRecord);
  std::vector<absl::string_view> packed;
  packed.reserve(records.size());
  size_t begin = 0;
  for (const absl::string_view record : records) {
    if (begin > 0) buffer->append(prefix);
    buffer->append(record.data(), record.size());
    packed.emplace_back(buffer->data() + begin, buffer->size() - begin);
    begin = buffer->size();
  }
  return packed;
}

std::vector<absl::string_view> PackNumberedRecords(absl::Span<const ProposalId> ids,
                                                   absl::Span<const absl::string_view> records, std::string* buffer) {
  size_t bytes = 0;
  for (const absl::string_view record : records) bytes += kSessionPrefixBytes + kProposalIdBytes + record.size();
  buffer->reserve(bytes);
  const std::string prefix = raft::SessionRecordPrefix(SessionRecordType::kFirstRecord);
  std::vector<absl::string_view> packed;
  packed.reserve(records.size());
  for (size_t i = 0; i < records.size(); ++i) {
    const size_t begin = buffer->size();
    buffer->append(prefix);
    AppendProposalId(ids[i], buffer);
    AppendLittleEndian(uint32_t{1}, buffer);
    buffer->append(records[i].data(), records[i].size());
    packed.emplace_back(buffer->data() + begin, buffer->size() - begin);
  }
  return packed;
}

void AddSessionPrefixes(absl::Span<std::string> records) {
  const std::string prefix = raft::SessionRecordPrefix(SessionRecordType::kRecord);
  for (std::string& record : records) record.insert(0, prefix);
}

absl::StatusOr<std::vector<LoggedProposal>> DecodeSessionBatch(const Batch& batch) {
  std::vector<LoggedProposal> proposals;
  if (HasVersionRecord(batch)) return proposals;
  proposals.reserve(std::min<size_t>(batch.record_count(), kProposalsReserved));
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
      proposals.back().session_number = in.AtEnd() ? offset : Offset(in.Take<int64_t>());
      is_valid = in.AtEnd() && proposals.back().sessions_max > 0;
    } else if (type == SessionRecordType::kFirstRecord && missing == 0) {
      const ProposalId id = TakeProposalId(&in);
      missing = in.Take<uint32_t>() - 1;
      is_valid = in.ok() && !id.opens_session() && missing < batch.end_offset() - offset;
      if (is_valid) {
        proposals.push_back({offset, id, {record.substr(kSessionPrefixBytes + kProposalIdBytes)}});
        proposals.back().records.reserve(size_t{1} + missing);
      }
    }
    if (!is_valid) {
      return MakeError(Reason::kCorruption, Outcome::kUnknown,
                       absl::StrCat("the record at offset ", offset.value(), " is not a valid session record"));
    }
    ++offset;
  }
  return proposals;
}

}  // namespace quorate::quorum
