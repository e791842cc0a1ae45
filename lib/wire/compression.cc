#include "wire/compression.h"

#include <lz4frame.h>
#include <lz4hc.h>
#include <snappy.h>
#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <limits>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "wire/big_endian.h"

namespace quorate::wire {
namespace {

absl::Status Broken(Compression compression) {
  return absl::InvalidArgumentError(absl::StrCat("the records aren't ", ToString(compression), " as the batch says"));
}
absl::Status TooLarge(size_t max) {
  return absl::ResourceExhaustedError(absl::StrCat("the records unpack to more than ", max, " bytes"));
}

// The decompression buffer. It doubles as it fills, up to the limit plus one byte, which detects an overflow.
class Output {
 public:
  Output(size_t packed, size_t max) : max_(max) { bytes_.resize(std::min(max + 1, packed * 4 + 64)); }

  char* at() { return bytes_.data() + used_; }
  [[nodiscard]] size_t room() const { return bytes_.size() - used_; }
  // False: the limit is passed.
  bool Advance(size_t count) {
    used_ += count;
    if (used_ > max_) return false;
    if (room() == 0) bytes_.resize(std::min(max_ + 1, bytes_.size() * 2));
    return true;
  }
  std::string Take() {
    bytes_.resize(used_);
    return std::move(bytes_);
  }

 private:
  const size_t max_;
  size_t used_ = 0;
  std::string bytes_;
};

constexpr int kGzipWindow = 15 + 16;  // the largest window, and gzip's header

absl::StatusOr<std::string> GzipUnpack(absl::string_view packed, size_t max) {
  z_stream stream{};
  if (inflateInit2(&stream, kGzipWindow) != Z_OK) return absl::ResourceExhaustedError("zlib has no memory");
  const std::unique_ptr<z_stream, decltype(&inflateEnd)> ended(&stream, &inflateEnd);
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(packed.data()));
  stream.avail_in = static_cast<uInt>(packed.size());
  Output out(packed.size(), max);
  while (true) {
    const auto room = static_cast<uInt>(std::min<size_t>(out.room(), std::numeric_limits<uInt>::max()));
    stream.next_out = reinterpret_cast<Bytef*>(out.at());
    stream.avail_out = room;
    const int result = inflate(&stream, Z_NO_FLUSH);
    if (!out.Advance(room - stream.avail_out)) return TooLarge(max);
    if (result == Z_STREAM_END) {
      if (stream.avail_in == 0) return out.Take();
      if (inflateReset(&stream) != Z_OK) return Broken(Compression::kGzip);  // a further member (RFC 1952)
    } else if (result != Z_OK) {
      return Broken(Compression::kGzip);  // Z_BUF_ERROR means a truncated stream, since the output always has space
    }
  }
}

std::string GzipPack(absl::string_view bytes, int level) {
  z_stream stream{};
  deflateInit2(&stream, level, Z_DEFLATED, kGzipWindow, 8, Z_DEFAULT_STRATEGY);
  std::string packed(deflateBound(&stream, bytes.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
  stream.avail_in = static_cast<uInt>(bytes.size());
  stream.next_out = reinterpret_cast<Bytef*>(packed.data());
  stream.avail_out = static_cast<uInt>(packed.size());
  deflate(&stream, Z_FINISH);
  packed.resize(stream.total_out);
  deflateEnd(&stream);
  return packed;
}

// The framing of Java's snappy library: this magic, two versions, then length-prefixed blocks.
constexpr absl::string_view kSnappyMagic("\x82SNAPPY\0", 8);
constexpr size_t kSnappyFrameHeader = 16;
// A block never expands by more than this ratio, so a false length is rejected before memory is allocated.
constexpr size_t kSnappyRatioMax = 64;

absl::Status AppendSnappyBlock(absl::string_view block, size_t max, std::string* out) {
  size_t length = 0;
  if (!snappy::GetUncompressedLength(block.data(), block.size(), &length) || length > block.size() * kSnappyRatioMax) {
    return Broken(Compression::kSnappy);
  }
  if (length > max - out->size()) return TooLarge(max);
  const size_t before = out->size();
  out->resize(before + length);
  if (!snappy::RawUncompress(block.data(), block.size(), out->data() + before)) return Broken(Compression::kSnappy);
  return absl::OkStatus();
}

absl::StatusOr<std::string> SnappyUnpack(absl::string_view packed, size_t max) {
  std::string out;
  if (packed.substr(0, kSnappyMagic.size()) != kSnappyMagic) {
    if (absl::Status status = AppendSnappyBlock(packed, max, &out); !status.ok()) return status;
    return out;
  }
  if (packed.size() < kSnappyFrameHeader) return Broken(Compression::kSnappy);
  packed.remove_prefix(kSnappyFrameHeader);
  while (!packed.empty()) {
    if (packed.size() < sizeof(uint32_t)) return Broken(Compression::kSnappy);
    const auto length = ReadBigEndian<uint32_t>(packed.data());
    packed.remove_prefix(sizeof(uint32_t));
    if (length > packed.size()) return Broken(Compression::kSnappy);
    if (absl::Status status = AppendSnappyBlock(packed.substr(0, length), max, &out); !status.ok()) return status;
    packed.remove_prefix(length);
  }
  return out;
}

std::string SnappyPack(absl::string_view bytes) {
  std::string packed(snappy::MaxCompressedLength(bytes.size()), '\0');
  size_t length = 0;
  snappy::RawCompress(bytes.data(), bytes.size(), packed.data(), &length);
  packed.resize(length);
  return packed;
}

absl::StatusOr<std::string> Lz4Unpack(absl::string_view packed, size_t max) {
  LZ4F_dctx* context = nullptr;
  if (LZ4F_isError(LZ4F_createDecompressionContext(&context, LZ4F_VERSION))) {
    return absl::ResourceExhaustedError("lz4 has no memory");
  }
  const std::unique_ptr<LZ4F_dctx, decltype(&LZ4F_freeDecompressionContext)> freed(context,
                                                                                   &LZ4F_freeDecompressionContext);
  Output out(packed.size(), max);
  size_t wanted = 1;
  while (true) {
    size_t written = out.room();
    size_t read = packed.size();
    wanted = LZ4F_decompress(context, out.at(), &written, packed.data(), &read, nullptr);
    if (LZ4F_isError(wanted)) return Broken(Compression::kLz4);
    packed.remove_prefix(read);
    if (!out.Advance(written)) return TooLarge(max);
    if (packed.empty() && wanted == 0) return out.Take();
    if (read == 0 && written == 0) return Broken(Compression::kLz4);  // truncated
  }
}

std::string Lz4Pack(absl::string_view bytes, int level) {
  LZ4F_preferences_t preferences{};
  preferences.frameInfo.blockMode = LZ4F_blockIndependent;
  // As in Kafka, the default level means the fast compressor, and any other one the high-compression one.
  preferences.compressionLevel = level == CompressionLevels().lz4 ? 0 : std::max(level, LZ4HC_CLEVEL_MIN);
  std::string packed(LZ4F_compressFrameBound(bytes.size(), &preferences), '\0');
  packed.resize(LZ4F_compressFrame(packed.data(), packed.size(), bytes.data(), bytes.size(), &preferences));
  return packed;
}

// The flags of an LZ4 frame, in its fifth byte.
constexpr uint8_t kLz4Dictionary = 0x01;
constexpr uint8_t kLz4ContentChecksum = 0x04;
constexpr uint8_t kLz4ContentSize = 0x08;
constexpr uint8_t kLz4BlockChecksums = 0x10;
constexpr uint8_t kLz4IndependentBlocks = 0x20;

// Java stops at the first block without bytes, and ignores all that follows it.
bool IsPortableLz4(absl::string_view packed) {
  if (!HasPortableLz4Prefix(packed)) return false;
  const auto flags = static_cast<uint8_t>(packed[kLz4PrefixBytes - 1]);
  const auto bytes_if = [flags](uint8_t flag, size_t bytes) { return (flags & flag) != 0 ? bytes : 0; };
  size_t at = LZ4F_HEADER_SIZE_MIN + bytes_if(kLz4ContentSize, sizeof(uint64_t));
  while (at + sizeof(uint32_t) <= packed.size()) {
    const uint32_t length = ReadLittleEndian<uint32_t>(packed.data() + at) & INT32_MAX;
    at += sizeof(uint32_t);
    if (length == 0) return at + bytes_if(kLz4ContentChecksum, sizeof(uint32_t)) == packed.size();
    at += length + bytes_if(kLz4BlockChecksums, sizeof(uint32_t));
  }
  return false;
}

// Java refuses its own framing with a version below 1.
bool IsPortableSnappy(absl::string_view packed) {
  if (packed.size() < kSnappyFrameHeader || packed.substr(0, kSnappyMagic.size()) != kSnappyMagic) return true;
  return ReadBigEndian<int32_t>(packed.data() + kSnappyMagic.size()) >= 1;
}

absl::StatusOr<std::string> ZstdUnpack(absl::string_view packed, size_t max) {
  const std::unique_ptr<ZSTD_DStream, decltype(&ZSTD_freeDStream)> stream(ZSTD_createDStream(), &ZSTD_freeDStream);
  if (stream == nullptr) return absl::ResourceExhaustedError("zstd has no memory");
  ZSTD_inBuffer in{packed.data(), packed.size(), 0};
  Output out(packed.size(), max);
  while (true) {
    ZSTD_outBuffer piece{out.at(), out.room(), 0};
    const size_t read_before = in.pos;
    const size_t wanted = ZSTD_decompressStream(stream.get(), &piece, &in);
    if (ZSTD_isError(wanted)) return Broken(Compression::kZstd);
    if (!out.Advance(piece.pos)) return TooLarge(max);
    if (in.pos == in.size && wanted == 0) return out.Take();
    if (in.pos == read_before && piece.pos == 0) return Broken(Compression::kZstd);  // truncated
  }
}

std::string ZstdPack(absl::string_view bytes, int level) {
  std::string packed(ZSTD_compressBound(bytes.size()), '\0');
  packed.resize(ZSTD_compress(packed.data(), packed.size(), bytes.data(), bytes.size(), level));
  return packed;
}

}  // namespace

size_t UnpackedBytesMax(size_t packed, int64_t configured_max, int32_t ratio_max) {
  constexpr size_t kAlways = size_t{16} << 20;
  return std::min(static_cast<size_t>(std::max<int64_t>(configured_max, 0)),
                  std::max(kAlways, packed * static_cast<size_t>(ratio_max)));
}

absl::StatusOr<std::string> Decompress(Compression compression, absl::string_view packed, size_t max) {
  switch (compression) {
    case Compression::kNone:
      return std::string(packed);
    case Compression::kGzip:
      return GzipUnpack(packed, max);
    case Compression::kSnappy:
      return SnappyUnpack(packed, max);
    case Compression::kLz4:
      return Lz4Unpack(packed, max);
    case Compression::kZstd:
      return ZstdUnpack(packed, max);
  }
  return absl::InvalidArgumentError("an unknown codec");
}

bool HasPortableLz4Prefix(absl::string_view packed) {
  constexpr absl::string_view kMagic = "\x04\x22\x4d\x18";
  if (packed.size() < kLz4PrefixBytes || packed.substr(0, kMagic.size()) != kMagic) return false;
  return (packed[kMagic.size()] & (kLz4IndependentBlocks | kLz4Dictionary)) == kLz4IndependentBlocks;
}

bool IsPortable(Compression compression, absl::string_view packed) {
  if (compression == Compression::kLz4) return IsPortableLz4(packed);
  return compression != Compression::kSnappy || IsPortableSnappy(packed);
}

std::string Compress(Compression compression, absl::string_view bytes, const CompressionLevels& levels) {
  switch (compression) {
    case Compression::kNone:
      return std::string(bytes);
    case Compression::kGzip:
      return GzipPack(bytes, levels.gzip);
    case Compression::kSnappy:
      return SnappyPack(bytes);
    case Compression::kLz4:
      return Lz4Pack(bytes, levels.lz4);
    case Compression::kZstd:
      return ZstdPack(bytes, levels.zstd);
  }
  return std::string(bytes);
}

}  // namespace quorate::wire
