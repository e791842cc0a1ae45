#include "quorum/state/state_versions.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/crc64.h"
#include "base/little_endian.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "raft/control_records.h"

namespace quorate::quorum {
namespace {

constexpr size_t kMigrationBytesMax = 1u << 20;

std::optional<raft::SessionRecordType> TypeOfLoneRecord(const Batch& batch) {
  if (batch.kind() != BatchKind::kControl || batch.record_count() != 1) return std::nullopt;
  return raft::SessionRecordTypeOf(batch.bytes().view().substr(Batch::kHeaderBytes + sizeof(uint32_t)));
}

}  // namespace

std::string EncodeVersionRecord(const VersionRecord& record) {
  using Type = raft::SessionRecordType;
  if (!record.key.empty()) return absl::StrCat(raft::SessionRecordPrefix(Type::kDatabaseKey), record.key);
  const bool migrates = record.migration > 0;
  std::string out = raft::SessionRecordPrefix(migrates ? Type::kMigration : Type::kNamedVersion);
  AppendLittleEndian(migrates ? record.migration : record.host_version, &out);
  if (!migrates) return out;
  AppendLittleEndian(static_cast<uint8_t>(record.is_last), &out);
  AppendLittleEndian(static_cast<uint32_t>(record.text.size()), &out);
  return absl::StrCat(out, record.text);
}

bool HasVersionRecord(const Batch& batch) {
  const std::optional<raft::SessionRecordType> type = TypeOfLoneRecord(batch);
  return type == raft::SessionRecordType::kNamedVersion || type == raft::SessionRecordType::kMigration ||
         type == raft::SessionRecordType::kDatabaseKey;
}

absl::StatusOr<VersionRecord> DecodeVersionRecord(const Batch& batch) {
  const absl::string_view body = batch.Records().front().substr(sizeof(uint32_t));
  const bool is_key = TypeOfLoneRecord(batch) == raft::SessionRecordType::kDatabaseKey;
  if (is_key && body.size() == kDatabaseKeyBytes) return VersionRecord{.key = body};
  ByteReader in(body);
  const auto number = in.Take<int32_t>();
  VersionRecord record{.host_version = number};
  if (TypeOfLoneRecord(batch) == raft::SessionRecordType::kMigration)
    record = {0, number, in.Take<uint8_t>() != 0, in.TakeString<uint32_t>(kMigrationBytesMax)};
  if (!is_key && in.AtEnd() && number > 0) return record;
  return MakeError(Reason::kCorruption, Outcome::kUnknown,
                   absl::StrCat("the record at offset ", batch.base_offset().value(), " is no valid version record"));
}

std::string EncodeVersions(const StateVersions& versions) {
  std::string out;
  if (versions == StateVersions()) return out;
  AppendLittleEndian(versions.host_version, &out);
  AppendLittleEndian(versions.migrations, &out);
  AppendLittleEndian(versions.migrations_hash, &out);
  AppendLittleEndian(versions.refusals_hash, &out);
  AppendLittleEndian(versions.failed_hash, &out);
  AppendLittleEndian(static_cast<uint32_t>(versions.failure.size()), &out);
  out += versions.failure;
  if (versions.has_key) AppendLittleEndian(versions.changes_hash, &out);
  return out;
}

absl::StatusOr<StateVersions> DecodeVersions(absl::string_view bytes) {
  if (bytes.empty()) return StateVersions();
  ByteReader in(bytes);
  StateVersions versions{in.Take<int32_t>(), in.Take<int32_t>(), in.Take<uint64_t>(), in.Take<uint64_t>(),
                         in.Take<uint64_t>()};
  versions.failure = std::string(in.TakeString<uint32_t>(limits::kPeerTextBytesMax));
  versions.has_key = in.ok() && !in.AtEnd();
  if (versions.has_key) versions.changes_hash = in.Take<uint64_t>();
  if (in.AtEnd() && versions.migrations >= 0) return versions;
  return MakeError(Reason::kCorruption, Outcome::kUnknown, "the stored versions of the state are malformed");
}

uint64_t ExtendMigrationsHash(uint64_t before, absl::string_view text) {
  return std::max<uint64_t>(ExtendCrc64(before, absl::StrCat(text.size(), ":", text)), 1);
}

// SplitMix64.
uint64_t HashOfRefusal(Offset offset) {
  uint64_t bits = static_cast<uint64_t>(offset.value()) * 0x9E3779B97F4A7C15;
  bits = (bits ^ (bits >> 30)) * 0xBF58476D1CE4E5B9;
  bits = (bits ^ (bits >> 27)) * 0x94D049BB133111EB;
  return bits ^ (bits >> 31);
}

absl::Status OwnProgram::Adopt(DatabaseProgram program) {
  for (const std::string& text : program.migrations) {
    hashes_.push_back(ExtendMigrationsHash(hashes_.empty() ? 0 : hashes_.back(), text));
    if (text.size() <= kMigrationBytesMax) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("migration ", hashes_.size(), " has ", text.size(), " bytes, the limit is ", kMigrationBytesMax));
  }
  program.release.resize(std::min<size_t>(program.release.size(), limits::kPeerTextBytesMax));
  program_ = std::move(program);
  return absl::OkStatus();
}

uint64_t OwnProgram::HashOf(int32_t count) const {
  return count < 1 || count > migrations() ? 0 : hashes_[static_cast<size_t>(count - 1)];
}

absl::Status OwnProgram::CheckRuns(const StateVersions& versions, absl::string_view what) const {
  constexpr absl::string_view kTooLate = ": it is too late for a rollback, so run a newer release of the program";
  std::string why;
  if (versions.host_version > host_version_) {
    why =
        absl::StrCat(" needs host_version ", versions.host_version, ", and this program has ", host_version_, kTooLate);
  } else if (versions.migrations > migrations()) {
    why = absl::StrCat(" needs migration ", versions.migrations, ", and this program has ", migrations(), kTooLate);
  } else if (versions.migrations_hash != 0 && versions.migrations_hash != HashOf(versions.migrations)) {
    why = absl::StrCat(" has other texts up to migration ", versions.migrations,
                       " than this program: undo the edit, and make the change in a new migration");
  }
  if (why.empty()) return absl::OkStatus();
  return MakeError(Reason::kUnsupportedVersion, Outcome::kUnknown, absl::StrCat(what, why, "; nothing is lost"));
}

}  // namespace quorate::quorum
