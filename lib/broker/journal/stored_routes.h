// File: broker/journal/stored_routes.h
//
// Decides at startup which data directory has the current log of each partition. A crash or an interrupted move can
// leave a partition in several directories.
//
// FindStoredRoutes blocks.
#ifndef QUORATE_BROKER_JOURNAL_STORED_ROUTES_H_
#define QUORATE_BROKER_JOURNAL_STORED_ROUTES_H_

#include <cstddef>
#include <deque>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "broker/journal/disk_journal.h"
#include "broker/journal/move/mover.h"

namespace quorate::journal {

// Directories are given as indexes into the list of journals.
struct StoredRoutes {
  absl::flat_hash_map<PartitionKey, size_t> routes;
  std::set<std::pair<PartitionKey, size_t>> leftovers;  // the other logs of interrupted moves
  std::deque<Mover::Cleanup> cleanups;
};

// `is_absent` tells whether the placement file has a partition in an unavailable directory. Fails if two directories
// have records of one partition, and no move explains it.
absl::StatusOr<StoredRoutes> FindStoredRoutes(const std::vector<std::unique_ptr<DiskJournal>>& journals,
                                              absl::FunctionRef<bool(const PartitionKey&)> is_absent, FileSystem* files,
                                              LogSink* log_sink);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_STORED_ROUTES_H_
