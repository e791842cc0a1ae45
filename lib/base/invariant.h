// File: base/invariant.h
//
// QUORATE_INVARIANT states a condition that must hold no matter what users, networks and disks do. A broken invariant
// is a bug in quorate. A broken invariant halts only the affected node. The process keeps running, because it belongs
// to the application that embeds quorate.
//
//   QUORATE_INVARIANT(durable_end <= log_end, "durable_end=", durable_end.value(), " log_end=", log_end.value());
//   if (!QUORATE_INVARIANT(found != calls.end(), "id=", id)) return;   // if continuing would be undefined behavior
//
// The arguments after the condition form the error message. They are evaluated only if the condition is false, and are
// passed to absl::StrCat. The macro returns the condition's value. Don't use it to validate input. Invalid data from
// peers, files, options or the application must be refused with an ordinary error.
//
// Invariants are always checked, so a condition must cost no more than a few instructions. A condition that walks a
// whole list needs QUORATE_COSTLY_INVARIANT, which is skipped if NDEBUG is defined.
//
// The macro doesn't stop the node itself. Instead, an event loop creates an InvariantScope before it handles an event,
// and checks the scope afterwards. If an invariant broke, the loop halts the node, and doesn't send the messages that
// the event produced. Tasks that run on a Strand (base/strand.h) are already inside a scope.
//
//   InvariantScope invariants;
//   partition.Step(event);
//   if (absl::Status broken = InvariantScope::Take(); !broken.ok()) return Halt(std::move(broken));
//
// Outside any scope the macro only returns its value. In tests the first broken invariant ends the program, because
// tests/support/catch_main.cc installs an InvariantHook (see below).
//
// Threads: a scope belongs to the thread that made it. Any thread may call SetInvariantHook.
#ifndef QUORATE_BASE_INVARIANT_H_
#define QUORATE_BASE_INVARIANT_H_

#include <atomic>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace quorate {

// Records the invariants that break on this thread. Scopes may nest, and only the innermost scope records.
class InvariantScope {
 public:
  InvariantScope() : outer_(innermost_) { innermost_ = this; }
  ~InvariantScope() { innermost_ = outer_; }
  InvariantScope(const InvariantScope&) = delete;
  InvariantScope& operator=(const InvariantScope&) = delete;

  // Returns the first invariant that broke in the innermost scope since the last call. The error is kHalted, and names
  // the file, line, condition and context. Returns OK if no invariant broke, or if there is no scope.
  static absl::Status Take() {
    if (innermost_ == nullptr || innermost_->broken_.ok()) return absl::OkStatus();
    return std::exchange(innermost_->broken_, absl::OkStatus());
  }

 private:
  friend bool InvariantBroken(const char* file, int line, const char* condition, const std::string& context);
  static inline thread_local InvariantScope* innermost_ = nullptr;
  InvariantScope* const outer_;
  absl::Status broken_;
};

// The hook receives each broken invariant's text before the scope records it. The hook may be null. The setter returns
// the previous hook.
using InvariantHook = void (*)(const char* text);
inline std::atomic<InvariantHook> invariant_hook{nullptr};
inline InvariantHook SetInvariantHook(InvariantHook hook) { return invariant_hook.exchange(hook); }

// Records the failure in the current scope, and always returns false. Marked cold, so that the compiler moves the
// calling code off the hot path.
[[gnu::cold]] bool InvariantBroken(const char* file, int line, const char* condition, const std::string& context);

// The text is built out of line, so that a function with invariants needs no stack space for it.
template <typename... Parts>
[[gnu::cold, gnu::noinline]] bool InvariantBrokenWith(const char* file, int line, const char* condition,
                                                      Parts... parts) {
  return InvariantBroken(file, line, condition, absl::StrCat(parts...));
}

}  // namespace quorate

#define QUORATE_INVARIANT(condition, ...) \
  (static_cast<bool>(condition) ||        \
   ::quorate::InvariantBrokenWith(__FILE__, __LINE__, #condition __VA_OPT__(, ) __VA_ARGS__))

#ifdef NDEBUG
#define QUORATE_COSTLY_INVARIANT(condition, ...) (true || QUORATE_INVARIANT(condition __VA_OPT__(, ) __VA_ARGS__))
#else
#define QUORATE_COSTLY_INVARIANT(condition, ...) QUORATE_INVARIANT(condition __VA_OPT__(, ) __VA_ARGS__)
#endif

#endif  // QUORATE_BASE_INVARIANT_H_
