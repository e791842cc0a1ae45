#include "raft/successors.h"

#include <algorithm>
#include <tuple>

#include "base/invariant.h"

namespace quorate::raft {

std::vector<ReplicaKey> RankSuccessors(std::vector<Successor> successors, Handover handover, Offset committed) {
  const auto chosen = std::count_if(successors.begin(), successors.end(), [](const Successor& s) { return s.chosen; });
  QUORATE_INVARIANT(chosen <= 1, "chosen=", chosen);
  std::erase_if(successors, [](const Successor& successor) { return successor.priority == kPriorityNever; });
  // The part of a successor's log that counts in the ranking, ahead of its priority.
  const auto log = [&](const Successor& successor) {
    switch (handover) {
      case Handover::kAtOnce:
        return successor.durable_end;
      case Handover::kOnceCommitted:
        return successor.durable_end >= committed ? committed : kNoOffset;
      case Handover::kOnceCaughtUp:
        break;
    }
    return kNoOffset;
  };
  const auto rank = [&](const Successor& successor) {
    return std::tuple(successor.chosen, log(successor), successor.priority, successor.durable_end);
  };
  std::stable_sort(successors.begin(), successors.end(),
                   [&](const Successor& a, const Successor& b) { return rank(a) > rank(b); });
  std::vector<ReplicaKey> keys;
  for (const Successor& successor : successors) keys.push_back(successor.key);
  return keys;
}

}  // namespace quorate::raft
