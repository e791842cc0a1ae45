#include "partition/waits.h"

#include <algorithm>

#include "base/invariant.h"
#include "wire/errors.h"

namespace quorate::partition {

void WaitingWrites::Add(uint64_t token, Offset needed, Offset reported, Instant deadline) {
  QUORATE_INVARIANT(first_ <= writes_.size(), "spent=", first_, " of=", writes_.size());
  QUORATE_COSTLY_INVARIANT(std::none_of(writes_.begin() + static_cast<ptrdiff_t>(first_), writes_.end(),
                                        [token](const Write& write) { return write.token == token; }),
                           "token=", token);
  // Almost always at the end; only a write that was sent again waits for an older offset.
  const auto place = std::upper_bound(writes_.begin() + static_cast<ptrdiff_t>(first_), writes_.end(), needed,
                                      [](Offset offset, const Write& write) { return offset < write.needed; });
  writes_.insert(place, {token, needed, reported, deadline});
  next_deadline_ = std::min(next_deadline_, deadline);
}

void WaitingWrites::Reach(Offset reached, std::vector<Finished>* out) {
  for (; first_ < writes_.size() && writes_[first_].needed <= reached; ++first_) {
    out->push_back({writes_[first_].token, wire::kNone, writes_[first_].reported});
  }
  ForgetSpent();
}

void WaitingWrites::ForgetSpent() {
  if (first_ == writes_.size()) {
    writes_.clear();
    next_deadline_ = Instant::Infinite();
  } else if (first_ * 2 > writes_.size()) {
    writes_.erase(writes_.begin(), writes_.begin() + static_cast<ptrdiff_t>(first_));
  } else {
    return;
  }
  first_ = 0;
  QUORATE_COSTLY_INVARIANT(std::is_sorted(writes_.begin(), writes_.end(),
                                          [](const Write& a, const Write& b) { return a.needed < b.needed; }),
                           "waiting=", writes_.size());
}

void WaitingWrites::Expire(Instant now, std::vector<Finished>* out) {
  if (now < next_deadline_) return;
  next_deadline_ = Instant::Infinite();
  std::vector<Write> left;
  for (; first_ < writes_.size(); ++first_) {
    const Write& write = writes_[first_];
    if (write.deadline <= now) {
      out->push_back({write.token, wire::kRequestTimedOut, write.reported});
    } else {
      next_deadline_ = std::min(next_deadline_, write.deadline);
      left.push_back(write);
    }
  }
  writes_.swap(left);
  first_ = 0;
}

void WaitingWrites::FailAll(wire::ErrorCode error, std::vector<Finished>* out) {
  for (; first_ < writes_.size(); ++first_) out->push_back({writes_[first_].token, error, writes_[first_].reported});
  ForgetSpent();
}

void WaitingReaders::Add(uint64_t token, ReadLimit limit, Offset after) {
  QUORATE_COSTLY_INVARIANT(
      std::none_of(readers_.begin(), readers_.end(), [token](const Reader& reader) { return reader.token == token; }),
      "token=", token);
  readers_.push_back({token, limit, after});
}

void WaitingReaders::Remove(uint64_t token) {
  std::erase_if(readers_, [token](const Reader& reader) { return reader.token == token; });
}

void WaitingReaders::Reach(ReadLimit limit, Offset reached, std::vector<uint64_t>* out) {
  std::erase_if(readers_, [&](const Reader& reader) {
    if (reader.limit != limit || reader.after >= reached) return false;
    out->push_back(reader.token);
    return true;
  });
}

void WaitingReaders::WakeAll(std::vector<uint64_t>* out) {
  for (const Reader& reader : readers_) out->push_back(reader.token);
  readers_.clear();
}

}  // namespace quorate::partition
