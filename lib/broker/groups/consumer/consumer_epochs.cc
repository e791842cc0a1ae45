#include "broker/groups/consumer/consumer_epochs.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "base/invariant.h"
#include "base/simulation.h"
#include "broker/groups/hosted_members.h"

namespace quorate::groups {
namespace {

bool StillOwns(const Partitions* owned, const std::vector<OwnedPartition>& revoked) {
  if (owned == nullptr) return true;
  return std::any_of(revoked.begin(), revoked.end(), [&](const OwnedPartition& partition) {
    return std::binary_search(owned->begin(), owned->end(), partition.id);
  });
}

struct Difference {
  std::vector<OwnedPartition> kept;
  std::vector<OwnedPartition> gone;  // assigned partitions that aren't in the target assignment
  Partitions missing;                // partitions of the target assignment that aren't assigned yet
};

Difference Compare(const std::vector<OwnedPartition>& assigned, const Partitions& target) {
  Difference out;
  auto wanted = target.begin();
  for (const OwnedPartition& partition : assigned) {
    while (wanted != target.end() && *wanted < partition.id) out.missing.push_back(*wanted++);
    const bool keep = wanted != target.end() && *wanted == partition.id;
    (keep ? out.kept : out.gone).push_back(partition);
    if (keep) ++wanted;
  }
  out.missing.insert(out.missing.end(), wanted, target.end());
  return out;
}

// An upper bound on the size of a target's record, without the group id and the member id. Each topic adds its id and
// two lengths, which outweigh the partition numbers if a member reads few partitions of many topics.
size_t BytesOfTarget(const Partitions& target) {
  size_t topics = 0;
  for (size_t i = 0; i < target.size(); ++i) {
    if (i == 0 || target[i].topic != target[i - 1].topic) ++topics;
  }
  return 14 + topics * 18 + target.size() * (sizeof(int32_t) + 1);
}

}  // namespace

MemberAssignmentValue NextStep(const MemberAssignmentValue& now, const Target& target, const Partitions* owned,
                               absl::FunctionRef<bool(const PartitionId&)> is_free) {
  int32_t epoch = now.epoch;
  if (now.state == MemberState::kUnrevoked) {
    if (StillOwns(owned, now.revoking)) return now;
    // The revoked partitions may soon belong to another member. Bump the member's epoch, so that a late commit for
    // those partitions carries a stale epoch and is refused.
    epoch = std::min(epoch + 1, target.epoch);
  }
  Difference difference = Compare(now.assigned, target.partitions);
  if (now.state == MemberState::kStable && now.epoch == target.epoch && difference.gone.empty() &&
      difference.missing.empty()) {
    return now;
  }
  MemberAssignmentValue next;
  next.previous_epoch = now.epoch;
  next.assigned = std::move(difference.kept);
  if (!difference.gone.empty() && StillOwns(owned, difference.gone)) {
    next.epoch = epoch;
    next.state = MemberState::kUnrevoked;
    next.revoking = std::move(difference.gone);
    return next;
  }
  next.epoch = target.epoch;
  // Returns true if this member has just revoked the partition. Such a partition is still recorded as this member's, so
  // `is_free` returns false for it. This member may take it back nevertheless.
  const auto is_own = [&](const PartitionId& id) {
    const auto at = std::lower_bound(now.revoking.begin(), now.revoking.end(), OwnedPartition{id, INT32_MIN});
    return at != now.revoking.end() && at->id == id;
  };
  for (const PartitionId& id : difference.missing) {
    if (is_free(id) || is_own(id)) {
      next.assigned.push_back({.id = id, .epoch = target.epoch});
    } else {
      next.state = MemberState::kUnreleased;
    }
  }
  std::sort(next.assigned.begin(), next.assigned.end());
  // If nothing has changed, return the old state. This happens, for example, while the member is waiting for other
  // members to revoke partitions.
  if (next.epoch == now.epoch && next.state == now.state && next.assigned == now.assigned) return now;
  return next;
}

bool HasAll(const MemberAssignmentValue& member, const Partitions& owned) {
  auto assigned = member.assigned.begin();
  for (const PartitionId& id : owned) {
    while (assigned != member.assigned.end() && assigned->id < id) ++assigned;
    if (assigned == member.assigned.end() || assigned->id != id) return false;
  }
  return true;
}

absl::Status ConsumerEpochs::Replay(RecordType type, std::optional<absl::string_view> value) {
  logged_ = value.has_value() || (logged_ && type != RecordType::kConsumerGroup);
  if (!value.has_value()) return absl::OkStatus();
  if (type == RecordType::kConsumerGroup) return TakeDecoded(DecodeGroupEpoch(*value), &epoch_);
  if (type == RecordType::kConsumerTargetAssignment) return TakeDecoded(DecodeTargetEpoch(*value), &target_epoch_);
  return absl::OkStatus();
}

void ConsumerEpochs::BeginAssigned(Event* event, int32_t epoch) {
  epoch_.epoch = epoch - 1;
  BeginEpoch(event, "the group changed to the consumer protocol");
  LogTargetEpoch(event);
}

// Bumps the group epoch. The target epoch (the epoch of the target assignment) normally catches up when the assignor
// runs. An empty group needs no assignment, so this function bumps its target epoch right away. The record of the new
// target epoch has a timestamp, which shows when the group became empty. The retention period of the group's offsets
// starts at that time.
void ConsumerEpochs::BeginEpoch(Event* event, const char* reason) {
  event->out.rebalances.push_back({members_.group_id(), reason});
  ++epoch_.epoch;
  if (members_.empty()) {
    epoch_.topics_hash = 0;
  } else if (topics_.KnowsTopics()) {
    epoch_.topics_hash = topics_.HashTopics(*event->image);
  }
  event->Append(EncodeConsumerKey(RecordType::kConsumerGroup, members_.group_id()), EncodeGroupEpoch(epoch_));
  logged_ = true;
  if (!members_.empty()) return;
  next_target_ = event->now.time;
  LogTargetEpoch(event);
}

void ConsumerEpochs::LogTargetEpoch(Event* event) {
  target_epoch_ = {.epoch = epoch_.epoch, .computed_ms = event->now.wall_ms};
  event->Append(EncodeConsumerKey(RecordType::kConsumerTargetAssignment, members_.group_id()),
                EncodeTargetEpoch(target_epoch_));
}

void ConsumerEpochs::Refresh(Event* event, bool members_changed) {
  if (topics_.TopicsChanged(event, epoch_.topics_hash) || members_changed) {
    BeginEpoch(event, members_changed ? "a member joined or changed its subscription" : "the topics changed");
  }
  AssignIfDue(event);
}

void ConsumerEpochs::Advance(Event* event, ConsumerMember* member, MemberValue info, bool members_changed,
                             const Partitions* owned) {
  Refresh(event, members_.Update(event, member, std::move(info)) || members_changed);
  members_.SetAssignment(event, member, StepOf(*member, owned));
}

MemberAssignmentValue ConsumerEpochs::StepOf(const ConsumerMember& member, const Partitions* owned) const {
  const Target target{.partitions = member.target, .epoch = target_epoch_.epoch};
  return NextStep(member.has, target, owned, [this](const PartitionId& id) { return members_.IsFree(id); });
}

void ConsumerEpochs::OnTime(Event* event) {
  if (members_.DropOrphans(event)) BeginEpoch(event, kOrphanReason);
  if (members_.DropLate(event)) BeginEpoch(event, "a member timed out");
  if (topics_.IsSearching()) {
    topics_.ContinueSearches(event);
    if (!topics_.IsSearching() && topics_.HashTopics(*event->image) != epoch_.topics_hash) {
      BeginEpoch(event, "the topics changed");
    }
  }
  if (retries_assignment_) AssignIfDue(event);
}

void ConsumerEpochs::Delete(Event* event) {
  for (const RecordType type : {RecordType::kConsumerTargetAssignment, RecordType::kConsumerGroup}) {
    event->Append(EncodeConsumerKey(type, members_.group_id()), std::nullopt);
  }
  logged_ = false;
}

const char* ConsumerEpochs::State() const {
  if (members_.empty()) return "Empty";
  if (epoch_.epoch > target_epoch_.epoch) return "Assigning";
  const bool stable = std::all_of(members_.begin(), members_.end(), [&](const auto& entry) {
    return entry.second.has.state == MemberState::kStable && entry.second.has.epoch == target_epoch_.epoch;
  });
  return stable ? "Stable" : "Reconciling";
}

// Each member may request an assignor. Returns the assignor with the most requests, or the default assignor if there
// are no requests.
const Assignor& ConsumerEpochs::ChosenAssignor() const {
  const Assignor* chosen = &Assignors().front();
  int64_t most = 0;
  for (const Assignor& assignor : Assignors()) {
    const int64_t votes = std::count_if(members_.begin(), members_.end(), [&](const auto& entry) {
      return entry.second.info.assignor.has_value() && *entry.second.info.assignor == assignor.name;
    });
    if (votes > most) {
      most = votes;
      chosen = &assignor;
    }
  }
  return *chosen;
}

std::vector<Partitions> ConsumerEpochs::ComputeTargets(const MetadataImage& image) const {
  std::vector<SubscribedTopic> topics;
  absl::flat_hash_map<absl::string_view, uint32_t> places;
  for (const TopicInfo& topic : topics_.SubscribedTopics(image)) {
    places.emplace(topic.name, static_cast<uint32_t>(topics.size()));
    topics.push_back({.id = topic.id, .partition_count = topic.partition_count});
  }
  std::vector<Subscriber> subscribers;
  subscribers.reserve(members_.size());
  const MemberValue* last = nullptr;
  for (const auto& [member_id, member] : members_) {
    Subscriber& added = subscribers.emplace_back();
    added.member_id = member_id;
    if (member.info.instance_id.has_value()) added.instance_id = *member.info.instance_id;
    added.assigned = &member.target;
    // Most members have the same subscription. If this member's subscription equals the previous member's, reuse the
    // previous member's list of topics.
    if (last != nullptr && last->topics == member.info.topics && last->regex == member.info.regex) {
      added.topics = subscribers[subscribers.size() - 2].topics;
      continue;
    }
    last = &member.info;
    const auto add = [&](const std::vector<std::string>& names) {
      for (const std::string& name : names) {
        const auto place = places.find(name);
        if (place != places.end()) added.topics.push_back(place->second);
      }
    };
    add(member.info.topics);
    if (!member.info.regex.empty()) add(topics_.Matches(member.info.regex));
    std::sort(added.topics.begin(), added.topics.end());
    added.topics.erase(std::unique(added.topics.begin(), added.topics.end()), added.topics.end());
  }
  return ChosenAssignor().assign(topics, subscribers);
}

void ConsumerEpochs::AssignIfDue(Event* event) {
  if (target_epoch_.epoch == epoch_.epoch || event->now.time < next_target_ || !topics_.KnowsTopics()) return;
  std::vector<Partitions> targets = ComputeTargets(*event->image);
  if (!QUORATE_INVARIANT(targets.size() == members_.size(), "targets=", targets.size(), " members=", members_.size())) {
    return;
  }
  size_t bytes = 0;
  size_t at = 0;
  for (const auto& [member_id, member] : members_) {
    const Partitions& target = targets[at++];
    if (target != member.target) {
      bytes += RecordBytes(members_.group_id().size() + member_id.size(), BytesOfTarget(target));
    }
  }
  // All target assignments must be appended to __consumer_offsets in one batch, so that they are committed together. If
  // the current batch lacks space, OnTime retries with a new batch. If the targets are too large even for an empty
  // batch, every member keeps its assignment.
  const bool fits = event->appended_bytes + bytes <= event->RecordBytesMax();
  retries_assignment_ = !fits && event->appended_bytes > 0;
  if (retries_assignment_) return alarm_->WakeAt(event->now.time);
  next_target_ = event->now.time + event->SettingsOf(members_.group_id()).consumer.assignment_interval;
  if (!fits) {
    event->out.limit_reached = kBatchBytesLimit;
    return;
  }
  at = 0;
  for (auto& [member_id, member] : members_) members_.SetTarget(event, &member, std::move(targets[at++]));
  LogTargetEpoch(event);
}

}  // namespace quorate::groups
