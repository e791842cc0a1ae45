#include "testing/missing_features.h"

#include <cstdio>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace quorate::testing {
namespace {

// The code alone wouldn't do, because a case may pass on an adapter's own error.
constexpr absl::string_view kMissingFeaturePrefix = "the adapter lacks a later feature: ";

}  // namespace

absl::Status MissingFeature(absl::string_view feature, absl::string_view consequence) {
  return absl::UnimplementedError(absl::StrCat(kMissingFeaturePrefix, feature, ". Without it, ", consequence, "."));
}

absl::Status ExcuseMissingFeature(absl::Status result, const ConformanceOptions& options) {
  if (options.require_all_features || !absl::StartsWith(result.message(), kMissingFeaturePrefix)) return result;
  const std::string sentence(result.message());
  if (options.on_missing_feature) {
    options.on_missing_feature(sentence);
  } else {
    std::fprintf(stderr, "quorate conformance: %s\n", sentence.c_str());
  }
  return absl::OkStatus();
}

}  // namespace quorate::testing
