#include "broker/batches/compression.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/xoshiro.h"
#include "support/catch.h"
#include "support/little_memory.h"

namespace quorate::wire {
namespace {

constexpr Compression kCodecs[] = {Compression::kGzip, Compression::kSnappy, Compression::kLz4, Compression::kZstd};

TEST_CASE("every codec decompresses to exactly its input", "[wire][compression]") {
  Xoshiro random(5);
  for (const Compression codec : kCodecs) {
    for (const size_t size : {0, 1, 1000, 300'000}) {
      INFO(ToString(codec) << " " << size);
      std::string bytes;
      while (bytes.size() < size) bytes.push_back(static_cast<char>('a' + random.Below(4)));
      const std::string packed = Compress(codec, bytes);
      const absl::StatusOr<std::string> again = Decompress(codec, packed, size);
      REQUIRE(again.ok());
      CHECK(*again == bytes);
      if (size == 0) continue;
      CHECK(Decompress(codec, packed, size - 1).status().code() == absl::StatusCode::kResourceExhausted);
      CHECK_FALSE(Decompress(codec, absl::string_view(packed).substr(0, packed.size() - 1), size).ok());
      CHECK_FALSE(Decompress(codec, packed + "x", size + 100).ok());
    }
    CHECK_FALSE(Decompress(codec, "", 100).ok());
    CHECK_FALSE(Decompress(codec, "these are no packed bytes at all", 1000).ok());
  }
}

TEST_CASE("decompression stops at the size limit if a small block expands enormously", "[wire][compression]") {
  const std::string zeros(size_t{64} << 20, '\0');
  for (const Compression codec : {Compression::kGzip, Compression::kZstd}) {
    const std::string packed = Compress(codec, zeros);
    const size_t max = DecompressedBytesMax(packed.size(), INT32_MAX);
    CHECK(max < zeros.size());
    CHECK(Decompress(codec, packed, max).status().code() == absl::StatusCode::kResourceExhausted);
  }
  CHECK(DecompressedBytesMax(100, 50) == 50);
}

TEST_CASE("a snappy block that declares a wrong length is rejected", "[wire][compression]") {
  const std::string lying("\xff\xff\xff\x7f\x00", 5);
  CHECK(Decompress(Compression::kSnappy, lying, size_t{1} << 30).status().code() == absl::StatusCode::kInvalidArgument);
}

TEST_CASE("a reused decompressor isn't affected by earlier batches, valid or not", "[wire][compression]") {
  Decompressor decompressor;
  for (const Compression codec : kCodecs) {
    INFO(ToString(codec));
    const std::string large(500'000, 'x');
    const std::string packed = Compress(codec, large);
    const std::string small = Compress(codec, "small");
    CHECK(decompressor.Run(codec, packed, large.size()).value() == large);
    CHECK(decompressor.Run(codec, small, 5).value() == "small");
    CHECK(absl::IsResourceExhausted(decompressor.Run(codec, packed, 1000).status()));
    CHECK(decompressor.Run(codec, small, 5).value() == "small");
    CHECK(absl::IsInvalidArgument(decompressor.Run(codec, packed.substr(0, packed.size() - 3), large.size()).status()));
    CHECK(decompressor.Run(codec, small, 5).value() == "small");
  }
}

TEST_CASE("a zstd frame with an oversized window is refused even after a large batch", "[wire][compression]") {
  // The frame has a content size of 1,000 bytes, and one block that repeats the letter x.
  const auto frame_with_window = [](int bits) {
    return absl::StrCat("\x28\xb5\x2f\xfd\x40", std::string(1, static_cast<char>((bits - 10) << 3)), "\xe8\x02",
                        absl::string_view("\x43\x1f\x00x", 4));
  };
  Decompressor decompressor;
  REQUIRE(decompressor.Run(Compression::kZstd, Compress(Compression::kZstd, std::string(5000, 'y')), 5000).ok());
  CHECK(decompressor.Run(Compression::kZstd, frame_with_window(20), 5000).value() == std::string(1000, 'x'));
  CHECK_FALSE(decompressor.Run(Compression::kZstd, frame_with_window(30), 5000).ok());
}

TEST_CASE("a zstd match beyond the declared window is refused even after a frame with a larger window",
          "[wire][compression]") {
  Xoshiro random(5);
  std::string repeated;
  while (repeated.size() < 50'000) repeated.push_back(static_cast<char>(random.Below(256)));
  const std::string bytes = repeated + std::string(850'000, 'x') + repeated;
  const std::string sized = Compress(Compression::kZstd, bytes);
  // Returns `sized` with a different frame header, which declares a window size instead of the content size.
  const auto frame_with_window = [&](int bits) {
    return sized.substr(0, 4) + '\0' + static_cast<char>((bits - 10) << 3) + sized.substr(9);
  };
  const std::string earlier = GENERATE(false, true) ? sized : frame_with_window(21);
  const std::string prefix = GENERATE(false, true) ? Compress(Compression::kZstd, "a first frame") : "";
  Decompressor decompressor;
  const auto decodes = [&](const std::string& frame) {
    return absl::EndsWith(decompressor.Run(Compression::kZstd, prefix + frame, 2'000'000).value_or(""), bytes);
  };
  REQUIRE(decodes(earlier));
  CHECK_FALSE(decodes(frame_with_window(17)));
}

TEST_CASE("a malformed block can't read an earlier batch from the reused buffer", "[wire][compression]") {
  // Each block has a literal, and then a match at distance 0, which refers to bytes that the block hasn't written.
  const std::string lz4_header = Compress(Compression::kLz4, "a").substr(0, 7);
  const std::string lz4_block = std::string(
                                    "\x1f"
                                    "a\x00\x00\x40\xc0",
                                    6) +
                                "twelve bytes";
  const std::string lz4 = lz4_header + std::string("\x12\x00\x00\x00", 4) + lz4_block + std::string(4, '\0');
  const std::string snappy(
      "\x41\x00"
      "a\xfe\x00\x00",
      6);
  for (const auto& [codec, block] : {std::pair(Compression::kLz4, lz4), std::pair(Compression::kSnappy, snappy)}) {
    Decompressor decompressor;
    REQUIRE(decompressor.Run(codec, Compress(codec, std::string(200'000, 'S')), 200'000).ok());
    CHECK(decompressor.Run(codec, block, 200'000).value_or("").find('S') == absl::string_view::npos);
  }
}

TEST_CASE("the codecs keep a bounded amount of memory between calls", "[wire][compression]") {
  const size_t size = GENERATE(size_t{1} << 20, CompressionWorkspace::kBytesMax + 1);
  const std::string bytes(size, 'x');
  const std::string packed = Compress(Compression::kZstd, bytes);
  CHECK((Decompress(Compression::kZstd, packed, size).value() == bytes));
  std::vector<Decompressor> concurrent(20);
  for (Decompressor& decompressor : concurrent) REQUIRE(decompressor.Run(Compression::kZstd, packed, size).ok());
  concurrent.clear();
  CHECK(CompressionWorkspace::IdleBytes() <= CompressionWorkspace::kIdleBytesMax);
  CHECK((CompressionWorkspace::IdleBytes() >= size) == (size < CompressionWorkspace::kBytesMax));
}

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)  // sanitizers need terabytes of address space
TEST_CASE("decompression fails if there is no memory for its output", "[wire][compression]") {
  constexpr int kBlocks = 8192;  // each block expands to 128 KiB
  std::string frame("\x28\xb5\x2f\xfd\x00\x38", 6);
  for (int i = 1; i <= kBlocks; ++i) frame.append(i < kBlocks ? "\x02\x00\x10x" : "\x03\x00\x10x", 4);
  const testing::LittleMemory limit;
  CHECK(Decompress(Compression::kZstd, frame, INT32_MAX).status().code() == absl::StatusCode::kUnavailable);
}
#endif

}  // namespace
}  // namespace quorate::wire
