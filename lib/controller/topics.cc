#include "controller/topics.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "controller/bounds.h"
#include "controller/configs.h"
#include "controller/deleted_topics.h"
#include "controller/errors.h"
#include "controller/factor.h"
#include "controller/imports.h"
#include "controller/new_partitions.h"
#include "controller/owners.h"
#include "controller/placement.h"
#include "controller/raft_topics.h"
#include "controller/terms.h"
#include "metadata/deleted_topics_section.h"
#include "metadata/hosting.h"
#include "metadata/image_builder.h"
#include "metadata/image_state.h"
#include "metadata/raft_groups.h"
#include "metadata/topics_state.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::controller {
namespace {

using AskedTopic = CreateTopicsRequest::Topic;

constexpr absl::string_view kReservedTopic = "__cluster_metadata";  // Kafka's name for the metadata log itself

// Names that earlier topics of the same request took, by CollisionKey. A name that is given twice never
// gets here.
using Taken = absl::btree_map<std::string, std::string>;

absl::Status CheckName(const std::string& name, const MetadataImage& image, const Taken& taken) {
  if (name == kReservedTopic) {
    return MakeKafkaError(kInvalidRequest, absl::StrCat("Creation of internal topic ", name, " is prohibited."));
  }
  if (absl::Status status = CheckTopicName(name); !status.ok()) return status;
  if (image.FindTopic(name)) {
    return MakeKafkaError(kTopicAlreadyExists, absl::StrCat("Topic '", name, "' already exists."));
  }
  std::string other;
  if (std::optional<TopicInfo> existing = image.FindCollidingTopic(name)) other = std::string(existing->name);
  if (auto it = taken.find(metadata::CollisionKey(name)); it != taken.end()) other = it->second;
  if (!other.empty()) {
    return MakeKafkaError(kInvalidTopicException,
                          absl::StrCat("Topic '", name, "' collides with existing topic '", other,
                                       "': '.' and '_' aren't told apart in metric names."));
  }
  return absl::OkStatus();
}

// A random (version 4) id that Kafka would give: not reserved, and no '-' in front, which tools would
// take for a flag.
TopicId NewTopicId(const MetadataImage& image, Random& random) {
  while (true) {
    const uint64_t high = (random.Next() & ~uint64_t{0xf000}) | 0x4000;
    const uint64_t low = (random.Next() & ~(uint64_t{3} << 62)) | (uint64_t{2} << 62);
    const TopicId id(Uuid(high, low));
    if (!id.value().is_reserved() && id.ToString().front() != '-' && !image.FindTopic(id)) return id;
  }
}

absl::StatusOr<std::vector<ReplicaList>> TakeAssignments(const AskedTopic& asked, const MetadataImage& image,
                                                         TopicKind kind) {
  if (asked.replication_factor != -1 || asked.partitions != -1) {
    return MakeKafkaError(kInvalidRequest, absl::StrCat("Topic '", asked.name,
                                                        "' is given assignments as well as a replication factor or "
                                                        "partition count; with assignments both must be -1."));
  }
  if (asked.assignments.size() >= limits::kRecordsPerOperationMax) return TooManyRecords();
  absl::btree_map<int32_t, const CreateTopicsRequest::Assignment*> by_index;
  for (const auto& assignment : asked.assignments) {
    if (!by_index.emplace(assignment.partition, &assignment).second) {
      return BadAssignment(assignment.partition, "is given twice");
    }
  }
  std::vector<ReplicaList> replicas;
  for (const auto& [index, assignment] : by_index) {
    if (index != static_cast<int32_t>(replicas.size())) {
      return BadAssignment(index, absl::StrCat("comes where partition ", replicas.size(),
                                               " should be: partitions must be 0 to ", by_index.size() - 1));
    }
    const size_t factor = by_index.begin()->second->brokers.size();
    if (absl::Status status = CheckAssignment(index, assignment->brokers, factor, image, kind, asked.name);
        !status.ok())
      return status;
    replicas.push_back(assignment->brokers);
  }
  return replicas;
}

// A declared topic may still wait for its instances. A Kafka topic with its name would keep them all unready.
absl::Status CheckNotDeclared(const std::string& name, const MetadataImage& image) {
  const std::string feature = absl::StrCat(metadata::kTopicFeaturePrefix, name);
  NodeId declarer = kNoNode;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (metadata::HasFeature(broker.features, metadata::kDeclaringFeature) &&
        metadata::HasFeature(broker.features, feature))
      declarer = broker.id;
    return declarer == kNoNode;
  });
  if (declarer == kNoNode) return absl::OkStatus();
  const bool was_deleted = metadata::FindDeletedTopic(image, name) != nullptr;
  return MakeKafkaError(
      kInvalidTopicException,
      absl::StrCat("Node ", declarer.value(), " declares '", name, "' as its application's topic; ",
                   was_deleted ? "quorate health prints the command that creates it again." : "choose another name."));
}

absl::StatusOr<std::vector<ReplicaList>> Place(const AskedTopic& asked, const ControllerConfig& config, Random& random,
                                               Draft& draft, TopicKind kind) {
  if (asked.replication_factor == 0 || asked.replication_factor < -1) {
    return MakeKafkaError(kInvalidReplicationFactor,
                          absl::StrCat("The replication factor of topic '", asked.name, "' is ",
                                       asked.replication_factor, "; it must be 1 or more, or -1 for the default."));
  }
  if (asked.partitions == 0 || asked.partitions < -1 || asked.partitions > limits::kPartitionsPerTopicMax) {
    return MakeKafkaError(kInvalidPartitions, absl::StrCat("The partition count of topic '", asked.name, "' is ",
                                                           asked.partitions, "; it must be 1 to ",
                                                           limits::kPartitionsPerTopicMax, ", or -1 for the default."));
  }
  const int32_t factor =
      asked.replication_factor == -1 ? NamedDefaultFactor(config, draft.image(), kind) : asked.replication_factor;
  const int32_t count = asked.partitions == -1 ? config.default_partitions : asked.partitions;
  if (factor > static_cast<int32_t>(limits::kReplicasMax)) {
    return MakeKafkaError(kInvalidReplicationFactor,
                          absl::StrCat("The replication factor of topic '", asked.name, "' is ", factor, "; at most ",
                                       limits::kReplicasMax, " replicas are allowed."));
  }
  if (count >= static_cast<int32_t>(limits::kRecordsPerOperationMax)) return TooManyRecords();
  if (factor == -1) return PlaceUnnamed(draft, kind, asked.name, count, random);
  return PlaceTopic(draft, kind, asked.name, count, factor, random);
}

size_t RecordsPerPartition(const AskedTopic& asked) {
  for (const auto& [key, value] : asked.configs) {
    if (key == kDataPlaneKey && KindIn({{key, value.value_or("")}}) == TopicKind::kRaft)
      return metadata::kRecordsPerRaftPartition;
  }
  return 1;
}

absl::StatusOr<CreateTopicsResponse::Topic> CreateOne(const AskedTopic& asked, const ControllerConfig& config,
                                                      Random& random, Taken& taken, Draft& draft) {
  const MetadataImage& image = draft.image();
  if (absl::Status status = CheckName(asked.name, image, taken); !status.ok()) return status;
  if (absl::Status status = CheckMayRevive(asked, image); !status.ok()) return status;
  const absl::StatusOr<ConfigMap> configs = ConfigsOfNewTopic(asked);
  if (!configs.ok()) return configs.status();
  const absl::StatusOr<std::optional<int32_t>> import_epoch = ImportEpochOf(asked);
  if (!import_epoch.ok()) return import_epoch.status();
  const TopicKind kind = KindIn(*configs);
  if (kind != TopicKind::kRecords && (import_epoch->has_value() || absl::StartsWith(asked.name, "__"))) {
    return MakeKafkaError(wire::kInvalidConfig,
                          "An application's topic can't be imported, or begin with two underscores.");
  }
  absl::StatusOr<std::vector<ReplicaList>> placed =
      asked.assignments.empty() ? Place(asked, config, random, draft, kind) : TakeAssignments(asked, image, kind);
  if (!placed.ok()) return placed.status();
  if (kind == TopicKind::kRecords) {
    if (absl::Status status = CheckNotDeclared(asked.name, image); !status.ok()) return status;
  }

  const absl::StatusOr<std::optional<TopicId>> former = FormerIdOf(asked, kind, image);
  if (!former.ok()) return former.status();
  // The image lacks the earlier topics of this request, which may have the same id.
  if (former->has_value() && draft.size() > 0)
    return MakeKafkaError(kInvalidRequest, "A topic with a former id must be the first of its request.");
  const TopicId id = former->has_value() ? **former : NewTopicId(image, random);
  const std::vector<ReplicaList> assigned = asked.assignments.empty() ? std::vector<ReplicaList>() : *placed;
  const bool is_raft = kind == TopicKind::kRaft;
  std::vector<PartitionInfo> partitions;
  partitions.reserve(placed->size());
  const auto replication_factor = static_cast<int32_t>(placed->front().size());
  for (ReplicaList& replicas : *placed) {
    absl::StatusOr<PartitionInfo> partition =
        is_raft ? NewRaftPartition(std::move(replicas), image) : NewPartition(std::move(replicas), image);
    if (!partition.ok()) return partition.status();
    if (import_epoch->has_value()) AwaitImport(**import_epoch, *partition);
    partitions.push_back(*std::move(partition));
  }
  const size_t records = partitions.size() * RecordsPerPartition(asked) + configs->size() + 1;
  if (draft.size() + records > limits::kRecordsPerOperationMax) return TooManyRecords();
  if (metadata::HasShards(kind)) {
    const int32_t first_epoch = BeginTermsOfTopic(id, asked.name, draft);
    for (PartitionInfo& partition : partitions) partition.leader_epoch = first_epoch;
  }
  const bool is_named =
      !assigned.empty() || asked.replication_factor != -1 || NamedDefaultFactor(config, image, kind) != -1;
  draft.Add(metadata::TopicRecord{id, asked.name,
                                  ChoiceForNewTopic(image, kind, is_named, static_cast<size_t>(replication_factor))});
  for (const auto& [key, value] : *configs) {
    draft.Add(metadata::ConfigRecord{{metadata::ConfigResourceType::kTopic, asked.name}, key, value});
  }
  for (size_t p = 0; p < partitions.size(); ++p) {
    const PartitionId partition{id, static_cast<int32_t>(p)};
    const ReplicaList founders = is_raft ? partitions[p].replicas : ReplicaList();
    draft.Add(metadata::PartitionRecord{partition, std::move(partitions[p])});
    if (is_raft)
      draft.Add(former->has_value() ? FormerRaftGroup(partition, founders) : NewRaftGroup(partition, founders, image));
  }
  PinAssignments({id, 0}, kind, assigned, draft);
  if (std::string key = metadata::CollisionKey(asked.name); !key.empty()) taken.emplace(std::move(key), asked.name);
  return CreateTopicsResponse::Topic{asked.name, absl::OkStatus(), id, static_cast<int32_t>(placed->size()),
                                     replication_factor};
}

// Whether each part of the request can be decided by itself: not if all of it together might be too much.
bool MayBeCut(const CreateTopicsRequest& request, const ControllerConfig& config) {
  size_t records = 0;
  for (const AskedTopic& asked : request.topics) {
    const int32_t partitions = asked.partitions == -1 ? config.default_partitions : std::max(asked.partitions, 0);
    records += 1 + asked.configs.size() +
               std::max(asked.assignments.size(), static_cast<size_t>(partitions)) * RecordsPerPartition(asked);
  }
  return !request.validate_only && records <= limits::kRecordsPerOperationMax;
}

}  // namespace

absl::StatusOr<CreateTopicsResponse> CreateTopics(const CreateTopicsRequest& request, const ControllerConfig& config,
                                                  Random& random, Portion& portion, Draft& draft) {
  // A repetition would find the topics of an earlier portion.
  if (absl::Status waits = CheckDeletionsReported(request, draft.image()); !waits.ok() && portion.from == 0)
    return waits;
  absl::flat_hash_map<absl::string_view, int> times;
  for (const AskedTopic& asked : request.topics) ++times[asked.name];
  const bool may_be_cut = MayBeCut(request, config);
  Taken taken;
  CreateTopicsResponse response;
  for (size_t i = portion.from; i < request.topics.size(); ++i) {
    const AskedTopic& asked = request.topics[i];
    if (may_be_cut && draft.size() >= config.slice_records) {
      portion.next = i;
      break;
    }
    const std::optional<AskedTopic> revived = WithFormerSettings(asked, draft.image());
    absl::StatusOr<CreateTopicsResponse::Topic> created =
        times[asked.name] > 1 ? MakeKafkaError(kInvalidRequest, "Duplicate topic name.")
                              : CreateOne(revived.has_value() ? *revived : asked, config, random, taken, draft);
    if (created.ok()) {
      if (request.validate_only) created->id = TopicId();
      response.topics.push_back(*std::move(created));
    } else if (KafkaErrorOf(created.status()) == kPolicyViolation) {
      return created.status();
    } else {
      response.topics.push_back({asked.name, created.status(), {}, -1, -1});
    }
  }
  return response;
}

namespace {

absl::StatusOr<TopicInfo> FindAsked(const DeleteTopicsRequest::Topic& asked, const MetadataImage& image) {
  if (asked.name.has_value() == asked.id.has_value()) {
    return MakeKafkaError(kInvalidRequest, "A topic to delete must be given by either its name or its id.");
  }
  std::optional<TopicInfo> topic = asked.name ? image.FindTopic(*asked.name) : image.FindTopic(*asked.id);
  if (topic) return *topic;
  if (asked.name) {
    return MakeKafkaError(kUnknownTopicOrPartition, absl::StrCat("There is no topic named '", *asked.name, "'."));
  }
  return MakeKafkaError(kUnknownTopicId, absl::StrCat("There is no topic with the id ", asked.id->ToString(), "."));
}

}  // namespace

absl::StatusOr<DeleteTopicsResponse> DeleteTopics(const DeleteTopicsRequest& request, const ControllerConfig& config,
                                                  Portion& portion, Draft& draft) {
  if (!config.delete_topic_enable) {
    return MakeKafkaError(kTopicDeletionDisabled, "Topics can't be deleted: delete.topic.enable is false.");
  }
  if (request.topics.size() > limits::kRecordsPerOperationMax) return TooManyRecords();
  absl::flat_hash_map<TopicId, int> times;
  for (const DeleteTopicsRequest::Topic& asked : request.topics) {
    if (const absl::StatusOr<TopicInfo> topic = FindAsked(asked, draft.image()); topic.ok()) ++times[topic->id];
  }
  DeleteTopicsResponse response;
  size_t work = 0;
  for (size_t i = portion.from; i < request.topics.size(); ++i) {
    const DeleteTopicsRequest::Topic& asked = request.topics[i];
    if (work >= config.slice_records) {
      portion.next = i;
      break;
    }
    DeleteTopicsResponse::Topic answer{asked.name.value_or(""), asked.id.value_or(TopicId()), absl::OkStatus()};
    absl::StatusOr<TopicInfo> topic = FindAsked(asked, draft.image());
    answer.status = topic.status();
    if (topic.ok()) {
      answer.name = std::string(topic->name);
      answer.id = topic->id;
      if (times[topic->id] == 1) {
        RemoveTopic(*topic, draft);
        work += 1 + static_cast<size_t>(topic->partition_count) / metadata::ImageBuilder::kRemovalsPerRecord;
      } else {
        answer.status = MakeKafkaError(kInvalidRequest, asked.name ? "Duplicate topic name." : "Duplicate topic id.");
      }
    }
    response.topics.push_back(std::move(answer));
  }
  return response;
}

// ---- Topic names ----------------------------------------------------------------------------------------------------

absl::Status CheckTopicName(absl::string_view name) {
  if (name.empty()) return MakeKafkaError(kInvalidTopicException, "A topic name can't be empty.");
  if (name == "." || name == "..") {
    return MakeKafkaError(kInvalidTopicException, absl::StrCat("A topic can't be named '", name, "'."));
  }
  if (name.size() > limits::kTopicNameBytesMax) {
    return MakeKafkaError(kInvalidTopicException, absl::StrCat("The topic name has ", name.size(), " characters; ",
                                                               limits::kTopicNameBytesMax, " are allowed."));
  }
  auto allowed = [](char c) { return absl::ascii_isalnum(c) || c == '.' || c == '_' || c == '-'; };
  if (!std::all_of(name.begin(), name.end(), allowed)) {
    return MakeKafkaError(kInvalidTopicException,
                          absl::StrCat("The topic name '", ReadableText(name),
                                       "' has a character other than ASCII letters, digits, '.', '_' and '-'."));
  }
  return absl::OkStatus();
}

}  // namespace quorate::controller
