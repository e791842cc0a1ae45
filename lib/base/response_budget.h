// File: base/response_budget.h
//
// Limits how much memory, and how many open files, unsent responses may use. A response counts against this budget from
// the time when its records are read until its last byte is written to the socket. The budget reacts to rising usage in
// three steps:
//
// 1. A new response may use only a part of the free budget, so new responses get smaller as the budget fills.
// 2. Above half of the limit, a fetch responds as soon as it has any records, and stalled connections are closed.
// 3. Above the limit, the connections that have made no progress for the longest time are closed at once.
//
// A request never waits for the budget, so clients that stop reading can't starve other clients.
//
// Thread-safe.
#ifndef QUORATE_BASE_RESPONSE_BUDGET_H_
#define QUORATE_BASE_RESPONSE_BUDGET_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "quorate/environment.h"

namespace quorate {

class ResponseBudget : public std::enable_shared_from_this<ResponseBudget> {
 public:
  // A connection with unsent output. Both methods are called from any thread.
  class Holder {
   public:
    virtual ~Holder() = default;
    // The budget calls this method while it holds its own lock, so the method must not take any lock.
    [[nodiscard]] virtual Instant last_progress() const = 0;
    // Releases all of the holder's bytes before it returns, and closes the connection.
    virtual void Evict() = 0;
  };

  // The bytes that one response counts against a budget. Set() changes their number, and the destructor releases them.
  // Calls must come from one thread at a time.
  class Charge {
   public:
    // Counts nothing if `budget` is null.
    explicit Charge(std::shared_ptr<ResponseBudget> budget = nullptr) : budget_(std::move(budget)) {}
    ~Charge() { Set(0); }
    Charge(const Charge&) = delete;
    Charge& operator=(const Charge&) = delete;

    void Set(uint64_t bytes);
    void MoveTo(std::shared_ptr<ResponseBudget> budget);
    [[nodiscard]] const std::shared_ptr<ResponseBudget>& budget() const { return budget_; }

   private:
    std::shared_ptr<ResponseBudget> budget_;
    uint64_t bytes_ = 0;
  };

  ResponseBudget(uint64_t bytes_max, int files_max) : bytes_max_(bytes_max), files_max_(files_max) {}

  // Returns the size to which a response may grow. The result is never zero. `held` is the number of bytes that the
  // response already counts against the budget.
  [[nodiscard]] uint64_t Grant(uint64_t held) const;
  [[nodiscard]] bool IsUnderPressure() const { return used() > bytes_max_ / 2; }
  [[nodiscard]] uint64_t used() const { return used_.load(std::memory_order_relaxed); }

  // Returns a reference that keeps `file` alive and counts against `files_max`. Returns null if that limit is reached.
  [[nodiscard]] std::shared_ptr<const void> PinFile(std::shared_ptr<const void> file);

  void AddHolder(const std::shared_ptr<Holder>& holder);
  void RemoveHolder(const Holder* holder);
  // Evicts holders other than `spared` until usage is within the limit. Holder::Evict takes that holder's lock, so the
  // caller must not have locked any holder.
  void Enforce(const Holder* spared);

 private:
  class PinnedFile;

  std::shared_ptr<Holder> TakeSlowestHolder(const Holder* spared);

  const uint64_t bytes_max_;
  const int files_max_;
  std::atomic<uint64_t> used_{0};
  std::atomic<int> files_{0};
  Mutex mutex_;
  std::map<const Holder*, std::shared_ptr<Holder>> holders_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate

#endif  // QUORATE_BASE_RESPONSE_BUDGET_H_
