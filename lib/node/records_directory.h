// File: node/records_directory.h
//
// Opens the directory in which a broker keeps records, and the journal in it. It is one of log.dirs, and may also hold
// the metadata.
//
// Blocking; once per incarnation, with the metadata directory's lock held.
#ifndef QUORATE_NODE_RECORDS_DIRECTORY_H_
#define QUORATE_NODE_RECORDS_DIRECTORY_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "journal/journal.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"
#include "quorate/log_sink.h"
#include "quorate/node_options.h"

namespace quorate::node {

struct RecordsDirectory {
  std::string path;
  DirectoryId id;
  bool had_journal = false;                  // before this call
  std::vector<std::unique_ptr<File>> locks;  // of log.dirs; they must outlive the journal
  std::unique_ptr<journal::Journal> journal;
};

// Pointers outlive the journal.
struct RecordsEnvironment {
  FileSystem* files = nullptr;
  ExecutorFactory* executors = nullptr;
  Clock* clock = nullptr;
  std::shared_ptr<LogSink> log_sink;
  std::function<void(absl::Status)> on_offline = {};          // as the journal's
  std::function<void(journal::PartitionKey)> on_damage = {};  // likewise
};

// `metadata_directory`: the id of options.metadata_dir().
absl::StatusOr<RecordsDirectory> OpenRecords(const NodeOptions& options, ClusterId cluster,
                                             DirectoryId metadata_directory, const RecordsEnvironment& environment);

}  // namespace quorate::node

#endif  // QUORATE_NODE_RECORDS_DIRECTORY_H_
