#include "monitor/in_sync.h"

#include <algorithm>
#include <future>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "http/cluster_facts.h"

namespace quorate::node {
namespace {

constexpr absl::Duration kLeaderTimeout = absl::Seconds(1);
constexpr absl::Duration kFetchPoll = absl::Milliseconds(20);

template <typename Result>
absl::StatusOr<Result> AwaitLeader(Clock* clock,
                                   absl::FunctionRef<void(const CallContext&, requests::Done<Result>)> ask) {
  std::promise<absl::StatusOr<Result>> promise;
  std::future<absl::StatusOr<Result>> result = promise.get_future();
  CallContext context;
  context.deadline = clock->Now() + kLeaderTimeout;
  context.as_node = true;
  ask(context, [promise = std::move(promise)](absl::StatusOr<Result> response) mutable {
    promise.set_value(std::move(response));
  });
  return result.get();
}

// A replica that a reassignment adds may take hours to copy, and the partition doesn't depend on it yet.
bool IsAwaited(const PartitionInfo& partition, NodeId replica) {
  return !partition.InIsr(replica) && std::ranges::count(partition.adding_replicas, replica) == 0;
}

// A partition without a leader doesn't count, because no follower can catch up with it.
absl::Status CheckOwnReplicas(const MetadataImage& image, NodeId self) {
  absl::Status status;
  image.ForEachReplicaOf(self, [&](const PartitionId& id, const PartitionInfo& partition) {
    if (partition.leader == kNoNode || !IsAwaited(partition, self)) return true;
    status = absl::UnavailableError(
        absl::StrCat("this node's replica of ", image.FindTopic(id.topic)->name, "-", id.partition, " isn't in sync"));
    return false;
  });
  return status;
}

// A partition with all its replicas in sync doesn't count, because waiting wouldn't make it safer.
absl::Status CheckSpareReplicas(const MetadataImage& image, int32_t fallback_min_isr) {
  absl::Status status;
  image.ForEachTopic([&](const TopicInfo& topic) {
    const int32_t min_isr = http::MinIsrOf(image, topic.id, fallback_min_isr);
    image.ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& partition) {
      const bool is_led = partition.leader != kNoNode;
      const int64_t needed = min_isr == http::kMajorityOfVoters ? std::ssize(partition.replicas) / 2 + 1 : min_isr;
      if (partition.replicas.size() == 1 || (is_led && std::cmp_greater(partition.isr.size(), needed))) return true;
      const auto awaited =
          std::ranges::find_if(partition.replicas, [&](NodeId replica) { return IsAwaited(partition, replica); });
      if (is_led && awaited == partition.replicas.end()) return true;
      const std::string lack =
          is_led ? absl::StrCat("no spare replica without broker ", awaited->value()) : "no leader";
      status = absl::UnavailableError(absl::StrCat(topic.name, "-", id.partition, " has ", lack));
      return false;
    });
    return status.ok();
  });
  return status;
}

// A voter counts as present if it has fetched at `since` or later, by the leader's clock.
absl::Status CheckSpareVoters(const QuorumDescription& quorum, const MetadataImage& image, absl::Time since) {
  size_t present = 0;
  NodeId absent = kNoNode;
  for (const ReplicaStatus& voter : quorum.voters) {
    const BrokerInfo* const broker = image.FindBroker(voter.key.id);
    if (http::IsSilent(quorum, voter) || voter.last_fetch < since || (broker != nullptr && !broker->active())) {
      absent = voter.key.id;
    } else {
      ++present;
    }
  }
  if (absent == kNoNode || present > quorum.voters.size() / 2 + 1) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("the quorum has no spare voter without node ", absent.value()));
}

// A voter that has just stopped counts as silent only after seconds. So each must prove itself with a new fetch.
absl::Status AwaitSpareVoters(const MetadataImage& image, requests::Requests* requests, Clock* clock) {
  const Instant deadline = clock->Now() + kLeaderTimeout;
  std::optional<absl::Time> since;
  while (true) {
    const auto quorum = AwaitLeader<QuorumDescription>(clock, [&](const CallContext& context, auto done) {
      requests->Call(requests::DescribeQuorumRequest(), context, std::move(done));
    });
    if (!quorum.ok() || quorum->voters.empty()) return quorum.status();
    if (absl::Status known = CheckSpareVoters(*quorum, image, absl::InfinitePast()); !known.ok()) return known;
    if (!since.has_value()) since = std::ranges::max(quorum->voters, {}, &ReplicaStatus::last_fetch).last_fetch;
    absl::Status proven = CheckSpareVoters(*quorum, image, *since);
    if (proven.ok() || clock->Now() >= deadline) return proven;
    // A read makes the followers respond, however long their keep-alive is.
    AwaitLeader<requests::FreshImage>(clock, [&](const CallContext& context, auto done) {
      requests->FreshImage(context, std::move(done));
    }).IgnoreError();
    absl::SleepFor(kFetchPoll);
  }
}

}  // namespace

absl::Status CheckInSync(NodeId self, http::SyncScope scope, int32_t fallback_min_isr, requests::Requests* requests,
                         Clock* clock) {
  const auto fresh = AwaitLeader<requests::FreshImage>(
      clock, [&](const CallContext& context, auto done) { requests->FreshImage(context, std::move(done)); });
  if (!fresh.ok()) return fresh.status();
  if (fresh->stale) return absl::UnavailableError("the quorum doesn't confirm that this node's metadata is current");
  const MetadataImage& image = *fresh->image;
  if (absl::Status own = CheckOwnReplicas(image, self); !own.ok() || scope == http::SyncScope::kNode) return own;
  if (absl::Status spare = CheckSpareReplicas(image, fallback_min_isr); !spare.ok()) return spare;
  return AwaitSpareVoters(image, requests, clock);
}

}  // namespace quorate::node
