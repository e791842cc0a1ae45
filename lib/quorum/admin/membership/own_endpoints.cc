#include "quorum/admin/membership/own_endpoints.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace quorate::quorum {
namespace {

std::vector<Voter> NewestStoredVoters(const raft::RecoveredState& stored) {
  const raft::RecoveredState::VotersAt* newest = stored.snapshot.has_value() ? &stored.snapshot->voters : nullptr;
  if (!stored.voters.empty() && (newest == nullptr || newest->offset < stored.voters.back().offset))
    newest = &stored.voters.back();
  return newest == nullptr ? std::vector<Voter>() : newest->voters;
}

}  // namespace

void ChooseOwnEndpoints(QuorumOwner owner, const raft::RecoveredState& stored, raft::EngineConfig* config) {
  if (owner != QuorumOwner::kController && owner != QuorumOwner::kBroker) return;
  std::vector<Endpoint> chosen;
  for (const Endpoint& endpoint : config->advertised_endpoints) {
    const auto has_host = [&](const Voter& voter) {
      return voter.key.id == config->self.id && std::ranges::count(voter.endpoints, endpoint.host, &Endpoint::host) > 0;
    };
    const auto first = std::ranges::find(chosen, endpoint.listener, &Endpoint::listener);
    if (first == chosen.end()) {
      chosen.push_back(endpoint);
    } else if (std::ranges::any_of(NewestStoredVoters(stored), has_host)) {
      *first = endpoint;
    }
  }
  config->advertised_endpoints = std::move(chosen);
}

}  // namespace quorate::quorum
