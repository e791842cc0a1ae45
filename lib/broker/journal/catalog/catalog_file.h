// File: broker/journal/catalog/catalog_file.h
//
// Reads and writes the catalog file (docs/internals/formats/catalog.md). The catalog file is a checkpoint of every
// partition's state. The journal is the write-ahead log that these partitions share. A position is a byte's address in
// the journal.
//
// Recovery first reads the catalog file, and then replays the journal. The journal keeps growing while the catalog file
// is written, so the partitions' states are captured at different journal positions. Each partition's entry therefore
// stores the position at which its state was captured. For that partition, the replay skips all journal entries below
// the stored position.
//
// Batches and producer snapshots normally move from the journal into their partition's directory. If that directory is
// unusable, they must stay in the journal. Their positions are then called pinned.
//
// These functions are blocking. Only one thread at a time may call them.
#ifndef QUORATE_BROKER_JOURNAL_CATALOG_CATALOG_FILE_H_
#define QUORATE_BROKER_JOURNAL_CATALOG_CATALOG_FILE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "broker/journal/catalog/catalog.h"
#include "quorate/file_system.h"
#include "quorate/types.h"

namespace quorate::journal {

struct CatalogHeader {
  static constexpr size_t kBytes = 80;
  uint64_t replay_from = 0;   // the journal position at which recovery starts its replay
  uint64_t needs_from = 0;    // the journal below this position isn't needed
  uint64_t complete_to = 0;   // the journal's durable end when this catalog was finished
  int64_t broker_epoch = -1;  // -1 if there is none
  uint64_t bytes = 0;         // size of the file, without its trailer
};

struct WrittenCatalog {
  uint64_t replay_from = 0;
  uint64_t needs_from = 0;  // the catalog needs all journal data at or above this position
  uint64_t bytes = 0;
  // The pinned positions, in ascending order. They may lie below `needs_from`. A journal file that contains a pinned
  // position must not be deleted.
  //
  // The catalog file doesn't store this list. Instead, CatalogHeader::needs_from is lowered to the first pinned
  // position, if that position lies below `needs_from`.
  std::vector<uint64_t> pinned = {};
};

// Writes the catalog durably to a new file in `directory`. After writing the last entry, the function calls
// `durable_end` and stores the result in CatalogHeader::complete_to. `now` goes to EncodeAppendTimes.
absl::StatusOr<WrittenCatalog> WriteCatalog(FileSystem* files, const std::string& directory, DirectoryId id,
                                            SharedCatalog* catalog, absl::FunctionRef<uint64_t()> durable_end,
                                            const AppendTime& now = {});

// Reads only the header of the catalog at `path`. Fails with kCorruption if the header is damaged.
absl::StatusOr<CatalogHeader> ReadCatalogHeader(FileSystem* files, const std::string& path, DirectoryId id);
// Reads the whole catalog.
absl::StatusOr<CatalogHeader> ReadCatalog(FileSystem* files, const std::string& path, DirectoryId id, Catalog* catalog);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_CATALOG_CATALOG_FILE_H_
