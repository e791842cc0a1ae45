#include "broker/journal/move/move_marks.h"

#include <algorithm>
#include <memory>
#include <tuple>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"

namespace quorate::journal {
namespace {

absl::string_view WordOf(MoveMark mark) { return mark == MoveMark::kIncoming ? "incoming" : "outgoing"; }

std::string MoveMarkPath(const std::string& directory, const PartitionKey& key, MoveMark mark) {
  return JoinPath(directory, absl::StrCat(kMovePrefix, key.topic.ToString(), ".", key.partition, ".", WordOf(mark)));
}

}  // namespace

absl::StatusOr<MoveFiles> FindMoveFiles(FileSystem* files, const std::string& directory) {
  const absl::StatusOr<std::vector<std::string>> names = files->List(directory);
  if (!names.ok()) return names.status();
  MoveFiles found;
  for (const std::string& name : *names) {
    if (!absl::StartsWith(name, kMovePrefix)) continue;
    found.has_draft = found.has_draft || name == kMoveDraftName;
    const std::vector<absl::string_view> words = absl::StrSplit(name, '.');
    int32_t partition = 0;
    if (words.size() != 4 || !absl::SimpleAtoi(words[2], &partition)) continue;
    const absl::StatusOr<Uuid> topic = Uuid::Parse(words[1]);
    // The names are sorted, so a log with both marks counts as outgoing. It has served since it came in.
    for (const MoveMark mark : {MoveMark::kIncoming, MoveMark::kOutgoing}) {
      if (topic.ok() && words[3] == WordOf(mark)) found.marks[{*topic, partition}] = mark;
    }
  }
  return found;
}

absl::Status WriteMoveMark(FileSystem* files, const std::string& directory, const PartitionKey& key, MoveMark mark) {
  const absl::StatusOr<std::unique_ptr<File>> file =
      files->Open(MoveMarkPath(directory, key, mark), OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  if (absl::Status status = (*file)->Sync(); !status.ok()) return status;
  return files->SyncDirectory(directory);
}

absl::Status RemoveMoveMarks(FileSystem* files, const std::string& directory, const PartitionKey& key) {
  for (const MoveMark mark : {MoveMark::kIncoming, MoveMark::kOutgoing}) {
    absl::Status status = UnlessMissing(files->Remove(MoveMarkPath(directory, key, mark)));
    if (!status.ok()) return status;
  }
  return files->SyncDirectory(directory);
}

std::optional<ChosenLog> ChooseLog(const std::vector<MarkedLog>& directories) {
  // Two logs have the same mark only if one stayed in a failed directory. It is then an earlier state of the other.
  const auto rank = [](const MarkedLog& one) {
    const KnownPartition log = one.log.value_or(KnownPartition());
    return std::tuple(one.log.has_value(), log.end > Offset(0), one.mark, log.newest_epoch, log.end);
  };
  const auto best = std::ranges::max_element(directories, {}, rank);
  if (best == directories.end() || !best->log.has_value()) return std::nullopt;
  // While the target has its mark, the move hasn't committed. Without that witness, the target itself may be lost.
  const auto is_source = [](const MarkedLog& one) { return one.mark == MoveMark::kOutgoing && one.log.has_value(); };
  const bool is_uncommitted = is_source(*best) && std::ranges::count_if(directories, is_source) == 1 &&
                              std::ranges::count(directories, MoveMark::kIncoming, &MarkedLog::mark) > 0;
  return ChosenLog{static_cast<size_t>(best - directories.begin()), best->mark != MoveMark::kNone && !is_uncommitted};
}

}  // namespace quorate::journal
