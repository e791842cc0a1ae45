#include "quorum/calls/refusals.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate {
namespace {

constexpr absl::string_view kResultMark = "\377\376quorate:";
constexpr absl::string_view kRefusedResult = "\377\376quorate:refused:";
constexpr absl::string_view kEscapedResult = "\377\376quorate:result:";

}  // namespace

absl::StatusOr<std::string> ResultOrRefusal(std::string result) {
  if (absl::StartsWith(result, kRefusedResult))
    return MakeError(Reason::kRefused, Outcome::kNotApplied, result.substr(kRefusedResult.size()));
  if (absl::StartsWith(result, kEscapedResult)) result.erase(0, kEscapedResult.size());
  return result;
}

void quorum::EncodeRefusal(const absl::Status& refusal, std::string* result) {
  if (!refusal.ok()) {
    *result = absl::StrCat(kRefusedResult, refusal.message().substr(0, limits::kPeerTextBytesMax));
  } else if (absl::StartsWith(*result, kResultMark)) {
    *result = absl::StrCat(kEscapedResult, *result);
  }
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
