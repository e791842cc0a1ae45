#include "broker/journal/import/unsettled_writes.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/journal/catalog/catalog.h"
#include "broker/journal/catalog/catalog_file.h"
#include "broker/journal/file_names.h"
#include "broker/journal/wal/frame_codec.h"
#include "broker/journal/wal/frame_scanner.h"
#include "broker/journal/wal/journal_segments.h"

namespace quorate::journal {
namespace {

// Searches one of the journal's files for a write of `key`, from the position `from` on.
absl::StatusOr<bool> HasWriteFrom(FileSystem* files, JournalSegment segment, const FrameCodec& codec, uint64_t from,
                                  const PartitionKey& key) {
  absl::StatusOr<std::unique_ptr<File>> file = files->Open(segment.path, OpenMode::kRead);
  const absl::StatusOr<uint64_t> size = file.ok() ? (*file)->Size() : file.status();
  if (!size.ok()) return size.status();
  segment.file = *std::move(file);
  segment.capacity = segment.filled = *size;
  FrameScanner scanner(&segment, &codec, std::max(RoundUp(from, kBlockBytes), segment.position + kBlockBytes));
  while (true) {
    const absl::StatusOr<std::optional<FrameScanner::Frame>> frame = scanner.Next(UINT64_MAX);
    if (!frame.ok()) return frame.status();
    if (!frame->has_value()) return false;
    // A frame of watermarks has the zero key, as partition 0 has in a directory that names no topic id.
    const FrameHeader& header = (*frame)->header;
    if (header.key == key && header.kind != FrameKind::kProducerSnapshot && header.kind != FrameKind::kWatermarks)
      return true;
  }
}

}  // namespace

absl::StatusOr<bool> HasUnsettledWrites(FileSystem* files, const std::string& path, DirectoryId id,
                                        const PartitionKey& key) {
  const absl::StatusOr<std::vector<std::string>> names = files->List(path);
  if (!names.ok()) return names.status();
  std::string newest_catalog;
  for (const std::string& name : *names) {
    if (ParseCatalogName(name).has_value()) newest_catalog = name;  // the names are sorted
  }
  if (newest_catalog.empty()) return false;

  Catalog catalog;
  const absl::StatusOr<CatalogHeader> header = ReadCatalog(files, JoinPath(path, newest_catalog), id, &catalog);
  if (!header.ok()) return header.status();
  if (const PartitionLog* log = catalog.Find(key); log != nullptr && log->RunBytes() > 0) return true;

  const FrameCodec codec(id);
  for (const std::string& name : *names) {
    const std::optional<uint64_t> position = ParseSegmentName(name);
    if (!position.has_value()) continue;
    JournalSegment segment;
    segment.position = *position;
    segment.path = JoinPath(path, name);
    absl::StatusOr<bool> found = HasWriteFrom(files, std::move(segment), codec, header->replay_from, key);
    if (!found.ok() || *found) return found;
  }
  return false;
}

}  // namespace quorate::journal
