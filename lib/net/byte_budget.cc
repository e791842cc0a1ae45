#include "net/byte_budget.h"

#include "base/invariant.h"

namespace quorate::net {

bool ByteBudget::EnterOrWait(const void* reader, bool in_frame, Task again, Sender sender) {
  const MutexLock lock(mutex_);
  // Set contended_ before reading used_. Release changes used_ first and then reads contended_. So either this call
  // sees the freed space, or Release sees the flag and wakes the reader.
  contended_ = true;
  if (HasRoomFor(sender) || above_ == reader) return true;
  if (in_frame && above_ == nullptr) {
    above_ = reader;
    return true;
  }
  (sender == Sender::kSlow ? slow_waiting_ : waiting_).push_back(std::move(again));
  return false;
}

void ByteBudget::EndFrame(const void* reader, BudgetShare* share) {
  if (!contended_) return;
  const MutexLock lock(mutex_);
  if (above_ != reader) return;
  QUORATE_INVARIANT(!share->above_, "bytes=", share->bytes());
  above_ = this;
  share->above_ = true;
}

void ByteBudget::Leave(const void* reader) {
  if (!contended_) return;
  {
    const MutexLock lock(mutex_);
    if (above_ != reader) return;
    above_ = nullptr;
  }
  Wake();
}

void ByteBudget::Release(size_t bytes, Sender sender, bool was_above) {
  if (sender == Sender::kSlow) used_by_slow_.fetch_sub(bytes);
  // If more bytes were released than are in use, used_ would wrap around, and the budget would stay wrong for ever.
  const size_t used = used_.fetch_sub(bytes);
  QUORATE_INVARIANT(used >= bytes, "released=", bytes, " of=", used);
  if (was_above) {
    const MutexLock lock(mutex_);
    above_ = nullptr;
  }
  // If `was_above` is true, the right to exceed the limit has just become free. A waiting reader can take that right,
  // so wake the readers even if the budget is still full.
  if (was_above || (contended_ && HasRoom())) Wake();
}

void ByteBudget::Wake() {
  std::vector<Task> woken;
  {
    const MutexLock lock(mutex_);
    woken.swap(waiting_);
    if (above_ == nullptr || HasSlowRoom()) {
      for (Task& task : std::exchange(slow_waiting_, {})) woken.push_back(std::move(task));
    }
    contended_ = above_ != nullptr;
  }
  for (Task& task : woken) std::move(task)();
}

}  // namespace quorate::net
