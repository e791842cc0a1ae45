// Builds with different libraries share data, so their checksums must be equal.
#include "base/portable_crc.h"

#include <string>

#include "base/crc32c.h"
#include "base/crc64.h"
#include "base/xoshiro.h"
#include "support/catch.h"

namespace quorate {
namespace {

TEST_CASE("The portable checksums have the standards' check values") {
  CHECK(ExtendPortableCrc32c(0, "123456789") == 0xE3069283);
  CHECK(ExtendPortableCrc32c(0, std::string(32, '\xff')) == 0x62A8AB43);  // RFC 3720, B.4
  CHECK(ExtendPortableCrc64(0, "123456789") == 0x6C40DF5F0B497347);
}

TEST_CASE("The portable checksums equal this build's, at every length and split") {
  Xoshiro random(1);
  std::string bytes;
  while (bytes.size() < 600) {
    const absl::string_view a = absl::string_view(bytes).substr(0, random.Below(bytes.size() + 1));
    const absl::string_view b = absl::string_view(bytes).substr(a.size());
    REQUIRE(ExtendPortableCrc32c(Crc32c(a), b) == Crc32c(bytes));
    REQUIRE(ExtendPortableCrc64(Crc64(a), b) == Crc64(bytes));
    bytes += static_cast<char>(random.Below(256));
  }
}

}  // namespace
}  // namespace quorate
