#include "quorum/state/refusals.h"

#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/restated.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate {
namespace {

constexpr absl::string_view kResultMark = "\377\376quorate:";
constexpr absl::string_view kRefusedResult = "\377\376quorate:refused:";
constexpr absl::string_view kEscapedResult = "\377\376quorate:result:";

// The code follows the message as text, so that release 1.1 still reads a refusal, and can show it. This code needs no
// suffix.
constexpr absl::StatusCode kPlainRefusalCode = absl::StatusCode::kFailedPrecondition;

std::string SuffixOfCode(absl::StatusCode code) { return absl::StrCat(" [code=", absl::StatusCodeToString(code), "]"); }

std::optional<absl::StatusCode> TakeCodeSuffix(absl::string_view* text) {
  if (!absl::EndsWith(*text, "]")) return std::nullopt;
  for (int number = 1; number <= static_cast<int>(absl::StatusCode::kUnauthenticated); ++number) {
    const auto code = static_cast<absl::StatusCode>(number);
    if (absl::ConsumeSuffix(text, SuffixOfCode(code))) return code;
  }
  return std::nullopt;
}

absl::Status RefusalInResult(absl::string_view result) {
  if (!absl::ConsumePrefix(&result, kRefusedResult)) return absl::OkStatus();
  const absl::StatusCode code = TakeCodeSuffix(&result).value_or(kPlainRefusalCode);
  return MakeRefusal(code, {.reason = Reason::kRefused, .outcome = Outcome::kNotApplied}, result);
}

}  // namespace

absl::StatusOr<std::string> ResultOrRefusal(std::string result) {
  if (absl::Status refusal = RefusalInResult(result); !refusal.ok()) return refusal;
  if (absl::StartsWith(result, kEscapedResult)) result.erase(0, kEscapedResult.size());
  return result;
}

void quorum::EncodeRefusal(const absl::Status& refusal, int16_t level, std::string* result) {
  if (!refusal.ok()) {
    absl::string_view message = refusal.message().substr(0, limits::kPeerTextBytesMax);
    *result = absl::StrCat(kRefusedResult, message);
    // A message may quote a user's data too, which must not pass for the code.
    const bool needs_code = refusal.code() != kPlainRefusalCode || TakeCodeSuffix(&message).has_value();
    if (needs_code && level >= kRefusalCodesLevel) *result += SuffixOfCode(refusal.code());
  } else if (absl::StartsWith(*result, kResultMark)) {
    *result = absl::StrCat(kEscapedResult, *result);
  }
}

absl::Status quorum::RefusalOf(absl::Span<const std::string> results) {
  return results.size() == 1 ? RefusalInResult(results.front()) : absl::OkStatus();
}

void quorum::FailIfRefused(absl::StatusOr<Proposed>* proposed) {
  if (!proposed->ok()) return;
  if (absl::Status refusal = RefusalOf((*proposed)->results); !refusal.ok()) *proposed = std::move(refusal);
}

void quorum::HeedRefusal(absl::StatusOr<Proposed>* written) {
  if (!written->ok() || (*written)->results.size() != 1) return;
  std::string& result = (*written)->results.front();
  if (!absl::StartsWith(result, kResultMark)) return;
  if (absl::StatusOr<std::string> decoded = ResultOrRefusal(result); decoded.ok()) {
    result = *std::move(decoded);
  } else {
    *written = decoded.status();
  }
}

}  // namespace quorate
