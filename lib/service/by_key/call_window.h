// File: service/by_key/call_window.h
//
// The bound on a KeyRouter's open calls, which all partitions share (docs/internals/calls-by-key.md).
//
// One partition may fill the window. But a window that has refused a call is *crowded*, and then keeps room for the
// partitions that hold little.
//
// Any thread may call Admit, one at a time. The other methods belong to the router's executor.
#ifndef QUORATE_SERVICE_BY_KEY_CALL_WINDOW_H_
#define QUORATE_SERVICE_BY_KEY_CALL_WINDOW_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "quorate/environment.h"
#include "quorate/status.h"

namespace quorate::service {

class CallWindow {
 public:
  struct Share {
    size_t calls = 0;
    size_t bytes = 0;
  };

  explicit CallWindow(Share size) : size_(size) {}

  // A call has a place from Admit until Release.
  absl::Status Admit(Instant now, size_t bytes) {
    const Share open{calls_, bytes_};
    if (open.calls >= size_.calls || open.bytes + bytes > size_.bytes) {
      StayCrowded(now);
      return MakeError(Reason::kOverloaded, Outcome::kNotApplied, Describe(open));
    }
    ++calls_;
    bytes_ += bytes;
    return absl::OkStatus();
  }
  void Release(size_t bytes) {
    --calls_;
    bytes_ -= bytes;
  }

  // A call that has found its partition also counts toward that one's share.
  void Charge(Share* share, size_t bytes) {
    for (Share* sum : {share, &charged_}) *sum = {sum->calls + 1, sum->bytes + bytes};
  }
  void Refund(Share* share, size_t bytes) {
    for (Share* sum : {share, &charged_}) *sum = {sum->calls - 1, sum->bytes - bytes};
  }
  // Whether a partition holds no more than is free. That leaves room beside any number of busy partitions, also for the
  // calls that have yet to find theirs, and never stops a partition without calls.
  [[nodiscard]] bool IsModest(const Share& share) const {
    return share.calls <= size_.calls - charged_.calls && share.bytes <= size_.bytes - charged_.bytes;
  }

  [[nodiscard]] bool IsCrowded(Instant now) const { return now.nanos() < crowded_until_; }
  void StayCrowded(Instant now) { crowded_until_ = (now + kCrowdedFor).nanos(); }
  [[nodiscard]] bool IsHalfFree() const { return calls_ <= size_.calls / 2 && bytes_ <= size_.bytes / 2; }

  [[nodiscard]] std::string Describe(const Share& open) const {
    return absl::StrCat(open.calls, " calls with ", open.bytes, " bytes have no answer yet (limits: ", size_.calls,
                        " calls, ", size_.bytes, " bytes)");
  }

 private:
  static constexpr absl::Duration kCrowdedFor = absl::Seconds(2);

  const Share size_;
  std::atomic<size_t> calls_ = 0;
  std::atomic<size_t> bytes_ = 0;
  std::atomic<int64_t> crowded_until_ = INT64_MIN;
  Share charged_;
};

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_BY_KEY_CALL_WINDOW_H_
