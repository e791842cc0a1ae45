// File: multiraft/health/congestion.h
//
// Finds a link that stays slow although both its hosts are well (M-176).
//
// Followers don't talk to each other. So both hosts let a third one lead the groups that they share, and neither
// records nor forwarded writes need the link. An idle link looks healthy, so they then rest as after a sickness.
//
// Pure, and not thread-safe.
#ifndef QUORATE_MULTIRAFT_HEALTH_CONGESTION_H_
#define QUORATE_MULTIRAFT_HEALTH_CONGESTION_H_

#include <map>
#include <vector>

#include "multiraft/health/sickness.h"

namespace quorate::multiraft {

class Congestion {
 public:
  static constexpr char kProblem[] = "link_congested";

  Congestion(absl::Duration beat, absl::Duration unit) : beat_(beat), unit_(unit) {}

  void Beat(const Vitals& own, absl::Span<const Witness> peers);
  [[nodiscard]] std::vector<NodeId> Hosts() const;  // at the far ends of the congested links
  [[nodiscard]] bool wants_no_leaders() const { return clear_for_ < Sickness::Rest(unit_, episodes_); }
  [[nodiscard]] HealthProblem Problem() const;  // while there are such hosts

 private:
  struct Suspect {
    absl::Duration evidence = {};
    bool is_congested = false;
  };

  [[nodiscard]] absl::Duration Evidence(const Vitals& own, const Witness& peer, bool is_congested) const;

  const absl::Duration beat_;
  const absl::Duration unit_;
  std::map<NodeId, Suspect> suspects_;
  absl::Duration clear_for_ = absl::InfiniteDuration();
  int episodes_ = 0;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_HEALTH_CONGESTION_H_
