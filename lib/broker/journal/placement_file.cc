#include "broker/journal/placement_file.h"

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "base/crc32c.h"
#include "base/hard_links.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"

namespace quorate::journal {
namespace {

constexpr absl::string_view kPlacementName = "quorate-placement";
constexpr absl::string_view kPlacementHeader = "version 1";
constexpr size_t kPlacementCrcBytes = 9;  // eight hexadecimal digits and a space
constexpr size_t kPlacementSpareLines = 1000;

std::string PlacementLine(absl::string_view text) { return absl::StrFormat("%08x %s\n", Crc32c(text), text); }

std::string PartitionLine(const PartitionKey& key, const Placement::Partition& partition) {
  return PlacementLine(absl::StrCat("partition ", key.topic.ToString(), " ", key.partition, " ",
                                    partition.directory.ToString(), " ", partition.topic));
}

std::string MoveLine(const PartitionKey& key, const std::optional<DirectoryId>& target) {
  return PlacementLine(absl::StrCat("move ", key.topic.ToString(), " ", key.partition,
                                    target.has_value() ? " " + target->ToString() : ""));
}

std::string BrokerEpochLine(int64_t broker_epoch) { return PlacementLine(absl::StrCat("epoch ", broker_epoch)); }

std::string EncodePlacement(const Placement& placement) {
  std::string text = PlacementLine(kPlacementHeader);
  for (const auto& [path, id] : placement.directories) {
    text += PlacementLine(absl::StrCat("directory ", id.ToString(), " ", absl::CEscape(path)));
  }
  for (const auto& [key, partition] : placement.partitions) text += PartitionLine(key, partition);
  for (const auto& [key, target] : placement.moves) text += MoveLine(key, target);
  return text + BrokerEpochLine(placement.broker_epoch);
}

bool ApplyPlacementLine(absl::string_view line, Placement* placement) {
  const std::vector<absl::string_view> words =
      absl::StrSplit(line, absl::MaxSplits(' ', absl::StartsWith(line, "directory ") ? 2 : 4));
  if (words.size() == 2) return words[0] == "epoch" && absl::SimpleAtoi(words[1], &placement->broker_epoch);
  if (words.size() < 3) return false;
  const absl::StatusOr<Uuid> id = Uuid::Parse(words[1]);
  if (!id.ok()) return false;
  if (std::string path; words[0] == "directory" && absl::CUnescape(words[2], &path)) {
    placement->directories[path] = DirectoryId(*id);
    return true;
  }
  PartitionKey key{*id};
  if (!absl::SimpleAtoi(words[2], &key.partition)) return false;
  if (words[0] == "move") {
    placement->moves.erase(key);
    if (words.size() == 3) return true;
    const absl::StatusOr<DirectoryId> target = DirectoryId::Parse(words[3]);
    if (target.ok()) placement->moves[key] = *target;
    return target.ok();
  }
  placement->partitions.erase(key);
  if (words[0] != "partition" || words.size() != 5) return words[0] == "removed";
  const absl::StatusOr<DirectoryId> directory = DirectoryId::Parse(words[3]);
  if (directory.ok()) placement->partitions[key] = {*directory, std::string(words[4])};
  return directory.ok();
}

}  // namespace

// If the last line is incomplete, the whole file counts as damaged. The cause may be a harmless torn write, but it may
// also be later corruption of a durable line. In the second case, ignoring the line could lose track of a partition.
std::optional<Placement> ReadPlacement(FileSystem* files, const std::string& directory) {
  const absl::StatusOr<std::unique_ptr<File>> file = files->Open(JoinPath(directory, kPlacementName), OpenMode::kRead);
  const absl::StatusOr<uint64_t> size = file.ok() ? (*file)->Size() : file.status();
  std::string text;
  if (!size.ok() || !(*file)->ReadAt(0, *size, &text).ok()) return std::nullopt;
  const std::string header = PlacementLine(kPlacementHeader);
  if (!absl::StartsWith(text, header)) return std::nullopt;
  Placement placement;
  for (absl::string_view rest = absl::string_view(text).substr(header.size()); !rest.empty();) {
    const size_t end = rest.find('\n');
    if (end == absl::string_view::npos || end < kPlacementCrcBytes) return std::nullopt;
    const absl::string_view line = rest.substr(kPlacementCrcBytes, end - kPlacementCrcBytes);
    if (!absl::StartsWith(rest, PlacementLine(line)) || !ApplyPlacementLine(line, &placement)) return std::nullopt;
    rest.remove_prefix(end + 1);
  }
  return placement;
}

absl::StatusOr<std::unique_ptr<PlacementFile>> PlacementFile::Create(const JournalOptions& options,
                                                                     std::string directory, Placement placement) {
  std::unique_ptr<PlacementFile> file(new PlacementFile(options, std::move(directory), std::move(placement)));
  if (absl::Status status = file->Write(); !status.ok()) return status;
  {
    const MutexLock lock(file->mutex_);
    file->executor_ = options.executors->MakeSerial("quorate-place");
  }
  return file;
}

void PlacementFile::Close() {
  std::unique_ptr<Executor> executor;  // destroyed after the lock is released, because its tasks take the lock
  const MutexLock lock(mutex_);
  executor = std::move(executor_);
}

void PlacementFile::Add(const PartitionKey& key, DirectoryId directory, const std::string& topic) {
  const MutexLock lock(mutex_);
  added_.insert(key);
  AppendLocked(PartitionLine(key, placement_.partitions[key] = {directory, topic}));
}

void PlacementFile::Remove(const PartitionKey& key) {
  const MutexLock lock(mutex_);
  placement_.partitions.erase(key);
  AppendLocked(PlacementLine(absl::StrCat("removed ", key.topic.ToString(), " ", key.partition)));
}

void PlacementFile::SetMove(const PartitionKey& key, std::optional<DirectoryId> target) {
  const MutexLock lock(mutex_);
  placement_.moves.erase(key);
  if (target.has_value()) placement_.moves[key] = *target;
  AppendLocked(MoveLine(key, target));
}

void PlacementFile::SetBrokerEpoch(int64_t broker_epoch) {
  const MutexLock lock(mutex_);
  placement_.broker_epoch = broker_epoch;
  AppendLocked(BrokerEpochLine(broker_epoch));
}

void PlacementFile::WhenStored(const PartitionKey& key, Journal::Done done) {
  RelockableLock lock(mutex_);
  const bool is_stored = !added_.contains(key) && !writing_.contains(key);
  if (!is_stored && executor_ != nullptr) {
    waiters_.push_back(std::move(done));
    return ScheduleLocked();
  }
  lock.Unlock();
  std::move(done)(is_stored ? absl::OkStatus()
                            : MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the journal is being closed"));
}

void PlacementFile::AppendLocked(const std::string& line) {
  unwritten_ += line;
  ++appended_lines_;
  ScheduleLocked();
}

void PlacementFile::ScheduleLocked() {
  if (executor_ == nullptr || std::exchange(scheduled_, true)) return;
  executor_->Post([this] { Write().IgnoreError(); });  // Write() passes any error to the WhenStored callbacks
}

absl::Status PlacementFile::Write() {
  RelockableLock lock(mutex_);
  scheduled_ = false;
  std::string text = std::exchange(unwritten_, {});
  const bool replaces = file_ == nullptr || appended_lines_ > placement_.partitions.size() + kPlacementSpareLines;
  if (replaces) {
    text = EncodePlacement(placement_);
    appended_lines_ = 0;
  }
  writing_.merge(added_);
  added_.clear();
  std::vector<Journal::Done> waiters = std::exchange(waiters_, {});
  lock.Unlock();
  absl::Status status = replaces ? Replace(text) : Append(text);
  if (!status.ok()) status = Discard(status);
  if (status.ok()) {
    const MutexLock again(mutex_);
    writing_.clear();
  }
  for (Journal::Done& done : waiters) std::move(done)(status);
  return status;
}

absl::Status PlacementFile::Append(const std::string& lines) {
  if (lines.empty()) return absl::OkStatus();
  if (absl::Status status = file_->WriteAt(file_bytes_, {lines}); !status.ok()) return status;
  file_bytes_ += lines.size();
  return file_->Sync();
}

absl::Status PlacementFile::Replace(const std::string& text) {
  const std::string path = JoinPath(directory_, kPlacementName);
  absl::StatusOr<std::unique_ptr<File>> file = OpenUnshared(files_, path + ".tmp", OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  file_ = *std::move(file);
  file_bytes_ = 0;
  absl::Status status = file_->Truncate(0);
  if (status.ok()) status = Append(text);
  if (status.ok()) status = files_->Rename(path + ".tmp", path);
  if (status.ok()) file_->CopyOnWrite(path);
  return status.ok() ? files_->SyncDirectory(directory_) : status;
}

absl::Status PlacementFile::Discard(const absl::Status& cause) {
  file_.reset();
  if (!std::exchange(has_warned_, true)) {
    log_sink_->Write(LogLevel::kWarning, "journal",
                     absl::StrCat("event=placement_not_stored error=\"", cause.message(),
                                  "\" effect=\"the next start may fail if a directory in log.dirs is unavailable\""));
  }
  const absl::Status removed = UnlessMissing(files_->Remove(JoinPath(directory_, kPlacementName)));
  return removed.ok() ? UnlessMissing(files_->SyncDirectory(directory_)) : removed;
}

}  // namespace quorate::journal
