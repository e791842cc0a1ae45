// File: base/restated.h
//
// Gives an error another outcome, for a caller that knows more about the call than the error's source did.
#ifndef QUORATE_BASE_RESTATED_H_
#define QUORATE_BASE_RESTATED_H_

#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "quorate/status.h"

namespace quorate {

// MakeError for Reason::kRefused, whose code may be an application's.
inline absl::Status MakeRefusal(absl::StatusCode code, const StatusDetail& detail, absl::string_view message) {
  absl::Status refusal(code, message);
  MakeError(detail, "").ForEachPayload([&refusal](absl::string_view url, const absl::Cord& payload) {
    refusal.SetPayload(url, payload);
  });
  return refusal;
}

// Makes a new error with the detail of `cause`, and with its message between `before` and `after`. A refusal keeps its
// code. Other payloads, such as the mark of final_error.h, are dropped.
inline absl::Status Restated(const absl::Status& cause, Outcome outcome, absl::string_view before = "",
                             absl::string_view after = "") {
  StatusDetail detail = DetailOf(cause).value_or(StatusDetail());
  detail.outcome = outcome;
  const std::string message = absl::StrCat(before, cause.message(), after);
  return detail.reason == Reason::kRefused ? MakeRefusal(cause.code(), detail, message) : MakeError(detail, message);
}

}  // namespace quorate

#endif  // QUORATE_BASE_RESTATED_H_
