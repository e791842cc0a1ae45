#include "cluster/sharded_state/decisions.h"

#include <algorithm>

#include "metadata/deleted_topics_section.h"
#include "metadata/raft_founders.h"
#include "metadata/raft_groups.h"
#include "quorum/admin/membership/voter_plan.h"
#include "raft/epoch_gaps.h"

namespace quorate::raft_topics {
namespace {

// An invitation can arrive before the metadata of its topic.
constexpr absl::Duration kTopicPatience = absl::Seconds(30);

bool Lists(const ReplicaList& nodes, NodeId node) { return std::ranges::count(nodes, node) > 0; }

// A host counts as a candidate once it is up, because MoveGroup then makes the copy and waits until it serves.
std::optional<NodeId> NextToChange(const GroupView& group, const ReplicaList& wanted, size_t failures) {
  quorum::VoterPlan plan{.leader = group.leader, .wanted = {wanted.begin(), wanted.end()}, .keeps_good_copies = true};
  for (const NodeId node : group.voters) plan.voters.push_back({{node}, Lists(group.in_sync, node)});
  for (const NodeId node : wanted) {
    if (Lists(group.up, node) && (!Lists(group.voters, node) || Lists(group.vacant, node)))
      plan.candidates.push_back({{node}, true});
  }
  if (!plan.candidates.empty()) std::swap(plan.candidates.front(), plan.candidates[failures % plan.candidates.size()]);
  const std::optional<VoterChange> change = quorum::NextVoterChange(plan).value_or(std::nullopt);
  return change.has_value() ? std::optional(change->voter.key.id) : std::nullopt;
}

}  // namespace

std::optional<multiraft::Definition> FirstReplica(const MetadataImage& image, const PartitionId& id,
                                                  const ReplicaKey& self, bool has_mark) {
  const metadata::RaftGroupRecord* const group = metadata::FindRaftGroup(image, id);
  if (group == nullptr || has_mark || image.has_unconfirmed_recovery()) return std::nullopt;
  if (!image.FindPartition(id.topic, id.partition)->HasReplica(self.id)) return std::nullopt;
  std::vector<Voter> founders;
  for (const metadata::Founder& founder : FoundersOf(*group)) founders.push_back({{founder.node, founder.directory}});
  if (std::ranges::count(founders, self, &Voter::key) == 0) return std::nullopt;
  using Origin = multiraft::Definition::Origin;
  // The others have founded the group, and this disk only takes its seat.
  if (!group->voters.empty()) return multiraft::Definition{Origin::kRestored, 0, self.directory};
  std::ranges::sort(founders, {}, &Voter::key);
  return multiraft::Definition{Origin::kFounder, 0, self.directory, founders};
}

std::optional<Step> NextStep(const GroupView& group, const ReplicaList& wanted, size_t failures) {
  if (wanted.empty()) return std::nullopt;
  const std::optional<NodeId> node = NextToChange(group, wanted, failures);
  if (node.has_value() && !Lists(wanted, *node)) return Step{Step::Kind::kRemove, {*node}};
  for (const ReplicaKey& observer : group.observers) {
    if (!Lists(wanted, observer.id) && !Lists(group.voters, observer.id)) return Step{Step::Kind::kDismiss, observer};
  }
  return node.has_value() ? std::optional(Step{Step::Kind::kAdd, {*node}}) : std::nullopt;
}

KnownTopic::State StateOf(const MetadataImage& image, const KnownTopic& topic, bool saw_deletion, bool was_recovered) {
  if (image.FindTopic(topic.id).has_value()) return KnownTopic::State::kLive;
  if (saw_deletion || topic.state == KnownTopic::State::kDeleted) return KnownTopic::State::kDeleted;
  // A node that catches up by a snapshot applies no deletion.
  const metadata::DeletedTopicRecord* const tombstone = metadata::FindDeletedTopic(image, topic.name);
  if (tombstone != nullptr && tombstone->id == topic.id) return KnownTopic::State::kDeleted;
  const bool may_be_newer =
      topic.state != KnownTopic::State::kLive || was_recovered || image.has_unconfirmed_recovery();
  if (topic.state == KnownTopic::State::kStray || !may_be_newer) return KnownTopic::State::kStray;
  return image.FindTopic(topic.name).has_value() ? KnownTopic::State::kHidden : KnownTopic::State::kForgotten;
}

Fate FateOf(const MetadataImage& image, bool is_current, const StoredReplica& replica) {
  const bool may_delete = is_current && !image.has_unconfirmed_recovery();
  if (replica.topic == nullptr) {
    if (!may_delete) return Fate::kWait;
    if (replica.reach != LogPosition()) return Fate::kStray;
    return replica.age < kTopicPatience ? Fate::kWait : Fate::kDelete;
  }
  if (replica.topic->state == KnownTopic::State::kHidden && is_current) return Fate::kStray;
  if (!replica.topic->serves()) {
    if (!may_delete) return Fate::kWait;
    return replica.topic->state == KnownTopic::State::kDeleted ? Fate::kDelete : Fate::kStray;
  }
  const metadata::RaftGroupRecord* const group = metadata::FindRaftGroup(image, replica.id);
  if (group == nullptr) return Fate::kOpen;
  const PartitionInfo partition = *image.FindPartition(replica.id.topic, replica.id.partition);
  const bool lives_elsewhere = may_delete && partition.leader != kNoNode && partition.leader != replica.node;
  // M-203: the group was recovered without this replica, which could form the old majority again with others.
  if (replica.reach.end > Offset(0) && group->epoch.value() - replica.reach.epoch.value() >= raft::kLeftBehindEpochGap)
    return lives_elsewhere ? Fate::kSetAside : Fate::kWait;
  if (replica.is_removed && may_delete) return Fate::kDelete;
  // A replica that can't run never reads its removal.
  if (replica.has_failed && lives_elsewhere && !partition.HasReplica(replica.node))
    return replica.reach == LogPosition() ? Fate::kDelete : Fate::kStray;
  return Fate::kOpen;
}

}  // namespace quorate::raft_topics
