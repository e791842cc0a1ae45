// File: raft/arriving_message.h
//
// Decides whether the bytes of an unfinished message count as a sign of life (M-60).
//
// A large message holds up everything behind it on its connection, heartbeats included. Its bytes show that the sender
// lives, but not that it is of use: a leader behind a link that lets one packet through now and then must be replaced.
// So each byte buys time. A message that falls kGrace behind the minimum rate counts as silence.
//
// Not thread-safe.
#ifndef QUORATE_RAFT_ARRIVING_MESSAGE_H_
#define QUORATE_RAFT_ARRIVING_MESSAGE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "absl/time/time.h"
#include "quorate/environment.h"

namespace quorate::raft {

class ArrivingMessage {
 public:
  // Records `bytes` more. Returns true if they count.
  bool Grew(Instant now, size_t bytes) {
    const Instant latest = now + kGrace;
    const absl::Duration bought = absl::Seconds(bytes) / kBytesPerSecondMin;
    counts_until_ = std::min(counts_until_.value_or(latest) + bought, latest);
    return now < *counts_until_;
  }
  void Ended() { counts_until_.reset(); }
  [[nodiscard]] bool is_under_way() const { return counts_until_.has_value(); }

 private:
  static constexpr int64_t kBytesPerSecondMin = 16 << 10;
  static constexpr absl::Duration kGrace = absl::Seconds(3);  // for TCP's slow start and its retransmissions

  std::optional<Instant> counts_until_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_ARRIVING_MESSAGE_H_
