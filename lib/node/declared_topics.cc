#include "node/declared_topics.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "base/problem_kinds.h"
#include "base/utf8.h"
#include "cluster/sharded_state/plane.h"
#include "config/auto_creation.h"
#include "config/keys.h"
#include "controller/topics.h"
#include "metadata/default_replicas.h"
#include "metadata/deleted_topics_section.h"
#include "metadata/hosting.h"
#include "metadata/raft_groups.h"
#include "quorate/kafka_errors.h"
#include "quorate/limits.h"
#include "quorate/text.h"

namespace quorate::node {
namespace {

// Each declared topic takes one of the registration's features.
constexpr size_t kDeclaredTopicsMax = limits::kFeaturesMax - 16;
constexpr size_t kDeclaredNameBytesMax = limits::kTopicNameBytesMax - metadata::kTopicFeaturePrefix.size();
// One batch of records creates a topic with its partitions and configs.
constexpr auto kDeclaredPartitionsMax = static_cast<int32_t>(limits::kRecordsPerOperationMax) - 100;
constexpr int kOtherRecordsPerTopic = 2;  // its own, and the term of a deleted namesake
constexpr size_t kSendQueueBytesMin = 1u << 10;
constexpr size_t kSendQueueBytesMax = 64u << 20;
constexpr int16_t kDefaultReplicas = -1;
constexpr absl::Duration kDeclarationTimeout = absl::Seconds(10);
constexpr absl::Duration kDeclarationPause = absl::Milliseconds(500);

TopicKind DeclaredKind(const NewTopic& topic) { return KindIn({topic.configs.begin(), topic.configs.end()}); }

int32_t RecordsPerPartition(const NewTopic& topic) {
  return DeclaredKind(topic) == TopicKind::kRaft ? metadata::kRecordsPerRaftPartition : 1;
}

// Returns an empty text if the declaration says clearly who serves the topic.
absl::string_view FindServerFault(const DeclaredTopic& topic, bool is_worker, bool has_kafka) {
  if (topic.kind == TopicKind::kRecords) {
    const bool has_server = topic.data_plane != nullptr || topic.lease.has_value() || topic.state_machines != nullptr ||
                            topic.configure_group != nullptr;
    if (has_server) return "a Kafka topic has no data_plane, lease, state_machines or configure_group";
    return has_kafka ? "" : "a Kafka topic needs the option kafka";
  }
  if (topic.state_machines == nullptr) {
    if (topic.kind == TopicKind::kRaft || topic.configure_group != nullptr) return "state_machines is not set";
    return topic.data_plane == nullptr ? "data_plane is not set, nor is state_machines" : "";
  }
  if (topic.data_plane != nullptr || topic.lease.has_value() || topic.kind == TopicKind::kReplicated) {
    return "state_machines takes the place of data_plane, kind and lease";
  }
  return is_worker ? "state_machines needs an id and storage.path; a worker calls the topic without declaring it" : "";
}

NewTopic NewTopicOf(const DeclaredTopic& declared) {
  NewTopic topic{declared.name, declared.partitions, declared.replicas, {}, declared.configs};
  if (declared.kind == TopicKind::kRecords) return topic;
  topic.configs[std::string(kDataPlaneKey)] = declared.kind == TopicKind::kReplicated ? "replicated" : "ownership";
  if (declared.state_machines != nullptr) topic.configs[std::string(kDataPlaneKey)] = "raft";
  if (declared.lease.has_value()) {
    const absl::Duration lease = absl::Ceil(*declared.lease, absl::Milliseconds(1));
    topic.configs[std::string(kLeaseKey)] = absl::StrCat(absl::ToInt64Milliseconds(lease));
  }
  return topic;
}

absl::Status CheckTimeToCreate(const NewTopic& topic, const MetadataImage& image) {
  if (DeclaredKind(topic) != TopicKind::kRaft) return absl::OkStatus();
  // The restored metadata may be older than the topic, and a new one would show its clients an empty state.
  if (image.has_unconfirmed_recovery())
    return absl::FailedPreconditionError("the recovery of the controllers isn't confirmed");
  return absl::OkStatus();
}

std::vector<std::string> DifferencesFrom(const NewTopic& wanted, const TopicInfo& topic, const MetadataImage& image) {
  std::vector<std::string> differences;
  if (topic.partition_count != wanted.partitions) {
    differences.push_back(absl::StrCat(topic.partition_count, " partitions instead of ", wanted.partitions));
  }
  const std::optional<PartitionInfo> first = image.FindPartition(topic.id, 0);
  if (wanted.replication_factor != kDefaultReplicas && first.has_value() && first->adding_replicas.empty() &&
      std::ssize(first->replicas) != wanted.replication_factor) {
    differences.push_back(absl::StrCat(first->replicas.size(), " replicas instead of ", wanted.replication_factor));
  }
  const ConfigMap& configs = image.TopicConfigs(topic.id);
  for (const auto& [key, value] : wanted.configs) {
    const auto set = configs.find(key);
    if (set != configs.end() && set->second == value) continue;
    differences.push_back(
        absl::StrCat(key, set == configs.end() ? " unset" : "=" + set->second, " instead of ", value));
  }
  return differences;
}

std::string DeclaredSubject(const NewTopic& wanted, NodeId self) {
  return absl::StrCat("the topic ", wanted.name, ", which node ", self.value(), " declares, ");
}

// A bare --create is refused for an application's topic, and misses a later change of a Kafka topic's declaration.
std::string RemedyForDeleted(const NewTopic& wanted) {
  std::string remedy = absl::StrCat(
      "Restore it from a backup, or stop declaring it. To begin it empty, run quorate topics --create --topic ",
      wanted.name, " --partitions ", wanted.partitions);
  if (wanted.replication_factor != kDefaultReplicas)
    absl::StrAppend(&remedy, " --replication-factor ", wanted.replication_factor);
  for (const auto& [key, value] : wanted.configs)
    absl::StrAppend(&remedy, " --config ", ShellWord(absl::StrCat(key, "=", value)));
  return remedy;
}

// An ownership topic has no data, so it needs no copies. Without a declared number, the notice `single_copy` applies.
std::optional<HealthProblem> CheckDeclaredCopies(const NewTopic& wanted, const TopicInfo& topic,
                                                 const MetadataImage& image, const std::string& subject) {
  if (DeclaredKind(wanted) == TopicKind::kOwnership || wanted.replication_factor == kDefaultReplicas)
    return std::nullopt;
  int64_t fewest = wanted.replication_factor;
  image.ForEachPartition(topic.id, [&fewest](const PartitionId& /*id*/, const PartitionInfo& partition) {
    fewest = std::min<int64_t>(fewest, std::ssize(partition.replicas) - std::ssize(partition.removing_replicas));
    return true;
  });
  if (fewest == wanted.replication_factor) return std::nullopt;
  return MakeProblem(
      "too_few_replicas",
      absl::StrCat(subject, "has partitions with only ", fewest, " of ", wanted.replication_factor, " replicas"),
      absl::StrCat("Once that many instances run, run quorate topics --alter --topic ", wanted.name,
                   " --replication-factor ", wanted.replication_factor, "; or declare fewer"));
}

}  // namespace

void CheckDeclaredTopics(const ClusterMemberOptions& options, std::vector<std::string>* problems) {
  const std::vector<DeclaredTopic>& topics = options.topics;
  const bool is_worker = options.id == kNoNode;
  if (topics.size() > kDeclaredTopicsMax) {
    problems->push_back(absl::StrCat("topics has ", topics.size(), " entries, allowed are ", kDeclaredTopicsMax));
  }
  std::set<std::string> names;
  for (const DeclaredTopic& topic : topics) {
    const auto refuse = [&](const auto&... parts) {
      problems->push_back(absl::StrCat("topic ", QuotedText(topic.name), ": ", parts...));
    };
    if (const absl::Status bad = controller::CheckTopicName(topic.name); !bad.ok()) refuse(bad.message());
    if (topic.name.size() > kDeclaredNameBytesMax) refuse("the name has more than ", kDeclaredNameBytesMax, " bytes");
    if (!names.insert(topic.name).second) refuse("it is declared twice");
    const NewTopic wanted = NewTopicOf(topic);
    const int32_t partitions_max = kDeclaredPartitionsMax / RecordsPerPartition(wanted);
    if (topic.partitions < 1 || topic.partitions > partitions_max) {
      refuse("partitions is ", topic.partitions, ", allowed are 1 to ", partitions_max);
    }
    const int32_t replicas_max =
        topic.state_machines != nullptr ? metadata::kRaftReplicasMax : int32_t{limits::kReplicasMax};
    const bool is_kafka = topic.kind == TopicKind::kRecords;
    if ((topic.replicas < 1 || topic.replicas > replicas_max) && topic.replicas != kDefaultReplicas) {
      refuse("replicas is ", topic.replicas, ", allowed are 1 to ", replicas_max);
    }
    if (const absl::string_view fault = FindServerFault(topic, is_worker, options.kafka.has_value()); !fault.empty())
      refuse(fault);
    if (!topic.sends_to.empty() && topic.state_machines == nullptr) refuse("sends_to needs state_machines");
    for (const std::string& target : topic.sends_to) {
      const auto declared = std::ranges::find(topics, target, &DeclaredTopic::name);
      if (const absl::Status bad = controller::CheckTopicName(target); !bad.ok()) refuse("sends_to: ", bad.message());
      if (absl::StartsWith(target, "__") || (declared != topics.end() && declared->data_plane != nullptr))
        refuse("sends_to names ", QuotedText(target), ", which takes no messages");
    }
    if (topic.send_queue_bytes < kSendQueueBytesMin || topic.send_queue_bytes > kSendQueueBytesMax) {
      refuse("send_queue_bytes is ", topic.send_queue_bytes, ", allowed are ", kSendQueueBytesMin, " to ",
             kSendQueueBytesMax);
    }
    if (is_kafka && absl::StartsWith(topic.name, "__"))
      refuse("names with two leading underscores are the cluster's own");
    if (topic.kind == TopicKind::kReplicated && is_worker) refuse("a replicated topic needs an id and storage.path");
    if (topic.configs.contains(std::string(kDataPlaneKey))) refuse("set kind instead of ", kDataPlaneKey);
    if (topic.configs.contains(std::string(kLeaseKey)) && topic.lease.has_value()) refuse("the lease is set twice");
    const absl::Status configs =
        config::CheckTopicConfigs(config::Values(wanted.configs.begin(), wanted.configs.end()));
    if (!configs.ok()) refuse(configs.message());
  }
}

size_t ListedMembersOf(const NodeOptions& node) {
  return std::min(node.static_voters.size(), metadata::kUnnamedFactorMax);
}

void CompleteDeclaredTopics(std::vector<DeclaredTopic>* topics, NodeOptions* node) {
  for (DeclaredTopic& topic : *topics) {
    if (topic.replicas == kDefaultReplicas && DeclaredKind(NewTopicOf(topic)) == TopicKind::kOwnership)
      topic.replicas = 1;
    if (topic.kind != TopicKind::kRecords) continue;
    if (topic.replicas == kDefaultReplicas) topic.replicas = node->default_replication_factor;
    std::string& excluded = node->properties[config::kExcludedTopicsKey];
    absl::StrAppend(&excluded, excluded.empty() ? "" : ",", topic.name);
  }
}

void DeclareTopics(const std::vector<DeclaredTopic>& topics, std::function<void(QuorumHostOptions&)> configure_host,
                   MemberParts* member) {
  raft_topics::PlaneOptions raft{.configure_host = std::move(configure_host)};
  member->features.push_back({std::string(metadata::kDeclaringFeature)});
  for (const DeclaredTopic& topic : topics) {
    const bool is_kafka = topic.kind == TopicKind::kRecords;
    member->features.push_back(metadata::FeatureOfDefault(
        absl::StrCat(is_kafka ? metadata::kKafkaTopicFeaturePrefix : metadata::kTopicFeaturePrefix, topic.name),
        topic.replicas == kDefaultReplicas ? 0 : topic.replicas));
    if (topic.state_machines != nullptr)
      raft.topics[topic.name] = {topic.state_machines, topic.configure_group, topic.sends_to, topic.send_queue_bytes};
  }
  if (!raft.topics.empty()) member->raft = raft_topics::Plane::Make(std::move(raft));
}

DeclaredTopics::DeclaredTopics(NodeId self, const std::vector<DeclaredTopic>& topics, size_t listed_members)
    : self_(self), listed_members_(static_cast<int16_t>(listed_members)) {
  for (const DeclaredTopic& topic : topics) {
    wanted_.push_back(NewTopicOf(topic));
    unseen_.emplace(topic.name, absl::OkStatus());
  }
}

void DeclaredTopics::NoteSeen(const MetadataImage& image) {
  // Before the node's own registration, the image may be of the past, with a topic that has since been deleted.
  const BrokerInfo* self = image.FindBroker(self_);
  if (self == nullptr || self->epoch != registration_) return;
  std::erase_if(unseen_, [&](const auto& topic) {
    return image.FindTopic(topic.first).has_value() || metadata::FindDeletedTopic(image, topic.first) != nullptr;
  });
}

bool DeclaredTopics::CreateMissing(Node& node, const raft_topics::Plane* plane, Instant now) {
  const NodeStatus status = node.status();
  if (!status.running || !status.fault.ok()) return false;
  if (status.broker != BrokerState::kRunning) return true;
  using raft_topics::KnownTopic;
  const auto forgotten = plane == nullptr ? std::vector<KnownTopic>() : plane->ForgottenTopics();
  if (!forgotten.has_value()) return true;
  std::vector<NewTopic> missing, returning;
  {
    const MutexLock lock(mutex_);
    registration_ = status.broker_epoch;
    NoteSeen(*node.image());
    if (unseen_.empty() && forgotten->empty()) return false;
    if (is_asking_ || now < ask_again_at_) return true;
    ask_again_at_ = now + kDeclarationPause;
    // The controller refuses a request as a whole if it takes too many records. The rest follows in later rounds.
    int64_t records = 0;
    for (const NewTopic& topic : wanted_) {
      if (const auto former = std::ranges::find(*forgotten, topic.name, &KnownTopic::name);
          former != forgotten->end()) {
        if (!former->serves()) continue;
        NewTopic& again = returning.emplace_back(topic);
        again.partitions = former->partitions;
        if (again.replication_factor == kDefaultReplicas) again.replication_factor = listed_members_;
        again.configs[std::string(metadata::kRaftFormerIdKey)] = former->id.ToString();
        continue;
      }
      if (!unseen_.contains(topic.name)) continue;
      if (absl::Status early = CheckTimeToCreate(topic, *node.image()); !early.ok()) {
        unseen_[topic.name] = std::move(early);
        if (!node.image()->has_unconfirmed_recovery()) needing_others_.insert(topic.name);
        continue;
      }
      records +=
          int64_t{topic.partitions} * RecordsPerPartition(topic) + std::ssize(topic.configs) + kOtherRecordsPerTopic;
      if (missing.empty() || records <= kDeclaredPartitionsMax) missing.push_back(topic);
    }
    if (missing.empty() && returning.empty()) return true;
    // A controller of release 1.1 would give an application's topic one replica.
    const bool may_be_old = node.image()->quorate_version() < kQuorateVersionSafeDefaults;
    for (NewTopic& topic : missing) {
      if (may_be_old && topic.replication_factor == kDefaultReplicas && DeclaredKind(topic) != TopicKind::kRecords)
        topic.replication_factor = listed_members_;
    }
    is_asking_ = true;
  }
  const auto answered = [self = shared_from_this()](const absl::StatusOr<std::vector<TopicResult>>& results) {
    self->OnAnswer(results);
  };
  // M-206. The controller takes one former id in a request.
  for (const NewTopic& topic : returning)
    node.CreateTopics({topic}, /*validate_only=*/false, kDeclarationTimeout, answered);
  // The controller's metadata may have a deletion that this node's lack.
  if (node.image()->quorate_version() >= kQuorateVersionSafeDefaults) {
    for (NewTopic& topic : missing) topic.configs[std::string(metadata::kDeclaredKey)] = "true";
  }
  if (!missing.empty()) node.CreateTopics(std::move(missing), /*validate_only=*/false, kDeclarationTimeout, answered);
  return true;
}

void DeclaredTopics::OnAnswer(const absl::StatusOr<std::vector<TopicResult>>& results) {
  const MutexLock lock(mutex_);
  is_asking_ = false;
  for (auto& [name, result] : unseen_) result = results.status();
  if (!results.ok()) return;
  for (const TopicResult& result : *results) {
    if (unseen_.contains(result.name)) unseen_[result.name] = result.status;
    if (KafkaErrorOf(result.status) == kafka_errors::kInvalidReplicationFactor) needing_others_.insert(result.name);
  }
}

std::string DeclaredTopics::WhyAbsent(const NewTopic& wanted, const MetadataImage& image) {
  const std::string subject = DeclaredSubject(wanted, self_);
  if (const auto unseen = unseen_.find(wanted.name); unseen != unseen_.end()) {
    const absl::Status& last = unseen->second;
    return absl::StrCat(subject, last.ok() ? "isn't known there yet" : "can't be created yet: ", last.message());
  }
  const std::optional<TopicInfo> topic = image.FindTopic(wanted.name);
  if (!topic.has_value() || image.KindOf(topic->id) == DeclaredKind(wanted)) return "";
  // A Kafka client may have auto-created the name. No change of configs turns it into the declared topic.
  return subject + "exists as a topic of another kind; delete that, or declare another name";
}

std::string DeclaredTopics::DescribeAbsent(const MetadataImage& image) {
  const MutexLock lock(mutex_);
  NoteSeen(image);
  std::vector<std::string> causes;
  for (const NewTopic& wanted : wanted_) {
    if (std::string cause = WhyAbsent(wanted, image); !cause.empty()) causes.push_back(std::move(cause));
  }
  return absl::StrJoin(causes, "; ");
}

std::vector<HealthProblem> DeclaredTopics::Problems(const MetadataImage& image) {
  const MutexLock lock(mutex_);
  NoteSeen(image);
  std::vector<HealthProblem> problems;
  for (const NewTopic& wanted : wanted_) {
    const std::string subject = DeclaredSubject(wanted, self_);
    const std::optional<TopicInfo> topic = image.FindTopic(wanted.name);
    if (std::string absent = WhyAbsent(wanted, image); !absent.empty()) {
      const bool needs_others = unseen_.contains(wanted.name) && needing_others_.contains(wanted.name);
      problems.push_back(MakeProblem(needs_others ? "topic_missing/others" : "topic_missing", std::move(absent)));
    } else if (!topic.has_value()) {
      problems.push_back(MakeProblem("topic_missing/deleted", subject + "was deleted", RemedyForDeleted(wanted)));
    } else {
      if (auto few = CheckDeclaredCopies(wanted, *topic, image, subject)) problems.push_back(*std::move(few));
      if (const std::vector<std::string> found = DifferencesFrom(wanted, *topic, image); !found.empty())
        problems.push_back(MakeProblem("topic_differs", absl::StrCat(subject, "has ", absl::StrJoin(found, ", "))));
    }
  }
  return problems;
}

}  // namespace quorate::node
