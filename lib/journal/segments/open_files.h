// File: journal/segments/open_files.h
//
// The segments that readers have open: the most recently used ones, within a budget of descriptors.
//
// Thread-safe, but the contents of an OpenLog belong to one thread. A file stays open while a slice refers to it.
#ifndef QUORATE_JOURNAL_SEGMENTS_OPEN_FILES_H_
#define QUORATE_JOURNAL_SEGMENTS_OPEN_FILES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "journal/journal.h"
#include "journal/segments/log_segment.h"
#include "quorate/file_system.h"

namespace quorate::journal {

struct OpenLog {
  std::string path;
  std::shared_ptr<File> file;
  uint64_t generation = 0;               // of the partition, when this was opened
  std::unique_ptr<File> index;           // null: there was none
  std::map<Offset, uint64_t> resume_at;  // positions at which reads have ended, by the next offset
  OffsetRange served = {};               // the latest offsets that were read without a break
};

// Opens a file of segment `log` (`suffix`: kLogSuffix …), under whichever name it has at the moment.
absl::StatusOr<std::unique_ptr<File>> OpenLogFile(FileSystem* files, const std::string& directory, const LogFile& log,
                                                  absl::string_view suffix, std::string* path);

class OpenFiles {
 public:
  // A log and its index are two files.
  explicit OpenFiles(size_t files_max) : logs_max_(std::max<size_t>(files_max / 2, 1)) {}

  // Null if it isn't open, or is another generation's.
  std::shared_ptr<OpenLog> Find(const PartitionKey& key, Offset base, uint64_t generation);
  void Add(const PartitionKey& key, Offset base, std::shared_ptr<OpenLog> log);
  void CloseIf(absl::FunctionRef<bool(const PartitionKey& key, uint64_t generation)> unwanted);

 private:
  using Name = std::pair<PartitionKey, Offset>;
  using Entry = std::pair<Name, std::shared_ptr<OpenLog>>;

  const size_t logs_max_;
  std::mutex mutex_;        // guards all below
  std::list<Entry> order_;  // the latest first
  std::map<Name, std::list<Entry>::iterator> entries_;
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_SEGMENTS_OPEN_FILES_H_
