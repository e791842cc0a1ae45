// Attaches bytes to a status.
#ifndef QUORATE_BASE_STATUS_PAYLOAD_H_
#define QUORATE_BASE_STATUS_PAYLOAD_H_

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"

namespace quorate {

// The view avoids Cord's constructor for a temporary string. clang 18 and later mangle that template's name unlike gcc,
// and so don't find it in a distribution's Abseil.
inline void SetStatusPayload(absl::string_view url, absl::string_view bytes, absl::Status* status) {
  status->SetPayload(url, absl::Cord(bytes));
}

}  // namespace quorate

#endif  // QUORATE_BASE_STATUS_PAYLOAD_H_
