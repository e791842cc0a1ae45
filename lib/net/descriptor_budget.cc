#include "net/descriptor_budget.h"

#include <sys/resource.h>

#include <algorithm>

namespace quorate::net {

DescriptorBudget DescriptorBudget::OfProcess() {
  constexpr rlim_t kUnlimited = 1U << 30;
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) limit.rlim_cur = kUnlimited;
  return DescriptorBudget(static_cast<int>(std::min(limit.rlim_cur, kUnlimited)));
}

}  // namespace quorate::net
