// File: multiraft/budgets/host_shares.h
//
// Divides a host's memory and its links' capacity among its groups.
//
// Thread-safe.
#ifndef QUORATE_MULTIRAFT_BUDGETS_HOST_SHARES_H_
#define QUORATE_MULTIRAFT_BUDGETS_HOST_SHARES_H_

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"
#include "multiraft/budgets/turns.h"
#include "multiraft/links/host_links.h"

namespace quorate::multiraft {

// The first half of the budget goes to whoever asks. Of the second half, a group gets an equal share, or one proposal.
// So groups that are stuck with a full queue leave room for the others.
class MemoryShares {
 public:
  explicit MemoryShares(size_t bytes) : bytes_(static_cast<int64_t>(bytes)) {}

  // The differences may be negative.
  void Add(int64_t bytes) { used_.fetch_add(bytes, std::memory_order_relaxed); }
  void AddGroups(int64_t groups) { groups_.fetch_add(groups, std::memory_order_relaxed); }
  // `held` is what the asking group has now.
  [[nodiscard]] absl::Status Admit(size_t bytes, size_t held) const;
  [[nodiscard]] bool is_short() const { return used() > bytes_ / 2; }
  [[nodiscard]] int64_t used() const { return used_.load(std::memory_order_relaxed); }

 private:
  const int64_t bytes_;
  std::atomic<int64_t> used_{0};
  std::atomic<int64_t> groups_{0};
};

// Lets only a few groups at a time read their logs or snapshots for a peer, and none while the links are backed up. A
// host with a new disk asks all its groups at once.
Turns::Rules RulesForReads(const HostLinks* links, size_t waiting_bytes_max);

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_BUDGETS_HOST_SHARES_H_
