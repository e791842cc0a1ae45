// File: base/final_error.h
//
// Marks an error that no repetition on the same object can cure, although another member may serve the call. The
// application's own member that has stopped is an example. IsRetriable is false for a marked error.
//
// EncodeStatus drops the mark, so a remote caller still tries another member. MayTryAgain (retry.h) ignores it.
#ifndef QUORATE_BASE_FINAL_ERROR_H_
#define QUORATE_BASE_FINAL_ERROR_H_

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/status_payload.h"

namespace quorate {

inline constexpr absl::string_view kFinalHereUrl = "quorate.dev/final-here";

inline absl::Status FinalHere(absl::Status error) {
  SetStatusPayload(kFinalHereUrl, "", &error);
  return error;
}

}  // namespace quorate

#endif  // QUORATE_BASE_FINAL_ERROR_H_
