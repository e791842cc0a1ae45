#include "node/former_log_dirs.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/paths.h"
#include "base/utf8.h"
#include "broker/journal/file_names.h"
#include "node/lost_replicas.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "storage/directory_hold.h"
#include "storage/layout.h"

namespace quorate::node {
namespace {

constexpr absl::string_view kLogDirsName = "log-dirs";
constexpr uint64_t kLogDirsBytesMax = 2u << 20;

std::string LogDirsPath(const LogDirs::Directory& metadata) { return storage::JoinPath(metadata.path, kLogDirsName); }

absl::StatusOr<std::string> ReadLogDirs(const LogDirs::Directory& metadata, FileSystem* files) {
  return storage::ReadFileIfPresent(files, LogDirsPath(metadata), kLogDirsBytesMax);
}

// Describes `path` with the logs that have had a record. Only the journal knows those whose first records came just
// before a crash.
absl::StatusOr<journal::DirectoryState> UsedLogsIn(const std::string& path, absl::string_view id, DirectoryId locked,
                                                   journal::JournalOptions options) {
  const std::optional<DirectoryIdentity> identity = ReadDirectoryIdentity(options.files, path).value_or(std::nullopt);
  if (!identity.has_value() || identity->directory_id.ToString() != id)
    return absl::NotFoundError("the directory is gone, unreadable or formatted anew");
  absl::StatusOr<std::unique_ptr<File>> lock = std::unique_ptr<File>();
  if (identity->directory_id != locked) lock = storage::LockDirectory(options.files, path, options.clock);
  if (!lock.ok()) return lock.status();
  options.path = path;
  options.directory_id = identity->directory_id;
  options.create = false;
  options.on_offline = nullptr;
  options.on_damage = nullptr;
  options.on_unlisted = nullptr;
  const absl::StatusOr<std::unique_ptr<journal::Journal>> opened = journal::Journal::Open(std::move(options));
  if (!opened.ok()) return opened.status();
  journal::DirectoryState state = std::move((*opened)->Directories().front());
  std::erase_if(state.partitions, [](const journal::KnownPartition& log) { return log.end == Offset(0); });
  return state;
}

}  // namespace

absl::StatusOr<std::vector<journal::Proof>> CheckFormerLogDirs(const LogDirs::Directory& metadata,
                                                               const LogDirs& present,
                                                               const journal::JournalOptions& common) {
  const absl::StatusOr<std::string> stored = ReadLogDirs(metadata, common.files);
  if (!stored.ok()) return stored.status();
  const std::vector<absl::string_view> lines = absl::StrSplit(*stored, '\n', absl::SkipEmpty());
  std::vector<journal::Proof> emptied;
  for (const absl::string_view line : lines) {
    const std::pair<std::string, std::string> fields = absl::StrSplit(line, absl::MaxSplits(' ', 1));
    const std::string& id = fields.first;
    const std::string& path = fields.second;
    if (std::ranges::any_of(present.directories, [&](const auto& one) { return one.id.ToString() == id; })) continue;
    if (std::ranges::any_of(present.unavailable, [&](const auto& one) { return one.path == path; })) continue;
    // The line comes first, because the directory may have been taken out for a disk that hangs.
    common.log_sink->Write(LogLevel::kInfo, "node",
                           absl::StrCat("event=directory_left path=", QuotedText(path),
                                        " effect=\"the start looks for records in it; if its disk hangs, delete ",
                                        LogDirsPath(metadata), " and start again\""));
    const absl::StatusOr<journal::DirectoryState> state = UsedLogsIn(path, id, metadata.id, common);
    if (!state.ok()) {
      const auto replaces = [&](const auto& one) { return IsSameDirectory(one.path, path); };
      const GivenUpDirectory gone{id, std::ranges::none_of(present.directories, replaces), lines.size() == 1};
      if (absl::Status listed = SuspectReplicasOf(gone, common.files, metadata.path); !listed.ok()) return listed;
      common.log_sink->Write(LogLevel::kWarning, "node",
                             absl::StrCat("event=directory_given_up path=", QuotedText(path),
                                          " cause=", QuotedText(state.status().message()),
                                          " effect=\"any replicas in it are copied again; a sole one stays offline\""));
    } else if (const std::vector<journal::KnownPartition>& logs = state->partitions; logs.empty()) {
      emptied.push_back(state->proof);
    } else {
      return MakeError(
          Reason::kInvalidArgument, Outcome::kNotApplied,
          absl::StrCat(path, " has left log.dirs, but still has the records of ",
                       journal::PartitionDirectoryName(logs.front().topic, logs.front().key.partition),
                       logs.size() > 1 ? absl::StrCat(" and ", logs.size() - 1, " more") : "",
                       ": add it to log.dirs again, and move its replicas with quorate reassign-partitions. To give "
                       "them up instead, delete the file ",
                       LogDirsPath(metadata)));
    }
  }
  return emptied;
}

void StoreLogDirs(const LogDirs::Directory& metadata, const std::vector<LogDirs::Directory>& present,
                  const journal::JournalOptions& common) {
  std::string text;
  for (const LogDirs::Directory& one : present) absl::StrAppend(&text, one.id.ToString(), " ", one.path, "\n");
  // LockLogDirs guards a node that has nothing but its metadata directory, so most nodes need no file.
  if (present.size() == 1 && present.front().id == metadata.id) text.clear();
  if (const absl::StatusOr<std::string> old = ReadLogDirs(metadata, common.files); old.ok() && *old == text) return;
  const absl::Status stored = storage::ReplaceFile(common.files, metadata.path, kLogDirsName, text);
  if (stored.ok()) return;
  common.log_sink->Write(LogLevel::kWarning, "node",
                         absl::StrCat("event=log_dirs_not_stored cause=", QuotedText(stored.message())));
}

}  // namespace quorate::node
