// File: quorum/admin/membership/member_survey.h
//
// Keeps the view of the members (members.h) up to date, and gives it to the CommitSink when it changes. It costs
// nothing until somebody watches.
//
// All calls must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_ADMIN_MEMBERSHIP_MEMBER_SURVEY_H_
#define QUORATE_QUORUM_ADMIN_MEMBERSHIP_MEMBER_SURVEY_H_

#include "quorum/state/members.h"
#include "quorum/state/state_context.h"

namespace quorate::quorum {

class MemberSurvey {
 public:
  explicit MemberSurvey(StateContext& context) : context_(context) {}

  void Enable() { enabled_ = true; }
  void AfterEvents();

 private:
  // Both return whether they changed the view.
  bool SurveyVoters();
  bool SurveyFollowers();

  StateContext& context_;

  bool enabled_ = false;
  bool resting_ = false;  // the followers were looked at a moment ago
  Instant leads_since_;   // a follower that never fetched has been silent since then
  Members members_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_MEMBERSHIP_MEMBER_SURVEY_H_
