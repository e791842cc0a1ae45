#include "quorate/version.h"

#include "absl/strings/str_cat.h"
#include "support/catch.h"

#if !QUORATE_VERSION_AT_LEAST(0, 4, 9) || QUORATE_VERSION_AT_LEAST(QUORATE_VERSION_MAJOR + 1, 0, 0)
#error "an earlier part of a version must outweigh the later ones"
#endif

TEST_CASE("The version's text and numbers agree") {
  CHECK(absl::StrCat(QUORATE_VERSION_MAJOR, ".", QUORATE_VERSION_MINOR, ".", QUORATE_VERSION_PATCH) ==
        QUORATE_VERSION_STRING);
  CHECK(QUORATE_VERSION_AT_LEAST(QUORATE_VERSION_MAJOR, QUORATE_VERSION_MINOR, QUORATE_VERSION_PATCH));
  CHECK_FALSE(QUORATE_VERSION_AT_LEAST(QUORATE_VERSION_MAJOR, QUORATE_VERSION_MINOR, QUORATE_VERSION_PATCH + 1));
}
