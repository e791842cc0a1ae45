// File: base/invariant.h
//
// QUORATE_INVARIANT says what holds whatever users, networks and disks do. A broken one is a bug of quorate's own. It
// stops the node that has it, and never the process, which is the host's.
//
//   QUORATE_INVARIANT(durable_end <= log_end, "durable_end=", durable_end.value(), " log_end=", log_end.value());
//   if (!QUORATE_INVARIANT(found != calls.end(), "id=", id)) return;   // where going on would be undefined
//
// The arguments after the condition are put together by absl::StrCat, and only when it is broken. The value is whether
// it holds. Input is never an invariant: what peers, files, options and the host's calls say is checked and refused.
//
// These are always on, so a condition costs a few instructions at most. One that walks over a whole list is a
// QUORATE_COSTLY_INVARIANT, which only builds without NDEBUG look at.
//
// How a node stops: whoever drives a core makes an InvariantScope around its events, and turns what is broken into a
// halt before anything leaves that the event brought about. Strands have a scope already (quorum/strand.h).
//
//   InvariantScope invariants;
//   partition.Step(event);
//   if (absl::Status broken = InvariantScope::Take(); !broken.ok()) return Halt(std::move(broken));
//
// Outside of any scope the value is all there is. In tests the first broken one ends the program
// (tests/support/catch_main.cc installs the hook).
//
// Threads: a scope belongs to the thread that made it. SetInvariantHook from any.
#ifndef QUORATE_BASE_INVARIANT_H_
#define QUORATE_BASE_INVARIANT_H_

#include <atomic>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace quorate {

// Scopes nest: the innermost one of the thread takes what breaks.
class InvariantScope {
 public:
  InvariantScope() : outer_(innermost_) { innermost_ = this; }
  ~InvariantScope() { innermost_ = outer_; }
  InvariantScope(const InvariantScope&) = delete;
  InvariantScope& operator=(const InvariantScope&) = delete;

  // The first invariant that broke in the innermost scope since the last call (kHalted, with file, line, condition and
  // context); OK when all held, or without a scope.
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

// Called with each broken invariant's text before anything else happens; null: nobody is. Returns the one before.
using InvariantHook = void (*)(const char* text);
inline std::atomic<InvariantHook> invariant_hook{nullptr};
inline InvariantHook SetInvariantHook(InvariantHook hook) { return invariant_hook.exchange(hook); }

// Keeps it for the scope. False, always. Cold: the compiler keeps what leads here out of the way of the rest.
[[gnu::cold]] bool InvariantBroken(const char* file, int line, const char* condition, const std::string& context);

// The text is put together out of line, so that a function with invariants needs no room for it.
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
