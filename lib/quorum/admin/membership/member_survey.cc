#include "quorum/admin/membership/member_survey.h"

#include <map>
#include <utility>
#include <vector>

namespace quorate::quorum {
namespace {

// The followers are surveyed on a timer, because silence is no event, and a leader may have many observers.
constexpr int kSurveysPerFetchTimeout = 6;

}  // namespace

void MemberSurvey::AfterEvents() {
  if (!enabled_ || !context_.fault.ok()) return;
  const bool voters_changed = SurveyVoters();
  if (SurveyFollowers() || voters_changed) context_.sink->MembersChanged(members_);
}

bool MemberSurvey::SurveyVoters() {
  const std::vector<Voter>* committed = context_.core->committed_voters();
  const std::vector<Voter>& voters = committed != nullptr ? *committed : context_.core->voters();
  if (voters.empty() || voters == members_.voters) return false;
  members_.voters = voters;
  return true;
}

bool MemberSurvey::SurveyFollowers() {
  const bool leads = context_.core->role() == ReplicaRole::kLeader;
  if (!leads || context_.core->epoch() != members_.epoch) {
    if (leads) {
      members_.epoch = context_.core->epoch();
      leads_since_ = context_.Now();
    }
    if (!std::exchange(members_.followers, {}).empty()) return true;
  }
  if (!leads || std::exchange(resting_, true)) return false;
  const absl::Duration timeout = context_.options.timeouts.fetch;
  context_.RunLater(timeout / kSurveysPerFetchTimeout, [this] { resting_ = false; });

  const Instant now = context_.Now();
  std::map<ReplicaKey, MemberEvent::Kind> followers;
  for (const raft::ReplicaProgress& replica : context_.core->Progress()) {
    if (replica.asleep) {
      followers[replica.key] = MemberEvent::Kind::kFollowerCaughtUp;
    } else if (now - replica.last_fetch.value_or(leads_since_) >= timeout) {
      followers[replica.key] = MemberEvent::Kind::kFollowerLost;
    } else if (!replica.busy && replica.last_caught_up.has_value() && now - *replica.last_caught_up < timeout) {
      followers[replica.key] = MemberEvent::Kind::kFollowerCaughtUp;
    } else if (const auto known = members_.followers.find(replica.key); known != members_.followers.end()) {
      followers.insert(*known);
    }
  }
  if (followers == members_.followers) return false;
  members_.followers = std::move(followers);
  return true;
}

}  // namespace quorate::quorum
