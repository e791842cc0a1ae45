// File: broker/coordinator/coordinator_budget.h
//
// Shares quorate.coordinator.state.bytes among the kinds of state of a broker's coordinators (K-C240). A kind may take
// all that the others leave. It may always take a quarter, so that no kind starves another. The sum thus stays below
// 7/4 of the budget, apart from what the broker takes over from others.
//
// Thread-safe. Several threads may take the same room, so each can exceed it by one request.
#ifndef QUORATE_BROKER_COORDINATOR_COORDINATOR_BUDGET_H_
#define QUORATE_BROKER_COORDINATOR_COORDINATOR_BUDGET_H_

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace quorate::broker {

enum class StateKind : uint8_t { kOffsets, kMembers, kTransactions, kShares };  // kOffsets includes the groups

class CoordinatorBudget {
 public:
  static constexpr char kKey[] = "quorate.coordinator.state.bytes";

  explicit CoordinatorBudget(uint64_t bytes = UINT64_MAX) : bytes_(std::min(bytes, UINT64_MAX / kKinds)) {}

  // Makes `bytes` one holder's part of the kind. `counted` remembers that part.
  void Count(StateKind kind, uint64_t bytes, uint64_t* counted) {
    // A negative difference wraps around, and so subtracts.
    if (bytes != *counted) used_[static_cast<size_t>(kind)] += bytes - std::exchange(*counted, bytes);
  }

  [[nodiscard]] uint64_t used(StateKind kind) const { return used_[static_cast<size_t>(kind)]; }
  [[nodiscard]] uint64_t Room(StateKind kind) const { return Less(LimitOf(kind), used(kind)); }
  // Known members may grow beyond Room, because a refusal would stop a group that works.
  [[nodiscard]] uint64_t RoomForKnownMembers() const { return Less(2 * bytes_, used(StateKind::kMembers)); }
  // The size from which a holder of `counted` bytes evicts what it can. That begins well below the limit, which leaves
  // room for the other kinds, and for holders with nothing to evict.
  [[nodiscard]] uint64_t PressureAt(StateKind kind, uint64_t counted) const {
    return Less(LimitOf(kind) / 4 * 3 + counted, used(kind));
  }

 private:
  static constexpr size_t kKinds = 4;

  static uint64_t Less(uint64_t from, uint64_t bytes) { return from - std::min(from, bytes); }
  [[nodiscard]] uint64_t LimitOf(StateKind kind) const {
    uint64_t left = bytes_;
    for (size_t other = 0; other < kKinds; ++other) {
      if (other != static_cast<size_t>(kind)) left = Less(left, used_[other]);
    }
    return std::max(left, bytes_ / kKinds);
  }

  const uint64_t bytes_;
  std::array<std::atomic<uint64_t>, kKinds> used_ = {};
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_COORDINATOR_COORDINATOR_BUDGET_H_
