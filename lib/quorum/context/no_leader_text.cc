#include "quorum/context/no_leader_text.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"

namespace quorate::quorum {
namespace {

std::string StuckDiskText(const EngineContext& context) {
  const std::optional<Instant> since = context.core->disk_waits_since();
  if (context.stopped || !since.has_value() || context.Now() - *since < context.options.timeouts.disk_stall) return "";
  const std::string place = context.dependencies.log->place();
  return absl::StrCat("; its disk", place.empty() ? "" : absl::StrCat(" (", place, ")"),
                      " has been stuck in one write for ",
                      absl::FormatDuration(absl::Trunc(context.Now() - *since, absl::Milliseconds(1))));
}

}  // namespace

std::string NoLeaderText(const EngineContext& context, const PeerLinks& peers) {
  if (context.core == nullptr && !context.damage.empty()) return "no leader is known: " + context.damage;
  if (context.core == nullptr) return "no leader is known: this node hasn't opened its log yet";
  const std::vector<Voter>& voters = context.core->voters();
  if (voters.empty()) {
    return absl::StrCat("no leader is known: node ", context.options.self.id.value(),
                        " has not heard from any voter yet; it looks for them at its bootstrap servers");
  }
  const auto reachable = std::count_if(voters.begin(), voters.end(), [&](const Voter& voter) {
    return voter.key.id == context.options.self.id || peers.IsConnected(voter.key.id);
  });
  std::string missing = context.core->missing_records();
  for (const HealthProblem& problem : context.problems.List()) {
    if (problem.kind == "listens_elsewhere") absl::StrAppend(&missing, missing.empty() ? "" : "; ", problem.message);
  }
  const bool leads = context.core->role() == ReplicaRole::kLeader;
  return absl::StrCat(
      leads ? "the leader isn't ready" : "no leader is known", ": node ", context.options.self.id.value(), " (",
      ToString(context.core->role()), ", epoch ", context.core->epoch().value(), ") reaches ", reachable, " of ",
      voters.size(), " voters, a majority is ", voters.size() / 2 + 1, StuckDiskText(context),
      missing.empty() ? "" : "; ", missing, leads ? "; a new leader must first commit and apply its whole log" : "");
}

}  // namespace quorate::quorum
