#include "multiraft/health/sickness.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"

namespace quorate::multiraft {
namespace {

constexpr int kSlowerFactor = 4;
constexpr int kBacklogFactor = 2;
constexpr absl::Duration kHarmlessWait = absl::Milliseconds(300);
constexpr uint64_t kTrickleRate = 16u << 10;
constexpr int kBusyLinkPatiences = 20;
// Enough for the pulse to arrive, and for a group's second candidate, which waits up to 1.5 s.
constexpr absl::Duration kWithdrawal = absl::Seconds(3);

// Under a common overload, the backlog gathers by chance, now at one host's disk and now at another's link. A peer that
// has any is only a witness against a far longer wait.
bool IsAsStrained(const Vitals& peer, absl::Duration wait) {
  return peer.oldest_work >= kHarmlessWait && wait < kSlowerFactor * kSlowerFactor * peer.oldest_work;
}

// One slow link may be the fault of its other end.
absl::Duration WaitOnMostLinks(absl::Span<const Witness> peers) {
  std::vector<absl::Duration> waits;
  for (const Witness& peer : peers) waits.push_back(peer.link_wait);
  std::ranges::sort(waits);
  return waits.empty() ? absl::ZeroDuration() : waits[(waits.size() - 1) / 2];
}

}  // namespace

bool Witness::has_narrow_link() const { return link_rate < std::max(kTrickleRate, rate_elsewhere / 2); }

Sickness::Sickness(absl::Duration beat, absl::Duration host_timeout)
    : beat_(beat), unit_(std::max(host_timeout, absl::Seconds(1))) {}

bool Sickness::IsMuchLonger(absl::Duration wait, absl::Duration other) {
  return wait >= std::max(kHarmlessWait, kSlowerFactor * other);
}

bool Sickness::StandsOut(absl::Duration wait, const Vitals& host) {
  return IsMuchLonger(wait, host.oldest_work) && !IsAsStrained(host, wait);
}

Sickness::Part Sickness::FindSlowPart(Waits own, absl::Span<const Witness> peers) const {
  const auto most = [&](absl::FunctionRef<bool(const Witness&)> is_faster) {
    const auto count =
        std::ranges::count_if(peers, [&](const Witness& peer) { return !peer.vitals.is_sick() && is_faster(peer); });
    return count >= 2 && 2 * count > std::ssize(peers);
  };
  // A busy processor delays tasks and bundles alike, so these must exceed all of a peer's waits.
  const auto exceeds = [&](absl::Duration wait, const Witness& peer) {
    return wait >= unit_ && StandsOut(wait, peer.vitals);
  };
  const auto has_wider_link = [&](const Witness& peer) {
    return exceeds(peer.link_wait, peer) && peer.has_narrow_link();
  };
  const auto has_faster_disk = [&](const Witness& peer) {
    return IsMuchLonger(own.write, peer.vitals.oldest_write) && !IsAsStrained(peer.vitals, own.write);
  };
  if (most(has_faster_disk)) return Part::kDisk;
  // An overloaded host keeps its waits short by refusing writes, which a peer with idle threads would take. So do
  // overloaded peers, so a wait of a whole unit, and twice theirs, is a backlog that only grows.
  const auto has_spare_threads = [&](const Witness& peer) {
    if (!own.is_overloaded) return false;
    if (own.task >= unit_) return own.task > kBacklogFactor * peer.vitals.oldest_work;
    return !peer.vitals.is_overloaded && own.task > kSlowerFactor * peer.vitals.oldest_work;
  };
  if (most([&](const Witness& peer) { return exceeds(own.task, peer) || has_spare_threads(peer); }))
    return Part::kThreads;
  if (most(has_wider_link)) return Part::kLink;
  return most([&](const Witness& peer) { return exceeds(peer.link_wait, peer); }) ? Part::kBusyLink : Part::kNone;
}

// If a peer has just been sick too, the slowness may travel with the leaders. A disk has the same work in any role.
absl::Duration Sickness::Patience(absl::Span<const Witness> peers) const {
  const bool may_travel = cause_ != Part::kDisk && std::ranges::any_of(peers, [](const Witness& peer) {
                            return peer.vitals.condition != Condition::kWell;
                          });
  return unit_ * 3 / 2 * (may_travel ? 1 << (2 * episodes_) : 1);
}

void Sickness::Beat(Waits own, absl::Span<const Witness> peers, absl::FunctionRef<bool()> leads) {
  vitals_.oldest_write = own.write;
  vitals_.oldest_work = std::max({own.write, own.task, WaitOnMostLinks(peers)});
  in_condition_ += beat_;
  const Part slow = FindSlowPart(own, peers);
  if (vitals_.is_sick()) return StaySick(slow != Part::kNone, leads);
  if (slow == Part::kNone) {
    balance_ = std::max(balance_ - beat_, absl::ZeroDuration());
    // An idle disk has no unfinished write, however slow it is.
    const bool is_unproven = cause_ == Part::kDisk && own.last_write >= kHarmlessWait;
    const absl::Duration rest = Rest(unit_, is_unproven ? kEpisodesMax : episodes_);
    if (vitals_.condition == Condition::kRecovering && in_condition_ >= rest) Enter(Condition::kWell);
    if (vitals_.condition == Condition::kWell && in_condition_ >= kEpisodesExpiry) episodes_ = 0;
    return;
  }
  cause_ = slow;
  balance_ += slow == Part::kBusyLink ? beat_ / kBusyLinkPatiences : beat_;
  if (balance_ < Patience(peers)) return;
  may_withdraw_ = leads();
  if (may_withdraw_) episodes_ = std::min(episodes_ + 1, kEpisodesMax);
  Enter(Condition::kSick);
}

void Sickness::StaySick(bool is_slow, absl::FunctionRef<bool()> leads) {
  if (vitals_.condition == Condition::kWithdrawn) {
    if (in_condition_ >= kWithdrawal) Enter(Condition::kSick);
    return;
  }
  const bool has_tried = cause_ == Part::kLink || in_condition_ >= unit_;
  if (is_slow && has_tried && std::exchange(may_withdraw_, false) && leads()) return Enter(Condition::kWithdrawn);
  balance_ = is_slow ? absl::ZeroDuration() : balance_ + beat_;
  if (balance_ >= 3 * unit_) Enter(Condition::kRecovering);
}

void Sickness::Enter(Condition condition) {
  vitals_.condition = condition;
  in_condition_ = balance_ = absl::ZeroDuration();
}

HealthProblem Sickness::Problem() const {
  absl::string_view part = "links are";
  const char* remedy = "Check this host's network, and that no state machine with never_blocks does block.";
  if (cause_ == Part::kDisk) {
    part = "disk is";
    remedy = "Check this host's disk, or replace it.";
  } else if (cause_ == Part::kThreads) {
    part = "threads are";
    remedy = "Check this host's processors, and what its state machines and callbacks wait for.";
  }
  return MakeProblem(kProblem, absl::StrCat("this host's ", part, " much slower than its peers', so it lets them lead"),
                     remedy);
}

}  // namespace quorate::multiraft
