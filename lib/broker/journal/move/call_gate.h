// File: broker/journal/move/call_gate.h
//
// Lets a move (mover.h) hold back the calls for one partition while its log changes directories. Every call passes the
// gate, and keeps a ticket while it is in flight. The gate thus knows when the earlier calls have ended.
//
// Thread-safe. No call or task runs under the gate's lock.
#ifndef QUORATE_BROKER_JOURNAL_MOVE_CALL_GATE_H_
#define QUORATE_BROKER_JOURNAL_MOVE_CALL_GATE_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "base/mutex.h"
#include "broker/journal/journal.h"

namespace quorate::journal {

class CallGate {
 public:
  class Ticket {
   public:
    Ticket(Ticket&& other) noexcept : gate_(std::exchange(other.gate_, nullptr)), key_(other.key_) {}
    Ticket& operator=(Ticket&&) = delete;
    ~Ticket() {
      if (gate_ != nullptr) gate_->Leave(key_);
    }

   private:
    friend class CallGate;
    Ticket(CallGate* gate, const PartitionKey& key) : gate_(gate), key_(key) {}

    CallGate* gate_;
    PartitionKey key_;
  };

  CallGate(Clock* clock, uint64_t held_bytes_max) : clock_(clock), held_bytes_max_(held_bytes_max) {}

  // Runs `call` with a ticket: at once, or in Release if the partition is held. `bytes` is the size of the call's data.
  template <typename Call>
  void Pass(const PartitionKey& key, uint64_t bytes, Call call) {
    RelockableLock lock(mutex_);
    if (held_key_ == key) return Queue(bytes, std::move(call));
    ++in_flight_[key];
    lock.Unlock();
    std::move(call)(Ticket(this, key));
  }
  // Returns nullopt if the partition is held.
  std::optional<Ticket> TryPass(const PartitionKey& key);
  // Runs `task` once the calls that are held now have run, or at once if there is no hold.
  void AfterHeldCalls(Task task);

  // Holds the partition's calls back until Release. `idle` runs on any thread, once no ticket for the partition is
  // left, even if that is after Release. Hold must not be called again before both have happened.
  void Hold(const PartitionKey& key, Task idle);
  // Runs the held calls in order, and ends the hold. Does nothing without a hold. Only one thread may call it at a
  // time.
  void Release();

  [[nodiscard]] bool IsHeld(const PartitionKey& key) const;
  // Whether the held calls take up `held_bytes_max` or more.
  [[nodiscard]] bool is_full() const { return held_bytes_.load(std::memory_order_relaxed) >= held_bytes_max_; }
  // How long the present hold has lasted; zero if there is none.
  [[nodiscard]] absl::Duration Age() const;

 private:
  using HeldCall = absl::AnyInvocable<void(Ticket) &&>;

  void Queue(uint64_t bytes, HeldCall call) QUORATE_REQUIRES(mutex_);
  void Leave(const PartitionKey& key);

  Clock* const clock_;
  const uint64_t held_bytes_max_;
  // These two change only under mutex_.
  std::atomic<bool> is_holding_{false};
  std::atomic<uint64_t> held_bytes_{0};

  mutable Mutex mutex_;
  absl::flat_hash_map<PartitionKey, size_t> in_flight_ QUORATE_GUARDED_BY(mutex_);  // the number of tickets, if any
  std::optional<PartitionKey> held_key_ QUORATE_GUARDED_BY(mutex_);
  Instant held_since_ QUORATE_GUARDED_BY(mutex_);
  std::vector<HeldCall> held_ QUORATE_GUARDED_BY(mutex_);
  PartitionKey awaited_key_ QUORATE_GUARDED_BY(mutex_);
  Task idle_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_MOVE_CALL_GATE_H_
