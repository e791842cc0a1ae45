// Runs a host's code. What it throws ends here, as a status: an exception never crosses into the library (F-H01).
#ifndef QUORATE_QUORUM_GUARDED_H_
#define QUORATE_QUORUM_GUARDED_H_

#include <exception>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/caught.h"
#include "quorate/status.h"

namespace quorate::quorum {

// `call` returns a status. `what` says whose code failed, and where.
template <typename Call>
absl::Status Guarded(absl::string_view what, Call call, Reason reason = Reason::kHalted) {
  absl::Status status = Caught([&]() -> absl::Status { return call(); },
                               [](const std::exception* thrown) { return absl::UnknownError(ThrownText(thrown)); });
  if (status.ok()) return status;
  return MakeError(reason, Outcome::kUnknown, absl::StrCat(what, ": ", status.message()));
}

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_GUARDED_H_
