#include "quorum/flow/write_window.h"

#include <algorithm>

#include "quorum/flow/throttle.h"

namespace quorate::quorum {
namespace {

constexpr double kTargetSeconds = 0.25;
constexpr double kTargetPerFastest = 4;
// The window grows by this factor in a round trip, so a wait may be so much longer than the last one.
constexpr double kWindowGrowth = 2;
constexpr int64_t kInitialPerFloor = 16;

}  // namespace

int64_t WriteWindow::floor() const { return initial_ / kInitialPerFloor; }

double WriteWindow::TargetSeconds() const { return std::max(kTargetSeconds, kTargetPerFastest * fastest_); }

// One stall delays all batches under way, but not those of the next round trip, so the lesser sample counts. A backlog
// that grows by small batches is measured as it grows, so only a large batch scales a sample beyond 250 ms.
double WriteWindow::SecondsNeeded(int64_t ahead, int64_t batch) const {
  const double target = TargetSeconds();
  const auto expected = [&](const Sample& sample) {
    // A fixed cost that sets the target doesn't grow with the backlog. A minimal batch can't show how much of it does.
    const bool is_fixed = target > kTargetSeconds && sample.ahead > static_cast<double>(floor());
    const double fixed = is_fixed ? std::min(fastest_, sample.waited) : 0;
    const auto scale = [&](int64_t amount) {
      return fixed + (sample.waited - fixed) * static_cast<double>(std::max(amount, floor() / 2)) / sample.ahead;
    };
    return std::min(scale(std::max(ahead - sample.drained, batch)),
                    std::max({sample.waited, kTargetSeconds, std::min(scale(batch), target)}));
  };
  const double older = expected(samples_[0]);
  const double newer = expected(samples_[1]);
  // Two slow round trips are no stall, and the window has failed to shorten them.
  const bool is_lasting = std::min(samples_[0].waited, samples_[1].waited) > target;
  return kWindowGrowth * (is_lasting ? std::max(older, newer) : std::min(older, newer));
}

// A proposal is never split, so one that exceeds the floor by itself may be minimal too. One that waits behind another
// isn't, because it would count the fixed cost twice.
WriteWindow::Ticket WriteWindow::OnAppend(Instant now, int64_t before, int64_t batch) const {
  return {now, before + batch, has_fixed_cost_ && before == 0 && std::min(limit(), batch) <= floor()};
}

void WriteWindow::OnFinish(Instant now, const Ticket& ticket, int64_t waited_ns, int64_t cost_ns) {
  const double took = static_cast<double>(std::max<int64_t>(now.nanos() - ticket.at.nanos(), 1)) * 1e-9;
  const double waited = std::min(static_cast<double>(waited_ns) * 1e-9, took);
  const auto ahead = static_cast<double>(ticket.ahead);
  const double cost = static_cast<double>(cost_ns) * 1e-9 * std::min(1.0, static_cast<double>(floor()) / ahead);
  fastest_ = std::min(waited, ticket.is_minimal ? cost : fastest_);
  if (ticket.is_minimal) {
    is_probing_ = false;
    probe_at_ = now + kReviewPeriod;
  }
  if (ticket.at >= sampled_at_) {
    const int64_t waiting = std::max(ticket.ahead - ticket.drained, floor() / 2);
    samples_ = {samples_[1], Sample{waited, static_cast<double>(waiting), ticket.drained}};
    sampled_at_ = now;
  }

  const double target = TargetSeconds();
  // What is on its way over a long link waits for nothing, so only the excess of the wait is taken off.
  const double factor =
      waited > target ? 1 - (waited - target) / took : target / std::max(waited, kTargetSeconds / kWindowGrowth);
  const int64_t fits = std::max(floor(), static_cast<int64_t>(ahead * factor));
  if (waited > target) {
    limit_ = std::min(limit_, fits);
    // If it is the fixed cost that has risen, smaller batches only lower the rate. So one minimal batch measures it.
    is_probing_ = has_fixed_cost_ && now >= probe_at_;
  } else if (fits >= limit_ || now - confirmed_at_ > kHoldMax) {
    // Records may have become dearer since the window was last filled.
    limit_ = std::max(fits, std::min(limit_, initial_));
  } else {
    return;
  }
  confirmed_at_ = now;
}

void WriteWindow::RestartIfIdle(Instant now, bool is_contended) {
  if (now - sampled_at_ <= kHoldMax) return;
  limit_ = std::min(limit_, is_contended ? floor() : initial_);
  samples_ = {};
}

}  // namespace quorate::quorum
