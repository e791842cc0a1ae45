#include "multiraft/health/congestion.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"

namespace quorate::multiraft {

absl::Duration Congestion::Evidence(const Vitals& own, const Witness& peer, bool is_congested) const {
  constexpr int kBusyPatiences = 12;
  if (peer.link_wait < unit_ || own.is_sick() || peer.vitals.is_sick()) return -beat_;
  if (is_congested) return beat_;
  if (!Sickness::StandsOut(peer.link_wait, own) || !Sickness::StandsOut(peer.link_wait, peer.vitals)) return -beat_;
  return peer.has_narrow_link() ? beat_ : beat_ / kBusyPatiences;
}

void Congestion::Beat(const Vitals& own, absl::Span<const Witness> peers) {
  const absl::Duration patience = unit_ * 5 / 2;  // a host that is itself the cause says so sooner
  for (const Witness& peer : peers) {
    if (peer.link_wait >= unit_) suspects_.try_emplace(peer.host);
  }
  for (auto& [host, suspect] : suspects_) {
    const auto* const peer = std::ranges::find(peers, host, &Witness::host);
    suspect.evidence += peer == peers.end() ? -beat_ : Evidence(own, *peer, suspect.is_congested);
    if (suspect.evidence >= patience) suspect = {.evidence = patience, .is_congested = true};
  }
  std::erase_if(suspects_, [](const auto& each) { return each.second.evidence <= absl::ZeroDuration(); });
  if (Hosts().empty()) {
    clear_for_ += beat_;
    if (clear_for_ >= Sickness::kEpisodesExpiry) episodes_ = 0;
  } else {
    if (!wants_no_leaders()) episodes_ = std::min(episodes_ + 1, Sickness::kEpisodesMax);
    clear_for_ = absl::ZeroDuration();
  }
}

std::vector<NodeId> Congestion::Hosts() const {
  std::vector<NodeId> hosts;
  for (const auto& [host, suspect] : suspects_) {
    if (suspect.is_congested) hosts.push_back(host);
  }
  return hosts;
}

HealthProblem Congestion::Problem() const {
  std::string hosts;
  for (const NodeId host : Hosts()) absl::StrAppend(&hosts, hosts.empty() ? "" : " and ", "host ", host.value());
  return MakeProblem(kProblem,
                     absl::StrCat("the link to ", hosts,
                                  " is much slower than this host's other links, so it lets a third host lead the "
                                  "groups that they share"));
}

}  // namespace quorate::multiraft
