// Lets a test break an invariant on purpose. Outside these helpers, a broken invariant ends the test program
// (catch_main.cc).
//
//   CHECK(Breaks("epoch > last_epoch()", [&] { list.Begin(3, Offset(7)); }));
#ifndef QUORATE_TESTS_SUPPORT_BROKEN_INVARIANT_H_
#define QUORATE_TESTS_SUPPORT_BROKEN_INVARIANT_H_

#include <mutex>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/strings/match.h"
#include "base/invariant.h"
#include "support/catch.h"

namespace quorate {

// Runs `task`, and watches all threads for broken invariants. Returns the text of the first one, or "" if none broke.
// Only one test may call this function at a time.
inline std::string BrokenInvariant(absl::FunctionRef<void()> task) {
  static std::mutex mutex;
  static std::string first;  // guarded by mutex
  first.clear();
  const InvariantHook before = SetInvariantHook([](const char* text) {
    const std::lock_guard<std::mutex> lock(mutex);
    if (first.empty()) first = text;
  });
  task();
  SetInvariantHook(before);
  const std::lock_guard<std::mutex> lock(mutex);
  return first;
}

// Runs `task`. Returns true if it breaks an invariant, and the first such invariant's text contains `condition`.
inline bool Breaks(absl::string_view condition, absl::FunctionRef<void()> task) {
  const std::string broken = BrokenInvariant(task);
  UNSCOPED_INFO("broken: " << broken);
  return absl::StrContains(broken, condition);
}

}  // namespace quorate

#endif  // QUORATE_TESTS_SUPPORT_BROKEN_INVARIANT_H_
