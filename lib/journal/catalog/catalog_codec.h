// File: journal/catalog/catalog_codec.h
//
// The bytes of a catalog's entries, little endian (docs/internals/formats/catalog.md).
//
// Pure functions; any thread.
#ifndef QUORATE_JOURNAL_CATALOG_CATALOG_CODEC_H_
#define QUORATE_JOURNAL_CATALOG_CATALOG_CODEC_H_

#include <string>

#include "absl/strings/string_view.h"
#include "journal/catalog/catalog.h"

namespace quorate::journal {

// `as_of`: the journal position up to which the entry is complete.
void AppendPartition(const PartitionKey& key, const PartitionLog& log, uint64_t as_of, std::string* out);
void AppendRemoval(const Removal& removal, std::string* out);
// Adds the entries of one block to `catalog`. False if they are malformed.
bool ReadEntries(absl::string_view block, Catalog* catalog);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_CATALOG_CATALOG_CODEC_H_
