// File: raft/receive_window.h
//
// Lets a follower catch up over a slow link.
//
// While a large message crosses a slow link, the leader seems silent if the transport reports only whole messages, or
// if the link is too slow for the parts to count (arriving_message.h). The follower times out and opens a new fetch
// session, so the leader sends the same records again. The follower then drops the first copy, because that copy
// belongs to the old session. Three measures keep this cycle from repeating:
//
//  - The window limits the bytes that the follower asks for. After a timeout the window is small. It then grows for as
//    long as messages arrive quickly, as in TCP's slow start.
//  - A single batch may be larger than the window. If such a message arrives slowly, the follower waits longer for the
//    next messages, until it has caught up.
//  - If a follower times out twice in a row while it catches up, its next session is a probe, which asks for no
//    records. The response shows that the old sessions' messages have left the link. The follower then asks again.
//
// Single-threaded, like the whole Raft core.
#ifndef QUORATE_RAFT_RECEIVE_WINDOW_H_
#define QUORATE_RAFT_RECEIVE_WINDOW_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/limits.h"

namespace quorate::raft {

class ReceiveWindow {
 public:
  // Makes the window as small as possible.
  void Shrink() { bytes_ = kBytesMin; }
  void OnTimeout() {
    Shrink();
    has_late_response_ = false;
    needs_probe_ = std::exchange(has_timed_out_, true) && !is_caught_up_;
  }
  // Call it for each response of the current session.
  void OnSessionResponse() { has_timed_out_ = needs_probe_ = has_late_response_ = false; }
  [[nodiscard]] bool needs_probe() const { return needs_probe_; }
  // Whether the leader has responded since the follower's last timeout. If so, the leader is alive but may be far away.
  [[nodiscard]] bool has_late_response() const { return has_late_response_; }
  // Returns how many of the `wanted` bytes the follower may ask for.
  [[nodiscard]] uint32_t Limit(uint32_t wanted) const { return std::min(wanted, bytes_); }
  // The follower waits at least this long for the leader's next message. It is zero unless the link is slow.
  [[nodiscard]] absl::Duration wait_min() const { return wait_min_; }

  // Records a response of the current leader that carries `bytes` of records. Responses that the follower drops count
  // too, because they also show the link's speed. `timeout` is the follower's normal failure-detection timeout.
  void OnResponse(Instant now, size_t bytes, bool in_session, absl::Duration timeout) {
    has_late_response_ = has_timed_out_;
    // Don't time an empty response outside the session, because it may answer the follower's search for the leader.
    // The search can use a second connection, so its response can overtake a large message. Measured from that
    // response, the large message would seem to have arrived quickly.
    if (bytes == 0 && !in_session && last_response_.has_value()) return;
    const std::optional<Instant> previous = std::exchange(last_response_, now);
    if (bytes > kBytesMin) is_caught_up_ = false;
    if (bytes_ == kBytesMax || !previous.has_value()) return;
    const absl::Duration gap = now - *previous;
    if (gap > timeout / 3) {
      if (bytes > kBytesMin) wait_min_ = std::max(wait_min_, std::min(2 * gap, kWaitMax));
      return;
    }
    // This message arrived quickly, so a message of twice its size would still arrive within the timeout.
    bytes_ = static_cast<uint32_t>(std::min<size_t>(bytes_ + bytes, kBytesMax));
    if (bytes_ == kBytesMax) wait_min_ = absl::ZeroDuration();
  }
  void OnCaughtUp() {
    is_caught_up_ = true;
    wait_min_ = absl::ZeroDuration();
  }
  void OnNewEpoch() {
    has_timed_out_ = needs_probe_ = has_late_response_ = false;
    last_response_.reset();
    wait_min_ = absl::ZeroDuration();
  }

 private:
  static constexpr uint32_t kBytesMin = 16u << 10;
  static constexpr uint32_t kBytesMax = limits::kFetchCreditBytesMax;
  static constexpr absl::Duration kWaitMax = absl::Seconds(30);

  uint32_t bytes_ = kBytesMax;
  std::optional<Instant> last_response_;
  absl::Duration wait_min_;
  bool is_caught_up_ = false;
  bool has_timed_out_ = false;
  bool needs_probe_ = false;
  bool has_late_response_ = false;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_RECEIVE_WINDOW_H_
