// File: base/paths.h
//
// Compares paths as users type them. It keeps no state, and touches no file.
#ifndef QUORATE_BASE_PATHS_H_
#define QUORATE_BASE_PATHS_H_

#include "absl/strings/string_view.h"

namespace quorate {

// Whether two paths are equal but for their trailing slashes.
inline bool IsSameDirectory(absl::string_view a, absl::string_view b) {
  const auto trimmed = [](absl::string_view path) { return path.substr(0, path.find_last_not_of('/') + 1); };
  return trimmed(a) == trimmed(b);
}

}  // namespace quorate

#endif  // QUORATE_BASE_PATHS_H_
