#include "multiraft/log/log_entries.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/crc64.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/snapshot_file.h"
#include "storage/file_election_state_store.h"

namespace quorate::multiraft {
namespace {

// In a batch's header (quorate/batch.h).
constexpr size_t kCrcInBatch = 8;
constexpr size_t kBaseInBatch = 16;
constexpr size_t kEpochInBatch = 24;
constexpr size_t kCountInBatch = 28;

void AppendPosition(LogPosition position, std::string* out) {
  AppendLittleEndian(position.epoch.value(), out);
  AppendLittleEndian(position.end.value(), out);
}

LogPosition TakePosition(ByteReader* in) {
  const Epoch epoch(in->Take<int32_t>());
  return {epoch, Offset(in->Take<int64_t>())};
}

void AppendBlob(absl::string_view bytes, std::string* out) {
  AppendLittleEndian(static_cast<uint32_t>(bytes.size()), out);
  out->append(bytes.data(), bytes.size());
}

absl::string_view TakeBlob(ByteReader* in) { return in->TakeString<uint32_t>(limits::kBatchBytesMax); }

}  // namespace

void AppendEntry(const Entry& entry, std::string* entries) {
  entries->push_back(static_cast<char>(entry.type));
  AppendUuid(entry.group, entries);
  AppendBlob(entry.body, entries);
}

absl::Status ForEachEntry(absl::string_view entries, absl::FunctionRef<absl::Status(const Entry&)> visit) {
  for (ByteReader in(entries); !in.AtEnd();) {
    Entry entry{.type = static_cast<EntryType>(in.Take<uint8_t>())};
    entry.group = TakeUuid<ClusterId>(&in);
    entry.body = TakeBlob(&in);
    if (!in.ok()) return MakeError(Reason::kCorruption, Outcome::kNotApplied, "a block ends inside an entry");
    if (absl::Status visited = visit(entry); !visited.ok()) return visited;
  }
  return absl::OkStatus();
}

void AppendToDigest(const Entry& entry, std::string* digest) {
  if (entry.type >= EntryType::kDigestNotice) return;
  if (entry.type != EntryType::kBatch) return AppendEntry(entry, digest);
  AppendEntry({EntryType::kLostBatch, entry.group, EncodeLostBatch(FactsOfBatch(entry.body).value_or(BatchFacts()))},
              digest);
}

absl::StatusOr<Batch> SealBlock(Offset offset, uint64_t cluster_hash, std::string entries) {
  AppendLittleEndian(Crc64(entries), &entries);
  return Batch::Make({.base_offset = offset, .epoch = Epoch(), .cluster_hash = cluster_hash}, {entries});
}

absl::StatusOr<absl::string_view> EntriesOf(const Batch& block) {
  const absl::string_view bytes = block.bytes().view();
  if (block.record_count() == 1 && bytes.size() >= kBlockInBatch + kBlockSumBytes) {
    const absl::string_view entries = bytes.substr(kBlockInBatch, bytes.size() - kBlockInBatch - kBlockSumBytes);
    if (ReadLittleEndian<uint64_t>(entries.data() + entries.size()) == Crc64(entries)) return entries;
  }
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   absl::StrCat("the batch at offset ", block.base_offset().value(), " is no block of a QuorumHost"));
}

std::string EncodeDefinition(const Definition& definition) {
  std::string out(1, static_cast<char>(definition.origin));
  AppendLittleEndian(definition.generation, &out);
  AppendUuid(definition.directory, &out);
  AppendBlob(definition.voters.empty() ? "" : quorum::EncodeVotersAt({Offset(0), definition.voters, {}}), &out);
  return out;
}

std::optional<Definition> ParseDefinition(absl::string_view body) {
  ByteReader in(body);
  Definition definition{.origin = static_cast<Definition::Origin>(in.Take<uint8_t>())};
  definition.generation = in.Take<uint32_t>();
  definition.directory = TakeUuid<DirectoryId>(&in);
  const absl::string_view voters = TakeBlob(&in);
  if (!in.AtEnd() || definition.origin < Definition::Origin::kFounder ||
      definition.origin > Definition::Origin::kDeleted) {
    return std::nullopt;
  }
  if (voters.empty()) return definition;
  absl::StatusOr<raft::RecoveredState::VotersAt> decoded = quorum::DecodeVotersAt(voters);
  if (!decoded.ok()) return std::nullopt;
  definition.voters = std::move(decoded->voters);
  return definition;
}

bool IsTombstone(absl::string_view definition) {
  return !definition.empty() && static_cast<Definition::Origin>(definition.front()) == Definition::Origin::kDeleted;
}

std::string EncodeVote(const ElectionState& vote) {
  std::string out;
  AppendBlob(storage::EncodeElectionState(vote), &out);
  AppendBlob(storage::EncodeStanding(vote.standing), &out);
  return out;
}

std::optional<ElectionState> ParseVote(absl::string_view body) {
  ByteReader in(body);
  std::optional<ElectionState> vote = storage::ParseElectionState(TakeBlob(&in), "").value_or(std::nullopt);
  if (vote.has_value()) vote->standing = storage::ParseStanding(TakeBlob(&in));
  return in.AtEnd() ? vote : std::nullopt;
}

std::string EncodeBounds(const Bounds& bounds) {
  std::string out;
  AppendPosition(bounds.start, &out);
  if (bounds.lost_end.has_value()) AppendPosition(*bounds.lost_end, &out);
  return out;
}

std::optional<Bounds> ParseBounds(absl::string_view body) {
  ByteReader in(body);
  Bounds bounds{.start = TakePosition(&in)};
  if (!in.AtEnd()) bounds.lost_end = TakePosition(&in);
  return in.AtEnd() ? std::make_optional(bounds) : std::nullopt;
}

std::string EncodeLostBatch(const BatchFacts& facts) {
  std::string out = EncodeOffset(facts.base);
  AppendPosition({facts.epoch, facts.end}, &out);
  AppendLittleEndian(facts.crc, &out);
  return out;
}

std::optional<BatchFacts> ParseLostBatch(absl::string_view body) {
  ByteReader in(body);
  const Offset base(in.Take<int64_t>());
  const LogPosition end = TakePosition(&in);
  const BatchFacts facts{base, end.end, end.epoch, in.Take<uint32_t>()};
  return in.AtEnd() && base < end.end ? std::make_optional(facts) : std::nullopt;
}

std::optional<BatchFacts> FactsOfBatch(absl::string_view body) {
  if (body.size() < Batch::kHeaderBytes) return std::nullopt;
  const Offset base(ReadLittleEndian<int64_t>(body.data() + kBaseInBatch));
  return BatchFacts{base, base + ReadLittleEndian<uint32_t>(body.data() + kCountInBatch),
                    Epoch(ReadLittleEndian<int32_t>(body.data() + kEpochInBatch)),
                    ReadLittleEndian<uint32_t>(body.data() + kCrcInBatch)};
}

std::string EncodeOffset(Offset offset) {
  std::string out;
  AppendLittleEndian(offset.value(), &out);
  return out;
}

}  // namespace quorate::multiraft
