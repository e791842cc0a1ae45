// File: quorum/state/digest_orders.h
//
// The comparisons for which this member is to take a digest (comparisons.h). The strand places an order, and the apply
// thread claims it at the order's mark in the log (digest_taker.h). A mark without an order, as after a restart, costs
// nothing.
//
// Thread-safe.
#ifndef QUORATE_QUORUM_STATE_DIGEST_ORDERS_H_
#define QUORATE_QUORUM_STATE_DIGEST_ORDERS_H_

#include <algorithm>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "base/mutex.h"
#include "quorate/client_session.h"

namespace quorate::quorum {

// A mark is a proposal of this session, with its comparison's token as the sequence. No such session can exist, so
// every release skips the proposal.
inline constexpr SessionId kDigestMarkSession{Epoch(), kNoOffset};

// StateMachine::DigestForComparison or what stands in for it, and DiskStateMachine::CaptureDatabaseDigest.
enum class DigestKind : uint8_t { kApplication, kDatabase };

struct TakenDigest {
  Offset offset;
  absl::StatusOr<std::string> digest;
};

class DigestOrders {
 public:
  // Places the order unless it exists. Returns its digest once that is taken.
  std::optional<TakenDigest> Place(uint64_t token, DigestKind kind = DigestKind::kApplication) {
    const MutexLock lock(mutex_);
    if (const auto found = std::ranges::find(orders_, token, &Order::token); found != orders_.end())
      return found->taken;
    if (orders_.size() == kOrdersMax) orders_.pop_front();
    orders_.push_back({token, kind, std::nullopt});
    return std::nullopt;
  }

  // Succeeds only once for an order, so that a repeated mark doesn't begin a second digest while the first one runs.
  std::optional<DigestKind> Claim(uint64_t token) {
    const MutexLock lock(mutex_);
    const auto found = std::ranges::find(orders_, token, &Order::token);
    if (found == orders_.end() || std::exchange(found->is_claimed, true)) return std::nullopt;
    return found->kind;
  }

  // The digests of kDatabase that are claimed, and not yet filled.
  [[nodiscard]] size_t running_screenings() const {
    const MutexLock lock(mutex_);
    return static_cast<size_t>(std::ranges::count_if(orders_, [](const Order& order) {
      return order.kind == DigestKind::kDatabase && order.is_claimed && !order.taken.has_value();
    }));
  }

  void Fill(uint64_t token, TakenDigest taken) {
    const MutexLock lock(mutex_);
    const auto found = std::ranges::find(orders_, token, &Order::token);
    if (found != orders_.end()) found->taken = std::move(taken);
  }

 private:
  static constexpr size_t kOrdersMax = 64;

  struct Order {
    uint64_t token;
    DigestKind kind;
    std::optional<TakenDigest> taken;
    bool is_claimed = false;
  };

  mutable Mutex mutex_;
  std::list<Order> orders_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_DIGEST_ORDERS_H_
