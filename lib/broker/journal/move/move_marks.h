// File: broker/journal/move/move_marks.h
//
// For a moment, a move leaves a partition's log in two data directories. Empty files, called marks, tell the next start
// which of the logs counts (docs/internals/data-path.md).
//
// The functions keep no state. Those with a FileSystem block.
#ifndef QUORATE_BROKER_JOURNAL_MOVE_MOVE_MARKS_H_
#define QUORATE_BROKER_JOURNAL_MOVE_MOVE_MARKS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "broker/journal/journal.h"

namespace quorate::journal {

// A log with a greater value is preferred.
enum class MoveMark : uint8_t {
  kIncoming,  // the log is a copy that may be unfinished, and has taken no writes
  kOutgoing,  // a copy may have replaced the log
  kNone,
};

// What moves have left in one data directory.
struct MoveFiles {
  std::map<PartitionKey, MoveMark> marks;
  bool has_draft = false;

  [[nodiscard]] bool empty() const { return marks.empty() && !has_draft; }
};

absl::StatusOr<MoveFiles> FindMoveFiles(FileSystem* files, const std::string& directory);
// Both are durable when they return OK.
absl::Status WriteMoveMark(FileSystem* files, const std::string& directory, const PartitionKey& key, MoveMark mark);
absl::Status RemoveMoveMarks(FileSystem* files, const std::string& directory, const PartitionKey& key);

// What one data directory has of a partition.
struct MarkedLog {
  MoveMark mark = MoveMark::kNone;
  std::optional<KnownPartition> log = std::nullopt;
};

struct ChosenLog {
  size_t directory = 0;
  bool may_be_outdated = false;  // a lost directory may have had a later state of the log
};

// Chooses among the directories' logs after an interrupted move. Returns nullopt if there is none.
std::optional<ChosenLog> ChooseLog(const std::vector<MarkedLog>& directories);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_MOVE_MOVE_MARKS_H_
