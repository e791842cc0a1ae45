// File: journal/segments/offset_index.h
//
// Kafka's .index and .timeindex beside a segment: entries of 8 and 12 bytes, big endian. An index is only a hint. The
// reader checks the batch that an entry names, and starts at the beginning of the segment if it doesn't match.
//
// Blocking; any thread.
#ifndef QUORATE_JOURNAL_SEGMENTS_OFFSET_INDEX_H_
#define QUORATE_JOURNAL_SEGMENTS_OFFSET_INDEX_H_

#include <cstdint>
#include <optional>
#include <string>

#include "quorate/file_system.h"
#include "quorate/types.h"

namespace quorate::journal {

inline constexpr size_t kIndexEntryBytes = 8;          // i32 offset relative to the base, i32 position
inline constexpr size_t kTimeIndexEntryBytes = 12;     // i64 timestamp, i32 relative offset
inline constexpr uint64_t kIndexBytesMax = 10u << 20;  // segment.index.bytes
// The smallest interval at which any segment's entries fit into its index.
inline constexpr uint32_t kIndexIntervalMin = INT32_MAX / (kIndexBytesMax / kIndexEntryBytes) + 1;

struct IndexEntry {
  int32_t relative_offset = 0;
  int32_t position = 0;
};

void AppendIndexEntry(IndexEntry entry, std::string* out);
void AppendTimeIndexEntry(int64_t timestamp, int32_t relative_offset, std::string* out);

// The last entry at or below `offset`; nullopt if there is none.
std::optional<IndexEntry> LookUp(File* index, Offset base, Offset offset);

// The records before the batch that ends at this offset are older than `timestamp`, and none in it is newer.
struct TimeIndexEntry {
  int64_t timestamp = -1;
  int32_t relative_offset = 0;
};
// The last entry at or below `timestamp`; nullopt if there is none.
std::optional<TimeIndexEntry> LookUpTime(File* index, int64_t timestamp);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_SEGMENTS_OFFSET_INDEX_H_
