// File: base/last_copy.h
//
// Words a remedy that sets a replica's data aside. The same fault can strike all replicas, and a replica that doesn't
// run can't tell. An operator who then follows the plain advice on each of them is left without a copy.
#ifndef QUORATE_BASE_LAST_COPY_H_
#define QUORATE_BASE_LAST_COPY_H_

#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace quorate {

// `step` begins in lower case. Neither it nor the result ends with a full stop.
inline std::string UnlessLastCopy(absl::string_view step) {
  return absl::StrCat("Only if another voter is ready, ", step,
                      ". Otherwise keep these data, which may be the last copy: repair them, or restore a backup");
}

}  // namespace quorate

#endif  // QUORATE_BASE_LAST_COPY_H_
