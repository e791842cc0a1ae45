// File: broker/journal/segments/log_segment.h
//
// Describes one segment of a partition, as the catalog (the manifest of all partitions) records it. Also reads and
// writes the entries of a segment's indexes.
//
// These types only hold data; any thread may use them.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_LOG_SEGMENT_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_LOG_SEGMENT_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "base/little_endian.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"
#include "quorate/types.h"

namespace quorate::journal {

// In a recycled file (spare_segments.h), this mark separates the last batch from the file's old contents. The broker
// knows the segment's size from the catalog, but an import has only the file. The leading zeros take the place of a
// batch's offset and length, so other tools stop here as they do at preallocated space.
inline constexpr absl::string_view kSegmentEndMark{"\0\0\0\0\0\0\0\0\0\0\0\0quorate: end of log\n", 32};

// Upper bounds on the time of a segment's last append. The defaults mean "unknown", so such a segment never ages.
struct AppendTime {
  int64_t wall_ms = INT64_MAX;
  // In memory only: the time of the append if this process made it, and otherwise that of the start. A segment ages by
  // it, because the wall clock may have been far off at the append, or be so now.
  Instant monotonic = Instant::Infinite();
  bool is_since_start = false;

  // `stamp` is JournalOptions::stamp.
  static AppendTime Now(Clock* clock, const std::function<int64_t(int64_t, Instant)>& stamp) {
    const Instant now = clock->Now();
    return {stamp(absl::ToUnixMillis(clock->WallNow()), now), now, true};
  }
  [[nodiscard]] bool is_known() const { return wall_ms != INT64_MAX; }
  friend AppendTime Later(const AppendTime& a, const AppendTime& b) {
    return {std::max(a.wall_ms, b.wall_ms), std::max(a.monotonic, b.monotonic), a.is_since_start || b.is_since_start};
  }
};

// Describes the first `bytes` bytes of the file BASE.log. Anything after them in the file is ignored.
struct LogSegment {
  Offset base;
  uint64_t bytes = 0;
  int64_t first_timestamp = -1;             // max timestamp of the first batch
  int64_t max_timestamp = -1;               // the largest timestamp; if no batch has any, the time of the last write
  Offset max_timestamp_offset = kNoOffset;  // last offset of the batch with max_timestamp; kNoOffset if no timestamps
  // Identifies the compaction pass that wrote the segment. While this is nonzero, the file may still have its temporary
  // name, BASE.log.PASS.cleaned. Zero means that the file has its final name.
  uint64_t pass = 0;

  // ---- In memory only ----
  uint64_t unindexed = UINT64_MAX;  // bytes after the last index entry; UINT64_MAX: unknown
  uint64_t untruncated_bytes = 0;   // the size before the first truncation, or 0; a reader may still use those bytes
  int64_t opened_ms = -1;           // the wall time of this process's first write; -1 before that
  // The number of catalog files written before this segment was closed; UINT64_MAX while the segment is active. The
  // disk keeps only the two newest catalog files. Once `complete_at + 2` catalog files have been written, both files on
  // the disk were written after the segment was closed.
  uint64_t complete_at = UINT64_MAX;

  // ---- Stored by catalog files, but not by the journal's frames (catalog/append_times.h) ----
  AppendTime appended = {};  // a copy of the batches within this broker, as in a compaction, isn't an append

  // The time since the later of the newest timestamp and the last append. By timestamps alone, a backfill would expire
  // as soon as it was acknowledged.
  [[nodiscard]] absl::Duration Age(int64_t now_ms, Instant now) const;
};

void AppendLogSegment(const LogSegment& segment, std::string* out);
LogSegment TakeLogSegment(ByteReader* reader);

// Opens the segment's file with this `suffix`. Tries a compaction's temporary name first, and then the final name. Sets
// `*path` to the last name tried.
absl::StatusOr<std::unique_ptr<File>> OpenSegmentFile(FileSystem* files, const std::string& directory,
                                                      const LogSegment& log, absl::string_view suffix,
                                                      std::string* path);

// Each segment has Kafka's .index and .timeindex files, whose entries are big endian. An index is only a hint. A reader
// compares an entry with the batch at the entry's position. If their offsets don't match, the reader scans the segment
// from its beginning.
inline constexpr size_t kIndexEntryBytes = 8;          // i32 offset relative to the base, i32 position
inline constexpr size_t kTimeIndexEntryBytes = 12;     // i64 timestamp, i32 relative offset
inline constexpr uint64_t kIndexBytesMax = 10u << 20;  // segment.index.bytes
// The smallest index.interval.bytes at which the index of even the largest segment fits into kIndexBytesMax.
inline constexpr uint32_t kIndexIntervalMin = INT32_MAX / (kIndexBytesMax / kIndexEntryBytes) + 1;

struct IndexEntry {
  int32_t relative_offset = 0;
  int32_t position = 0;
};

void AppendIndexEntry(IndexEntry entry, std::string* out);
void AppendTimeIndexEntry(int64_t timestamp, int32_t relative_offset, std::string* out);

// Returns the length of the valid part of `index`. The segment ends at offset `end`, and trailing entries that point
// beyond the segment are invalid. Such entries remain after a truncation or an abandoned write.
size_t IndexBytesWithin(absl::string_view index, absl::string_view suffix, const LogSegment& segment, Offset end);

// The last entry at or below `offset`; nullopt if there is none.
std::optional<IndexEntry> LookUp(File* index, Offset base, Offset offset);

// Describes one batch: `timestamp` is its largest timestamp, and `relative_offset` is its last offset minus the
// segment's base offset. All earlier batches of the segment have smaller timestamps.
struct TimeIndexEntry {
  int64_t timestamp = -1;
  int32_t relative_offset = 0;
};
// The last entry at or below `timestamp`; nullopt if there is none.
std::optional<TimeIndexEntry> LookUpTime(File* index, int64_t timestamp);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_LOG_SEGMENT_H_
