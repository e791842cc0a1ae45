// The text form of a SessionId (quorate/client_session.h).
#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "quorate/client_session.h"
#include "quorate/status.h"

namespace quorate {

std::string SessionId::ToString() const {
  return absl::StrCat(absl::Hex(static_cast<uint32_t>(epoch.value()), absl::kZeroPad8),
                      absl::Hex(static_cast<uint64_t>(offset.value()), absl::kZeroPad16));
}

absl::StatusOr<SessionId> SessionId::Parse(absl::string_view text) {
  constexpr size_t kEpochDigits = 8;
  constexpr size_t kDigits = 24;
  text = absl::StripAsciiWhitespace(text);
  uint32_t epoch = 0;
  uint64_t offset = 0;
  if (text.size() == kDigits && std::ranges::all_of(text, absl::ascii_isxdigit) &&
      absl::SimpleHexAtoi(text.substr(0, kEpochDigits), &epoch) &&
      absl::SimpleHexAtoi(text.substr(kEpochDigits), &offset)) {
    return SessionId{Epoch(static_cast<int32_t>(epoch)), Offset(static_cast<int64_t>(offset))};
  }
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat("a session's id has ", kDigits, " hexadecimal digits, unlike ",
                                QuotedText(text.substr(0, 2 * kDigits))));
}

}  // namespace quorate
