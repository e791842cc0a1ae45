#include "cluster/sharded_state/admin/backup_pause.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/sharded_state/courier.h"
#include "quorate/metadata.h"
#include "quorate/system.h"

namespace quorate::raft_topics {
namespace {

// These cover an election.
constexpr int kPauseAttempts = 10;
constexpr int kRenewalsPerLease = 4;

bool HasAnyLeader(const TopicDescription& topic) {
  return std::ranges::any_of(topic.partitions, [](const PartitionDescription& each) { return each.leader != kNoNode; });
}

}  // namespace

// Any instance that declares a topic knows its targets.
absl::StatusOr<std::vector<std::string>> TargetsOf(AdminClient& admin, const TopicDescription& topic) {
  std::vector<NodeId> instances;
  const auto add = [&instances](NodeId instance) {
    if (instance != kNoNode && std::ranges::count(instances, instance) == 0) instances.push_back(instance);
  };
  for (const PartitionDescription& partition : topic.partitions) add(partition.leader);
  for (const PartitionDescription& partition : topic.partitions) std::ranges::for_each(partition.replicas, add);
  absl::Status failure = absl::UnavailableError("no instance declares it");
  for (const bool tries_once : {true, false}) {
    for (const NodeId instance : instances) {
      auto response = CallDesk(admin, instance, DeskRequest(wire::kListReplicas, topic.topic_id, 0), tries_once);
      if (response.ok() && response->serves_topic) return std::move(response->sends_to);
      failure = response.ok() ? failure : response.status();
      if (!tries_once) break;
    }
    if (!HasAnyLeader(topic)) break;
  }
  return failure;
}

absl::StatusOr<ConnectedTopics> FindConnectedTopics(AdminClient& admin, const std::string& topic) {
  absl::StatusOr<std::vector<TopicDescription>> all = admin.DescribeTopics(std::nullopt);
  if (!all.ok()) return all.status();
  std::erase_if(*all, [](const TopicDescription& each) {
    return !each.status.ok() || KindIn({each.configs.begin(), each.configs.end()}) != TopicKind::kRaft;
  });
  std::multimap<std::string, std::string> neighbours;
  std::set<std::string> sending;
  for (const TopicDescription& each : *all) {
    const absl::StatusOr<std::vector<std::string>> targets = TargetsOf(admin, each);
    // A topic that is down as a whole mustn't prevent the backups of unrelated ones. The leaders alone don't show that,
    // because the metadata learns of an election late.
    if (!targets.ok() && !HasAnyLeader(each)) continue;
    if (!targets.ok()) {
      return MakeError(Reason::kUnreachable, Outcome::kNotApplied,
                       absl::StrCat("it is unknown where ", each.name, " sends to: ", targets.status().message(),
                                    ". With --alone, a backup needn't know"));
    }
    for (const std::string& target : *targets) {
      if (std::ranges::count(*all, target, &TopicDescription::name) == 0) continue;
      sending.insert(each.name);
      neighbours.emplace(each.name, target);
      neighbours.emplace(target, each.name);
    }
  }
  std::vector<std::string> found = {topic};
  for (size_t next = 0; next < found.size(); ++next) {
    for (auto [at, end] = neighbours.equal_range(found[next]); at != end; ++at) {
      if (std::ranges::count(found, at->second) == 0) found.push_back(at->second);
    }
  }
  ConnectedTopics connected{{found.begin() + 1, found.end()}};
  for (TopicDescription& each : *all) {
    if (sending.contains(each.name) && std::ranges::count(found, each.name) > 0)
      connected.senders.push_back(std::move(each));
  }
  return connected;
}

BackupPause::BackupPause(AdminClient& admin, std::vector<TopicDescription> senders, std::function<void()> back_off)
    : admin_(admin),
      back_off_(std::move(back_off)),
      senders_(std::move(senders)),
      token_(static_cast<int64_t>(SystemRandom()->Next())) {}

BackupPause::~BackupPause() {
  for (TopicDescription& topic : senders_) {
    for (int32_t partition = 0; partition < std::ssize(topic.partitions); ++partition) {
      // After one failure, more are likely, and waiting for each would take longer than the lease.
      failure_.Update(Tell(topic, partition, wire::kEndPause, failure_.ok() ? kPauseAttempts : 1).status());
    }
  }
}

absl::Status BackupPause::Begin() { return TellAll(wire::kPauseMessages); }

absl::Status BackupPause::Renew() { return TellAll(wire::kRenewPause); }

absl::Status BackupPause::RenewIfDue() {
  return SystemClock()->Now() - renewed_at_ < kPauseLease / kRenewalsPerLease ? failure_ : Renew();
}

absl::Status BackupPause::TellAll(int8_t action) {
  renewed_at_ = SystemClock()->Now();
  for (TopicDescription& topic : senders_) {
    for (int32_t partition = 0; failure_.ok() && partition < std::ssize(topic.partitions); ++partition) {
      const absl::StatusOr<int64_t> is_in_force = Tell(topic, partition, action, kPauseAttempts);
      if (is_in_force.value_or(0) == 1) continue;
      const absl::string_view cause =
          is_in_force.ok() ? "its lease has run out, or another backup has begun" : is_in_force.status().message();
      failure_ =
          MakeError(Reason::kRefused, Outcome::kNotApplied,
                    absl::StrCat("the messages of ", topic.name, "-", partition, " aren't paused: ", cause,
                                 ". Repeat the backup. With --alone it needs no pause, and a restore may lose or "
                                 "repeat messages"));
    }
  }
  return failure_;
}

absl::StatusOr<int64_t> BackupPause::Tell(TopicDescription& topic, int32_t partition, int8_t action, int attempts) {
  wire::RaftReplicasRequest request = DeskRequest(action, topic.topic_id, partition);
  request.transfer = token_;
  while (true) {
    const NodeId leader = topic.partitions[static_cast<size_t>(partition)].leader;
    absl::StatusOr<wire::RaftReplicasResponse> response = absl::UnavailableError("it has no leader");
    if (leader != kNoNode) response = CallDesk(admin_, leader, request, /*tries_once=*/true);
    if (response.ok()) return response->count;
    if (--attempts == 0) return response.status();
    back_off_();
    absl::StatusOr<TopicDescription> renewed = DescribeRaftTopic(admin_, topic.name);
    if (!renewed.ok()) return renewed.status();
    if (renewed->topic_id != topic.topic_id) return absl::NotFoundError("the topic was deleted");
    topic = *std::move(renewed);
  }
}

}  // namespace quorate::raft_topics
