// File: journal/catalog/catalog_file.h
//
// Reads and writes the catalog file (docs/internals/formats/catalog.md), a checkpoint of every partition's state.
// Recovery reads the file, and then replays the journal (the shared write-ahead log), starting at `replay_from`. The
// journal keeps growing while the file is written. Each partition's entry therefore stores the journal position at
// which that partition's state was copied.
//
// Calls block, and only one thread at a time may make them.
#ifndef QUORATE_JOURNAL_CATALOG_CATALOG_FILE_H_
#define QUORATE_JOURNAL_CATALOG_CATALOG_FILE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "journal/catalog/catalog.h"
#include "quorate/file_system.h"
#include "quorate/types.h"

namespace quorate::journal {

struct CatalogHeader {
  static constexpr size_t kBytes = 80;
  uint64_t replay_from = 0;   // the journal position at which recovery starts its replay
  uint64_t needs_from = 0;    // the journal below this position isn't needed
  uint64_t complete_to = 0;   // the journal's durable end when this catalog was finished
  int64_t broker_epoch = -1;  // -1 if there is none
  uint64_t bytes = 0;         // size of the file
};

struct WrittenCatalog {
  uint64_t replay_from = 0;
  uint64_t needs_from = 0;  // the catalog needs all journal data at or above this position
  uint64_t bytes = 0;
  // The sorted journal positions of batches and snapshots that can't be moved out of the journal, because their
  // partition's directory is unusable. The journal segments that contain these positions are kept, even if they lie
  // below WrittenCatalog::needs_from. The file doesn't store this list. Instead, CatalogHeader::needs_from is lowered
  // to the first pinned position.
  std::vector<uint64_t> pinned = {};
};

// Writes the catalog durably to a new file in `directory`. After the last entry, calls `durable_end` to get the
// header's `complete_to`.
absl::StatusOr<WrittenCatalog> WriteCatalog(FileSystem* files, const std::string& directory, DirectoryId id,
                                            SharedCatalog* catalog, absl::FunctionRef<uint64_t()> durable_end);

// Reads only the header of the catalog at `path`. Fails with kCorruption if the header is damaged.
absl::StatusOr<CatalogHeader> ReadCatalogHeader(FileSystem* files, const std::string& path, DirectoryId id);
// Reads the whole catalog.
absl::StatusOr<CatalogHeader> ReadCatalog(FileSystem* files, const std::string& path, DirectoryId id, Catalog* catalog);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_CATALOG_CATALOG_FILE_H_
