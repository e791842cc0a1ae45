// File: node/lost_metadata.h
//
// A broker with records starts with an unused metadata log in two cases. Either it fetches the log from the voters, or
// no node has it any more. In the latter case a new cluster begins, makes strays of all partitions, and looks healthy.
// So the broker lists them in the file `lost-metadata` of its metadata directory, and reports them until an operator
// deletes it. The file is empty until the metadata tell the cases apart.
//
// All functions block. Any thread may call Problems, also during Judge.
#ifndef QUORATE_NODE_LOST_METADATA_H_
#define QUORATE_NODE_LOST_METADATA_H_

#include <string>
#include <vector>

#include "base/mutex.h"
#include "broker/journal/journal.h"
#include "quorate/file_system.h"
#include "quorate/health.h"
#include "quorate/metadata.h"

namespace quorate::node {

class LostMetadata {
 public:
  // Construct it before anything is written to the metadata log. `is_unused`: nothing ever was.
  LostMetadata(FileSystem* files, std::string metadata_path, bool is_unused, const journal::Journal& journal);

  // Call it once, before any stray is set aside. `image` must be current.
  void Judge(const MetadataImage& image, const std::vector<journal::KnownPartition>& stored);
  [[nodiscard]] std::vector<HealthProblem> Problems() const;

 private:
  FileSystem* const files_;
  const std::string metadata_path_;
  bool is_suspected_ = false;  // only the constructor changes it

  mutable Mutex mutex_;
  std::string names_ QUORATE_GUARDED_BY(mutex_);  // empty if nothing is lost
  bool has_file_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_LOST_METADATA_H_
