#include "simulator/cluster/metadata_files.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "quorate/batch.h"
#include "quorate/storage_adapters.h"
#include "storage/layout.h"
#include "storage/segment_format.h"

namespace quorate::cluster_simulator {

namespace {

bool HasOnlyIntactBatches(const Bytes& file) {
  for (size_t at = 0; at < file.size();) {
    const absl::StatusOr<Batch> batch = Batch::Parse(file.Slice(at, file.size() - at));
    if (!batch.ok()) return false;
    at += batch->size();
  }
  return file.size() > 0;
}

void AddIntactFrames(const std::string& path, const Bytes& file, const storage::FrameCodec& codec,
                     std::vector<MetadataPiece>* pieces) {
  constexpr absl::string_view kFrameMagic = "QRF1";
  const absl::string_view text = file.view();
  for (size_t at = text.find(kFrameMagic); at != absl::string_view::npos; at = text.find(kFrameMagic, at + 1)) {
    const size_t body = at + storage::FrameHeader::kBytes;
    if (body > text.size() || !codec.Parse(text.substr(at), at).ok()) continue;
    const absl::StatusOr<Batch> batch = Batch::Parse(file.Slice(body, file.size() - body));
    if (batch.ok()) pieces->push_back({path, at, body - at + batch->size(), batch->base_offset(), batch->end_offset()});
  }
}

}  // namespace

std::vector<MetadataPiece> IntactPieces(Disk& disk, const std::string& directory) {
  std::vector<MetadataPiece> pieces;
  const std::optional<DirectoryIdentity> identity = ReadDirectoryIdentity(&disk, directory).value_or(std::nullopt);
  if (!identity.has_value()) return pieces;
  for (const std::string& name : disk.List(directory).value_or(std::vector<std::string>())) {
    const std::string path = storage::JoinPath(directory, name);
    if (const std::optional<Offset> base = storage::ParseSegmentName(name)) {
      std::string contents = disk.Contents(path);
      storage::UnmaskSegment(&contents, /*key=*/std::nullopt, *base, /*cluster_hash=*/0);  // no fault hits a header
      AddIntactFrames(path, Bytes::FromString(std::move(contents)), {identity->directory_id, *base}, &pieces);
    } else if (const std::optional<LogPosition> id = storage::ParseSnapshotName(name)) {
      const Bytes file = Bytes::FromString(disk.Contents(path));
      if (HasOnlyIntactBatches(file)) pieces.push_back({path, 0, file.size(), Offset(0), id->end, true});
    }
  }
  return pieces;
}

Offset ReachOf(std::vector<MetadataPiece> pieces) {
  std::ranges::sort(pieces, {}, &MetadataPiece::from);
  Offset reach(0);
  for (const MetadataPiece& piece : pieces) {
    if (piece.from <= reach) reach = std::max(reach, piece.to);
  }
  return reach;
}

}  // namespace quorate::cluster_simulator
