// File: quorum/writes/early_calls.h
//
// Holds the application's calls while a started node has no core yet, because it repairs its files.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_WRITES_EARLY_CALLS_H_
#define QUORATE_QUORUM_WRITES_EARLY_CALLS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "quorum/context/engine_context.h"

namespace quorate::quorum {

class EarlyCalls {
 public:
  // Gets the rest of the call's timeout, or the error that ends the call.
  using Resume = absl::AnyInvocable<void(const absl::StatusOr<absl::Duration>&) &&>;

  explicit EarlyCalls(EngineContext& context) : context_(context) {}

  [[nodiscard]] bool MustWait() const {
    return context_.core == nullptr && !context_.damage.empty() && context_.fault.ok() && !context_.stopping;
  }
  void Hold(absl::Duration timeout, size_t bytes, Resume resume);
  // Later calls `again` with the rest of the timeout and `done`, or else `done` with an error.
  template <typename Done, typename Again>
  void HoldAndRepeat(absl::Duration timeout, Done done, Again again) {
    Hold(timeout, 0,
         [done = std::move(done), again = std::move(again)](const absl::StatusOr<absl::Duration>& left) mutable {
           left.ok() ? again(*left, std::move(done)) : std::move(done)(left.status());
         });
  }
  // Resumes all calls in their order. MustWait is false by then.
  void Release();

 private:
  struct Held {
    Instant deadline;
    size_t bytes;
    Resume resume;
  };

  void End(uint64_t id);

  EngineContext& context_;
  std::map<uint64_t, Held> held_;
  uint64_t last_id_ = 0;
  size_t bytes_ = 0;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_EARLY_CALLS_H_
