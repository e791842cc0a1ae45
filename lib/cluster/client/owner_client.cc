#include "quorate/owner_client.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "cluster/client/factories.h"
#include "quorate/admin_client.h"
#include "quorate/metadata.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate {
namespace {

// A server spends at most about a tenth of its time on one watcher.
constexpr int kPausePerRequest = 10;

class PollingOwnerClient final : public OwnerClient {
 public:
  PollingOwnerClient(std::unique_ptr<AdminClient> admin, std::string topic, absl::Duration poll_interval)
      : admin_(std::move(admin)), topic_(std::move(topic)), poll_interval_(poll_interval) {}

  [[nodiscard]] Owner Find(absl::string_view key) const override {
    const MutexLock lock(mutex_);
    return owners_[static_cast<size_t>(PartitionOfKey(key, static_cast<int32_t>(owners_.size())))];
  }

  [[nodiscard]] std::vector<Owner> All() const override {
    const MutexLock lock(mutex_);
    return owners_;
  }

  absl::Status Refresh() override {
    const MutexLock one_at_a_time(asking_);
    return Ask();
  }

  absl::StatusOr<Owner> AwaitChange(const Owner& known, absl::Duration timeout) override {
    const Instant deadline = SystemClock()->Now() + timeout;
    absl::Status problem;
    const MutexLock one_at_a_time(asking_);
    while (true) {
      absl::StatusOr<Owner> owner = Of(known.partition);
      if (!owner.ok() || *owner != known) return owner;
      const Instant now = SystemClock()->Now();
      if (now >= deadline) break;
      if (now < next_poll_) {
        answered_.WaitFor(asking_, std::min(next_poll_, deadline) - now);
      } else {
        problem = Ask();
      }
    }
    return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                     absl::StrCat(topic_, "-", known.partition, " still has the same owner", problem.ok() ? "" : ": ",
                                  problem.message()));
  }

 private:
  absl::StatusOr<Owner> Of(int32_t partition) const {
    const MutexLock lock(mutex_);
    if (partition >= 0 && static_cast<size_t>(partition) < owners_.size())
      return owners_[static_cast<size_t>(partition)];
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("there is no partition ", topic_, "-", partition));
  }

  absl::Status Ask() QUORATE_REQUIRES(asking_) {
    const Instant began = SystemClock()->Now();
    absl::StatusOr<std::vector<TopicDescription>> topics = admin_->DescribeTopics(std::vector{topic_});
    const absl::StatusOr<ClusterDescription> cluster = topics.ok() ? admin_->DescribeCluster() : topics.status();
    // The admin client leaves a server whose metadata is stale, so the second response may be from a better one.
    if (cluster.ok() && !cluster->stale && std::ranges::any_of(*topics, &TopicDescription::stale)) {
      topics = admin_->DescribeTopics(std::vector{topic_});
    }
    const Instant now = SystemClock()->Now();
    next_poll_ = now + poll_interval_;
    if (!cluster.ok()) return cluster.status();
    if (!topics.ok()) return topics.status();
    if (topics->empty()) return absl::InternalError("the server has described no topic");
    const TopicDescription& topic = topics->front();
    if (!topic.status.ok()) return topic.status;
    if (topic.partitions.empty()) return absl::InternalError("the server has described no partition");
    // The time of a small request says more about an outage than about the server's work.
    const absl::Duration work = std::min(now - began, absl::Microseconds(10) * topic.partitions.size());
    next_poll_ = now + std::max(poll_interval_, kPausePerRequest * work);
    Adopt(topic, *cluster);
    answered_.NotifyAll();
    return absl::OkStatus();
  }

  void Adopt(const TopicDescription& topic, const ClusterDescription& cluster) {
    std::map<NodeId, std::optional<Endpoint>> endpoints;
    for (const BrokerDescription& broker : cluster.brokers) {
      const auto found = std::ranges::find(broker.endpoints, kDataPlaneListener, &Endpoint::listener);
      if (found != broker.endpoints.end()) endpoints[broker.id] = *found;
    }
    const MutexLock lock(mutex_);
    // A lagging server may still describe a deleted topic of this name.
    if (topic.stale && topic.topic_id != topic_id_ && !owners_.empty()) return;
    if (std::exchange(topic_id_, topic.topic_id) != topic.topic_id) owners_.clear();
    for (size_t index = 0; index < topic.partitions.size(); ++index) {
      const PartitionDescription& partition = topic.partitions[index];
      Owner owner{partition.partition, partition.leader, partition.leader_epoch, endpoints[partition.leader]};
      if (index == owners_.size()) {
        owners_.push_back(std::move(owner));
      } else if (owner.token >= owners_[index].token) {
        owners_[index] = std::move(owner);
      }
    }
  }

  const std::unique_ptr<AdminClient> admin_;
  const std::string topic_;
  const absl::Duration poll_interval_;

  Mutex asking_;  // is taken before mutex_
  CondVar answered_;
  Instant next_poll_ QUORATE_GUARDED_BY(asking_);
  mutable Mutex mutex_;
  Uuid topic_id_ QUORATE_GUARDED_BY(mutex_);
  std::vector<Owner> owners_ QUORATE_GUARDED_BY(mutex_);  // never empty after Create
};

}  // namespace

absl::StatusOr<std::unique_ptr<OwnerClient>> OwnerClient::CreateTcp(OwnerClientOptions options) {
  return client::NewOwnerClient(std::move(options), &AdminClient::CreateTcp);
}

absl::StatusOr<std::unique_ptr<OwnerClient>> client::NewOwnerClient(OwnerClientOptions options,
                                                                    AdminFactory create_admin) {
  if (options.poll_interval <= absl::ZeroDuration() || options.poll_interval == absl::InfiniteDuration())
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "poll_interval must be positive and finite");
  absl::StatusOr<std::unique_ptr<AdminClient>> admin = create_admin(
      {.servers = std::move(options.servers), .timeout = options.timeout, .security = std::move(options.security)});
  if (!admin.ok()) return admin.status();
  auto client =
      std::make_unique<PollingOwnerClient>(*std::move(admin), std::move(options.topic), options.poll_interval);
  if (absl::Status first = client->Refresh(); !first.ok()) return first;
  return client;
}

}  // namespace quorate
