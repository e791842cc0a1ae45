#include "base/response_budget.h"

#include <algorithm>
#include <utility>

namespace quorate {
namespace {

// Every response is granted at least this many bytes, even if the budget is used up. A consumer that reads its
// responses therefore keeps making progress while other consumers hold the whole budget.
constexpr uint64_t kResponseGrantMin = 64u << 10;

}  // namespace

class ResponseBudget::PinnedFile {
 public:
  PinnedFile(std::shared_ptr<ResponseBudget> budget, std::shared_ptr<const void> file)
      : budget_(std::move(budget)), file_(std::move(file)) {}
  ~PinnedFile() { --budget_->files_; }
  PinnedFile(const PinnedFile&) = delete;
  PinnedFile& operator=(const PinnedFile&) = delete;

 private:
  const std::shared_ptr<ResponseBudget> budget_;
  const std::shared_ptr<const void> file_;
};

void ResponseBudget::Charge::Set(uint64_t bytes) {
  // If `bytes` is less than `bytes_`, the unsigned difference wraps around, so fetch_add subtracts the right amount.
  if (budget_ != nullptr && bytes != bytes_) budget_->used_.fetch_add(bytes - bytes_, std::memory_order_relaxed);
  bytes_ = bytes;
}

void ResponseBudget::Charge::MoveTo(std::shared_ptr<ResponseBudget> budget) {
  const uint64_t bytes = bytes_;
  Set(0);
  budget_ = std::move(budget);
  Set(bytes);
}

// A grant is the size to which one response may grow. For example, take a budget of 100 MiB, of which other responses
// use 15 MiB. Only three quarters of the budget can be granted, so 75 - 15 = 60 MiB are available. The response gets a
// third of that, 20 MiB.
//
// The last quarter of the budget is a reserve, because responses use memory even when nothing is available. A grant is
// never smaller than kResponseGrantMin bytes, and a response always includes its first batch, however large it is.
uint64_t ResponseBudget::Grant(uint64_t held) const {
  const uint64_t grantable = bytes_max_ / 4 * 3;
  const uint64_t others = used() - held;
  return std::max((grantable - std::min(grantable, others)) / 3, kResponseGrantMin);
}

std::shared_ptr<const void> ResponseBudget::PinFile(std::shared_ptr<const void> file) {
  if (++files_ <= files_max_) return std::make_shared<PinnedFile>(shared_from_this(), std::move(file));
  --files_;
  return nullptr;
}

void ResponseBudget::AddHolder(const std::shared_ptr<Holder>& holder) {
  const MutexLock lock(mutex_);
  holders_[holder.get()] = holder;
}

void ResponseBudget::RemoveHolder(const Holder* holder) {
  decltype(holders_)::node_type removed;  // destroyed without the lock
  const MutexLock lock(mutex_);
  removed = holders_.extract(holder);
}

void ResponseBudget::Enforce(const Holder* spared) {
  while (used() > bytes_max_) {
    const std::shared_ptr<Holder> slowest = TakeSlowestHolder(spared);
    if (slowest == nullptr) return;
    slowest->Evict();
  }
}

std::shared_ptr<ResponseBudget::Holder> ResponseBudget::TakeSlowestHolder(const Holder* spared) {
  const MutexLock lock(mutex_);
  const Holder* slowest = nullptr;
  for (const auto& [holder, owner] : holders_) {
    if (holder != spared && (slowest == nullptr || holder->last_progress() < slowest->last_progress())) {
      slowest = holder;
    }
  }
  return slowest == nullptr ? nullptr : std::move(holders_.extract(slowest).mapped());
}

}  // namespace quorate
