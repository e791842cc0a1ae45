// File: broker/journal/catalog/append_times.h
//
// Carries the time of each segment's last append (LogSegment::appended) across a restart. A catalog file stores the
// times in a trailer, behind the length that its header states. Release 1.1 ignores those bytes, so they need no
// feature level. The modification time of a segment's file stands in for a trailer that is missing. It can't replace
// the trailer, because each compaction or move renews it, and because no other node's clock corrects it.
//
// The functions do no locking.
#ifndef QUORATE_BROKER_JOURNAL_CATALOG_APPEND_TIMES_H_
#define QUORATE_BROKER_JOURNAL_CATALOG_APPEND_TIMES_H_

#include <string>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "broker/journal/catalog/catalog.h"
#include "quorate/file_system.h"

namespace quorate::journal {

// Adds the times of the log's segments to `out`. Call it for each partition of a catalog file, in the file's order.
// If the clock has been set forward since an append, its time moves along.
void EncodeAppendTimes(const PartitionLog& log, const AppendTime& now, std::string* out);
// Gives the times to the segments of the catalog that was read from the same file. Ignores a list of another length.
void DecodeAppendTimes(absl::string_view times, Catalog* catalog);

// Call it for the segments that a replayed frame lists. One that is among the partition's `present` segments, with the
// same length, keeps its time. The others count as appended at this start, like the batches that recovery finds in the
// journal. Their files are dated by a clock that may have been far behind.
void ReplayAppendTimes(absl::Span<const LogSegment> present, absl::Span<LogSegment> replayed);

// Call it after recovery. Dates the segments that came from release 1.1's catalog or from the journal's frames. `now`
// is the last resort. `path` is the data directory.
void CompleteAppendTimes(FileSystem* files, const std::string& path, AppendTime now, Catalog* catalog);

// Whether the clock was set forward by over a minute between the two readings. The times in the catalog files are then
// too early, so after a crash their segments would expire early.
bool WasSetForward(const AppendTime& before, const AppendTime& now);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_CATALOG_APPEND_TIMES_H_
