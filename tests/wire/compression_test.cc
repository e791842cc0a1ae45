#include "wire/compression.h"

#include <string>

#include "base/xoshiro.h"
#include "support/catch.h"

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

}  // namespace
}  // namespace quorate::wire
