#include "quorum/admin/health/lead_bars.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "quorum/context/engine_context.h"

namespace quorate::quorum {
namespace {

struct LeadBarRule {
  const char* cause;
  absl::Duration grace = absl::ZeroDuration();
  absl::Duration lasts = absl::InfiniteDuration();  // after its last report
};

LeadBarRule RuleOfLeadBar(LeadBar bar) {
  // A revocation frees most readers at once, and most shortages of threads are short.
  constexpr absl::Duration kGrace = absl::Seconds(1);
  if (bar == LeadBar::kCertificateExpired) return {"its certificate has expired, or is about to"};
  if (bar == LeadBar::kReadersHang) return {"all its readers hang", kGrace};
  return {"it has no thread for deferred queries", kGrace, absl::Seconds(10)};
}

}  // namespace

// The callers hold locks, and the strand may run the application's callbacks.
void LeadBars::Set(LeadBar bar, bool holds) {
  context_.timer->Post([this, bar, holds] { context_.strand.Run([this, bar, holds] { Note(bar, holds); }); });
}

void LeadBars::Note(LeadBar bar, bool holds) {
  if (holds) {
    const LeadBarRule rule = RuleOfLeadBar(bar);
    const Instant now = context_.Now();
    Period& period = periods_.try_emplace(bar, Period{now + rule.grace, now}).first->second;
    period.until = now + rule.lasts;
  } else {
    periods_.erase(bar);
  }
  Review();
}

void LeadBars::Review() {
  if (context_.stopped) return;
  const Instant now = context_.Now();
  std::erase_if(periods_, [now](const auto& each) { return each.second.until <= now; });
  const char* cause = nullptr;
  Instant next = Instant::Infinite();
  for (const auto& [bar, period] : periods_) {
    if (period.from <= now) cause = RuleOfLeadBar(bar).cause;
    next = std::min(next, period.from <= now ? period.until : period.from);
  }
  if (review_at_ <= now) review_at_ = Instant::Infinite();
  if (next < review_at_) {
    review_at_ = next;
    context_.timer->PostAt(next, [this] { context_.strand.Run([this] { Review(); }); });
  }
  if (std::exchange(any_holds_, cause != nullptr) == (cause != nullptr)) return;
  context_.Log(any_holds_ ? LogLevel::kWarning : LogLevel::kInfo, "quorum",
               any_holds_ ? absl::StrCat("event=unfit_to_lead cause=\"", cause, "\" next=\"lets another voter lead\"")
                          : "event=fit_to_lead");
  on_change_();
}

}  // namespace quorate::quorum
