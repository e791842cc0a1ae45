#include "multiraft/log/log_shortener.h"

#include <algorithm>
#include <memory>

#include "multiraft/groups/group_port.h"
#include "quorum/engine.h"

namespace quorate::multiraft {
namespace {

constexpr int kShorteningMax = 64;
constexpr int kGroupsPerLook = 1024;
constexpr uint64_t kHeadroomMin = 64u << 10;
constexpr absl::Duration kFutileWaitMax = absl::Seconds(2);
constexpr absl::Duration kSweepRest = absl::Milliseconds(100);
constexpr absl::Duration kFutileSweepRest = absl::Seconds(5);

}  // namespace

bool LogShortener::is_behind() const {
  const uint64_t live = parts_.log->sizes().live;
  const uint64_t allowed = std::max(parts_.log_bytes, excused_bytes_.load());
  return live > allowed && live - allowed > std::max(allowed / 4, kHeadroomMin);
}

void LogShortener::Tick(absl::Duration passed) {
  rest_ -= std::min(rest_, passed);
  const uint64_t live = parts_.log->sizes().live;
  const bool has_shrunk = live < std::exchange(live_at_tick_, live);
  futile_for_ = is_behind() && !has_shrunk ? futile_for_ + passed : absl::ZeroDuration();
  if (futile_for_ >= kFutileWaitMax) excused_bytes_ = live;
}

std::vector<std::pair<ClusterId, uint64_t>> LogShortener::Choose(uint64_t target) {
  std::vector<std::pair<ClusterId, uint64_t>> chosen;
  SharedLog::Change change(*parts_.log);
  const SharedLog::Groups& groups = change.groups();
  auto at = groups.lower_bound(*next_);
  for (int left = kGroupsPerLook; left > 0 && at != groups.end(); --left, ++at) {
    if (running_ + std::ssize(chosen) >= kShorteningMax) break;
    const GroupIndex& index = at->second.index;
    if (index.batches().empty()) {
      fixed_bytes_ += index.bytes();
    } else if (index.bytes() > target / 2 / groups.size()) {
      chosen.emplace_back(at->first, index.bytes());
    }
  }
  next_ = at == groups.end() ? std::nullopt : std::optional(at->first);
  return chosen;
}

void LogShortener::Check(uint64_t target) {
  const SharedLog::Sizes& sizes = parts_.log->sizes();
  if (!is_behind()) futile_for_ = absl::ZeroDuration();
  excused_bytes_ = std::min(excused_bytes_.load(), sizes.live.load());
  if (sizes.live <= target || running_ >= kShorteningMax) return;
  if (!next_.has_value()) {
    if (rest_ > absl::ZeroDuration() && sizes.logged - logged_at_sweep_ <= sizes.live / 16) return;
    next_ = ClusterId();
    logged_at_sweep_ = sizes.logged;
    fixed_bytes_ = 0;
    has_asked_ = false;
  }
  const bool is_urgent = target < parts_.log_bytes || futile_for_ >= kFutileWaitMax / 2;
  for (const auto& [group, bytes] : Choose(target)) {
    ++running_;
    const std::shared_ptr<void> until_done(this, [](LogShortener* self) {
      --self->running_;
      self->parts_.check_soon();
    });
    bool is_able = false;
    if (const std::shared_ptr<GroupPort> port = parts_.ports->Find(group)) {
      port->WithEngine([&](quorum::Engine& engine) { is_able = engine.ShortenLog(until_done, is_urgent); });
    }
    has_asked_ |= is_able;
    if (!is_able) fixed_bytes_ += bytes;
  }
  if (next_.has_value()) return parts_.check_soon();
  excused_bytes_ = std::max(excused_bytes_.load(), fixed_bytes_);
  rest_ = has_asked_ ? kSweepRest : kFutileSweepRest;
}

}  // namespace quorate::multiraft
