#include "controller/leader_elections.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/btree_set.h"
#include "absl/strings/str_cat.h"
#include "controller/bounds.h"
#include "controller/election.h"
#include "controller/errors.h"
#include "controller/partition_change.h"
#include "controller/placer.h"
#include "metadata/expired_certificate.h"
#include "metadata/image_state.h"
#include "quorate/limits.h"
#include "quorate/metadata.h"
#include "quorate/migration.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::controller {
namespace {

// A request for all partitions is processed in several steps. Portion::from and Portion::next encode where to resume.
// The low kPartitionBits bits hold the partition index. The higher bits hold the topic's index in TopicsState::topics.
constexpr int kPartitionBits = 20;
static_assert(limits::kPartitionsPerTopicMax < (1 << kPartitionBits));

bool IsNeeded(const PartitionInfo& partition, bool unclean) {
  return unclean ? partition.leader == kNoNode : partition.leader != partition.replicas.front();
}
bool IsNeeded(const metadata::PartitionState& partition, bool unclean) {
  return unclean ? partition.leader() == kNoNode : partition.leader() != partition.replica(0);
}

absl::Status NotNeeded() {
  return MakeKafkaError(wire::kElectionNotNeeded, "Leader election not needed for topic partition.");
}

// A new controller has no reports at first, and would elect an empty replica as readily as the one with the records.
// Without its winner's report, groups would also return to offset 0. Returns a candidate that hasn't reported, or
// kNoNode. A sole replica whose directory is gone never reports.
NodeId FindUnreported(const PartitionId& id, const PartitionInfo& partition, const LogReports& reports,
                      const MetadataImage& image, Acceptable can_lead) {
  if (image.quorate_version() < kQuorateVersionSafeDefaults || image.KindOf(id.topic) != TopicKind::kRecords ||
      AwaitsImport(partition) || partition.replicas.size() == 1) {
    return kNoNode;
  }
  const auto silent = std::ranges::find_if(partition.replicas, [&](NodeId replica) {
    return can_lead(replica) && reports.Find(image, id, partition, replica) == nullptr;
  });
  return silent == partition.replicas.end() ? kNoNode : *silent;
}

absl::Status ElectOne(const PartitionId& id, const PartitionInfo& current, bool unclean, const LogReports& reports,
                      Draft& draft) {
  const MetadataImage& image = draft.image();
  if (image.KindOf(id.topic) == TopicKind::kRaft) {
    if (current.leader != kNoNode) return NotNeeded();
    return MakeKafkaError(unclean ? wire::kEligibleLeadersNotAvailable : wire::kPreferredLeaderNotAvailable,
                          "A Raft group elects its own leader. If most of its replicas are lost for good, run quorate "
                          "partitions recover.");
  }
  PartitionTarget target{current.isr, unclean ? ElectionMode::kUnclean : ElectionMode::kPreferred, std::nullopt,
                         kNoNode, reports.BestActive(image, id, current)};
  target.by_operator = true;
  const auto can_lead = [&](NodeId replica) {
    return IsActive(image, replica) && !reports.IsOffline(image, id, replica);
  };
  auto record = BuildPartitionChange(id, current, target, can_lead, RulesOf(draft, id.topic));
  if (record.has_value() && record->leader.has_value()) {
    if (const NodeId silent =
            record->lossy_leader_epoch.has_value() ? FindUnreported(id, current, reports, image, can_lead) : kNoNode;
        silent != kNoNode) {
      return MakeKafkaError(wire::kEligibleLeadersNotAvailable,
                            absl::StrCat("Broker ", silent.value(),
                                         " has yet to report its log, which may be the best. "
                                         "Repeat the election in a few seconds. If this lasts, stop that broker."));
    }
    draft.Add(*std::move(record));
    return absl::OkStatus();
  }
  if (unclean) {
    return MakeKafkaError(wire::kEligibleLeadersNotAvailable, "Eligible topic partition leaders are not available.");
  }
  return MakeKafkaError(wire::kPreferredLeaderNotAvailable, "The preferred leader was not available.");
}

absl::Status ElectRequested(const ElectLeadersRequest::Partition& requested, bool unclean, const LogReports& reports,
                            Draft& draft) {
  const MetadataImage& image = draft.image();
  const std::optional<TopicInfo> topic = image.FindTopic(requested.topic);
  if (!topic.has_value()) {
    return MakeKafkaError(kUnknownTopicOrPartition, absl::StrCat("No such topic as ", requested.topic));
  }
  const std::optional<PartitionInfo> current = image.FindPartition(topic->id, requested.partition);
  if (!current.has_value()) {
    return MakeKafkaError(kUnknownTopicOrPartition,
                          absl::StrCat("No such partition as ", requested.topic, "-", requested.partition));
  }
  if (!IsNeeded(*current, unclean)) return NotNeeded();
  return ElectOne({topic->id, requested.partition}, *current, unclean, reports, draft);
}

ElectLeadersResponse ElectAll(bool unclean, const ControllerConfig& config, const LogReports& reports, Portion& portion,
                              Draft& draft) {
  const metadata::TopicsState& topics = draft.image().state().topics();
  ElectLeadersResponse response;
  size_t checks_left = config.slice_records * kChecksPerRecord;
  size_t partition = portion.from % (size_t{1} << kPartitionBits);
  for (size_t slot = portion.from >> kPartitionBits; slot < topics.topics.size(); ++slot, partition = 0) {
    const metadata::TopicState& topic = topics.topics[slot];
    for (; partition < static_cast<size_t>(topic.partition_count); ++partition) {
      if (checks_left == 0 || response.partitions.size() >= config.slice_records) {
        portion.next = (slot << kPartitionBits) + partition;
        return response;
      }
      --checks_left;
      const PartitionId id{topic.id, static_cast<int32_t>(partition)};
      const metadata::PartitionState& state = topics.partitions[topic.SlotOf(id.partition)];
      if (!IsNeeded(state, unclean)) continue;
      if (!unclean && draft.image().KindOf(topic.id) == TopicKind::kRaft) continue;
      response.partitions.push_back(
          {std::string(topic.name.view()), id.partition, ElectOne(id, state.Unpack(), unclean, reports, draft)});
    }
  }
  return response;
}

ElectLeadersResponse ElectListed(const ElectLeadersRequest& request, const ControllerConfig& config,
                                 const LogReports& reports, Portion& portion, Draft& draft) {
  const auto& all = *request.partitions;
  // A request is normally processed in several steps, and each step's elections take effect at once. A request with
  // more than kRecordsPerOperationMax partitions may turn out to need too many metadata records, and must then fail
  // without any effect. Completed steps can't be undone, so such a request is processed in a single step.
  const size_t most = all.size() <= limits::kRecordsPerOperationMax ? config.slice_records : all.size();
  ElectLeadersResponse response;
  absl::btree_set<std::pair<absl::string_view, int32_t>> seen;
  for (size_t i = 0; i < all.size(); ++i) {
    // If the request names a partition twice, only the first entry causes an election.
    const bool first = seen.emplace(all[i].topic, all[i].partition).second;
    if (i < portion.from) continue;
    if (i - portion.from >= most) {
      portion.next = i;
      break;
    }
    response.partitions.push_back({all[i].topic, all[i].partition,
                                   first ? ElectRequested(all[i], request.unclean, reports, draft) : NotNeeded()});
  }
  return response;
}

// LeaderBalance scans the partitions in several steps. One step elects at most kElectionsMax leaders, and stops at that
// limit even in the middle of a topic. A step also stops after checking kCheckedPartitionsMax partitions, but only at
// the end of a topic.
constexpr size_t kElectionsMax = 500;
constexpr size_t kCheckedPartitionsMax = 10'000;

// Returns true if the preferred replica can take over as leader. Few partitions need an election, so this check reads
// the compact PartitionState and avoids building a PartitionInfo.
bool MayLead(const MetadataImage& image, const metadata::PartitionState& partition) {
  const NodeId preferred = partition.replica(0);
  return partition.leader() != preferred && partition.in_isr(0) && IsActive(image, preferred) &&
         !metadata::HasExpiredCertificate(image, preferred);
}

bool MustWait(const PartitionId& id, NodeId replica, Instant now, const Suspicions& suspicions, Draft& draft) {
  const BrokerInfo& preferred = *draft.image().FindBroker(replica);
  const bool is_unwelcome =
      draft.image().KindOf(id.topic) != TopicKind::kRecords && !draft.placer().Welcomes(id, replica);
  return is_unwelcome || suspicions.IsPenalized(preferred, now) || suspicions.IsSuspect(preferred, now);
}

}  // namespace

absl::StatusOr<ElectLeadersResponse> ElectLeaders(const ElectLeadersRequest& request, const ControllerConfig& config,
                                                  const LogReports& reports, Portion& portion, Draft& draft) {
  ElectLeadersResponse response = request.partitions.has_value()
                                      ? ElectListed(request, config, reports, portion, draft)
                                      : ElectAll(request.unclean, config, reports, portion, draft);
  if (draft.size() > limits::kRecordsPerOperationMax) return TooManyRecords();
  return response;
}

void LeaderBalance::Begin(Instant now) {
  due_ = interval_ == absl::InfiniteDuration() ? Instant::Infinite() : now + interval_;
  changed_ = true;
  at_.reset();
}

void LeaderBalance::OnTime(Instant now, const Suspicions& suspicions, const LogReports& reports, Draft& draft) {
  if (now < due_) return;
  if (!at_.has_value()) {
    due_ = now + interval_;
    if (!changed_) return;
    changed_ = false;
    at_.emplace();
  }
  const MetadataImage& image = draft.image();
  const metadata::TopicsState& topics = image.state().topics();
  const auto is_active = [&image](NodeId replica) { return IsActive(image, replica); };
  const size_t before = draft.size();
  size_t seen = 0;
  std::optional<std::string> next;
  image.ForEachTopicFrom(*at_, [&](const TopicInfo& topic) {
    if (seen >= kCheckedPartitionsMax || draft.size() - before >= kElectionsMax) {
      next = std::string(topic.name);
      return false;
    }
    const metadata::TopicState& state = topics.topics[*topics.FindTopicSlot(topic.id)];
    seen += static_cast<size_t>(state.partition_count);
    for (int32_t p = 0; p < state.partition_count; ++p) {
      const metadata::PartitionState& partition = topics.partitions[state.SlotOf(p)];
      const bool is_due = goal_ == Goal::kPreferredReplica ? MayLead(image, partition)
                                                           : metadata::HasExpiredCertificate(image, partition.leader());
      if (!is_due || image.KindOf(topic.id) == TopicKind::kRaft) continue;
      // A partition's only replica stays in the ISR when its directory fails, but it can't lead.
      if (reports.IsOffline(image, {topic.id, p}, partition.replica(0)) && partition.in_isr(0)) continue;
      if (goal_ == Goal::kPreferredReplica && MustWait({topic.id, p}, partition.replica(0), now, suspicions, draft)) {
        changed_ = true;  // try again in a later pass
        continue;
      }
      if (draft.size() - before >= kElectionsMax) {
        next = std::string(topic.name);
        return false;
      }
      const PartitionInfo current = partition.Unpack();
      auto record = BuildPartitionChange({topic.id, p}, current, {current.isr, ElectionMode::kPreferred, {}}, is_active,
                                         RulesOf(draft, topic.id));
      if (record.has_value()) draft.Add(*std::move(record));
    }
    return true;
  });
  // If this step elected any leaders, schedule another scan. That scan repeats the elections if their metadata records
  // fail to commit.
  if (draft.size() > before) changed_ = true;
  at_ = std::move(next);
  due_ = at_.has_value() ? now : now + interval_;
}

}  // namespace quorate::controller
