// File: broker/journal/errors.h
//
// Builders for this module's errors.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BROKER_JOURNAL_ERRORS_H_
#define QUORATE_BROKER_JOURNAL_ERRORS_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/status_payload.h"
#include "broker/journal/journal.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorate/types.h"

namespace quorate::journal {

// `problem` completes the error message. Example: "a batch's checksum is wrong".
inline absl::Status CorruptionError(absl::string_view path, uint64_t offset, absl::string_view problem) {
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   absl::StrCat(path, " is damaged at byte ", offset, ": ", problem));
}

// For damage that has no byte position, such as a missing file.
inline absl::Status CorruptionError(absl::string_view path, absl::string_view problem) {
  return MakeError(Reason::kCorruption, Outcome::kNotApplied, absl::StrCat(path, " is damaged: ", problem));
}

inline absl::Status UnknownFrameError(absl::string_view path, uint64_t offset) {
  return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                   absl::StrCat(path, " has a frame at byte ", offset,
                                " that this release can't read: start the release that wrote it, or a later one"));
}

inline constexpr char kDamagedOffsetUrl[] = "quorate/damaged-offset";

inline void SetDamagedOffset(Offset offset, absl::Status* error) {
  SetStatusPayload(kDamagedOffsetUrl, absl::StrCat(offset.value()), error);
}

// Returns the offset at which Journal::Read ran into a damaged range, or kNoOffset for other errors. If the read began
// in a gap between batches, the result may be higher than the requested offset.
inline Offset DamagedOffsetOf(const absl::Status& error) {
  const absl::optional<absl::Cord> payload = error.GetPayload(kDamagedOffsetUrl);
  int64_t offset = 0;
  return payload.has_value() && absl::SimpleAtoi(std::string(*payload), &offset) ? Offset(offset) : kNoOffset;
}

inline absl::Status InvalidError(absl::string_view message) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, message);
}

inline absl::Status UnknownPartitionError(const PartitionKey& key) {
  return InvalidError(absl::StrCat("the journal has no partition ", key.topic.ToString(), "-", key.partition));
}

inline absl::Status UnknownDirectoryError() {
  return MakeKafkaError(kafka_errors::kLogDirNotFound, "the path isn't one of log.dirs");
}

// Turns a "not found" error into OK. Use it when deleting a file, which may already have been deleted before a crash.
inline absl::Status UnlessMissing(absl::Status status) { return absl::IsNotFound(status) ? absl::OkStatus() : status; }

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_ERRORS_H_
