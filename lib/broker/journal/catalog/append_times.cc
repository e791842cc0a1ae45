#include "broker/journal/catalog/append_times.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/little_endian.h"
#include "broker/journal/file_names.h"

namespace quorate::journal {

void EncodeAppendTimes(const PartitionLog& log, const AppendTime& now, std::string* out) {
  for (const LogSegment& segment : log.segments) {
    const AppendTime& appended = segment.appended;
    int64_t wall_ms = appended.wall_ms;
    if (appended.is_since_start && now.is_known()) {
      const absl::Duration idle = now.monotonic - std::min(appended.monotonic, now.monotonic);
      wall_ms = std::max(wall_ms, now.wall_ms - absl::ToInt64Milliseconds(idle));
    }
    AppendLittleEndian(wall_ms, out);
  }
}

void DecodeAppendTimes(absl::string_view times, Catalog* catalog) {
  size_t segments = 0;
  for (const auto& [key, log] : catalog->partitions) segments += log.segments.size();
  if (times.size() != segments * sizeof(int64_t)) return;
  ByteReader reader(times);
  for (auto& [key, log] : catalog->partitions) {
    for (LogSegment& segment : log.segments) segment.appended.wall_ms = reader.Take<int64_t>();
  }
}

void ReplayAppendTimes(absl::Span<const LogSegment> present, absl::Span<LogSegment> replayed) {
  for (LogSegment& segment : replayed) {
    const auto* const known = std::ranges::lower_bound(present, segment.base, {}, &LogSegment::base);
    const bool is_unchanged = known != present.end() && known->base == segment.base && known->bytes == segment.bytes;
    segment.appended = is_unchanged ? known->appended : AppendTime{.is_since_start = true};
  }
}

void CompleteAppendTimes(FileSystem* files, const std::string& path, AppendTime now, Catalog* catalog) {
  for (auto& [key, log] : catalog->partitions) {
    for (LogSegment& segment : log.segments) {
      segment.appended.monotonic = now.monotonic;
      if (segment.appended.is_known()) continue;
      segment.appended.wall_ms = now.wall_ms;
      if (segment.pass != 0) continue;  // the final name may still belong to the file that this segment replaces
      const std::string directory = JoinPath(path, PartitionDirectoryName(log.topic, key.partition));
      const absl::StatusOr<PathInfo> file =
          files->Describe(JoinPath(directory, OffsetFileName(segment.base, kLogSuffix)));
      if (!file.ok() || file->modified_ms < 0) continue;
      // The clock may also be behind now, as after a power cut, so the file's time remains a lower bound.
      if (!segment.appended.is_since_start || file->modified_ms > now.wall_ms)
        segment.appended.wall_ms = file->modified_ms;
    }
  }
}

bool WasSetForward(const AppendTime& before, const AppendTime& now) {
  return absl::Milliseconds(now.wall_ms - before.wall_ms) - (now.monotonic - before.monotonic) > absl::Minutes(1);
}

}  // namespace quorate::journal
