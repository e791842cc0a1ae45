#include "broker/journal/catalog/extent.h"

#include <utility>

#include "absl/status/statusor.h"
#include "base/crc32c.h"
#include "base/file_errors.h"
#include "base/little_endian.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/wal/frame_codec.h"

namespace quorate::journal {
namespace {

constexpr uint32_t kSyncedExtentFlag = 1;
constexpr uint32_t kFirstExtentFlag = 2;
constexpr size_t kUsualExtentBytes = 104;  // encoded size of an extent with one epoch and one segment

bool HasBatchesOf(const Extent& extent, absl::string_view bytes) {
  if (bytes.size() != extent.batches.bytes) return false;
  uint32_t checksum = 0;
  while (!bytes.empty()) {
    const std::optional<wire::Batch> batch = wire::TakeBatch(&bytes);
    if (!batch.has_value() || !wire::HasRightCrc(batch->bytes)) return false;
    checksum = ExtendExtentChecksum(checksum, *batch);
  }
  return checksum == extent.checksum;
}

}  // namespace

uint32_t ExtendExtentChecksum(uint32_t checksum, const wire::Batch& batch) {
  return ExtendCrc32c(checksum, batch.bytes.substr(0, wire::kBatchCrcStart));
}

std::string EncodeExtent(const Extent& extent) {
  std::string out;
  out.reserve(kUsualExtentBytes);
  AppendLittleEndian((extent.is_synced ? kSyncedExtentFlag : 0) | (extent.is_first ? kFirstExtentFlag : 0), &out);
  AppendLittleEndian(extent.checksum, &out);
  AppendLittleEndian(extent.batches.first.value(), &out);
  AppendLittleEndian(extent.batches.last.value(), &out);
  AppendLittleEndian(extent.batches.bytes, &out);
  AppendLittleEndian(static_cast<uint32_t>(extent.batches.epochs.size()), &out);
  for (const EpochStart& epoch : extent.batches.epochs) {
    AppendLittleEndian(epoch.epoch.value(), &out);
    AppendLittleEndian(epoch.start.value(), &out);
  }
  for (const LogSegment& segment : extent.segments) AppendLogSegment(segment, &out);
  return out;
}

std::optional<Extent> DecodeExtent(absl::string_view bytes) {
  ByteReader reader(bytes);
  Extent extent;
  const auto flags = reader.Take<uint32_t>();
  extent.is_synced = (flags & kSyncedExtentFlag) != 0;
  extent.is_first = (flags & kFirstExtentFlag) != 0;
  extent.checksum = reader.Take<uint32_t>();
  extent.batches.first = Offset(reader.Take<int64_t>());
  extent.batches.last = Offset(reader.Take<int64_t>());
  extent.batches.bytes = reader.Take<uint64_t>();
  for (auto left = reader.Take<uint32_t>(); left > 0 && reader.ok(); --left) {
    const Epoch epoch(reader.Take<int32_t>());
    extent.batches.epochs.push_back({epoch, Offset(reader.Take<int64_t>())});
  }
  while (reader.ok() && !reader.AtEnd()) extent.segments.push_back(TakeLogSegment(&reader));
  if (!reader.ok() || extent.segments.empty() || (flags & ~(kSyncedExtentFlag | kFirstExtentFlag)) != 0) {
    return std::nullopt;
  }
  const bool fits = extent.IsInOneSegment() ? extent.batches.bytes <= extent.segments.back().bytes : extent.is_synced;
  if (!fits || extent.batches.bytes > kFrameBodyBytesMax) return std::nullopt;
  return extent;
}

absl::Status ExtentVerifier::Verify(const std::string& directory, const Extent& extent, bool rewrites) {
  const std::string path = JoinPath(directory, OffsetFileName(extent.segments.back().base, kLogSuffix));
  const uint64_t position = extent.segments.back().bytes - extent.batches.bytes;
  absl::StatusOr<std::unique_ptr<File>> file = files_->Open(path, rewrites ? OpenMode::kReadWrite : OpenMode::kRead);
  if (IsMissingFile(file.status())) return CorruptionError(path, position, "the file is gone");
  if (!file.ok()) return file.status();
  if (absl::Status status = (*file)->ReadAt(position, extent.batches.bytes, &bytes_); !status.ok()) return status;
  if (!HasBatchesOf(extent, bytes_)) return CorruptionError(path, position, "the batches differ from what was written");
  if (!rewrites) return absl::OkStatus();
  return rewritten_.try_emplace(path, *std::move(file)).first->second->WriteAt(position, {bytes_});
}

absl::Status ExtentVerifier::Sync() {
  for (const auto& [path, file] : rewritten_) {
    if (absl::Status status = file->Sync(); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace quorate::journal
