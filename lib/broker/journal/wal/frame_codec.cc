#include "broker/journal/wal/frame_codec.h"

#include <cstdint>
#include <cstring>
#include <vector>

#include "base/crc32c.h"
#include "base/little_endian.h"
#include "broker/batches/record_batch.h"

namespace quorate::journal {
namespace {

constexpr uint32_t kSegmentMagic = 0x314a5251;     // "QRJ1"
constexpr uint32_t kSyncMarkerMagic = 0x434e5953;  // "SYNC"
constexpr uint32_t kSegmentVersion = 1;
constexpr size_t kSegmentSumAt = kBlockBytes - sizeof(uint32_t);

}  // namespace

std::string EncodeSegmentHeader(DirectoryId directory, const SegmentHeader& header) {
  std::string out;
  out.reserve(kBlockBytes);
  AppendLittleEndian(kSegmentMagic, &out);
  AppendLittleEndian(kSegmentVersion, &out);
  AppendLittleEndian(directory.value().high(), &out);
  AppendLittleEndian(directory.value().low(), &out);
  AppendLittleEndian(header.position, &out);
  AppendLittleEndian(header.cancels_from, &out);
  AppendLittleEndian(static_cast<uint8_t>(header.has_trailing_block), &out);
  out.resize(kSegmentSumAt);
  AppendLittleEndian(Crc32c(out), &out);
  return out;
}

std::optional<SegmentHeader> ParseSegmentHeader(absl::string_view block, DirectoryId directory, uint64_t position) {
  if (block.size() != kBlockBytes) return std::nullopt;
  if (ReadLittleEndian<uint32_t>(block.data() + kSegmentSumAt) != Crc32c(block.substr(0, kSegmentSumAt))) {
    return std::nullopt;
  }
  ByteReader reader(block);
  const auto magic = reader.Take<uint32_t>();
  const auto version = reader.Take<uint32_t>();
  const auto high = reader.Take<uint64_t>();
  const auto low = reader.Take<uint64_t>();
  SegmentHeader header;
  header.position = reader.Take<uint64_t>();
  header.cancels_from = reader.Take<uint64_t>();
  header.has_trailing_block = reader.Take<uint8_t>() != 0;
  const bool ours = magic == kSegmentMagic && version == kSegmentVersion && Uuid(high, low) == directory.value();
  if (!ours || header.position != position || header.cancels_from > position) return std::nullopt;
  return header;
}

FrameCodec::FrameCodec(DirectoryId directory) {
  char id[2 * sizeof(uint64_t)];
  WriteLittleEndian(directory.value().high(), id);
  WriteLittleEndian(directory.value().low(), id + sizeof(uint64_t));
  seed_ = Crc32c(absl::string_view(id, sizeof(id)));
}

void FrameCodec::Encode(const FrameHeader& header, absl::Span<const absl::string_view> covered, char* out) const {
  WriteLittleEndian(kFrameMagic, out);
  WriteLittleEndian(header.body_bytes, out + 4);
  WriteLittleEndian(header.position, out + 8);
  WriteLittleEndian(header.synced_through, out + 16);
  WriteLittleEndian(header.key.topic.high(), out + 24);
  WriteLittleEndian(header.key.topic.low(), out + 32);
  WriteLittleEndian(header.key.partition, out + 40);
  WriteLittleEndian(static_cast<uint32_t>(header.kind), out + 44);
  WriteLittleEndian(header.high_watermark.value(), out + 48);
  WriteLittleEndian(header.group_offset, out + 56);
  uint32_t sum = ExtendCrc32c(seed_, absl::string_view(out, kFrameChecksumAt));
  for (absl::string_view bytes : covered) sum = ExtendCrc32c(sum, bytes);
  WriteLittleEndian(sum, out + kFrameChecksumAt);
}

std::optional<FrameHeader> FrameCodec::Peek(absl::string_view bytes, uint64_t position) {
  if (bytes.size() < FrameHeader::kBytes) return std::nullopt;
  ByteReader reader(bytes);
  if (reader.Take<uint32_t>() != kFrameMagic) return std::nullopt;
  FrameHeader header;
  header.body_bytes = reader.Take<uint32_t>();
  header.position = reader.Take<uint64_t>();
  header.synced_through = reader.Take<uint64_t>();
  const auto high = reader.Take<uint64_t>();
  const auto low = reader.Take<uint64_t>();
  header.key = PartitionKey{Uuid(high, low), reader.Take<int32_t>()};
  const auto kind = reader.Take<uint32_t>();
  header.kind = static_cast<FrameKind>(kind);
  header.high_watermark = Offset(reader.Take<int64_t>());
  header.group_offset = reader.Take<uint32_t>();
  const bool known =
      kind >= static_cast<uint32_t>(FrameKind::kBatches) && kind <= static_cast<uint32_t>(FrameKind::kExtent);
  const bool plausible = header.position == position && header.synced_through <= position;
  if (!known || !plausible || header.body_bytes > kFrameBodyBytesMax) return std::nullopt;
  return header;
}

std::optional<FrameHeader> FrameCodec::PeekAnyKind(absl::string_view bytes, uint64_t position) {
  if (bytes.size() < FrameHeader::kBytes) return std::nullopt;
  std::string header(bytes.substr(0, FrameHeader::kBytes));
  WriteLittleEndian(static_cast<uint32_t>(FrameKind::kChange), header.data() + kFrameKindAt);
  return Peek(header, position);
}

uint32_t FrameCodec::Syndrome(const FrameHeader& header, absl::string_view frame) const {
  uint32_t sum = ExtendCrc32c(seed_, frame.substr(0, kFrameChecksumAt));
  const absl::string_view body = frame.substr(FrameHeader::kBytes, header.body_bytes);
  if (header.kind == FrameKind::kBatches) {
    std::vector<absl::string_view> heads;
    AddBatchHeads(body, &heads);
    for (absl::string_view head : heads) sum = ExtendCrc32c(sum, head);
  } else {
    sum = ExtendCrc32c(sum, body);
  }
  return sum ^ ReadLittleEndian<uint32_t>(frame.data() + kFrameChecksumAt);
}

void FrameCodec::EncodeSyncMarker(uint64_t position, uint64_t durable_end, char* out) const {
  WriteLittleEndian(kSyncMarkerMagic, out);
  WriteLittleEndian(position, out + 8);
  WriteLittleEndian(durable_end, out + 16);
  WriteLittleEndian(ExtendCrc32c(seed_, absl::string_view(out + 8, 16)), out + 4);
}

std::optional<uint64_t> FrameCodec::ParseSyncMarker(absl::string_view bytes, uint64_t position) const {
  if (bytes.size() < kSyncMarkerBytes || ReadLittleEndian<uint32_t>(bytes.data()) != kSyncMarkerMagic) {
    return std::nullopt;
  }
  const auto durable_end = ReadLittleEndian<uint64_t>(bytes.data() + 16);
  char expected[kSyncMarkerBytes];
  EncodeSyncMarker(position, durable_end, expected);
  if (bytes.substr(0, kSyncMarkerBytes) != absl::string_view(expected, kSyncMarkerBytes)) return std::nullopt;
  return durable_end;
}

void AddBatchHeads(absl::string_view batches, std::vector<absl::string_view>* heads) {
  while (std::optional<wire::Batch> batch = wire::TakeBatch(&batches)) {
    heads->push_back(batch->bytes.substr(0, wire::kBatchCrcStart));
  }
}

}  // namespace quorate::journal
