// File: base/succession.h
//
// What every client and forwarder does with a call that waits at a leader which has been replaced (M-80).
//
// That leader may be frozen or cut off, and its connection then stays open for seconds. So a call that is safe to
// repeat goes to the successor at once. But the leader may also have handed over, and only its response can tell what
// became of any other call. Such a call waits for a grace, and then ends with an unknown outcome.
#ifndef QUORATE_BASE_SUCCESSION_H_
#define QUORATE_BASE_SUCCESSION_H_

#include <atomic>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/status.h"

namespace quorate {

// The grace covers a round trip between continents, and one retransmission or a stalled thread.
inline constexpr absl::Duration kReplacedLeaderGrace = absl::Seconds(1);

inline absl::Status LeaderWasReplaced() {
  return MakeError(Reason::kLeadershipLost, Outcome::kUnknown,
                   "the leader was replaced before it responded; the request may still take effect");
}

// A callback for which the leader's response races with the news of its successor. Thread-safe.
template <typename Response>
class RacedCallback {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;

  explicit RacedCallback(Done done) : done_(std::move(done)) {}

  // Returns the callback to the first caller, and null to all others.
  Done Take() { return taken_.exchange(true) ? Done() : std::move(done_); }
  void Run(absl::StatusOr<Response> response) {
    if (Done done = Take()) std::move(done)(std::move(response));
  }
  [[nodiscard]] bool taken() const { return taken_; }

 private:
  Done done_;
  std::atomic<bool> taken_ = false;
};

}  // namespace quorate

#endif  // QUORATE_BASE_SUCCESSION_H_
