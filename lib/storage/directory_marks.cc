#include "storage/directory_marks.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "storage/directory_hold.h"
#include "storage/layout.h"
#include "storage/refusal.h"
#include "storage/segment_format.h"

namespace quorate::storage {

bool HasMark(FileSystem* files, const std::string& directory, absl::string_view name) {
  return files->Exists(JoinPath(directory, name)).value_or(false);
}

absl::Status LeaveMark(FileSystem* files, const std::string& directory, absl::string_view name) {
  if (HasMark(files, directory, name)) return absl::OkStatus();
  const absl::Status made = files->Open(JoinPath(directory, name), OpenMode::kOpenOrCreate).status();
  return made.ok() ? files->SyncDirectory(directory) : made;
}

std::vector<Batch> PeekAtLog(FileSystem* files, const std::string& directory) {
  constexpr size_t kPeekedBytes = 4u << 20;
  constexpr size_t kAlignment = 8;
  std::vector<std::string> names = files->List(directory).value_or(std::vector<std::string>());
  std::erase_if(names, [](const std::string& name) { return !ParseSegmentName(name).has_value(); });
  if (names.empty()) return {};
  const auto file = files->Open(JoinPath(directory, *std::ranges::min_element(names)), OpenMode::kRead);
  std::string text;
  if (!file.ok() || !(*file)->ReadAt(SegmentHeader::kBytes, kPeekedBytes, &text).ok()) return {};
  const Bytes frames = Bytes::FromString(std::move(text));
  std::vector<Batch> batches;
  for (size_t at = FrameHeader::kBytes; at < frames.size();) {
    const absl::StatusOr<Batch> batch = Batch::Parse(frames.Slice(at, frames.size() - at));
    if (!batch.ok()) break;
    batches.push_back(*batch);
    at += (batch->size() + kAlignment - 1) / kAlignment * kAlignment + FrameHeader::kBytes;
  }
  return batches;
}

absl::Status CheckKindOfLog(FileSystem* files, const std::string& directory, bool is_own,
                            const StoredStanding& standing) {
  const bool is_marked = HasMark(files, directory, kOwnLogName);
  const bool begins_at_zero = HasMark(files, directory, SegmentName(Offset(0)));
  const bool was_opened = HoldsLog(files, directory).value_or(true);
  if (is_own) {
    if (is_marked || !was_opened || (begins_at_zero && PeekAtLog(files, directory).empty()))
      return LeaveMark(files, directory, kOwnLogName);
    return Refuse(
        absl::StrCat(directory,
                     " has its log in quorate's files, and not in an own log store. To change the store, start "
                     "the nodes one by one on empty directories. If that store does have this node's log, "
                     "create the file ",
                     JoinPath(directory, kOwnLogName)));
  }
  // A bound replica has synced records. If the first segment is still as the format left it, they went elsewhere.
  // An interrupted RejoinQuorum, which leaves a lost tail, has dropped them.
  const bool has_records = !standing.history.is_zero() && !standing.blank && !HasMark(files, directory, kLostTailName);
  if (!is_marked && (was_opened || !begins_at_zero || !has_records)) return absl::OkStatus();
  return Refuse(absl::StrCat(directory,
                             " has its log in the application's own log store, which only that application can read. "
                             "Start it with that store. For a recovery, pass the store to the functions of "
                             "quorate/quorum_recovery.h"));
}

absl::Status MarkRaftPartitions(FileSystem* files, const std::string& directory) {
  const std::string folder = JoinPath(directory, kRaftFolderName);
  const absl::StatusOr<bool> exists = files->Exists(folder);
  return exists.value_or(false) ? ReplaceFile(files, folder, kRecoveredName, "") : exists.status();
}

}  // namespace quorate::storage
