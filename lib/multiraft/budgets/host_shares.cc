#include "multiraft/budgets/host_shares.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"

namespace quorate::multiraft {

absl::Status MemoryShares::Admit(size_t bytes, size_t held) const {
  const int64_t after = used() + static_cast<int64_t>(bytes);
  if (after <= bytes_ / 2) return absl::OkStatus();
  const int64_t share = bytes_ / 2 / std::max<int64_t>(groups_.load(std::memory_order_relaxed), 1);
  if (after <= bytes_ && (held == 0 || static_cast<int64_t>(held + bytes) <= share)) return absl::OkStatus();
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                   absl::StrCat("the host's groups hold ", used(), " bytes, ", held,
                                " of them this group (limit: memory_bytes = ", bytes_, ")"));
}

Turns::Rules RulesForReads(const HostLinks* links, size_t waiting_bytes_max) {
  constexpr uint64_t kReadsMax = 16;
  return {[=] { return links->prompt_waiting_bytes() < waiting_bytes_max ? kReadsMax : 0; }};
}

}  // namespace quorate::multiraft
