#include "controller/growth.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "controller/configs.h"
#include "controller/election.h"
#include "controller/errors.h"
#include "controller/factor.h"
#include "controller/partition_change.h"
#include "controller/registry.h"
#include "metadata/hosting.h"
#include "metadata/image_state.h"
#include "metadata/raft_groups.h"
#include "quorate/status.h"
#include "wire/messages/quorate.h"

namespace quorate::controller {
namespace {

// Keeps sums of reported numbers from overflowing.
constexpr int64_t kReportedBytesMax = int64_t{1} << 52;

bool IsCopyingTo(const PartitionInfo& partition, NodeId broker) {
  return std::ranges::count(partition.adding_replicas, broker) > 0 && !partition.InIsr(broker);
}

// Without a leader there is nothing to copy, and a recovery would have one more replica to wait for. A partition that
// loses replicas is being moved by somebody else.
bool MayGrow(const MetadataImage& image, const PartitionId& id, const PartitionInfo& partition) {
  if (partition.leader == kNoNode || !partition.removing_replicas.empty()) return false;
  return image.KindOf(id.topic) != TopicKind::kRaft || metadata::IsAssignmentInForce(image, id);
}

}  // namespace

void Growth::Clear() { reports_.clear(); }

absl::Status Growth::TakeReport(const wire::ReportRoomRequest& request, const MetadataImage& image) {
  const NodeId sender(request.broker_id);
  const BrokerEpoch epoch(request.broker_epoch);
  if (absl::Status stale = RequireBrokerEpoch(image, sender, epoch); !stale.ok()) return stale;
  if (request.partitions.size() > kReportedSizesMax)
    return MakeKafkaError(kInvalidRequest, "The report has too many partitions.");
  std::erase_if(reports_, [&](const auto& report) { return image.FindBroker(report.first) == nullptr; });
  Report& report = reports_[sender];
  report.epoch = epoch;
  report.room = std::clamp<int64_t>(request.room_bytes, 0, kReportedBytesMax);
  report.led.clear();
  for (const wire::ReportRoomRequest::Partition& led : request.partitions)
    report.led.push_back({{TopicId(led.topic_id), led.index}, std::clamp<int64_t>(led.bytes, 0, kReportedBytesMax)});
  std::erase_if(report.begun, [&](const Sized& copy) {
    const std::optional<PartitionInfo> partition = image.FindPartition(copy.id.topic, copy.id.partition);
    return !partition.has_value() || !IsCopyingTo(*partition, sender);
  });
  return absl::OkStatus();
}

Growth::Rooms Growth::RoomsLeft(const MetadataImage& image) const {
  Rooms rooms;
  for (const auto& [id, report] : reports_) {
    const BrokerInfo* const broker = image.FindBroker(id);
    if (broker == nullptr || broker->epoch != report.epoch) continue;
    int64_t& room = rooms[id] = report.room;
    for (const Sized& copy : report.begun) room -= copy.bytes;
  }
  return rooms;
}

// The smallest come first, so that most partitions soon have their copies.
std::vector<Growth::Sized> Growth::Candidates(const MetadataImage& image) const {
  std::map<PartitionId, int64_t> sizes;
  for (const absl::string_view name : kInternalTopics) {
    if (const std::optional<TopicInfo> topic = image.FindTopic(name))
      ForEachGrowing(config_, image, *topic, [&](const PartitionId& id, const auto& /*state*/) { sizes[id] = 0; });
  }
  for (const auto& [broker, report] : reports_) {
    for (const Sized& one : report.led) sizes[one.id] = std::max(sizes[one.id], one.bytes);
  }
  std::vector<Sized> candidates;
  candidates.reserve(sizes.size());
  for (const auto& [id, bytes] : sizes) candidates.push_back({id, bytes});
  std::ranges::sort(candidates, {}, [](const Sized& one) { return std::pair(one.bytes, one.id); });
  return candidates;
}

// Prefers a rack without a replica. Among equal brokers, the partitions take turns.
ReplicaList Growth::ChooseAdded(const MetadataImage& image, const Sized& partition, ReplicaList replicas, size_t wanted,
                                Rooms* rooms) {
  const absl::string_view topic = image.FindTopic(partition.id.topic)->name;
  const TopicKind kind = image.KindOf(partition.id.topic);
  ReplicaList added;
  while (replicas.size() < wanted) {
    ReplicaList in_new_rack;
    ReplicaList in_used_rack;
    image.ForEachBroker([&](const BrokerInfo& broker) {
      if (!broker.active() || std::ranges::count(replicas, broker.id) > 0) return true;
      if (!metadata::CanHost(broker, kind, topic) || IsCordoned(image, broker.id)) return true;
      const auto room = rooms->find(broker.id);
      if (room == rooms->end() ? !IsInternal(topic) : room->second <= partition.bytes) return true;
      const bool is_used = std::ranges::any_of(replicas, [&](NodeId id) {
        const BrokerInfo* const replica = image.FindBroker(id);
        return replica != nullptr && replica->rack == broker.rack;
      });
      (is_used ? in_used_rack : in_new_rack).push_back(broker.id);
      return true;
    });
    const ReplicaList& best = in_new_rack.empty() ? in_used_rack : in_new_rack;
    if (best.empty()) break;
    const uint64_t turn = partition.id.topic.value().low() + static_cast<uint64_t>(partition.id.partition);
    const NodeId chosen = best[turn % best.size()];
    if (const auto room = rooms->find(chosen); room != rooms->end()) room->second -= partition.bytes;
    replicas.push_back(chosen);
    added.push_back(chosen);
  }
  return added;
}

std::vector<Growth::Step> Growth::Plan(const MetadataImage& image) const {
  Rooms rooms = RoomsLeft(image);
  // A copy to a broker that is down or full makes no progress, and must not hold up the others.
  const auto takes_copies = [&](NodeId broker) {
    return IsActive(image, broker) && (!rooms.contains(broker) || reports_.at(broker).room > 0);
  };
  std::map<TopicId, size_t> wanted;
  std::set<PartitionId> copying;
  std::vector<std::pair<Sized, ReplicaList>> lacking;
  for (const Sized& candidate : Candidates(image)) {
    const PartitionId& id = candidate.id;
    std::optional<PartitionInfo> partition = image.FindPartition(id.topic, id.partition);
    if (!partition.has_value() || !MayGrow(image, id, *partition)) continue;
    const auto is_copying = [&](NodeId broker) { return IsCopyingTo(*partition, broker) && takes_copies(broker); };
    if (std::ranges::any_of(partition->adding_replicas, is_copying)) copying.insert(id);
    const auto [of_topic, is_new] = wanted.try_emplace(id.topic);
    if (is_new) of_topic->second = ReplicasWanted(config_, image, *image.FindTopic(id.topic));
    if (partition->replicas.size() < of_topic->second) lacking.emplace_back(candidate, std::move(partition->replicas));
  }
  std::vector<Step> steps;
  for (auto& [partition, replicas] : lacking) {
    if (copying.size() >= kGrowingPartitionsMax && !copying.contains(partition.id)) continue;
    ReplicaList added = ChooseAdded(image, partition, std::move(replicas), wanted.at(partition.id.topic), &rooms);
    if (added.empty()) continue;
    copying.insert(partition.id);
    steps.push_back({partition, std::move(added)});
  }
  return steps;
}

bool Growth::IsDue(const MetadataImage& image) {
  // The last reports are never replaced, and would otherwise be read again after each decision.
  const auto is_over = [&](const Sized& one) {
    const metadata::PartitionState* const partition = image.state().topics().FindState(one.id);
    if (partition == nullptr) return true;
    return !partition->is_reassigning() &&
           partition->replica_count() >= ReplicasWanted(config_, image, *image.FindTopic(one.id.topic));
  };
  for (auto& [broker, report] : reports_) std::erase_if(report.led, is_over);
  return !Plan(image).empty();
}

void Growth::Advance(Draft& draft) {
  for (const Step& step : Plan(draft.image())) {
    const PartitionId& id = step.partition.id;
    const PartitionInfo current = *draft.image().FindPartition(id.topic, id.partition);
    ReplicaList target = current.replicas;
    for (const NodeId broker : step.added) {
      target.push_back(broker);
      if (const auto report = reports_.find(broker); report != reports_.end())
        report->second.begun.push_back(step.partition);
    }
    draft.Add(BeginReassignment(id, current, target));
  }
}

}  // namespace quorate::controller
