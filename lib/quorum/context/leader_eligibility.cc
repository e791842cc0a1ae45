#include "quorum/context/leader_eligibility.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "quorum/context/engine_context.h"

namespace quorate::quorum {
namespace {

struct IneligibilityRule {
  const char* cause;
  absl::Duration grace = absl::ZeroDuration();
  absl::Duration lasts = absl::InfiniteDuration();  // after its last report
};

IneligibilityRule RuleOfIneligibility(Ineligibility reason) {
  // A revocation frees most readers at once, and most shortages of threads are short.
  constexpr absl::Duration kGrace = absl::Seconds(1);
  if (reason == Ineligibility::kCertificateExpired) return {"its certificate has expired, or is about to"};
  if (reason == Ineligibility::kReadersHang) return {"all its readers hang", kGrace};
  return {"it has no thread for deferred queries", kGrace, absl::Seconds(10)};
}

}  // namespace

// The callers hold locks, and the strand may run the application's callbacks.
void LeaderEligibility::Set(Ineligibility reason, bool holds) {
  context_.timer->Post([this, reason, holds] { context_.strand.Run([this, reason, holds] { Note(reason, holds); }); });
}

void LeaderEligibility::Note(Ineligibility reason, bool holds) {
  if (holds) {
    const IneligibilityRule rule = RuleOfIneligibility(reason);
    const Instant now = context_.Now();
    Period& period = periods_.try_emplace(reason, Period{now + rule.grace, now}).first->second;
    period.until = now + rule.lasts;
  } else {
    periods_.erase(reason);
  }
  Review();
}

void LeaderEligibility::Review() {
  if (context_.stopped) return;
  const Instant now = context_.Now();
  std::erase_if(periods_, [now](const auto& each) { return each.second.until <= now; });
  const char* cause = nullptr;
  Instant next = Instant::Infinite();
  for (const auto& [reason, period] : periods_) {
    if (period.from <= now) cause = RuleOfIneligibility(reason).cause;
    next = std::min(next, period.from <= now ? period.until : period.from);
  }
  if (review_at_ <= now) review_at_ = Instant::Infinite();
  if (next < review_at_) {
    review_at_ = next;
    context_.timer->PostAt(next, [this] { context_.strand.Run([this] { Review(); }); });
  }
  if (std::exchange(is_ineligible_, cause != nullptr) == (cause != nullptr)) return;
  context_.Log(is_ineligible_ ? LogLevel::kWarning : LogLevel::kInfo, "quorum",
               is_ineligible_
                   ? absl::StrCat("event=unfit_to_lead cause=\"", cause, "\" next=\"lets another voter lead\"")
                   : "event=fit_to_lead");
  on_change_();
}

}  // namespace quorate::quorum
