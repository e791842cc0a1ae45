#include "quorate/cluster_name.h"

#include "absl/numeric/int128.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/random_uuid.h"
#include "base/utf8.h"
#include "quorate/status.h"

namespace quorate {
namespace {

constexpr size_t kNameBytesMax = 255;

absl::Status Invalid(absl::string_view what) { return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, what); }

bool IsPrintableName(absl::string_view text) {
  while (!text.empty()) {
    if (IsControlCharacter(TakeUtf8Character(&text).value_or(0))) return false;
  }
  return true;
}

}  // namespace

absl::StatusOr<ClusterId> ParseClusterId(absl::string_view text) {
  const absl::StatusOr<ClusterId> own = ClusterId::Parse(text);
  if (own.ok() && !own->is_zero()) return *own;
  if (text.empty()) return Invalid("a cluster's id must not be empty");
  if (text.size() > kNameBytesMax) {
    return Invalid(absl::StrCat("a cluster's id may have at most ", kNameBytesMax, " bytes, not ", text.size()));
  }
  if (!IsPrintableName(text) || absl::StripAsciiWhitespace(text).empty()) {
    return Invalid(absl::StrCat("'", ReadableText(text), "' can't be a cluster's id: it must be readable text"));
  }
  // Hash the name with 128-bit FNV-1a, and format the hash as a UUID of version 8.
  constexpr absl::uint128 kPrime = absl::MakeUint128(0x0000000001000000, 0x000000000000013B);
  absl::uint128 hash = absl::MakeUint128(0x6C62272E07BB0142, 0x62B821756295C58D);
  for (const char c : text) hash = (hash ^ static_cast<uint8_t>(c)) * kPrime;
  constexpr uint64_t kVersionMask = 0xF000, kVersion8 = 0x8000;
  constexpr uint64_t kVariantMask = 0xC000000000000000, kVariant = 0x8000000000000000;
  return ClusterId(Uuid((absl::Uint128High64(hash) & ~kVersionMask) | kVersion8,
                        (absl::Uint128Low64(hash) & ~kVariantMask) | kVariant));
}

DirectoryId NewDirectoryId(Random& random) { return DirectoryId(RandomUuid(&random)); }

}  // namespace quorate
