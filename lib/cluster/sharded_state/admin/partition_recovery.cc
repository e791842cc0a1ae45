// DescribeRaftPartitions and RecoverPartition. They believe the replicas, because the metadata hold only hints.
#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/client/errors.h"
#include "cluster/sharded_state/admin/desk_calls.h"
#include "metadata/hosting.h"

namespace quorate {
namespace {

RaftReplicaDescription FromListedReplica(NodeId instance, const wire::RaftReplicasResponse::Replica& listed) {
  RaftReplicaDescription replica{.key = {instance, DirectoryId(listed.directory_id)},
                                 .log_end = {Epoch(listed.last_epoch), Offset(listed.log_end)},
                                 .leads = listed.leads,
                                 .problem = listed.problem,
                                 .awaits_best_log = listed.marked,
                                 .calls_per_second = listed.calls_per_second,
                                 .bytes = listed.state_bytes,
                                 .queued_messages = listed.queued_messages,
                                 .dead_letters = listed.dead_letters};
  for (const auto& seat : listed.voters)
    replica.voters.push_back({NodeId(seat.broker_id), DirectoryId(seat.directory_id)});
  return replica;
}

// M-230. The best log has the newest voter set. A voter's instance on another disk doesn't count.
RaftPartitionDescription::State StateOfReplicas(const std::vector<RaftReplicaDescription>& replicas,
                                                const PartitionDescription& assigned) {
  using State = RaftPartitionDescription::State;
  if (replicas.empty() || replicas.front().log_end.end <= Offset(0)) return State::kNoRecords;
  std::vector<ReplicaKey> voters = replicas.front().voters;
  if (voters.empty()) {
    for (const NodeId instance : assigned.replicas) voters.push_back({instance});
  }
  const auto present = std::ranges::count_if(replicas, [&](const RaftReplicaDescription& replica) {
    return replica.log_end.end > Offset(0) &&
           std::ranges::any_of(voters, [&](const ReplicaKey& voter) { return voter.Matches(replica.key); });
  });
  // A leader without a majority keeps its role until its timeout, but commits nothing.
  if (2 * present <= std::ssize(voters)) return State::kNoMajority;
  return std::ranges::any_of(replicas, &RaftReplicaDescription::leads) ? State::kLed : State::kElecting;
}

bool IsFencedByNow(AdminClient& admin, NodeId instance) {
  const absl::StatusOr<ClusterDescription> cluster = admin.DescribeCluster();
  const auto runs = [instance](const BrokerDescription& broker) { return broker.id == instance && !broker.fenced; };
  return cluster.ok() && std::ranges::none_of(cluster->brokers, runs);
}

}  // namespace

absl::StatusOr<std::vector<RaftPartitionDescription>> DescribeRaftPartitions(AdminClient& admin,
                                                                             const std::string& topic) {
  const absl::StatusOr<TopicDescription> described = raft_topics::DescribeRaftTopic(admin, topic);
  if (!described.ok()) return described.status();
  const absl::StatusOr<ClusterDescription> cluster = admin.DescribeCluster();
  if (!cluster.ok()) return cluster.status();
  if (cluster->stale) {
    return MakeError(Reason::kNoLeader, Outcome::kNotApplied,
                     "the controllers have no majority, so the running instances are unknown");
  }
  std::map<NodeId, wire::RaftReplicasResponse> lists;
  for (const BrokerDescription& broker : cluster->brokers) {
    // No ClusterMember with a disk has such an id.
    if (broker.fenced || broker.id >= metadata::kWorkerIdMin) continue;
    auto response =
        raft_topics::CallDesk(admin, broker.id, raft_topics::DeskRequest(wire::kListReplicas, described->topic_id, 0));
    if (!response.ok() && !IsFencedByNow(admin, broker.id)) return response.status();
    if (response.ok()) lists[broker.id] = *std::move(response);
  }
  return raft_topics::JudgePartitions(*described, lists);
}

absl::StatusOr<std::vector<RaftPartitionDescription>> raft_topics::JudgePartitions(
    const TopicDescription& topic, const std::map<NodeId, wire::RaftReplicasResponse>& lists) {
  std::vector<RaftPartitionDescription> partitions(topic.partitions.size());
  std::vector<NodeId> hosts;
  for (const auto& [instance, response] : lists) {
    if (response.serves_topic) hosts.push_back(instance);
    for (const auto& listed : response.replicas) {
      const auto index = static_cast<size_t>(listed.partition);
      if (index >= partitions.size()) return client::MismatchedResponse();
      partitions[index].replicas.push_back(FromListedReplica(instance, listed));
    }
  }
  for (size_t i = 0; i < partitions.size(); ++i) {
    RaftPartitionDescription& partition = partitions[i];
    const PartitionDescription& assigned = topic.partitions[i];
    partition.topic_id = topic.topic_id;
    partition.partition = assigned.partition;
    std::ranges::stable_sort(partition.replicas, std::greater(), &RaftReplicaDescription::log_end);
    partition.state = StateOfReplicas(partition.replicas, assigned);
    if (!partition.replicas.empty()) {
      partition.survivor = partition.replicas.front().key.id;
      partition.survivor_has_left = std::ranges::count(assigned.replicas, partition.survivor) == 0;
    } else if (!hosts.empty()) {
      const auto running = std::ranges::find_first_of(hosts, assigned.replicas);
      partition.survivor = running == hosts.end() ? hosts.front() : *running;
    }
  }
  return partitions;
}

absl::Status RecoverPartition(AdminClient& admin, const RaftPartitionDescription& partition, bool force) {
  using State = RaftPartitionDescription::State;
  const auto refuse = [](absl::string_view why) { return MakeError(Reason::kRefused, Outcome::kNotApplied, why); };
  if (partition.state == State::kLed) return refuse("the partition has a leader");
  if (partition.state == State::kElecting && !force) return refuse("most of the partition's voters run");
  if (partition.state == State::kNoRecords && !force) return refuse("no running instance has the partition's records");
  if (partition.survivor == kNoNode) return refuse("no running instance declares the topic");
  auto request = raft_topics::DeskRequest(wire::kRecoverReplica, partition.topic_id, partition.partition);
  request.position = partition.replicas.empty() ? 0 : partition.replicas.front().log_end.end.value();
  request.accept_loss = force;
  return raft_topics::CallDesk(admin, partition.survivor, request).status();
}

}  // namespace quorate
