// ListTopics and DescribeTopics. Each node serves them from its own metadata image, in pages.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/kafka_errors.h"
#include "quorate/migration.h"
#include "quorate/status.h"
#include "quorate/v1/admin.pb.h"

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
  for (const auto& [key, value] : own) {
    if (key != kImportTopicIdKey) add(key, value);
  }
  for (const auto& [key, value] : shared) {
    if (own.find(key) == own.end()) add(key, value);
  }
  return bytes;
}

void TopicToWire(const MetadataImage& image, const TopicInfo& topic, bool with_elr, v1::TopicState* out) {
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
  out.set_has_elr(call.with_elr);
  size_t partitions = 0;
  // A topic is never split between pages. A page has at least one topic, so that the client makes progress.
  const auto has_room = [&](const TopicInfo& topic) {
    return out.topics_size() == 0 || partitions + static_cast<size_t>(topic.partition_count) <= kPartitionsPerResponse;
  };
  const auto add = [&](const TopicInfo& topic) {
    v1::TopicState* to = out.add_topics();
    TopicToWire(image, topic, out.has_elr(), to);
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

namespace {

// This rule allows every request, because the request's handler removes the forbidden topics from the response. The
// client needs DESCRIBE to see a topic, and DESCRIBE_CONFIGS to see the topic's configs.
Verdict Filtered(const RuleInput& /*p*/) { return {}; }

ImageRow::Responder ReadListTopics(absl::string_view bytes) {
  absl::StatusOr<ListTopicsCall> call = DecodeListTopics(bytes);
  if (!call.ok()) return call.status();
  return [call = *std::move(call)](const ImageView& view) {
    return EncodeTopicNames(view.image, call, view.stale, view.access.Quiet().FilterFor(AclOperation::kDescribe));
  };
}

ImageRow::Responder ReadDescribeTopics(absl::string_view bytes) {
  absl::StatusOr<DescribeTopicsCall> call = DecodeDescribeTopics(bytes);
  if (!call.ok()) return call.status();
  return [call = *std::move(call)](const ImageView& view) {
    const security::Access quiet = view.access.Quiet();
    return EncodeTopics(view.image, call, view.stale, SharedTopicConfigs(view.image, view.self, view.file),
                        (call.names.has_value() ? view.access : quiet).FilterFor(AclOperation::kDescribe),
                        quiet.FilterFor(AclOperation::kDescribeConfigs));
  };
}

}  // namespace

void AddDescribeTopics(RequestTable* table) {
  table->Add(ImageRow{kListTopics, Filtered, ReadListTopics});
  table->Add(ImageRow{kDescribeTopics, Filtered, ReadDescribeTopics});
}

}  // namespace quorate::requests
