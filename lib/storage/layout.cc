#include "storage/layout.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "base/file_errors.h"
#include "base/hard_links.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::storage {

std::string JoinPath(absl::string_view directory, absl::string_view name) {
  return absl::EndsWith(directory, "/") ? absl::StrCat(directory, name) : absl::StrCat(directory, "/", name);
}

std::string SegmentName(Offset base) { return absl::StrFormat("%020d%s", base.value(), kSegmentSuffix); }

std::optional<Offset> ParseSegmentName(absl::string_view name) {
  constexpr size_t kDigits = 20;
  if (name.size() != kDigits + kSegmentSuffix.size() || !absl::EndsWith(name, kSegmentSuffix)) return std::nullopt;
  const absl::string_view digits = name.substr(0, kDigits);
  int64_t value = 0;
  if (!std::all_of(digits.begin(), digits.end(), absl::ascii_isdigit) || !absl::SimpleAtoi(digits, &value)) {
    return std::nullopt;
  }
  return Offset(value);
}

absl::Status CorruptionError(absl::string_view path, absl::string_view what) {
  return MakeError(
      Reason::kCorruption, Outcome::kNotApplied,
      absl::StrCat(path, ": ", what,
                   ". Nothing was changed. Remedy: check the disk, keep this directory for inspection, "
                   "and start the node on an empty one, so that it joins again as a new replica. Only quorate server "
                   "needs you to format a new one. If no other node has the data, restore a backup instead"));
}

absl::StatusOr<std::string> ReadFile(FileSystem* files, const std::string& path, uint64_t size_max) {
  absl::StatusOr<std::unique_ptr<File>> file = files->Open(path, OpenMode::kRead);
  if (!file.ok()) return file.status();
  absl::StatusOr<uint64_t> size = (*file)->Size();
  if (!size.ok()) return size.status();
  if (*size > size_max) {
    return CorruptionError(path, absl::StrCat("the file has ", *size, " bytes, at most ", size_max, " are possible"));
  }
  std::string contents;
  if (absl::Status status = (*file)->ReadAt(0, *size, &contents); !status.ok()) return status;
  return contents;
}

absl::StatusOr<std::string> ReadFileIfPresent(FileSystem* files, const std::string& path, uint64_t size_max) {
  absl::StatusOr<std::string> contents = ReadFile(files, path, size_max);
  if (IsMissingFile(contents.status())) return std::string();
  return contents;
}

absl::Status WriteFile(FileSystem* files, const std::string& path, absl::string_view contents) {
  absl::StatusOr<std::unique_ptr<File>> file = OpenUnshared(files, path, OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  if (absl::Status status = (*file)->Truncate(0); !status.ok()) return status;
  if (absl::Status status = (*file)->WriteAt(0, {contents}); !status.ok()) return status;
  return (*file)->Sync();
}

absl::Status ReplaceFile(FileSystem* files, const std::string& directory, absl::string_view name,
                         absl::string_view contents) {
  const std::string path = JoinPath(directory, name);
  const std::string temporary = absl::StrCat(path, kTemporarySuffix);
  if (absl::Status status = WriteFile(files, temporary, contents); !status.ok()) return status;
  if (absl::Status status = files->Rename(temporary, path); !status.ok()) return status;
  return files->SyncDirectory(directory);
}

// ---- Snapshot names -------------------------------------------------------------------------------------------------

namespace {

std::string PositionText(LogPosition id) { return absl::StrFormat("%020d-%010d", id.end.value(), id.epoch.value()); }

}  // namespace

std::string SnapshotName(LogPosition id) { return absl::StrCat(PositionText(id), kSnapshotSuffix); }

std::string TemporarySnapshotName(LogPosition id, uint64_t number) {
  return absl::StrCat(PositionText(id), ".", number, kSnapshotTemporarySuffix);
}

std::string PartialSnapshotName(const SnapshotInfo& info) {
  return absl::StrFormat("%s-%016x-%016x%s", PositionText(info.id), info.bytes, info.digest, kPartialSuffix);
}

// Both parse loosely, write again, and compare: then there is one form.
std::optional<LogPosition> ParseSnapshotName(absl::string_view name) {
  const std::vector<absl::string_view> parts = absl::StrSplit(name.substr(0, name.find('.')), '-');
  int64_t end = 0;
  int32_t epoch = 0;
  if (parts.size() != 2 || !absl::SimpleAtoi(parts[0], &end) || !absl::SimpleAtoi(parts[1], &epoch)) {
    return std::nullopt;
  }
  const LogPosition id{Epoch(epoch), Offset(end)};
  if (end < 0 || epoch < 0 || SnapshotName(id) != name) return std::nullopt;
  return id;
}

std::optional<SnapshotInfo> ParsePartialSnapshotName(absl::string_view name) {
  const std::vector<absl::string_view> parts = absl::StrSplit(name.substr(0, name.find('.')), '-');
  int64_t end = 0;
  int32_t epoch = 0;
  SnapshotInfo info;
  if (parts.size() != 4 || !absl::SimpleAtoi(parts[0], &end) || !absl::SimpleAtoi(parts[1], &epoch) ||
      !absl::SimpleHexAtoi(parts[2], &info.bytes) || !absl::SimpleHexAtoi(parts[3], &info.digest)) {
    return std::nullopt;
  }
  info.id = LogPosition{Epoch(epoch), Offset(end)};
  const bool possible = end >= 0 && epoch >= 0 && info.digest != 0 && info.bytes <= limits::kSnapshotBytesMax;
  if (!possible || PartialSnapshotName(info) != name) return std::nullopt;
  return info;
}

}  // namespace quorate::storage
