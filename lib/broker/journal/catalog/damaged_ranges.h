// File: broker/journal/catalog/damaged_ranges.h
//
// Maintains a sorted list of disjoint ranges of damaged offsets. Also converts the list to and from its text form in
// the catalog. The catalog is a data directory's manifest (docs/internals/formats/catalog.md).
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BROKER_JOURNAL_CATALOG_DAMAGED_RANGES_H_
#define QUORATE_BROKER_JOURNAL_CATALOG_DAMAGED_RANGES_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "broker/journal/journal.h"

namespace quorate::journal {

// Both return whether `ranges` has changed.
bool AddRange(OffsetRange range, std::vector<OffsetRange>* ranges);
bool RemoveRange(OffsetRange range, std::vector<OffsetRange>* ranges);
// The first range that ends above `offset`, or null.
const OffsetRange* NextRange(const std::vector<OffsetRange>& ranges, Offset offset);

// Returns a text such as "[2-3,7-9] description". The catalog has little space for this text, so only the first ranges
// are stored. The scrubber, which verifies segments in the background, finds the omitted ranges again.
std::string EncodeDamage(const std::vector<OffsetRange>& ranges, absl::string_view description);
// Parses the output of EncodeDamage: adds the ranges to `ranges`, and returns the description. If `text` lists no
// ranges, all of it is the description.
std::string DecodeDamage(absl::string_view text, std::vector<OffsetRange>* ranges);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_CATALOG_DAMAGED_RANGES_H_
