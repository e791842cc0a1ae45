#include "service/client/leader_poll.h"

#include <algorithm>
#include <utility>

#include "service/proposal_codec.h"
#include "service/proposal_link.h"

namespace quorate::service {

LeaderPoll::LeaderPoll(Clock* clock, absl::string_view group, absl::Duration connect_timeout,
                       std::unique_ptr<RpcClient> rpc)
    : clock_(clock),
      method_(MethodOf(group, "Leader")),
      timeout_(connect_timeout + kReplacedLeaderGrace),
      rpc_(std::move(rpc)) {}

void LeaderPoll::Ask(const Endpoint& server, absl::Duration interval) {
  {
    const MutexLock lock(mutex_);
    const Instant now = clock_->Now();
    Polled& polled = polled_[server.Address()];
    if (polled.has_failed) interval = std::max(interval, kLifeSignInterval);
    if (polled.is_open || (polled.asked_at.has_value() && now - *polled.asked_at < interval)) return;
    polled.is_open = true;
    polled.asked_at = now;
  }
  rpc_->Call(server, method_, "", timeout_,
             [this, server](const absl::StatusOr<std::string>& response) { OnResponse(server, response); });
}

void LeaderPoll::OnResponse(const Endpoint& server, const absl::StatusOr<std::string>& response) {
  const absl::StatusOr<LeaderHint> leader = response.ok() ? DecodeLeader(*response) : response.status();
  const bool has_refused = absl::IsUnimplemented(leader.status()) || KafkaErrorOf(leader.status()) != 0;
  const MutexLock lock(mutex_);
  Polled& polled = polled_[server.Address()];
  polled.is_open = false;
  polled.has_failed = !leader.ok();
  if (leader.ok() || has_refused) polled.report = Report{server, clock_->Now(), leader.value_or(LeaderHint())};
}

std::optional<LeaderPoll::Report> LeaderPoll::ReportOf(const Endpoint& server, Instant since) const {
  const MutexLock lock(mutex_);
  const auto found = polled_.find(server.Address());
  if (found == polled_.end()) return std::nullopt;
  const std::optional<Report>& report = found->second.report;
  return report.has_value() && report->at >= since ? report : std::nullopt;
}

bool LeaderPoll::IsOverdue(const Endpoint& server, absl::Duration patience) const {
  const MutexLock lock(mutex_);
  const auto found = polled_.find(server.Address());
  return found != polled_.end() && found->second.is_open && clock_->Now() - *found->second.asked_at > patience;
}

}  // namespace quorate::service
