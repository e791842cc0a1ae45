// File: base/null_argument.h
//
// Builds the error that a public function returns for a null pointer argument.
#ifndef QUORATE_BASE_NULL_ARGUMENT_H_
#define QUORATE_BASE_NULL_ARGUMENT_H_

#include "absl/strings/str_cat.h"
#include "quorate/status.h"

namespace quorate {

inline absl::Status NullArgument(absl::string_view what) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat(what, " must not be null"));
}

}  // namespace quorate

#endif  // QUORATE_BASE_NULL_ARGUMENT_H_
