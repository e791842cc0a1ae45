#include "broker/replication/wakeups.h"

#include <algorithm>

#include "wire/messages/log_offsets.h"

namespace quorate::broker {
namespace {

constexpr size_t kWakeupsPerRequest = 1000;
// A wake-up is a request that makes a follower open a partition and start fetching. Opening one partition takes about
// kTimeToWake, so the leader waits that long per pending wake-up before it repeats any of them. For example, it waits a
// second if 10,000 wake-ups to a follower are pending. Repeating them sooner would only slow the follower down.
constexpr absl::Duration kTimeToWake = absl::Microseconds(100);
constexpr absl::Duration kTimeToWakeAllMax = absl::Seconds(5);

}  // namespace

void Wakeups::OnChange(const std::shared_ptr<Partition>& partition, const partition::Replica& replica) {
  for (const NodeId id : replica.FollowersToWake()) {
    {
      const MutexLock lock(mutex_);
      if (stopped_) return;
      Follower& follower = followers_[id];
      if (!follower.called.insert(partition.get()).second) continue;
      follower.due.push_back({partition});
    }
    SendDue(id);
  }
}

void Wakeups::Start() {
  std::vector<NodeId> ids;
  {
    const MutexLock lock(mutex_);
    started_ = true;
    for (const auto& [id, follower] : followers_) ids.push_back(id);
  }
  for (const NodeId id : ids) SendDue(id);
}

void Wakeups::Stop() {
  absl::btree_map<NodeId, Follower> followers;  // destroyed last, so that the partitions are released after unlocking
  const MutexLock lock(mutex_);
  stopped_ = true;
  followers.swap(followers_);
}

void Wakeups::SendDue(NodeId id) {
  std::vector<Call> calls;
  {
    const MutexLock lock(mutex_);
    if (!started_ || stopped_) return;
    Follower& follower = followers_[id];
    if (follower.busy || follower.due.empty()) return;
    follower.busy = true;
    for (; !follower.due.empty() && calls.size() < kWakeupsPerRequest; follower.due.pop_front()) {
      calls.push_back(std::move(follower.due.front()));
    }
  }
  auto request = std::make_shared<wire::ListOffsetsRequest>();
  request->replica_id = context_->options.self.value();
  for (const Call& call : calls) {
    if (request->topics.empty() || request->topics.back().name != call.partition->topic()) {
      request->topics.emplace_back().name = call.partition->topic();
    }
    request->topics.back().partitions.push_back({call.partition->id().partition, -1, wire::kEarliestTimestamp});
  }
  channel_->ListOffsets(id, std::move(request), context_->options.request_timeout,
                        [self = shared_from_this(), id, calls = std::move(calls)](const auto& /*response*/) mutable {
                          // The channel may respond before ListOffsets returns. Handle the response in a new task, so
                          // that SendDue doesn't recurse.
                          self->context_->executor->Post([self, id, calls = std::move(calls)]() mutable {
                            self->OnResponse(id, std::move(calls));
                          });
                        });
}

void Wakeups::OnResponse(NodeId id, std::vector<Call> calls) {
  absl::Duration needed;
  {
    const MutexLock lock(mutex_);
    if (stopped_) return;
    Follower& follower = followers_[id];
    follower.busy = false;
    needed = std::min(kTimeToWake * follower.called.size(), kTimeToWakeAllMax);
  }
  int tries = calls.front().tries;
  for (const Call& call : calls) tries = std::min(tries, call.tries);
  const Instant when = context_->clock->Now() + std::max(context_->BackoffAfter(tries), needed);
  context_->executor->PostAt(when, [self = shared_from_this(), id, calls = std::move(calls)] {
    for (const Call& call : calls) {
      call.partition->Notify([self, id, call](partition::Replica& replica, partition::Effects* /*out*/) {
        self->RepeatIfSilent(id, call, replica);
      });
    }
  });
  SendDue(id);
}

void Wakeups::RepeatIfSilent(NodeId id, Call call, const partition::Replica& replica) {
  {
    const MutexLock lock(mutex_);
    if (stopped_) return;
    Follower& follower = followers_[id];
    if (!partition::Contains(replica.FollowersToWake(), id)) {
      follower.called.erase(call.partition.get());
      return;
    }
    ++call.tries;
    follower.due.push_back(std::move(call));
  }
  SendDue(id);
}

}  // namespace quorate::broker
