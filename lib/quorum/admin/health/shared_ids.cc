#include "quorum/admin/health/shared_ids.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"

namespace quorate::quorum {

void SharedIds::OnTime(Instant now) {
  // A host reports its own double.
  if (now < next_check_ || context_.tenancy.sharing().placement) return;
  next_check_ = now + absl::Seconds(1);
  std::vector<raft::ReplicaProgress> running;
  if (context_.core->role() == ReplicaRole::kLeader) running = context_.core->Progress();
  const Instant lately = now + -2 * context_.options.timeouts.fetch;
  std::erase_if(running, [lately](const raft::ReplicaProgress& replica) {
    return replica.key.directory.is_zero() || replica.last_fetch < lately;
  });
  std::ranges::sort(running, {}, &raft::ReplicaProgress::key);

  const std::map<Pair, Instant> before = std::exchange(seen_together_, {});
  std::optional<Pair> shared;
  for (size_t i = 1; i < running.size(); ++i) {
    const raft::ReplicaProgress& one = running[i - 1];
    const raft::ReplicaProgress& other = running[i];
    if (one.key.id != other.key.id) continue;
    const Pair pair(one.key, other.key);
    const auto known = before.find(pair);
    const Instant since = seen_together_[pair] = known == before.end() ? now : known->second;
    // A node that has just returned on a new disk shows up twice too, but its former self fetches no more.
    if (one.last_fetch > since && other.last_fetch > since) shared = pair;
  }
  if (!shared.has_value()) return context_.problems.Clear("id_shared");
  context_.problems.Raise(
      MakeProblem("id_shared", absl::StrCat("two running processes use the id ", shared->first.id.value(),
                                            ", and their meta.properties have ", shared->first.directory.ToString(),
                                            " and ", shared->second.directory.ToString(), " as directory.id")));
}

}  // namespace quorate::quorum
