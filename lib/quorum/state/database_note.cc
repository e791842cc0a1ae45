#include "quorum/state/database_note.h"

#include <cstdint>
#include <utility>

#include "base/crc32c.h"
#include "base/last_copy.h"
#include "base/little_endian.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/state/state_versions.h"

namespace quorate::quorum {
namespace {

constexpr uint8_t kNoteVersion = 1;
constexpr uint8_t kNoteWithVersions = 2;
constexpr uint8_t kNoteWithMessages = 3;
constexpr uint8_t kHasRecords = 1;
constexpr uint8_t kPrecedesLog = 2;
constexpr uint8_t kHasSoleVoter = 4;
constexpr uint8_t kMarkedAsDifferent = 8;
constexpr uint8_t kMarkedAsDamaged = 16;
constexpr uint8_t kIsUnwritten = 32;

void PutUuid(const Uuid& id, std::string* out) {
  AppendLittleEndian(id.high(), out);
  AppendLittleEndian(id.low(), out);
}

Uuid TakeUuid(ByteReader* in) {
  const auto high = in->Take<uint64_t>();
  return {high, in->Take<uint64_t>()};
}

absl::Status DamagedNote() {
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   "the database's note is damaged, or was not stored as binary data. " +
                       UnlessLastCopy("move the database away, so that this member gets a new one"));
}

}  // namespace

NoteEncoder::NoteEncoder(const DatabaseNote& note) {
  const std::string versions = EncodeVersions(note.versions);
  const uint8_t plain_format = versions.empty() ? kNoteVersion : kNoteWithVersions;
  AppendLittleEndian(note.messages.empty() ? plain_format : kNoteWithMessages, &bytes_);
  AppendLittleEndian(
      static_cast<uint8_t>((note.has_records ? kHasRecords : 0) | (note.precedes_log ? kPrecedesLog : 0) |
                           (note.has_sole_voter ? kHasSoleVoter : 0) | (note.marks.differs ? kMarkedAsDifferent : 0) |
                           (note.marks.is_damaged ? kMarkedAsDamaged : 0) | (note.is_unwritten ? kIsUnwritten : 0)),
      &bytes_);
  PutUuid(note.cluster.value(), &bytes_);
  PutUuid(note.history.value(), &bytes_);
  AppendLittleEndian(note.position.epoch.value(), &bytes_);
  AppendLittleEndian(note.position.end.value(), &bytes_);
  AppendLittleEndian(note.append_time_ms, &bytes_);
  if (versions.empty() && note.messages.empty()) return;
  AppendLittleEndian(static_cast<uint32_t>(versions.size()), &bytes_);
  bytes_ += versions;
  if (note.messages.empty()) return;
  AppendLittleEndian(static_cast<uint32_t>(note.messages.size()), &bytes_);
  bytes_ += note.messages;
}

void NoteEncoder::AddResults(Offset offset, const std::vector<std::string>& results) {
  AppendLittleEndian(offset.value(), &bytes_);
  AppendLittleEndian(static_cast<uint32_t>(results.size()), &bytes_);
  for (const std::string& result : results) {
    AppendLittleEndian(static_cast<uint32_t>(result.size()), &bytes_);
    bytes_ += result;
  }
}

std::string NoteEncoder::Finish() && {
  AppendLittleEndian(Crc32c(bytes_), &bytes_);
  return std::move(bytes_);
}

absl::StatusOr<DatabaseNote> DecodeNote(absl::string_view bytes, SessionResults* results) {
  if (bytes.size() <= sizeof(uint32_t)) return DamagedNote();
  const absl::string_view body = bytes.substr(0, bytes.size() - sizeof(uint32_t));
  if (Crc32c(body) != ReadLittleEndian<uint32_t>(bytes.data() + body.size())) return DamagedNote();
  ByteReader in(body);
  const auto format = in.Take<uint8_t>();
  if (format < kNoteVersion || format > kNoteWithMessages) {
    return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                     "a later version of quorate wrote the database's note: run that version on this node");
  }
  DatabaseNote note;
  const auto flags = in.Take<uint8_t>();
  note.has_records = (flags & kHasRecords) != 0;
  note.precedes_log = (flags & kPrecedesLog) != 0;
  note.has_sole_voter = (flags & kHasSoleVoter) != 0;
  note.is_unwritten = (flags & kIsUnwritten) != 0;
  note.marks = {(flags & kMarkedAsDifferent) != 0, (flags & kMarkedAsDamaged) != 0};
  note.cluster = ClusterId(TakeUuid(&in));
  note.history = HistoryId(TakeUuid(&in));
  note.position.epoch = Epoch(in.Take<int32_t>());
  note.position.end = Offset(in.Take<int64_t>());
  note.append_time_ms = in.Take<int64_t>();
  if (format >= kNoteWithVersions) {
    absl::StatusOr<StateVersions> versions = DecodeVersions(in.TakeString<uint32_t>(body.size()));
    if (!versions.ok()) return DamagedNote();
    note.versions = *std::move(versions);
  }
  if (format == kNoteWithMessages) note.messages = std::string(in.TakeString<uint32_t>(body.size()));
  results->clear();
  while (in.ok() && !in.AtEnd()) {
    std::vector<std::string>& own = (*results)[Offset(in.Take<int64_t>())];
    for (auto count = in.Take<uint32_t>(); count > 0 && in.ok(); --count) {
      own.emplace_back(in.TakeString<uint32_t>(limits::kSessionResultBytesMax));
    }
  }
  if (!in.ok() || note.position.epoch < Epoch(0) || note.position.end < Offset(0)) return DamagedNote();
  return note;
}

}  // namespace quorate::quorum
