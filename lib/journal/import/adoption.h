// File: journal/import/adoption.h
//
// Moves a copied log (log_copy.h) into the directory of the partition that imports it. Its segments get names there
// that no catalog knows, like a compaction's output. One change in the journal then makes them the partition's log. A
// crash before that leaves an empty partition, and files that the sweep removes.
//
// Blocking; on the settler's thread.
#ifndef QUORATE_JOURNAL_IMPORT_ADOPTION_H_
#define QUORATE_JOURNAL_IMPORT_ADOPTION_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "journal/catalog/catalog.h"
#include "journal/catalog/change.h"
#include "journal/journal.h"
#include "quorate/file_system.h"
#include "quorate/types.h"

namespace quorate::journal {

inline constexpr absl::string_view kCopyDirectoryName = "quorate-import";
// Takes the place of a compaction's number in the segments' names. No compaction has this number.
inline constexpr uint64_t kAdoptionPass = 1;
inline constexpr Epoch kAdoptionEpoch{0};

// Returns the change to write. From now until it has taken effect, the sweep spares the files.
absl::StatusOr<Change> PlaceCopy(FileSystem* files, const std::string& path, SharedCatalog* catalog,
                                 const PartitionKey& key, const CopiedLog& log);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_IMPORT_ADOPTION_H_
