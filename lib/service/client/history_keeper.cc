#include "service/client/history_keeper.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "quorate/status.h"
#include "service/proposal_codec.h"
#include "service/proposal_link.h"

namespace quorate::service {
namespace {

// The first results wait no longer, also if their server has frozen since.
constexpr absl::Duration kFirstQuestionMax = absl::Milliseconds(500);
// Between the questions to a quorum that doesn't check histories yet. It may run an earlier release for long.
constexpr absl::Duration kQuestionPauseMin = absl::Milliseconds(100);
constexpr absl::Duration kQuestionPauseMax = absl::Seconds(30);

}  // namespace

HistoryKeeper::HistoryKeeper(const ProposalClientOptions& options, std::unique_ptr<RpcClient> rpc)
    : options_(options), group_(options.group), rpc_(std::move(rpc)) {}

std::string HistoryKeeper::Method(absl::string_view name) const {
  const MutexLock lock(mutex_);
  return MethodOf(group_, name);
}

void HistoryKeeper::OnSuccess(const Endpoint& server, Task deliver) {
  RelockableLock lock(mutex_);
  const bool is_first = responses_ == 0;
  const bool asks = history_ == 0 && (is_first || options_.clock->Now() >= ask_at_) && !std::exchange(is_asking_, true);
  if (is_first) held_.push_back(std::exchange(deliver, nullptr));
  lock.Unlock();
  if (asks) Ask(server, is_first ? kFirstQuestionMax : options_.connect_timeout);
  if (!is_first) std::move(deliver)();
}

void HistoryKeeper::OnFailure(const Endpoint& server, const absl::Status& error) {
  if (ReasonOf(error) != Reason::kWrongCluster || history_ == 0) return;
  if (const MutexLock lock(mutex_); std::exchange(is_asking_, true)) return;
  Ask(server, options_.connect_timeout);
}

absl::Status HistoryKeeper::Explain(const absl::Status& error) const {
  const ClusterId met = pin_.kept().cluster;
  if (DetailOf(error).has_value() || (options_.cluster_name.empty() && met.is_zero())) return error;
  return MakeError(Reason::kWrongCluster, Outcome::kNotApplied,
                   absl::StrCat("the server doesn't belong to cluster '",
                                options_.cluster_name.empty() ? met.ToString() : options_.cluster_name,
                                "', or lacks the group: ", error.message()));
}

void HistoryKeeper::Ask(const Endpoint& server, absl::Duration timeout) {
  rpc_->Call(server, Method("History"), "", timeout,
             [this](const absl::StatusOr<std::string>& response) { OnResponse(response); });
}

void HistoryKeeper::OnResponse(const absl::StatusOr<std::string>& response) {
  const absl::StatusOr<WireHistory> server = response.ok() ? DecodeHistory(*response) : response.status();
  const bool is_admitted = server.ok() && !server->identity.cluster.is_zero() && pin_.Admit(server->identity).ok();
  RelockableLock lock(mutex_);
  // With `cluster_name`, the group names the cluster already.
  if (is_admitted && options_.cluster_name.empty()) group_ = GroupInCluster(options_.group, server->identity.cluster);
  if (is_admitted && (server->is_checked || history_ != 0)) history_ = server->identity.history;
  // Results that arrive meanwhile join the queue, and so keep their order.
  while (!held_.empty()) {
    std::vector<Task> held = std::exchange(held_, {});
    lock.Unlock();
    for (Task& deliver : held) std::move(deliver)();
    lock.Lock();
  }
  ask_at_ = options_.clock->Now() + ExponentialBackoff(kQuestionPauseMin, kQuestionPauseMax, responses_);
  responses_ = std::min(responses_, INT16_MAX) + 1;
  is_asking_ = false;
  is_settled_ = history_ != 0;
}

}  // namespace quorate::service
