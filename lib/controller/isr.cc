#include "controller/isr.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/btree_set.h"
#include "absl/strings/str_cat.h"
#include "controller/election.h"
#include "controller/errors.h"
#include "controller/owners.h"
#include "controller/partition_change.h"
#include "controller/registry.h"
#include "quorate/status.h"

namespace quorate::controller {
namespace {

std::string Show(const PartitionId& id, const MetadataImage& image) {
  const std::optional<TopicInfo> topic = image.FindTopic(id.topic);
  return absl::StrCat("partition ", topic ? topic->name : absl::string_view("?"), "-", id.partition);
}

}  // namespace

void LeaveIsrs(const ControllerConfig& config, const LogReports& reports, const absl::btree_set<NodeId>& brokers,
               Draft& draft) {
  const MetadataImage& image = draft.image();
  UncleanElections unclean(config, image);
  auto leaves = [&](NodeId replica) { return brokers.contains(replica); };
  for (NodeId broker : brokers) {
    image.ForEachIsrOf(broker, [&](const PartitionId& id, const PartitionInfo& current) {
      // A partition that several of them leave is changed once.
      if (*std::find_if(current.isr.begin(), current.isr.end(), leaves) != broker) return true;
      auto acceptable = [&](NodeId replica) {
        return !leaves(replica) && IsActive(image, replica) && !reports.IsOffline(image, id, replica);
      };
      const PartitionTarget target{current.isr, unclean.ModeOf(id.topic), std::nullopt};
      if (auto record = BuildPartitionChange(id, current, target, acceptable, RulesOf(draft, id.topic)))
        draft.Add(*std::move(record));
      return true;
    });
  }
}

void DropFromIsrs(const ControllerConfig& config, const LogReports& reports, NodeId broker, Draft& draft) {
  const MetadataImage& image = draft.image();
  UncleanElections unclean(config, image);
  image.ForEachReplicaOf(broker, [&](const PartitionId& id, const PartitionInfo& current) {
    if (!current.InIsr(broker) && std::find(current.elr.begin(), current.elr.end(), broker) == current.elr.end())
      return true;
    auto acceptable = [&](NodeId replica) {
      return replica != broker && IsActive(image, replica) && !reports.IsOffline(image, id, replica);
    };
    const PartitionTarget target{current.isr, unclean.ModeOf(id.topic), std::nullopt, broker};
    if (auto record = BuildPartitionChange(id, current, target, acceptable, RulesOf(draft, id.topic)))
      draft.Add(*std::move(record));
    return true;
  });
}

void ElectLeaderless(const ControllerConfig& config, const LogReports& reports, NodeId broker, Draft& draft) {
  const MetadataImage& image = draft.image();
  UncleanElections unclean(config, image);
  auto elect = [&](const PartitionId& id, const PartitionInfo& current) {
    if (current.leader != kNoNode || !current.HasReplica(broker)) return true;
    auto acceptable = [&](NodeId replica) {
      return (replica == broker || IsActive(image, replica)) && !reports.IsOffline(image, id, replica);
    };
    const PartitionTarget target{current.isr, unclean.ModeOf(id.topic), std::nullopt};
    if (auto record = BuildPartitionChange(id, current, target, acceptable, RulesOf(draft, id.topic)))
      draft.Add(*std::move(record));
    return true;
  };
  if (image.leaderless_count() < image.ReplicaCount(broker)) {
    image.ForEachLeaderless(elect);
  } else {
    image.ForEachReplicaOf(broker, elect);
  }
}

namespace {

// Whether the request speaks of the partition as it is (kraft: KIP-497; rows 3 to 6 of the error table in
// docs/internals/controller.md).
absl::Status CheckVersion(const AlterPartitionRequest& request, const AlterPartitionRequest::Partition& asked,
                          const PartitionInfo& current, const std::string& name) {
  if (asked.leader_epoch > current.leader_epoch || asked.partition_epoch > current.partition_epoch) {
    return MakeKafkaError(
        kNotController,
        absl::StrCat("The change of ", name, " is for leader epoch ", asked.leader_epoch, " and partition epoch ",
                     asked.partition_epoch, ", which are newer than ", current.leader_epoch, " and ",
                     current.partition_epoch, " here: this controller may have been replaced."));
  }
  if (asked.leader_epoch < current.leader_epoch) {
    return MakeKafkaError(kFencedLeaderEpoch, absl::StrCat("The change of ", name, " is for leader epoch ",
                                                           asked.leader_epoch, "; it is ", current.leader_epoch, "."));
  }
  if (request.broker != current.leader) {
    return MakeKafkaError(kInvalidRequest, absl::StrCat("Broker ", request.broker.value(), " can't change ", name,
                                                        ": its leader is broker ", current.leader.value(), "."));
  }
  if (asked.partition_epoch < current.partition_epoch) {
    return MakeKafkaError(kInvalidUpdateVersion,
                          absl::StrCat("The change of ", name, " is for partition epoch ", asked.partition_epoch,
                                       "; it is ", current.partition_epoch, "."));
  }
  return absl::OkStatus();
}

bool MayTakeOver(NodeId replica, const MetadataImage& image, Instant now, const Suspicions& suspicions) {
  return IsActive(image, replica) && !suspicions.IsSuspect(*image.FindBroker(replica), now);
}

absl::Status CheckMembers(const AlterPartitionRequest::Partition& asked, const PartitionInfo& current,
                          const MetadataImage& image, Instant now, const Suspicions& suspicions,
                          const std::string& name) {
  ReplicaList seen;
  for (const IsrMember& member : asked.new_isr) {
    const bool doubled = std::find(seen.begin(), seen.end(), member.broker) != seen.end();
    if (doubled || !current.HasReplica(member.broker)) {
      return MakeKafkaError(kInvalidRequest,
                            absl::StrCat("The new ISR of ", name, " names broker ", member.broker.value(),
                                         doubled ? " twice." : ", which isn't one of its replicas."));
    }
    seen.push_back(member.broker);
  }
  const bool resigns = std::find(seen.begin(), seen.end(), current.leader) == seen.end();
  // The only member resigns in favour of an eligible leader replica.
  if (seen.empty() && current.isr.size() == 1 && !current.elr.empty()) {
    const auto may_lead = [&](NodeId id) { return MayTakeOver(id, image, now, suspicions); };
    if (std::any_of(current.elr.begin(), current.elr.end(), may_lead)) return absl::OkStatus();
    return MakeKafkaError(kIneligibleReplica, absl::StrCat("No eligible leader replica of ", name, " is running."));
  }
  // Otherwise only a member of the ISR is known to have all committed records.
  if (resigns &&
      (seen.empty() || !std::all_of(seen.begin(), seen.end(), [&](NodeId id) { return current.InIsr(id); }))) {
    return MakeKafkaError(kInvalidRequest,
                          absl::StrCat("The new ISR of ", name, " lacks its leader, broker ", current.leader.value(),
                                       ", and isn't a part of the present one."));
  }
  if (asked.recovery == LeaderRecoveryState::kRecovering) {
    if (asked.new_isr.size() > 1) {
      return MakeKafkaError(kInvalidRequest,
                            absl::StrCat("The leader of ", name, " is recovering, so its ISR can't have ",
                                         asked.new_isr.size(), " members."));
    }
    if (current.recovery == LeaderRecoveryState::kRecovered) {
      return MakeKafkaError(kInvalidRequest,
                            absl::StrCat("The leader of ", name, " has recovered and can't be recovering again."));
    }
  }
  for (const IsrMember& member : asked.new_isr) {
    const BrokerInfo* broker = image.FindBroker(member.broker);
    absl::string_view why;
    if (broker == nullptr) {
      why = "isn't registered";
    } else if (broker->in_controlled_shutdown) {
      why = "is shutting down";
    } else if (broker->fenced) {
      why = "is fenced";
    } else if (member.epoch != kNoBrokerEpoch && member.epoch != broker->epoch) {
      why = "was registered anew since";
    } else if ((resigns || !current.InIsr(member.broker)) && suspicions.IsSuspect(*broker, now)) {
      why = "can't be reached by two other brokers";
    }
    if (!why.empty()) {
      return MakeKafkaError(kIneligibleReplica, absl::StrCat("Broker ", member.broker.value(),
                                                             " can't be in the ISR of ", name, ": it ", why, "."));
    }
  }
  return absl::OkStatus();
}

// An owner's only request is to resign.
absl::StatusOr<PartitionInfo> ResignOwner(const PartitionId& id, const PartitionInfo& current, Instant now,
                                          const Suspicions& suspicions, Refusals& refusals, Draft& draft) {
  const MetadataImage& image = draft.image();
  if (absl::Status pause = refusals.OnResignation(id, current, now, draft); !pause.ok()) return pause;
  auto record =
      BuildOwnerChange(draft.placer(), id, current, {current.isr, ElectionMode::kOnline, std::nullopt, current.leader},
                       [&](NodeId broker) { return MayTakeOver(broker, image, now, suspicions); });
  if (!record.has_value() || record->leader == kNoNode)
    return MakeKafkaError(kIneligibleReplica, absl::StrCat("No other broker can own ", Show(id, image), "."));
  PartitionInfo changed = metadata::Changed(current, *record);
  draft.Add(*std::move(record));
  return changed;
}

absl::StatusOr<PartitionInfo> AlterOne(const AlterPartitionRequest& request,
                                       const AlterPartitionRequest::Partition& asked, Instant now,
                                       Suspicions& suspicions, Refusals& refusals, Draft& draft) {
  const MetadataImage& image = draft.image();
  if (!image.FindTopic(asked.id.topic)) {
    return MakeKafkaError(kUnknownTopicId,
                          absl::StrCat("There is no topic with the id ", asked.id.topic.ToString(), "."));
  }
  const std::string name = Show(asked.id, image);
  const std::optional<PartitionInfo> current = image.FindPartition(asked.id.topic, asked.id.partition);
  if (!current) return MakeKafkaError(kUnknownTopicOrPartition, absl::StrCat("There is no ", name, "."));
  if (absl::Status status = CheckVersion(request, asked, *current, name); !status.ok()) return status;
  if (image.KindOf(asked.id.topic) == TopicKind::kRaft)
    return MakeKafkaError(kInvalidRequest, absl::StrCat("The ", name, " is a Raft group, and has no ISR to change."));
  if (image.KindOf(asked.id.topic) == TopicKind::kOwnership)
    return ResignOwner(asked.id, *current, now, suspicions, refusals, draft);
  if (absl::Status status = CheckMembers(asked, *current, image, now, suspicions, name); !status.ok()) return status;

  PartitionTarget target{{}, ElectionMode::kOnline, asked.recovery};
  target.by_leader = true;
  for (const IsrMember& member : asked.new_isr) target.isr.push_back(member.broker);
  // A leader resigns to the ELR because it lacks committed records, so it must not become eligible itself.
  if (target.isr.empty()) target.distrusted = request.broker;
  auto acceptable = [&](NodeId replica) {
    return target.isr.empty() ? MayTakeOver(replica, image, now, suspicions) : IsActive(image, replica);
  };
  const bool resigns = std::find(target.isr.begin(), target.isr.end(), request.broker) == target.isr.end();
  if (resigns && !target.isr.empty() && image.KindOf(asked.id.topic) == TopicKind::kReplicated) {
    if (absl::Status pause = refusals.OnResignation(asked.id, *current, now, draft); !pause.ok()) return pause;
  }
  auto record = BuildPartitionChange(asked.id, *current, target, acceptable, RulesOf(draft, asked.id.topic));
  if (!record) return *current;
  if (resigns) suspicions.Penalize(*image.FindBroker(request.broker), now);
  PartitionInfo changed = metadata::Changed(*current, *record);
  draft.Add(*std::move(record));
  return changed;
}

}  // namespace

absl::StatusOr<AlterPartitionResponse> AlterPartition(const AlterPartitionRequest& request,
                                                      const ControllerConfig& config, Instant now,
                                                      Suspicions& suspicions, Refusals& refusals, Portion& portion,
                                                      Draft& draft) {
  if (absl::Status stale = RequireBrokerEpoch(draft.image(), request.broker, request.epoch); !stale.ok()) return stale;
  AlterPartitionResponse response;
  absl::btree_set<PartitionId> seen;
  for (size_t i = portion.from; i < request.partitions.size(); ++i) {
    if (i - portion.from == config.slice_records) {
      portion.next = i;
      break;
    }
    const AlterPartitionRequest::Partition& asked = request.partitions[i];
    if (!seen.insert(asked.id).second) {  // rests on what came of the first
      if (absl::Status status = draft.Settle(); !status.ok()) return status;
    }
    absl::StatusOr<PartitionInfo> result = AlterOne(request, asked, now, suspicions, refusals, draft);
    AlterPartitionResponse::Partition answer{asked.id, result.status(), {}};
    if (result.ok()) answer.info = *std::move(result);
    response.partitions.push_back(std::move(answer));
  }
  return response;
}

}  // namespace quorate::controller
