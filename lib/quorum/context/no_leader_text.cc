#include "quorum/context/no_leader_text.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "quorate/text.h"
#include "raft/history.h"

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

size_t CountReachedVoters(const EngineContext& context, const PeerLinks& peers) {
  return static_cast<size_t>(std::ranges::count_if(context.core->voters(), [&](const Voter& voter) {
    return voter.key.id == context.options.self.id || peers.IsConnected(voter.key.id);
  }));
}

// Why a peer's release is refused. Such a peer may be connected, and still doesn't count.
std::optional<HealthProblem> FindOldPeer(const PeerLinks& peers) {
  for (HealthProblem& problem : peers.Problems()) {
    if (problem.kind == "peer_too_old") return std::move(problem);
  }
  return std::nullopt;
}

// Only a replica with records can name a directory to recover from.
std::string RemedyForEmptyVoters(const EngineContext& context) {
  const std::string place = context.core->log_end().end > Offset(0) ? context.dependencies.log->place() : "";
  return absl::StrCat(
      "Restart the empty voters on their volumes. Only if those are lost for good, stop all nodes, and on each "
      "survivor run quorate member recover ",
      place.empty() ? "DIR" : ShellWord(place), ", which shows what a recovery would lose");
}

}  // namespace

HealthProblem NoLeaderProblem(const EngineContext& context, const PeerLinks& peers) {
  std::string cause = NoLeaderText(context, peers);
  // A group's host knows why its links are down, and has remedies of its own.
  if (context.core == nullptr || context.tenancy.sharing().placement)
    return MakeProblem(context.owner, "no_leader", std::move(cause));
  if (const std::optional<HealthProblem> refusal = peers.RefusalByAnyVoter())
    return MakeProblem("no_leader", std::move(cause), refusal->remedy);
  if (const std::optional<HealthProblem> old = FindOldPeer(peers))
    return MakeProblem("no_leader", std::move(cause), old->remedy);
  if (absl::StrContains(context.core->missing_records(), raft::kTooManyEmptyVoters))
    return MakeProblem("no_leader", std::move(cause), RemedyForEmptyVoters(context));
  const size_t voters = context.core->voters().size();
  if (voters > 0 && CountReachedVoters(context, peers) == voters)
    return MakeProblem("no_leader/reached", std::move(cause));
  if (context.core->log_end().end == Offset(0)) return MakeProblem("no_leader/empty", std::move(cause));
  return MakeProblem(context.owner, "no_leader", std::move(cause));
}

std::string NoLeaderText(const EngineContext& context, const PeerLinks& peers) {
  if (context.core == nullptr && !context.damage.empty()) return "no leader is known: " + context.damage;
  if (context.core == nullptr) return "no leader is known: this node hasn't opened its log yet";
  const std::vector<Voter>& voters = context.core->voters();
  std::optional<HealthProblem> refusal = peers.RefusalByAnyVoter();
  if (!refusal.has_value()) refusal = FindOldPeer(peers);
  const std::string refused = refusal.has_value() ? "; " + refusal->message : "";
  if (voters.empty()) {
    return absl::StrCat("no leader is known: node ", context.options.self.id.value(),
                        " has not heard from any voter yet; it looks for them at its bootstrap servers", refused);
  }
  const size_t reachable = CountReachedVoters(context, peers);
  std::string missing = context.core->missing_records();
  for (const HealthProblem& problem : context.problems.List()) {
    if (problem.kind == "listens_elsewhere") absl::StrAppend(&missing, missing.empty() ? "" : "; ", problem.message);
  }
  const bool leads = context.core->role() == ReplicaRole::kLeader;
  return absl::StrCat(
      leads ? "the leader isn't ready" : "no leader is known", ": node ", context.options.self.id.value(), " (",
      ToString(context.core->role()), ", epoch ", context.core->epoch().value(), ") reaches ", reachable, " of ",
      voters.size(), " voters, a majority is ", voters.size() / 2 + 1, refused, StuckDiskText(context),
      missing.empty() ? "" : "; ", missing, leads ? "; a new leader must first commit and apply its whole log" : "");
}

}  // namespace quorate::quorum
