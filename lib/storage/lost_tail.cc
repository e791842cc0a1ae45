#include "storage/lost_tail.h"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "base/crc32c.h"
#include "base/little_endian.h"
#include "storage/layout.h"

namespace quorate::storage {
namespace {

// Byte positions in a batch's header (batch.h). The checksum at kSumAt covers everything from kCoveredFrom onwards.
constexpr size_t kSumAt = 8;
constexpr size_t kCoveredFrom = 12;
constexpr size_t kEpochAt = 24;
constexpr size_t kRecordCountAt = 28;

constexpr uint32_t kMagic = 0x31445251;  // "QRD1"
constexpr size_t kFileBytes = 36;

// CRC-32C's lookup table (`effect`) and its inverse (`cause`). The top byte of a table entry identifies the input byte,
// so the CRC can be computed backwards.
struct CrcTables {
  constexpr CrcTables() {
    for (uint32_t byte = 0; byte < 256; ++byte) {
      uint32_t sum = byte;
      for (int bit = 0; bit < 8; ++bit) sum = (sum >> 1) ^ ((sum & 1) != 0 ? 0x82f63b78 : 0);
      effect[byte] = sum;
      cause[sum >> 24] = static_cast<uint8_t>(byte);
    }
  }
  std::array<uint32_t, 256> effect{};
  std::array<uint8_t, 256> cause{};
};
constexpr CrcTables kCrc;

// By chance, the CRC of a torn batch can suggest that only one byte is corrupt. That risk grows with the batch's size.
// So in a batch above this size, RepairOneByte repairs a byte only if exactly one of its bits is wrong.
constexpr size_t kByteRepairBytesMax = 64 << 10;

// Returns true if the disk sector that contains position `at` was certainly written. The batch occupies [begin, end).
// Two conditions must hold:
//   - The batch has a nonzero byte in that sector. An unwritten sector reads as zeros.
//   - The batch has at least kFewBytes in that sector. With fewer, a torn sector might leave just one byte of the batch
//     wrong, which would be mistaken for corruption.
bool IsSectorWritten(absl::string_view file, uint64_t begin, uint64_t end, uint64_t at) {
  constexpr uint64_t kSectorBytes = 512;
  constexpr uint64_t kFewBytes = 8;
  const uint64_t sector = at / kSectorBytes * kSectorBytes;
  const uint64_t from = std::max(begin, sector);
  const absl::string_view part = file.substr(from, std::min(end, sector + kSectorBytes) - from);
  return part.size() >= kFewBytes && std::any_of(part.begin(), part.end(), [](char byte) { return byte != '\0'; });
}

// Returns the batch at [begin, end) with one corrupt byte repaired, or nullopt if it has more damage.
std::optional<std::string> RepairOneByte(absl::string_view file, uint64_t begin, uint64_t end,
                                         bool may_be_torn = true) {
  const absl::string_view batch = file.substr(begin, end - begin);
  std::string whole(batch);
  uint32_t difference = Crc32c(batch.substr(kCoveredFrom)) ^ ReadLittleEndian<uint32_t>(batch.data() + kSumAt);
  for (const uint32_t byte : {0xffU, 0xff00U, 0xff0000U, 0xff000000U}) {
    if ((difference & ~byte) == 0) return whole;  // the data is intact; only the stored checksum can be wrong
  }
  // Walk back from the end, unwinding the CRC, until one wrong byte explains the remaining difference.
  for (size_t at = batch.size(); at-- > kCoveredFrom;) {
    const uint8_t wrong = kCrc.cause[difference >> 24];
    const uint32_t rest = difference ^ kCrc.effect[wrong];
    if (rest == 0) {
      const bool by_chance = batch.size() > kByteRepairBytesMax && std::popcount(wrong) > 1;
      if (by_chance || (may_be_torn && !IsSectorWritten(file, begin, end, begin + at))) return std::nullopt;
      whole[at] = static_cast<char>(whole[at] ^ wrong);
      return whole;
    }
    difference = (rest << 8) | wrong;
  }
  return std::nullopt;
}

// Counts the bits in which `header` differs from the frame header that `batch` should have. Two header fields can't be
// predicted, and are skipped: the header's checksum, and the field that records how much of the log was durable.
int WrongBits(absl::string_view header, const Batch& batch, const ChainEnd& chain) {
  const auto wrong = [header](size_t at, auto right) {
    return std::popcount(ReadLittleEndian<decltype(right)>(header.data() + at) ^ right);
  };
  return wrong(0, FrameHeader::kMagic) + wrong(4, static_cast<uint32_t>(batch.size())) +
         wrong(8, static_cast<uint64_t>(batch.base_offset().value())) + (chain.crc == 0 ? 0 : wrong(24, chain.crc));
}

std::string Encode(DirectoryId directory_id, LogPosition end) {
  std::string out;
  AppendLittleEndian(kMagic, &out);
  AppendLittleEndian(directory_id.value().high(), &out);
  AppendLittleEndian(directory_id.value().low(), &out);
  AppendLittleEndian(end.epoch.value(), &out);
  AppendLittleEndian(end.end.value(), &out);
  AppendLittleEndian(Crc32c(out), &out);
  return out;
}

}  // namespace

std::optional<LogPosition> FindLostBatch(const Bytes& contents, const FrameCodec& codec, uint64_t position,
                                         const ChainEnd& chain) {
  const absl::string_view file = contents.view();
  const uint64_t at = position + FrameHeader::kBytes;
  if (at + Batch::kHeaderBytes > file.size()) return std::nullopt;
  const absl::StatusOr<FrameHeader> header = codec.Parse(file.substr(position), position);
  if (!header.ok()) {
    // The frame header is invalid. If the batch after it is intact and only a few bits of the header are wrong, the
    // frame was written completely and corrupted later.
    const absl::StatusOr<Batch> batch = Batch::Parse(contents.Slice(at, file.size() - at));
    const bool next = batch.ok() && batch->base_offset() == chain.position.end &&
                      batch->epoch() >= chain.position.epoch && WrongBits(file.substr(position), *batch, chain) <= 8;
    return next ? std::make_optional(LogPosition{batch->epoch(), batch->end_offset()}) : std::nullopt;
  }
  const bool follows = chain.crc == 0 || header->previous_crc == chain.crc;  // 0: earlier damage hides the checksum
  const bool fits = header->base_offset == chain.position.end && follows &&
                    header->batch_bytes >= Batch::kHeaderBytes && header->batch_bytes <= file.size() - at;
  const std::optional<std::string> batch = fits ? RepairOneByte(file, at, at + header->batch_bytes) : std::nullopt;
  // A torn batch has such a checksum by chance, but seldom records that fill it.
  if (!batch.has_value() || !ReconstructBatch(file.substr(at, header->batch_bytes)).has_value()) return std::nullopt;
  return LogPosition{Epoch(ReadLittleEndian<int32_t>(batch->data() + kEpochAt)),
                     chain.position.end + ReadLittleEndian<uint32_t>(batch->data() + kRecordCountAt)};
}

std::optional<Batch> ReconstructBatch(absl::string_view damaged) {
  if (damaged.size() < Batch::kHeaderBytes) return std::nullopt;
  std::optional<std::string> whole = RepairOneByte(damaged, 0, damaged.size(), /*may_be_torn=*/false);
  if (!whole.has_value()) return std::nullopt;
  WriteLittleEndian(Batch::kMagic, whole->data());
  WriteLittleEndian(static_cast<uint32_t>(whole->size()), whole->data() + sizeof(Batch::kMagic));
  WriteLittleEndian(Crc32c(absl::string_view(*whole).substr(kCoveredFrom)), whole->data() + kSumAt);
  const absl::StatusOr<Batch> batch = Batch::Parse(Bytes::FromString(*std::move(whole)));
  return batch.ok() ? std::make_optional(*batch) : std::nullopt;
}

absl::StatusOr<std::optional<LogPosition>> LoadLostEnd(FileSystem* files, const std::string& directory,
                                                       DirectoryId directory_id) {
  const std::string path = JoinPath(directory, kLostTailName);
  const absl::StatusOr<bool> exists = files->Exists(path);
  if (!exists.ok()) return exists.status();
  if (!*exists) return std::nullopt;
  const absl::StatusOr<std::string> text = ReadFile(files, path, kFileBytes);
  if (!text.ok()) return text.status();
  ByteReader reader(*text);
  reader.Take<uint32_t>();
  reader.Take<uint64_t>();
  reader.Take<uint64_t>();
  LogPosition end;
  end.epoch = Epoch(reader.Take<int32_t>());
  end.end = Offset(reader.Take<int64_t>());
  if (*text != Encode(directory_id, end)) {
    return CorruptionError(path, "the file is damaged, so the node can't tell which records its log has lost");
  }
  return std::make_optional(end);
}

absl::Status RememberLostEnd(FileSystem* files, const std::string& directory, DirectoryId directory_id,
                             LogPosition end) {
  return ReplaceFile(files, directory, kLostTailName, Encode(directory_id, end));
}

absl::Status ForgetLostEnd(FileSystem* files, const std::string& directory) {
  if (absl::Status removed = files->Remove(JoinPath(directory, kLostTailName)); !removed.ok()) return removed;
  return files->SyncDirectory(directory);
}

}  // namespace quorate::storage
