// File: base/restated.h
//
// Gives an error another outcome, for a caller that knows more about the call than the error's source did.
#ifndef QUORATE_BASE_RESTATED_H_
#define QUORATE_BASE_RESTATED_H_

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "quorate/status.h"

namespace quorate {

// Makes a new error with the detail of `cause`, and with its message between `before` and `after`. The code follows
// from the reason. Other payloads, such as the mark of final_error.h, are dropped.
inline absl::Status Restated(const absl::Status& cause, Outcome outcome, absl::string_view before = "",
                             absl::string_view after = "") {
  StatusDetail detail = DetailOf(cause).value_or(StatusDetail());
  detail.outcome = outcome;
  return MakeError(detail, absl::StrCat(before, cause.message(), after));
}

}  // namespace quorate

#endif  // QUORATE_BASE_RESTATED_H_
