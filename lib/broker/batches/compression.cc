#include "broker/batches/compression.h"

#include <lz4frame.h>
#include <lz4hc.h>
#include <snappy.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#include <algorithm>
#include <limits>
#include <memory>
#include <new>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "wire/big_endian.h"

namespace quorate::wire {
namespace {

absl::Status Broken(Compression compression) {
  return absl::InvalidArgumentError(absl::StrCat("the batch's records aren't valid ", ToString(compression), " data"));
}
absl::Status TooLarge(size_t max) {
  return absl::ResourceExhaustedError(absl::StrCat("the records decompress to more than ", max, " bytes"));
}
absl::Status NoMemoryFor(Compression compression) {
  return absl::UnavailableError(absl::StrCat("there is no memory for ", ToString(compression), " decompression"));
}

// A first guess at the decompressed size.
size_t GuessedBytes(absl::string_view compressed) { return compressed.size() * 4 + 64; }

// The part of `*buffer` that a codec may write. Its size doubles whenever it is full, up to `max + 1` bytes. The one
// extra byte detects output that exceeds the limit `max`. `*buffer` never shrinks, so a reused buffer doesn't have to
// be resized and zero-filled again.
class Output {
 public:
  Output(std::string* buffer, size_t size, size_t max) : buffer_(buffer), max_(max) { Resize(size); }

  char* at() { return buffer_->data() + used_; }
  [[nodiscard]] size_t room() const { return size_ - used_; }
  // Returns false if the output exceeds the limit.
  bool Advance(size_t count) {
    used_ += count;
    if (used_ > max_) return false;
    if (room() == 0) Resize(size_ * 2);
    return true;
  }
  [[nodiscard]] absl::string_view written() const { return {buffer_->data(), used_}; }

 private:
  void Resize(size_t size) {
    size_ = std::min(size, max_ + 1);
    if (buffer_->size() < size_) buffer_->resize(size_);
  }

  std::string* const buffer_;
  const size_t max_;
  size_t size_ = 0;
  size_t used_ = 0;
};

constexpr int kGzipWindow = 15 + 16;  // 15 selects zlib's largest window; adding 16 selects the gzip format

absl::StatusOr<absl::string_view> GzipDecompress(absl::string_view compressed, size_t max, std::string* buffer) {
  z_stream stream{};
  if (inflateInit2(&stream, kGzipWindow) != Z_OK) return NoMemoryFor(Compression::kGzip);
  const std::unique_ptr<z_stream, decltype(&inflateEnd)> ended(&stream, &inflateEnd);
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(compressed.data()));
  stream.avail_in = static_cast<uInt>(compressed.size());
  Output out(buffer, GuessedBytes(compressed), max);
  while (true) {
    const auto room = static_cast<uInt>(std::min<size_t>(out.room(), std::numeric_limits<uInt>::max()));
    stream.next_out = reinterpret_cast<Bytef*>(out.at());
    stream.avail_out = room;
    const int result = inflate(&stream, Z_NO_FLUSH);
    if (!out.Advance(room - stream.avail_out)) return TooLarge(max);
    if (result == Z_STREAM_END) {
      if (stream.avail_in == 0) return out.written();
      if (inflateReset(&stream) != Z_OK) return Broken(Compression::kGzip);  // another gzip member follows (RFC 1952)
    } else if (result == Z_MEM_ERROR) {
      return NoMemoryFor(Compression::kGzip);
    } else if (result != Z_OK) {
      return Broken(Compression::kGzip);  // Z_BUF_ERROR means a truncated stream, since the output always has space
    }
  }
}

std::string GzipCompress(absl::string_view bytes, int level) {
  z_stream stream{};
  if (deflateInit2(&stream, level, Z_DEFLATED, kGzipWindow, 8, Z_DEFAULT_STRATEGY) != Z_OK) return "";
  const std::unique_ptr<z_stream, decltype(&deflateEnd)> ended(&stream, &deflateEnd);
  std::string compressed(deflateBound(&stream, bytes.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
  stream.avail_in = static_cast<uInt>(bytes.size());
  stream.next_out = reinterpret_cast<Bytef*>(compressed.data());
  stream.avail_out = static_cast<uInt>(compressed.size());
  if (deflate(&stream, Z_FINISH) != Z_STREAM_END) return "";
  compressed.resize(stream.total_out);
  return compressed;
}

// The framing of Java's snappy library: these magic bytes, two version numbers, then length-prefixed blocks.
constexpr absl::string_view kSnappyMagic("\x82SNAPPY\0", 8);
constexpr size_t kSnappyFrameHeader = 16;
// A valid snappy block never expands by more than this ratio. If a block's header declares a larger expansion, the
// block is rejected before memory is allocated.
constexpr size_t kSnappyRatioMax = 64;

// Decompresses `block` into `*buffer` at position `*used`, and advances that position.
absl::Status AppendSnappyBlock(absl::string_view block, size_t max, std::string* buffer, size_t* used) {
  size_t length = 0;
  if (!snappy::GetUncompressedLength(block.data(), block.size(), &length) || length > block.size() * kSnappyRatioMax) {
    return Broken(Compression::kSnappy);
  }
  if (length > max - *used) return TooLarge(max);
  if (buffer->size() < *used + length) buffer->resize(*used + length);
  if (!snappy::RawUncompress(block.data(), block.size(), buffer->data() + *used)) return Broken(Compression::kSnappy);
  *used += length;
  return absl::OkStatus();
}

absl::StatusOr<absl::string_view> SnappyDecompress(absl::string_view compressed, size_t max, std::string* buffer) {
  size_t used = 0;
  if (compressed.substr(0, kSnappyMagic.size()) != kSnappyMagic) {
    if (absl::Status status = AppendSnappyBlock(compressed, max, buffer, &used); !status.ok()) return status;
    return absl::string_view(buffer->data(), used);
  }
  if (compressed.size() < kSnappyFrameHeader) return Broken(Compression::kSnappy);
  compressed.remove_prefix(kSnappyFrameHeader);
  while (!compressed.empty()) {
    if (compressed.size() < sizeof(uint32_t)) return Broken(Compression::kSnappy);
    const auto length = ReadBigEndian<uint32_t>(compressed.data());
    compressed.remove_prefix(sizeof(uint32_t));
    if (length > compressed.size()) return Broken(Compression::kSnappy);
    const absl::string_view block = compressed.substr(0, length);
    if (absl::Status status = AppendSnappyBlock(block, max, buffer, &used); !status.ok()) return status;
    compressed.remove_prefix(length);
  }
  return absl::string_view(buffer->data(), used);
}

std::string SnappyCompress(absl::string_view bytes) {
  std::string compressed(snappy::MaxCompressedLength(bytes.size()), '\0');
  size_t length = 0;
  snappy::RawCompress(bytes.data(), bytes.size(), compressed.data(), &length);
  compressed.resize(length);
  return compressed;
}

absl::StatusOr<absl::string_view> Lz4Decompress(absl::string_view compressed, size_t max, std::string* buffer) {
  LZ4F_dctx* context = nullptr;
  if (LZ4F_isError(LZ4F_createDecompressionContext(&context, LZ4F_VERSION))) return NoMemoryFor(Compression::kLz4);
  const std::unique_ptr<LZ4F_dctx, decltype(&LZ4F_freeDecompressionContext)> freed(context,
                                                                                   &LZ4F_freeDecompressionContext);
  // Give LZ4 the whole buffer, to avoid a copy. If the output space is smaller than a full block, LZ4 decodes into an
  // internal buffer and copies the result.
  Output out(buffer, std::max(GuessedBytes(compressed), buffer->size()), max);
  size_t wanted = 1;
  while (true) {
    size_t written = out.room();
    size_t read = compressed.size();
    wanted = LZ4F_decompress(context, out.at(), &written, compressed.data(), &read, nullptr);
    if (LZ4F_isError(wanted)) {
      // LZ4's stable API identifies an error only by its name.
      const bool lacks_memory = absl::string_view(LZ4F_getErrorName(wanted)) == "ERROR_allocation_failed";
      return lacks_memory ? NoMemoryFor(Compression::kLz4) : Broken(Compression::kLz4);
    }
    compressed.remove_prefix(read);
    if (!out.Advance(written)) return TooLarge(max);
    if (compressed.empty() && wanted == 0) return out.written();
    if (read == 0 && written == 0) return Broken(Compression::kLz4);  // truncated
  }
}

std::string Lz4Compress(absl::string_view bytes, int level) {
  LZ4F_preferences_t preferences{};
  preferences.frameInfo.blockMode = LZ4F_blockIndependent;
  // As in Kafka, the default level selects the fast compressor, and any other level selects LZ4 HC.
  preferences.compressionLevel = level == CompressionLevels().lz4 ? 0 : std::max(level, LZ4HC_CLEVEL_MIN);
  std::string compressed(LZ4F_compressFrameBound(bytes.size(), &preferences), '\0');
  const size_t size =
      LZ4F_compressFrame(compressed.data(), compressed.size(), bytes.data(), bytes.size(), &preferences);
  compressed.resize(LZ4F_isError(size) ? 0 : size);
  return compressed;
}

// The flags of an LZ4 frame, in its fifth byte.
constexpr uint8_t kLz4Dictionary = 0x01;
constexpr uint8_t kLz4ContentChecksum = 0x04;
constexpr uint8_t kLz4ContentSize = 0x08;
constexpr uint8_t kLz4BlockChecksums = 0x10;
constexpr uint8_t kLz4IndependentBlocks = 0x20;

// Returns whether every Kafka client can read this LZ4 data. An empty block marks the end of an LZ4 frame. Kafka's Java
// client stops reading there, and would miss any further frames. So the data must consist of a single frame.
bool IsPortableLz4(absl::string_view compressed) {
  if (!HasPortableLz4Prefix(compressed)) return false;
  const auto flags = static_cast<uint8_t>(compressed[kLz4PrefixBytes - 1]);
  const auto bytes_if = [flags](uint8_t flag, size_t bytes) { return (flags & flag) != 0 ? bytes : 0; };
  size_t at = LZ4F_HEADER_SIZE_MIN + bytes_if(kLz4ContentSize, sizeof(uint64_t));
  while (at + sizeof(uint32_t) <= compressed.size()) {
    const uint32_t length = ReadLittleEndian<uint32_t>(compressed.data() + at) & INT32_MAX;
    at += sizeof(uint32_t);
    if (length == 0) return at + bytes_if(kLz4ContentChecksum, sizeof(uint32_t)) == compressed.size();
    at += length + bytes_if(kLz4BlockChecksums, sizeof(uint32_t));
  }
  return false;
}

// Java's snappy library refuses a stream whose header has a version below 1.
bool IsPortableSnappy(absl::string_view compressed) {
  if (compressed.size() < kSnappyFrameHeader || compressed.substr(0, kSnappyMagic.size()) != kSnappyMagic) return true;
  return ReadBigEndian<int32_t>(compressed.data() + kSnappyMagic.size()) >= 1;
}

absl::StatusOr<absl::string_view> ZstdDecompress(absl::string_view compressed, size_t max,
                                                 CompressionWorkspace* workspace) {
  ZSTD_DCtx* const stream = workspace->ZstdDecompressor(compressed);
  if (stream == nullptr) return NoMemoryFor(Compression::kZstd);
  ZSTD_inBuffer in{compressed.data(), compressed.size(), 0};
  // zstd doesn't check a frame's window size if the whole frame fits into the output space. So the output space must
  // not depend on the size of the reused buffer. Otherwise the same batch could be accepted or rejected, depending on
  // how far earlier batches had grown the buffer.
  Output out(&workspace->buffer(), GuessedBytes(compressed), max);
  while (true) {
    ZSTD_outBuffer slice{out.at(), out.room(), 0};
    const size_t read_before = in.pos;
    const size_t wanted = ZSTD_decompressStream(stream, &slice, &in);
    if (ZSTD_getErrorCode(wanted) == ZSTD_error_memory_allocation) return NoMemoryFor(Compression::kZstd);
    if (ZSTD_isError(wanted)) return Broken(Compression::kZstd);
    if (!out.Advance(slice.pos)) return TooLarge(max);
    if (in.pos == in.size && wanted == 0) return out.written();
    if (in.pos == read_before && slice.pos == 0) return Broken(Compression::kZstd);  // truncated
  }
}

std::string ZstdCompress(absl::string_view bytes, int level) {
  const CompressionWorkspace::Loan workspace = CompressionWorkspace::Borrow();
  ZSTD_CCtx* const context = workspace->ZstdCompressor();
  if (context == nullptr) return "";
  std::string compressed(ZSTD_compressBound(bytes.size()), '\0');
  const size_t size =
      ZSTD_compressCCtx(context, compressed.data(), compressed.size(), bytes.data(), bytes.size(), level);
  compressed.resize(ZSTD_isError(size) ? 0 : size);
  return compressed;
}

absl::StatusOr<absl::string_view> DecompressIn(CompressionWorkspace* workspace, Compression compression,
                                               absl::string_view compressed, size_t max) {
  switch (compression) {
    case Compression::kNone:
      return compressed;
    case Compression::kGzip:
      return GzipDecompress(compressed, max, &workspace->buffer());
    case Compression::kSnappy:
      return SnappyDecompress(compressed, max, &workspace->buffer());
    case Compression::kLz4:
      return Lz4Decompress(compressed, max, &workspace->buffer());
    case Compression::kZstd:
      return ZstdDecompress(compressed, max, workspace);
  }
  return absl::InvalidArgumentError("the batch has an unknown codec");
}

}  // namespace

size_t DecompressedBytesMax(size_t compressed, int64_t configured_max, int32_t ratio_max) {
  constexpr size_t kAlways = size_t{16} << 20;
  return std::min(static_cast<size_t>(std::max<int64_t>(configured_max, 0)),
                  std::max(kAlways, compressed * static_cast<size_t>(ratio_max)));
}

absl::StatusOr<std::string> Decompress(Compression compression, absl::string_view compressed, size_t max) {
  // As in Decompressor::Run, a failed allocation must not end the process.
  try {
    if (compression == Compression::kNone) return std::string(compressed);
    const CompressionWorkspace::Loan workspace = CompressionWorkspace::Borrow();
    const absl::StatusOr<absl::string_view> bytes = DecompressIn(workspace.get(), compression, compressed, max);
    if (!bytes.ok()) return bytes.status();
    if (bytes->size() <= CompressionWorkspace::kBytesMax) return std::string(*bytes);
    // Move the buffer instead of copying it. The workspace pool would free such a large buffer anyway, and a copy would
    // double the memory use.
    workspace->buffer().resize(bytes->size());
    return std::move(workspace->buffer());
  } catch (const std::bad_alloc&) {
    return NoMemoryFor(compression);
  }
}

absl::StatusOr<absl::string_view> Decompressor::Run(Compression compression, absl::string_view compressed, size_t max) {
  // A producer's batch decides how far the buffer grows, so a failed allocation must not end the process.
  try {
    if (workspace_ == nullptr) workspace_ = CompressionWorkspace::Borrow();
    return DecompressIn(workspace_.get(), compression, compressed, max);
  } catch (const std::bad_alloc&) {
    return NoMemoryFor(compression);
  }
}

bool HasPortableLz4Prefix(absl::string_view compressed) {
  constexpr absl::string_view kMagic = "\x04\x22\x4d\x18";
  if (compressed.size() < kLz4PrefixBytes || compressed.substr(0, kMagic.size()) != kMagic) return false;
  return (compressed[kMagic.size()] & (kLz4IndependentBlocks | kLz4Dictionary)) == kLz4IndependentBlocks;
}

bool IsPortable(Compression compression, absl::string_view compressed) {
  if (compression == Compression::kLz4) return IsPortableLz4(compressed);
  return compression != Compression::kSnappy || IsPortableSnappy(compressed);
}

std::string Compress(Compression compression, absl::string_view bytes, const CompressionLevels& levels) {
  switch (compression) {
    case Compression::kNone:
      return std::string(bytes);
    case Compression::kGzip:
      return GzipCompress(bytes, levels.gzip);
    case Compression::kSnappy:
      return SnappyCompress(bytes);
    case Compression::kLz4:
      return Lz4Compress(bytes, levels.lz4);
    case Compression::kZstd:
      return ZstdCompress(bytes, levels.zstd);
  }
  return std::string(bytes);
}

std::string CompressRecords(BatchHeader* header, absl::string_view records, const CompressionLevels& levels) {
  std::string stored = Compress(static_cast<Compression>(header->codec()), records, levels);
  if (stored.empty()) {
    header->attributes = static_cast<int16_t>(header->attributes & ~kCompressionBits);
    stored = std::string(records);
  }
  header->batch_length = static_cast<int32_t>(kBatchHeaderBytes - kBatchLengthEnd + stored.size());
  return stored;
}

}  // namespace quorate::wire
