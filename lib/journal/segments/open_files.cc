#include "journal/segments/open_files.h"

#include "journal/names.h"

namespace quorate::journal {

absl::StatusOr<std::unique_ptr<File>> OpenLogFile(FileSystem* files, const std::string& directory, const LogFile& log,
                                                  absl::string_view suffix, std::string* path) {
  if (log.pass != 0) {
    *path = JoinPath(directory, CleanedFileName(log.base, suffix, log.pass));
    absl::StatusOr<std::unique_ptr<File>> file = files->Open(*path, OpenMode::kRead);
    if (!absl::IsNotFound(file.status())) return file;
  }
  *path = JoinPath(directory, OffsetFileName(log.base, suffix));
  return files->Open(*path, OpenMode::kRead);
}

std::shared_ptr<OpenLog> OpenFiles::Find(const PartitionKey& key, Offset base, uint64_t generation) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = entries_.find(Name(key, base));
  if (found == entries_.end()) return nullptr;
  if (found->second->second->generation != generation) {
    order_.erase(found->second);
    entries_.erase(found);
    return nullptr;
  }
  order_.splice(order_.begin(), order_, found->second);
  return order_.front().second;
}

void OpenFiles::Add(const PartitionKey& key, Offset base, std::shared_ptr<OpenLog> log) {
  const std::lock_guard<std::mutex> lock(mutex_);
  while (!order_.empty() && order_.size() >= logs_max_) {
    entries_.erase(order_.back().first);
    order_.pop_back();
  }
  order_.emplace_front(Name(key, base), std::move(log));
  entries_[Name(key, base)] = order_.begin();
}

void OpenFiles::CloseIf(absl::FunctionRef<bool(const PartitionKey& key, uint64_t generation)> unwanted) {
  const std::lock_guard<std::mutex> lock(mutex_);
  order_.remove_if([&](const Entry& entry) {
    return unwanted(entry.first.first, entry.second->generation) && entries_.erase(entry.first) > 0;
  });
}

}  // namespace quorate::journal
