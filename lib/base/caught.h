// File: base/caught.h
//
// Runs an application's code, and keeps whatever it throws out of the library.
#ifndef QUORATE_BASE_CAUGHT_H_
#define QUORATE_BASE_CAUGHT_H_

#include <exception>
#include <string>

#include "absl/strings/str_cat.h"

namespace quorate {

// Returns the result of `call`, or that of `otherwise` if it throws. `otherwise` gets the exception, or null if that is
// no std::exception.
template <typename Call, typename Otherwise>
auto Caught(Call call, Otherwise otherwise) -> decltype(call()) {
  try {
    return call();
  } catch (const std::exception& thrown) {
    return otherwise(&thrown);
  } catch (...) {
    return otherwise(nullptr);
  }
}

// An exception yields the result type's default. An authorizer that throws therefore refuses.
template <typename Call>
auto CaughtSilently(Call call) -> decltype(call()) {
  using Result = decltype(call());
  return Caught(call, [](const std::exception* /*thrown*/) { return Result(); });
}

inline std::string ThrownText(const std::exception* thrown) {
  return absl::StrCat("threw ", thrown != nullptr ? thrown->what() : "something that is no std::exception");
}

}  // namespace quorate

#endif  // QUORATE_BASE_CAUGHT_H_
