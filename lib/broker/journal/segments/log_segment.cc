#include "broker/journal/segments/log_segment.h"

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "broker/journal/file_names.h"
#include "wire/big_endian.h"

namespace quorate::journal {

absl::Duration LogSegment::Age(int64_t now_ms, Instant now) const {
  const absl::Duration wall = absl::Milliseconds(now_ms);
  absl::Duration idle = now - std::min(appended.monotonic, now);
  if (!appended.is_since_start) idle = std::max(idle, wall - absl::Milliseconds(appended.wall_ms));
  return std::min(wall - absl::Milliseconds(max_timestamp), idle);
}

void AppendLogSegment(const LogSegment& segment, std::string* out) {
  AppendLittleEndian(segment.base.value(), out);
  AppendLittleEndian(segment.bytes, out);
  AppendLittleEndian(segment.first_timestamp, out);
  AppendLittleEndian(segment.max_timestamp, out);
  AppendLittleEndian(segment.max_timestamp_offset.value(), out);
  AppendLittleEndian(segment.pass, out);
}

LogSegment TakeLogSegment(ByteReader* reader) {
  LogSegment segment;
  segment.base = Offset(reader->Take<int64_t>());
  segment.bytes = reader->Take<uint64_t>();
  segment.first_timestamp = reader->Take<int64_t>();
  segment.max_timestamp = reader->Take<int64_t>();
  segment.max_timestamp_offset = Offset(reader->Take<int64_t>());
  segment.pass = reader->Take<uint64_t>();
  return segment;
}

absl::StatusOr<std::unique_ptr<File>> OpenSegmentFile(FileSystem* files, const std::string& directory,
                                                      const LogSegment& log, absl::string_view suffix,
                                                      std::string* path) {
  if (log.pass != 0) {
    *path = JoinPath(directory, CleanedFileName(log.base, suffix, log.pass));
    absl::StatusOr<std::unique_ptr<File>> file = files->Open(*path, OpenMode::kRead);
    if (!absl::IsNotFound(file.status())) return file;
  }
  *path = JoinPath(directory, OffsetFileName(log.base, suffix));
  return files->Open(*path, OpenMode::kRead);
}

namespace {

template <typename T>
void AppendBigEndian(T value, std::string* out) {
  char bytes[sizeof(T)];
  wire::WriteBigEndian(value, bytes);
  out->append(bytes, sizeof(T));
}

// Returns the last entry of `index` that satisfies `is_before`. The search is binary, so the entries that satisfy
// `is_before` must all come first.
std::optional<std::string> FindLast(File* index, size_t entry_bytes, absl::FunctionRef<bool(const char*)> is_before) {
  const absl::StatusOr<uint64_t> size = index->Size();
  if (!size.ok()) return std::nullopt;
  std::optional<std::string> found;
  uint64_t low = 0;
  uint64_t high = *size / entry_bytes;
  std::string bytes;
  while (low < high) {
    const uint64_t middle = low + (high - low) / 2;
    if (!index->ReadAt(middle * entry_bytes, entry_bytes, &bytes).ok() || bytes.size() != entry_bytes) {
      return std::nullopt;
    }
    if (is_before(bytes.data())) {
      found = bytes;
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return found;
}

}  // namespace

void AppendIndexEntry(IndexEntry entry, std::string* out) {
  AppendBigEndian(entry.relative_offset, out);
  AppendBigEndian(entry.position, out);
}

void AppendTimeIndexEntry(int64_t timestamp, int32_t relative_offset, std::string* out) {
  AppendBigEndian(timestamp, out);
  AppendBigEndian(relative_offset, out);
}

size_t IndexBytesWithin(absl::string_view index, absl::string_view suffix, const LogSegment& segment, Offset end) {
  // The loop compares each entry's last field with `limit`. In the offset index, that field is a file position. In the
  // time index, it is a relative offset.
  const size_t entry_bytes = suffix == kIndexSuffix ? kIndexEntryBytes : kTimeIndexEntryBytes;
  const int64_t limit = suffix == kIndexSuffix ? static_cast<int64_t>(segment.bytes) : end - segment.base;
  size_t bytes = index.size() / entry_bytes * entry_bytes;
  while (bytes > 0 && wire::ReadBigEndian<int32_t>(index.data() + bytes - sizeof(int32_t)) >= limit) {
    bytes -= entry_bytes;
  }
  return bytes;
}

std::optional<IndexEntry> LookUp(File* index, Offset base, Offset offset) {
  const std::optional<std::string> bytes = FindLast(
      index, kIndexEntryBytes, [&](const char* entry) { return base + wire::ReadBigEndian<int32_t>(entry) <= offset; });
  if (!bytes.has_value()) return std::nullopt;
  const IndexEntry found{wire::ReadBigEndian<int32_t>(bytes->data()), wire::ReadBigEndian<int32_t>(bytes->data() + 4)};
  if (found.relative_offset < 0 || found.position < 0) return std::nullopt;
  return found;
}

std::optional<TimeIndexEntry> LookUpTime(File* index, int64_t timestamp) {
  const std::optional<std::string> bytes = FindLast(
      index, kTimeIndexEntryBytes, [&](const char* entry) { return wire::ReadBigEndian<int64_t>(entry) <= timestamp; });
  if (!bytes.has_value()) return std::nullopt;
  const TimeIndexEntry found{wire::ReadBigEndian<int64_t>(bytes->data()),
                             wire::ReadBigEndian<int32_t>(bytes->data() + 8)};
  if (found.relative_offset < 0) return std::nullopt;
  return found;
}

}  // namespace quorate::journal
