#include "node/status_board.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "base/final_error.h"
#include "base/text.h"
#include "quorate/status.h"
#include "security/history_digest.h"

namespace quorate::node {
namespace {

// Converts a timeout for std::condition_variable. The result is capped at a year, so that computing the deadline can't
// overflow.
std::chrono::nanoseconds WaitFor(absl::Duration timeout) {
  return absl::ToChronoNanoseconds(std::clamp(timeout, absl::ZeroDuration(), absl::Hours(24 * 365)));
}

absl::Status NothingToWaitFor() {
  return FinalHere(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the node is shutting down"));
}

}  // namespace

void StatusBoard::Update(absl::FunctionRef<void(NodeStatus&)> change) {
  const std::lock_guard<std::mutex> lock(mutex_);
  change(state_);
  changed_.notify_all();
}

void StatusBoard::SetIdentity(const ClusterId& cluster, const raft::HistoryStatus& history) {
  const ClusterIdentity identity = security::IdentityOf(cluster, history.id, history.parent, history.is_restored);
  const std::lock_guard<std::mutex> lock(mutex_);
  identity_ = identity;
}

ClusterIdentity StatusBoard::identity() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return identity_;
}

void StatusBoard::SetMetadataEpoch(Epoch epoch) {
  const std::lock_guard<std::mutex> lock(mutex_);
  metadata_epoch_ = epoch;
  changed_.notify_all();
}

NodeStatus StatusBoard::Get() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return state_;
}

void StatusBoard::EndWaits() {
  const std::lock_guard<std::mutex> lock(mutex_);
  ends_ = true;
  changed_.notify_all();
}

absl::Status StatusBoard::WaitUntilBrokerRunning(absl::Duration timeout) {
  std::unique_lock<std::mutex> lock(mutex_);
  changed_.wait_for(lock, WaitFor(timeout),
                    [this] { return state_.broker == BrokerState::kRunning || !state_.fault.ok() || ends_; });
  if (!state_.fault.ok()) return state_.fault;
  if (ends_) return NothingToWaitFor();
  if (state_.broker == BrokerState::kRunning) return absl::OkStatus();
  std::string message = absl::StrCat("broker ", state_.id.value(), " is still ", ToString(state_.broker), " after ",
                                     ShownDuration(timeout));
  if (!state_.broker_problem.ok()) absl::StrAppend(&message, ": ", state_.broker_problem.message());
  return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied, message);
}

absl::Status StatusBoard::WaitUntilQuorumUsable(absl::Duration timeout,
                                                absl::FunctionRef<std::string()> why_no_leader) {
  {
    std::unique_lock<std::mutex> lock(mutex_);
    // The quorum is usable once this node has applied a record of the leader's epoch. A node applies only committed
    // records. The applied record therefore proves that a majority follows the leader.
    const auto settled = [this] {
      return (state_.leadership.leader != kNoNode && metadata_epoch_ >= state_.leadership.epoch) ||
             !state_.fault.ok() || ends_;
    };
    const bool in_time = changed_.wait_for(lock, WaitFor(timeout), settled);
    if (!state_.fault.ok()) return state_.fault;
    if (ends_) return NothingToWaitFor();
    if (in_time) return absl::OkStatus();
  }
  return MakeError(Reason::kNoLeader, Outcome::kNotApplied,
                   absl::StrCat(why_no_leader(), "; waited ", ShownDuration(timeout)));
}

}  // namespace quorate::node
