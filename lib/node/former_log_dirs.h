// File: node/former_log_dirs.h
//
// Keeps an edit of log.dirs from giving up records by mistake (K-L250). The file `log-dirs` in the metadata directory
// lists the data directories of the last start. The placement file can't serve: a broker with one directory has none.
//
// Both functions block. Call them while holding the metadata directory's lock.
#ifndef QUORATE_NODE_FORMER_LOG_DIRS_H_
#define QUORATE_NODE_FORMER_LOG_DIRS_H_

#include <vector>

#include "absl/status/statusor.h"
#include "broker/journal/journal.h"
#include "node/log_dirs.h"

namespace quorate::node {

// Fails if a former directory is outside `present`, still works, and has records. One that has failed or is gone is
// given up with a warning. Returns the proofs of those without records. `common` has the options that all the broker's
// journals share.
absl::StatusOr<std::vector<journal::Proof>> CheckFormerLogDirs(const LogDirs::Directory& metadata,
                                                               const LogDirs& present,
                                                               const journal::JournalOptions& common);

// Call it once the start has accepted the directories. A failure is only logged, because a full disk must not keep a
// node from starting.
void StoreLogDirs(const LogDirs::Directory& metadata, const std::vector<LogDirs::Directory>& present,
                  const journal::JournalOptions& common);

}  // namespace quorate::node

#endif  // QUORATE_NODE_FORMER_LOG_DIRS_H_
