#include "controller/deleted_topics.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "controller/errors.h"
#include "metadata/deleted_topics_section.h"
#include "metadata/hosting.h"
#include "metadata/raft_groups.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::controller {
namespace {

bool HasDeclarer(absl::string_view topic, TopicKind kind, const MetadataImage& image) {
  const std::string feature = absl::StrCat(
      kind == TopicKind::kRecords ? metadata::kKafkaTopicFeaturePrefix : metadata::kTopicFeaturePrefix, topic);
  bool found = false;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    found = metadata::HasFeature(broker.features, feature);
    return !found;
  });
  return found;
}

// A Raft group's voters may lag behind its assignment.
ReplicaList NodesWithReplicas(const TopicId& topic, const MetadataImage& image) {
  std::set<NodeId> nodes;
  image.ForEachPartition(topic, [&](const PartitionId& id, const PartitionInfo& partition) {
    nodes.insert(partition.replicas.begin(), partition.replicas.end());
    if (const metadata::RaftGroupRecord* const group = metadata::FindRaftGroup(image, id))
      nodes.insert(group->voters.begin(), group->voters.end());
    return true;
  });
  std::erase_if(nodes, [&image](NodeId node) { return image.FindBroker(node) == nullptr; });
  return {nodes.begin(), nodes.end()};
}

// A declaration doesn't ask for a new topic. Neither does a node that has missed the deletion, and takes the topic for
// one that a recovery has lost (M-206).
bool AsksByItself(const CreateTopicsRequest::Topic& topic, const metadata::DeletedTopicRecord& deleted) {
  return std::ranges::any_of(topic.configs, [&deleted](const CreateTopicsRequest::Config& config) {
    return config.key == metadata::kDeclaredKey ||
           (config.key == metadata::kRaftFormerIdKey && config.value == deleted.id.ToString());
  });
}

std::string WhyNameIsTaken(const std::string& name, const ReplicaList& unaware) {
  const auto format = [](std::string* out, NodeId node) { absl::StrAppend(out, node.value()); };
  return absl::StrCat("The name '", name, "' stays taken while replicas of the deleted topic may serve it: ",
                      unaware.size() == 1 ? "node " : "nodes ", absl::StrJoin(unaware, ", ", format),
                      unaware.size() == 1 ? " hasn't" : " haven't", " learned of the deletion.");
}

}  // namespace

void RemoveTopic(const TopicInfo& topic, Draft& draft) {
  const MetadataImage& image = draft.image();
  const Offset offset = draft.next_offset();
  draft.Add(metadata::RemoveTopicRecord{topic.id});
  const TopicKind kind = image.KindOf(topic.id);
  if (image.quorate_version() < kQuorateVersionSafeDefaults || kind == TopicKind::kOwnership) return;
  const bool is_declared = HasDeclarer(topic.name, kind, image);
  if (kind == TopicKind::kRecords && !is_declared) return;
  metadata::DeletedTopicRecord tombstone{std::string(topic.name), topic.id, offset, NodesWithReplicas(topic.id, image),
                                         is_declared};
  if (kind == TopicKind::kRecords) {
    tombstone.partitions = topic.partition_count;
    tombstone.configs = image.TopicConfigs(topic.id);
  }
  if (!tombstone.removes()) draft.Add(std::move(tombstone));
}

void NoteKnownDeletions(NodeId node, Offset applied, size_t records_max, Draft& draft) {
  const MetadataImage& image = draft.image();
  const size_t end = draft.size() + records_max;
  const auto note = [&](const std::string& /*name*/, const metadata::DeletedTopicRecord& deleted) {
    if (applied < deleted.deleted_at || !std::ranges::binary_search(deleted.unaware, node)) return true;
    metadata::DeletedTopicRecord known = deleted;
    known.unaware = metadata::UnawareOf(deleted, image);
    std::erase(known.unaware, node);
    draft.Add(std::move(known));
    return draft.size() < end;
  };
  metadata::DeletedTopicsOf(image).by_name().ForEach(note);
}

absl::Status CheckDeletionsReported(const CreateTopicsRequest& request, const MetadataImage& image) {
  for (const CreateTopicsRequest::Topic& topic : request.topics) {
    const metadata::DeletedTopicRecord* const deleted = metadata::FindDeletedTopic(image, topic.name);
    if (deleted == nullptr || AsksByItself(topic, *deleted)) continue;
    const ReplicaList unaware = metadata::UnawareOf(*deleted, image);
    const auto is_fenced = [&image](NodeId node) { return image.FindBroker(node)->fenced; };
    if (unaware.empty() || std::ranges::any_of(unaware, is_fenced)) continue;
    return MakeError({.reason = Reason::kChangePending,
                      .outcome = Outcome::kNotApplied,
                      .kafka_error = kafka_errors::kRequestTimedOut},
                     WhyNameIsTaken(topic.name, unaware));
  }
  return absl::OkStatus();
}

// The code isn't TOPIC_ALREADY_EXISTS, which --if-not-exists takes for success.
absl::Status CheckMayRevive(const CreateTopicsRequest::Topic& topic, const MetadataImage& image) {
  const metadata::DeletedTopicRecord* const deleted = metadata::FindDeletedTopic(image, topic.name);
  if (deleted == nullptr) return absl::OkStatus();
  if (AsksByItself(topic, *deleted)) {
    return MakeKafkaError(
        kInvalidTopicException,
        absl::StrCat("Topic '", topic.name, "' was deleted. Only an operator can create or restore it."));
  }
  const ReplicaList unaware = metadata::UnawareOf(*deleted, image);
  if (unaware.empty()) return absl::OkStatus();
  return MakeKafkaError(kInvalidTopicException,
                        absl::StrCat(WhyNameIsTaken(topic.name, unaware),
                                     " Let each reach the controllers, or stop it for good and run quorate cluster "
                                     "unregister."));
}

std::optional<CreateTopicsRequest::Topic> WithFormerSettings(const CreateTopicsRequest::Topic& topic,
                                                             const MetadataImage& image) {
  const metadata::DeletedTopicRecord* const deleted = metadata::FindDeletedTopic(image, topic.name);
  if (deleted == nullptr || deleted->partitions == 0 || !HasDeclarer(topic.name, TopicKind::kRecords, image))
    return std::nullopt;
  CreateTopicsRequest::Topic completed = topic;
  if (topic.partitions == -1 && topic.assignments.empty()) completed.partitions = deleted->partitions;
  for (const auto& [key, value] : deleted->configs) {
    if (std::ranges::count(topic.configs, key, &CreateTopicsRequest::Config::key) == 0)
      completed.configs.push_back({key, value});
  }
  return completed;
}

}  // namespace quorate::controller
