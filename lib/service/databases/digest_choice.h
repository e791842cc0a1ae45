// File: service/databases/digest_choice.h
//
// An adapter's CaptureDigestForComparison. It may use a view only if the application hasn't overridden
// DigestForComparison, and C++ can't ask for that. So it makes the call, while the adapter's own method returns a
// stand-in instead of reading the database.
//
// Both adapters use it, and neither links the other, so it is all inline. Only the apply thread calls it.
#ifndef QUORATE_SERVICE_DATABASES_DIGEST_CHOICE_H_
#define QUORATE_SERVICE_DATABASES_DIGEST_CHOICE_H_

#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "quorate/state_machine.h"

namespace quorate::databases {

class DigestChoice {
 public:
  static constexpr char kStandIn[] = "the adapter's digest";

  // The adapter's DigestForComparison returns kStandIn if this is true.
  bool WantsStandIn() {
    has_stood_in_ = is_asking_;
    return is_asking_;
  }

  absl::StatusOr<DeferredAnswer> Capture(StateMachine& machine,
                                         absl::FunctionRef<absl::StatusOr<DeferredAnswer>()> from_view) {
    absl::StatusOr<std::string> digest = Ask(machine);
    // The application has done all the work, and needn't do it again.
    if (!has_stood_in_) return DeferredAnswer([digest = std::move(digest)] { return digest; });
    return digest.ok() && *digest == kStandIn ? from_view() : DeferredAnswer();
  }

 private:
  absl::StatusOr<std::string> Ask(StateMachine& machine) {
    is_asking_ = true;
    has_stood_in_ = false;
    const absl::Cleanup end = [this] { is_asking_ = false; };
    return machine.DigestForComparison();
  }

  bool is_asking_ = false;
  bool has_stood_in_ = false;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_DIGEST_CHOICE_H_
