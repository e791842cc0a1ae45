// How a conformance case says that an adapter lacks a later feature, and what ConformanceOptions make of that.
#ifndef QUORATE_TESTING_MISSING_FEATURES_H_
#define QUORATE_TESTING_MISSING_FEATURES_H_

#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "quorate/testing/conformance_options.h"

namespace quorate::testing {

// A case returns this after all its other checks.
absl::Status MissingFeature(absl::string_view feature, absl::string_view consequence);

// Reports a MissingFeature and turns it into OK, unless `options` require the feature. Other results stay.
absl::Status ExcuseMissingFeature(absl::Status result, const ConformanceOptions& options);

template <typename Case>
std::vector<Case> WithOptions(const ConformanceOptions& options, std::vector<Case> cases) {
  for (Case& test : cases) {
    test.run = [run = std::move(test.run), options](auto&& fixture) {
      return ExcuseMissingFeature(run(fixture), options);
    };
  }
  return cases;
}

}  // namespace quorate::testing

#endif  // QUORATE_TESTING_MISSING_FEATURES_H_
