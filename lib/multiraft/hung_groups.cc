#include "multiraft/hung_groups.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "quorate/quorum_node.h"

namespace quorate::multiraft {
namespace {

constexpr size_t kSampledGroupsMax = 64;

}  // namespace

absl::Duration AgeOfApply(const QuorumDescription& group) {
  return group.applied_end >= group.snapshot.end ? group.apply_age : absl::ZeroDuration();
}

absl::Duration AgeOfCommonHang(const Ports& ports, Instant now) {
  if (ports.applying < 2) return absl::ZeroDuration();
  const auto stands_still = [since = now + -kShortestHang](const GroupPort& port) {
    return port.owes_since() <= since;
  };
  const std::vector<std::shared_ptr<GroupPort>> suspects = ports.Where(stands_still);
  const size_t stride = 1 + suspects.size() / kSampledGroupsMax;
  std::vector<absl::Duration> ages;
  for (size_t i = 0; i < suspects.size(); i += stride) {
    const absl::Duration age = AgeOfApply(suspects[i]->Describe().value_or(QuorumDescription()));
    if (age >= kShortestHang) ages.push_back(age);
  }
  if (ages.size() < 2) return absl::ZeroDuration();

  std::vector<Instant> applied;
  for (const std::shared_ptr<GroupPort>& port : ports.Where(std::not_fn(stands_still))) {
    applied.push_back(port->applied_at());
  }
  std::ranges::sort(applied, std::greater());
  if (const size_t hung = ages.size() * stride; applied.size() >= hung) {
    std::erase_if(ages, [&](absl::Duration age) { return now + -age <= applied[hung - 1]; });
  }
  std::ranges::sort(ages, std::greater());
  return ages.size() < 2 ? absl::ZeroDuration() : ages[1];
}

}  // namespace quorate::multiraft
