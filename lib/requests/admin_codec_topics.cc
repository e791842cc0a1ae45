// Encodes and decodes the admin service's messages for listing and describing topics, adding partitions, electing
// leaders and reassigning partitions.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/kafka_errors.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/v1/admin.pb.h"
#include "requests/admin_codec.h"
#include "requests/admin_wire.h"
#include "requests/strict_parse.h"
#include "security/authorizer.h"

namespace quorate::requests {
namespace {

// These limits keep a response far below kRpcMessageBytesMax. kPartitionBytes is the approximate encoded size of a
// partition with three replicas.
constexpr size_t kPartitionBytes = 30;
constexpr size_t kPartitionsPerResponse = 50'000;
constexpr size_t kNameBytesPerResponse = 1u << 20;

}  // namespace

std::string EncodeListTopics(const ListTopicsCall& call) {
  v1::ListTopicsRequest out;
  out.set_in_pages(call.in_pages);
  out.set_after(call.after);
  return out.SerializeAsString();
}

absl::StatusOr<ListTopicsCall> DecodeListTopics(absl::string_view bytes) {
  v1::ListTopicsRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  return ListTopicsCall{in.in_pages(), in.after()};
}

std::string EncodeTopicNames(const MetadataImage& image, const ListTopicsCall& call, bool stale,
                             const std::shared_ptr<const TopicFilter>& visible) {
  v1::ListTopicsResponse out;
  out.set_stale(stale);
  size_t bytes = 0;
  image.ForEachTopicFrom(call.after, [&](const TopicInfo& topic) {
    if (!call.after.empty() && topic.name == call.after) return true;
    if (!Allows(visible, topic.name)) return true;
    if (call.in_pages && bytes >= kNameBytesPerResponse) {
      out.set_continue_after(out.names(out.names_size() - 1));
      return false;
    }
    bytes += topic.name.size() + 2;
    out.add_names(topic.name.data(), topic.name.size());
    return true;
  });
  return out.SerializeAsString();
}

absl::StatusOr<TopicNamesPage> DecodeTopicNames(absl::string_view bytes) {
  v1::ListTopicsResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  return TopicNamesPage{{{in.names().begin(), in.names().end()}, in.stale()}, in.continue_after()};
}

std::string EncodeDescribeTopics(const DescribeTopicsCall& call) {
  v1::DescribeTopicsRequest out;
  out.set_all(!call.names.has_value());
  if (call.names.has_value()) {
    for (const std::string& name : *call.names) out.add_names(name);
  }
  out.set_after(call.after);
  out.set_with_elr(call.with_elr);
  return out.SerializeAsString();
}

absl::StatusOr<DescribeTopicsCall> DecodeDescribeTopics(absl::string_view bytes) {
  v1::DescribeTopicsRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  if (absl::Status bad = CheckTopicCount(in.names_size()); !bad.ok()) return bad;
  if (in.all() && in.names_size() > 0) return Invalid("the fields `names` and `all` must not both be set");
  DescribeTopicsCall call;
  call.after = in.after();
  call.with_elr = in.with_elr();
  if (!in.all()) {
    call.names.emplace();
    std::set<absl::string_view> seen;
    for (const std::string& name : in.names()) {
      if (absl::Status bad = CheckName(name); !bad.ok()) return bad;
      // Drop duplicates. Each page resumes after the last name of the previous page, and a repeated name would make
      // that position ambiguous.
      if (seen.insert(name).second) call.names->push_back(name);
    }
  }
  return call;
}

namespace {

// Adds the topic's configs to `out`. `own` holds the configs that are set on the topic, and `shared` holds the
// inherited configs. If a key is in both, `own` wins. Returns the total size of the keys and values.
size_t ConfigsToWire(const ConfigMap& own, const config::Values& shared, v1::TopicState* out) {
  size_t bytes = 0;
  const auto add = [&](const std::string& key, const std::string& value) {
    bytes += key.size() + value.size();
    v1::ConfigEntry* config = out->add_configs();
    config->set_key(key);
    config->set_value(value);
  };
  for (const auto& [key, value] : own) add(key, value);
  for (const auto& [key, value] : shared) {
    if (own.find(key) == own.end()) add(key, value);
  }
  return bytes;
}

void ToWire(const MetadataImage& image, const TopicInfo& topic, bool with_elr, v1::TopicState* out) {
  out->set_name(topic.name.data(), topic.name.size());
  out->set_topic_id(topic.id.ToString());
  image.ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& partition) {
    if (id.partition == 0) out->set_replication_factor(static_cast<int32_t>(partition.replicas.size()));
    v1::PartitionState* to = out->add_partitions();
    to->set_partition(id.partition);
    to->set_leader(partition.leader.value());
    to->set_leader_epoch(partition.leader_epoch);
    to->set_partition_epoch(partition.partition_epoch);
    for (const NodeId replica : partition.replicas) to->add_replicas(replica.value());
    for (const NodeId member : partition.isr) to->add_isr(member.value());
    if (with_elr) {
      for (const NodeId member : partition.elr) to->add_elr(member.value());
    }
    return true;
  });
}

}  // namespace

std::string EncodeTopics(const MetadataImage& image, const DescribeTopicsCall& call, bool stale,
                         const config::Values& shared, const std::shared_ptr<const TopicFilter>& visible,
                         const std::shared_ptr<const TopicFilter>& with_configs) {
  v1::DescribeTopicsResponse out;
  out.set_stale(stale);
  out.set_has_elr(call.with_elr && image.quorate_version() >= kQuorateVersionElr);
  size_t partitions = 0;
  // A topic is never split between pages. A page has at least one topic, so that the client makes progress.
  const auto has_room = [&](const TopicInfo& topic) {
    return out.topics_size() == 0 || partitions + static_cast<size_t>(topic.partition_count) <= kPartitionsPerResponse;
  };
  const auto add = [&](const TopicInfo& topic) {
    v1::TopicState* to = out.add_topics();
    ToWire(image, topic, out.has_elr(), to);
    const size_t config_bytes =
        Allows(with_configs, topic.name) ? ConfigsToWire(image.TopicConfigs(topic.id), shared, to) : 0;
    partitions += static_cast<size_t>(topic.partition_count) + config_bytes / kPartitionBytes + 1;
  };
  if (!call.names.has_value()) {
    image.ForEachTopicFrom(call.after, [&](const TopicInfo& topic) {
      if (!call.after.empty() && topic.name == call.after) return true;
      if (!Allows(visible, topic.name)) return true;
      if (!has_room(topic)) {
        out.set_continue_after(out.topics(out.topics_size() - 1).name());
        return false;
      }
      add(topic);
      return true;
    });
    return out.SerializeAsString();
  }
  // The request lists its topics by name. Resume in that list after `call.after`, the last name of the previous page.
  auto begin = call.names->begin();
  if (!call.after.empty()) {
    const auto last = std::find(call.names->begin(), call.names->end(), call.after);
    if (last != call.names->end()) begin = last + 1;
  }
  for (auto name = begin; name != call.names->end(); ++name) {
    if (!Allows(visible, *name)) {
      v1::TopicState* hidden = out.add_topics();
      hidden->set_name(*name);
      ToWire(security::AuthorizationError(AclResourceType::kTopic), hidden->mutable_error());
      continue;
    }
    const std::optional<TopicInfo> topic = image.FindTopic(*name);
    if (topic.has_value() && !has_room(*topic)) {
      out.set_continue_after(*(name - 1));
      break;
    }
    if (topic.has_value()) {
      add(*topic);
    } else {
      v1::TopicState* unknown = out.add_topics();
      unknown->set_name(*name);
      ToWire(MakeKafkaError(kafka_errors::kUnknownTopicOrPartition, absl::StrCat("there is no topic '", *name, "'")),
             unknown->mutable_error());
    }
  }
  return out.SerializeAsString();
}

absl::StatusOr<TopicsPage> DecodeTopics(absl::string_view bytes) {
  v1::DescribeTopicsResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  TopicsPage page;
  page.continue_after = in.continue_after();
  for (const v1::TopicState& topic : in.topics()) {
    TopicDescription to;
    to.name = topic.name();
    to.stale = in.stale();
    if (topic.has_error()) to.status = FromWire(topic.error());
    if (!topic.topic_id().empty()) {
      absl::StatusOr<Uuid> id = Uuid::Parse(topic.topic_id());
      if (!id.ok()) return id.status();
      to.topic_id = *id;
    }
    to.replication_factor = static_cast<int16_t>(topic.replication_factor());
    for (const v1::ConfigEntry& config : topic.configs()) to.configs[config.key()] = config.value();
    for (const v1::PartitionState& partition : topic.partitions()) {
      PartitionDescription description;
      description.partition = partition.partition();
      description.leader = NodeId(partition.leader());
      description.leader_epoch = partition.leader_epoch();
      description.partition_epoch = partition.partition_epoch();
      for (const int32_t replica : partition.replicas()) description.replicas.push_back(NodeId(replica));
      for (const int32_t member : partition.isr()) description.isr.push_back(NodeId(member));
      if (in.has_elr()) {
        description.elr.emplace();
        for (const int32_t member : partition.elr()) description.elr->push_back(NodeId(member));
      }
      to.partitions.push_back(std::move(description));
    }
    page.topics.push_back(std::move(to));
  }
  return page;
}

// ---- CreatePartitions ----------------------------------------------------------------------------------

std::string EncodeCreatePartitions(const controller::CreatePartitionsRequest& request) {
  v1::CreatePartitionsRequest out;
  out.set_validate_only(request.validate_only);
  for (const controller::CreatePartitionsRequest::Topic& topic : request.topics) {
    v1::PartitionsToCreate* to = out.add_topics();
    to->set_topic(topic.name);
    to->set_count(topic.count);
    if (!topic.assignments.has_value()) continue;
    v1::ReplicaAssignments* assignments = to->mutable_assignments();
    for (const ReplicaList& replicas : *topic.assignments) {
      v1::ReplicaAssignment* assignment = assignments->add_partitions();
      for (const NodeId broker : replicas) assignment->add_broker_ids(broker.value());
    }
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::CreatePartitionsRequest> DecodeCreatePartitions(absl::string_view bytes, bool* forwarded) {
  v1::CreatePartitionsRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  if (absl::Status bad = CheckTopicCount(in.topics_size()); !bad.ok()) return bad;
  *forwarded = in.forwarded();
  controller::CreatePartitionsRequest request;
  request.validate_only = in.validate_only();
  for (const v1::PartitionsToCreate& topic : in.topics()) {
    if (absl::Status bad = CheckName(topic.topic()); !bad.ok()) return bad;
    controller::CreatePartitionsRequest::Topic& to = request.topics.emplace_back();
    to.name = topic.topic();
    to.count = topic.count();
    if (!topic.has_assignments()) continue;
    to.assignments.emplace();
    for (const v1::ReplicaAssignment& assignment : topic.assignments().partitions()) {
      if (assignment.has_partition()) return Invalid("list new partitions in order, without partition numbers");
      ReplicaList& replicas = to.assignments->emplace_back();
      for (const int32_t broker : assignment.broker_ids()) replicas.push_back(NodeId(broker));
    }
  }
  return request;
}

std::string EncodePartitionsCreated(const controller::CreatePartitionsResponse& response) {
  v1::CreatePartitionsResponse out;
  for (const controller::CreatePartitionsResponse::Topic& topic : response.topics) {
    v1::TopicOutcome* to = out.add_topics();
    to->set_name(topic.name);
    if (!topic.status.ok()) ToWire(topic.status, to->mutable_error());
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::CreatePartitionsResponse> DecodePartitionsCreated(absl::string_view bytes) {
  v1::CreatePartitionsResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::CreatePartitionsResponse response;
  for (const v1::TopicOutcome& topic : in.topics()) {
    response.topics.push_back({topic.name(), topic.has_error() ? FromWire(topic.error()) : absl::OkStatus()});
  }
  return response;
}

// ---- ElectLeaders --------------------------------------------------------------------------------------

std::string EncodeElectLeaders(const controller::ElectLeadersRequest& request) {
  v1::ElectLeadersRequest out;
  out.set_unclean(request.unclean);
  out.set_all(!request.partitions.has_value());
  if (request.partitions.has_value()) {
    for (const controller::ElectLeadersRequest::Partition& partition : *request.partitions) {
      v1::PartitionName* to = out.add_partitions();
      to->set_topic(partition.topic);
      to->set_partition(partition.partition);
    }
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::ElectLeadersRequest> DecodeElectLeaders(absl::string_view bytes, bool* forwarded) {
  v1::ElectLeadersRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  *forwarded = in.forwarded();
  if (in.all() && in.partitions_size() > 0) return Invalid("the fields `partitions` and `all` must not both be set");
  if (in.partitions_size() > static_cast<int>(limits::kRecordsPerOperationMax)) {
    return Invalid(absl::StrCat("one request may elect leaders of at most ", limits::kRecordsPerOperationMax,
                                " partitions, not ", in.partitions_size()));
  }
  controller::ElectLeadersRequest request;
  request.unclean = in.unclean();
  if (in.all()) return request;
  request.partitions.emplace();
  for (const v1::PartitionName& partition : in.partitions()) {
    if (absl::Status bad = CheckName(partition.topic()); !bad.ok()) return bad;
    request.partitions->push_back({partition.topic(), partition.partition()});
  }
  return request;
}

std::string EncodeElected(const controller::ElectLeadersResponse& response) {
  v1::ElectLeadersResponse out;
  for (const controller::ElectLeadersResponse::Partition& partition : response.partitions) {
    v1::ElectionOutcome* to = out.add_partitions();
    to->mutable_partition()->set_topic(partition.topic);
    to->mutable_partition()->set_partition(partition.partition);
    if (!partition.status.ok()) ToWire(partition.status, to->mutable_error());
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::ElectLeadersResponse> DecodeElected(absl::string_view bytes) {
  v1::ElectLeadersResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::ElectLeadersResponse response;
  for (const v1::ElectionOutcome& outcome : in.partitions()) {
    response.partitions.push_back({outcome.partition().topic(), outcome.partition().partition(),
                                   outcome.has_error() ? FromWire(outcome.error()) : absl::OkStatus()});
  }
  return response;
}

// ---- AlterReassignments --------------------------------------------------------------------------------

std::string EncodeAlterReassignments(const controller::AlterReassignmentsRequest& request) {
  v1::AlterReassignmentsRequest out;
  out.set_keep_replication_factor(!request.allow_replication_factor_change);
  for (const controller::AlterReassignmentsRequest::Partition& partition : request.partitions) {
    v1::Reassignment* to = out.add_partitions();
    to->mutable_partition()->set_topic(partition.topic);
    to->mutable_partition()->set_partition(partition.partition);
    to->set_cancel(!partition.replicas.has_value());
    for (const NodeId broker : partition.replicas.value_or(ReplicaList())) to->add_broker_ids(broker.value());
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::AlterReassignmentsRequest> DecodeAlterReassignments(absl::string_view bytes,
                                                                               bool* forwarded) {
  v1::AlterReassignmentsRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  *forwarded = in.forwarded();
  if (in.partitions_size() > static_cast<int>(limits::kRecordsPerOperationMax)) {
    return Invalid(absl::StrCat("one request may reassign at most ", limits::kRecordsPerOperationMax,
                                " partitions, not ", in.partitions_size()));
  }
  controller::AlterReassignmentsRequest request;
  request.allow_replication_factor_change = !in.keep_replication_factor();
  for (const v1::Reassignment& from : in.partitions()) {
    if (absl::Status bad = CheckName(from.partition().topic()); !bad.ok()) return bad;
    if (from.cancel() && from.broker_ids_size() > 0)
      return Invalid("the fields `broker_ids` and `cancel` must not both be set");
    request.partitions.push_back({from.partition().topic(), from.partition().partition()});
    if (from.cancel()) continue;
    ReplicaList& replicas = request.partitions.back().replicas.emplace();
    for (const int32_t broker : from.broker_ids()) replicas.push_back(NodeId(broker));
  }
  return request;
}

std::string EncodeReassigned(const controller::AlterReassignmentsResponse& response) {
  return EncodeElected({response.partitions});
}

absl::StatusOr<controller::AlterReassignmentsResponse> DecodeReassigned(absl::string_view bytes) {
  absl::StatusOr<controller::ElectLeadersResponse> outcomes = DecodeElected(bytes);
  if (!outcomes.ok()) return outcomes.status();
  return controller::AlterReassignmentsResponse{std::move(outcomes->partitions)};
}

}  // namespace quorate::requests
