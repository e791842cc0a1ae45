// AlterConfigs, which the controller decides in controller/configs.cc, and DescribeConfigs, which each node serves
// from its own state (cluster/requests/describe_configs.h).
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/limits.h"
#include "quorate/v1/admin.pb.h"

namespace quorate::requests {
namespace {

void ResourceToWire(const metadata::ConfigResource& resource, v1::ConfigResource* out) {
  out->set_type(static_cast<int32_t>(resource.type));
  out->set_name(resource.name);
}

metadata::ConfigResource ResourceFromWire(const v1::ConfigResource& resource) {
  return {static_cast<metadata::ConfigResourceType>(resource.type()), resource.name()};
}

// Rejects only malformed resources. The node that handles the request checks whether the resource exists.
absl::Status CheckResource(const v1::ConfigResource& resource) {
  if (resource.type() < 0 || resource.type() > INT8_MAX) {
    return Invalid(absl::StrCat("resource type ", resource.type(),
                                " is unknown; use 2 for a topic, 4 for a broker or 32 for a group"));
  }
  return CheckName(resource.name(), "a resource's name");
}

// `count` is the number of resources plus the number of settings in one request.
absl::Status CheckCount(size_t count) {
  if (count <= limits::kRecordsPerOperationMax) return absl::OkStatus();
  return Invalid(
      absl::StrCat("one request may have at most ", limits::kRecordsPerOperationMax, " settings, not ", count));
}

// Returns Source::kDefault for a number that this release doesn't know.
config::Source SourceFromWire(int32_t source) {
  if (source == static_cast<int32_t>(config::Source::kGroup)) return config::Source::kGroup;
  const bool known = source >= static_cast<int32_t>(config::Source::kTopic) &&
                     source <= static_cast<int32_t>(config::Source::kDefault);
  return known ? static_cast<config::Source>(source) : config::Source::kDefault;
}

security::Resource AclResourceOf(const metadata::ConfigResource& resource) {
  if (resource.type == metadata::ConfigResourceType::kGroup) return security::Resource::Group(resource.name);
  const bool is_topic = resource.type == metadata::ConfigResourceType::kTopic;
  return is_topic ? security::Resource::Topic(resource.name) : security::Resource::Cluster();
}

}  // namespace

// ---- Changes -------------------------------------------------------------------------------------------

std::string EncodeAlterConfigs(const controller::AlterConfigsRequest& request) {
  v1::AlterConfigsRequest out;
  out.set_replace(request.replace);
  out.set_validate_only(request.validate_only);
  for (const controller::AlterConfigsRequest::Resource& resource : request.resources) {
    v1::ConfigsToChange* to = out.add_resources();
    ResourceToWire(resource.resource, to->mutable_resource());
    for (const controller::AlterConfigsRequest::Change& change : resource.changes) {
      v1::ConfigChange* entry = to->add_changes();
      entry->set_key(change.key);
      entry->set_operation(static_cast<int32_t>(change.operation));
      if (change.value.has_value()) entry->set_value(*change.value);
    }
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::AlterConfigsRequest> DecodeAlterConfigs(absl::string_view bytes, bool* forwarded) {
  v1::AlterConfigsRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  *forwarded = in.forwarded();
  controller::AlterConfigsRequest request;
  request.replace = in.replace();
  request.validate_only = in.validate_only();
  size_t count = 0;
  for (const v1::ConfigsToChange& resource : in.resources()) {
    if (absl::Status bad = CheckResource(resource.resource()); !bad.ok()) return bad;
    controller::AlterConfigsRequest::Resource& to = request.resources.emplace_back();
    to.resource = ResourceFromWire(resource.resource());
    count += 1 + static_cast<size_t>(resource.changes_size());
    if (absl::Status bad = CheckCount(count); !bad.ok()) return bad;
    for (const v1::ConfigChange& change : resource.changes()) {
      if (change.operation() < 0 || change.operation() > static_cast<int32_t>(controller::ConfigOperation::kSubtract)) {
        return Invalid(absl::StrCat("config operation ", change.operation(),
                                    " is unknown; use 0 (SET), 1 (DELETE), 2 (APPEND) or 3 (SUBTRACT)"));
      }
      to.changes.push_back({change.key(), change.has_value() ? std::optional(change.value()) : std::nullopt,
                            static_cast<controller::ConfigOperation>(change.operation())});
    }
  }
  return request;
}

std::string EncodeConfigOutcomes(const controller::AlterConfigsResponse& response) {
  v1::AlterConfigsResponse out;
  for (const controller::AlterConfigsResponse::Resource& resource : response.resources) {
    v1::ConfigOutcome* to = out.add_resources();
    ResourceToWire(resource.resource, to->mutable_resource());
    if (!resource.status.ok()) ToWire(resource.status, to->mutable_error());
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::AlterConfigsResponse> DecodeConfigOutcomes(absl::string_view bytes) {
  v1::AlterConfigsResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::AlterConfigsResponse response;
  for (const v1::ConfigOutcome& resource : in.resources()) {
    controller::AlterConfigsResponse::Resource& to = response.resources.emplace_back();
    to.resource = ResourceFromWire(resource.resource());
    if (resource.has_error()) to.status = FromWire(resource.error());
  }
  return response;
}

namespace {

Verdict JudgeAlterConfigs(const RuleInput& p, const controller::AlterConfigsRequest& request) {
  using Response = controller::AlterConfigsResponse;
  return EachItem(request, &controller::AlterConfigsRequest::resources, &Response::resources, [&](const auto& item) {
    return Response::Resource{item.resource, p.access.Check(AclOperation::kAlterConfigs, AclResourceOf(item.resource))};
  });
}

void AuditAlterConfigs(const controller::AlterConfigsRequest& request, const controller::AlterConfigsResponse& response,
                       AuditLines* lines) {
  if (request.validate_only) return;
  for (size_t i = 0; i < std::min(request.resources.size(), response.resources.size()); ++i) {
    if (!response.resources[i].status.ok()) continue;
    const metadata::ConfigResource& resource = request.resources[i].resource;
    const bool is_topic = resource.type == metadata::ConfigResourceType::kTopic;
    const bool is_group = resource.type == metadata::ConfigResourceType::kGroup;
    const config::Resource kind = is_topic   ? config::Resource::kTopic
                                  : is_group ? config::Resource::kGroup
                                             : config::Resource::kBroker;
    const std::string entity =
        is_group ? absl::StrCat("group=", LoggedText(resource.name))
                 : absl::StrCat(is_topic ? "topic=" : "broker=", resource.name.empty() ? "all" : resource.name);
    const std::string changes =
        absl::StrJoin(request.resources[i].changes, " ", [&](std::string* out, const auto& change) {
          using Operation = controller::ConfigOperation;
          if (change.operation == Operation::kDelete) return absl::StrAppend(out, "-", change.key);
          absl::StrAppend(out, change.key, change.operation == Operation::kAppend ? "+" : "",
                          change.operation == Operation::kSubtract ? "-=" : "=",
                          LoggedValue(kind, change.key, change.value));
        });
    lines->push_back(absl::StrCat("event=config_changed ", entity,
                                  request.replace ? " replaced_by=" : " changes=", LoggedText(changes)));
  }
}

// An APPEND or SUBTRACT on a list-valued config isn't retried. Another client may have reverted the change after the
// first attempt, and the retry would make the change again.
bool OnlySetsAndDeletes(const controller::AlterConfigsRequest& request) {
  for (const controller::AlterConfigsRequest::Resource& resource : request.resources) {
    for (const controller::AlterConfigsRequest::Change& change : resource.changes) {
      if (change.operation > controller::ConfigOperation::kDelete) return false;
    }
  }
  return true;
}

}  // namespace

// ---- Effective configuration ---------------------------------------------------------------------------

std::string EncodeDescribeConfigs(const DescribeConfigsRequest& request) {
  v1::DescribeConfigsRequest out;
  for (const DescribeConfigsRequest::Resource& resource : request.resources) {
    v1::ConfigsToDescribe* to = out.add_resources();
    ResourceToWire(resource.resource, to->mutable_resource());
    for (const std::string& key : resource.keys) to->add_keys(key);
  }
  return out.SerializeAsString();
}

absl::StatusOr<DescribeConfigsRequest> DecodeDescribeConfigs(absl::string_view bytes, bool* forwarded) {
  v1::DescribeConfigsRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  *forwarded = in.forwarded();
  if (in.resources_size() > static_cast<int>(kResourcesPerDescription)) {
    return Invalid(absl::StrCat("one request may describe at most ", kResourcesPerDescription, " resources, not ",
                                in.resources_size()));
  }
  DescribeConfigsRequest request;
  size_t count = 0;
  for (const v1::ConfigsToDescribe& resource : in.resources()) {
    if (absl::Status bad = CheckResource(resource.resource()); !bad.ok()) return bad;
    count += 1 + static_cast<size_t>(resource.keys_size());
    if (absl::Status bad = CheckCount(count); !bad.ok()) return bad;
    request.resources.push_back(
        {ResourceFromWire(resource.resource()), {resource.keys().begin(), resource.keys().end()}});
  }
  return request;
}

std::string EncodeConfigs(const DescribeConfigsResponse& response) {
  v1::DescribeConfigsResponse out;
  out.set_stale(response.stale);
  for (const DescribeConfigsResponse::Resource& resource : response.resources) {
    v1::ConfigsOutcome* to = out.add_resources();
    ResourceToWire(resource.resource, to->mutable_resource());
    if (!resource.status.ok()) ToWire(resource.status, to->mutable_error());
    for (const ConfigState& config : resource.configs) {
      v1::ConfigState* state = to->add_configs();
      state->set_key(config.key);
      if (config.value.has_value()) state->set_value(*config.value);
      state->set_source(static_cast<int32_t>(config.source));
      state->set_read_only(config.read_only);
      state->set_sensitive(config.sensitive);
      state->set_type(static_cast<int32_t>(config.type));
      state->set_documentation(config.documentation);
      for (const config::Setting& setting : config.synonyms) {
        v1::ConfigEntry* synonym = state->add_synonyms();
        synonym->set_key(setting.name);
        if (!config.sensitive) synonym->set_value(setting.value);
        synonym->set_source(static_cast<int32_t>(setting.source));
      }
    }
  }
  return out.SerializeAsString();
}

absl::StatusOr<DescribeConfigsResponse> DecodeConfigs(absl::string_view bytes) {
  v1::DescribeConfigsResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  DescribeConfigsResponse response;
  response.stale = in.stale();
  for (const v1::ConfigsOutcome& resource : in.resources()) {
    DescribeConfigsResponse::Resource& to = response.resources.emplace_back();
    to.resource = ResourceFromWire(resource.resource());
    if (resource.has_error()) to.status = FromWire(resource.error());
    for (const v1::ConfigState& config : resource.configs()) {
      ConfigState& state = to.configs.emplace_back();
      state.key = config.key();
      if (config.has_value()) state.value = config.value();
      state.source = SourceFromWire(config.source());
      state.read_only = config.read_only();
      state.sensitive = config.sensitive();
      state.type = static_cast<config::KeyType>(config.type());
      state.documentation = config.documentation();
      for (const v1::ConfigEntry& synonym : config.synonyms()) {
        state.synonyms.push_back({synonym.key(), synonym.value(), SourceFromWire(synonym.source())});
      }
    }
  }
  return response;
}

namespace {

Verdict JudgeDescribeConfigs(const RuleInput& p, const DescribeConfigsRequest& request) {
  using Response = DescribeConfigsResponse;
  return EachItem(request, &DescribeConfigsRequest::resources, &Response::resources, [&](const auto& item) {
    return Response::Resource{
        item.resource, p.access.Check(AclOperation::kDescribeConfigs, AclResourceOf(item.resource)), {}};
  });
}

DescribeConfigsResponse ConfigsOfThisNode(const ImageView& view, const DescribeConfigsRequest& request) {
  DescribeConfigsResponse response = DescribeConfigs(request, view.image, view.self, view.file);
  for (size_t i = 0; i < request.resources.size() && view.own_configs != nullptr; ++i) {
    AddOwnConfigs(view.own_configs, request.resources[i].keys, &response.resources[i]);
  }
  response.stale = view.stale;
  return response;
}

}  // namespace

void AddConfigs(RequestTable* table) {
  AddProtoRequest<controller::AlterConfigsRequest>(
      table,
      {kAlterConfigs, &EncodeAlterConfigs, &DecodeAlterConfigs, &Alone<&EncodeConfigOutcomes>, &DecodeConfigOutcomes},
      {.level = kQuorateVersionMin,
       .needs = &JudgeAlterConfigs,
       .decide = &controller::Controller::AlterConfigs,
       .audit = &AuditAlterConfigs,
       .repeatable = &OnlySetsAndDeletes});
  AddProtoRequest<DescribeConfigsRequest>(
      table, {kDescribeConfigs, &EncodeDescribeConfigs, &DecodeDescribeConfigs, &Alone<&EncodeConfigs>, &DecodeConfigs},
      {.level = kQuorateVersionMin,
       .needs = &JudgeDescribeConfigs,
       .decide = &ConfigsOfThisNode,
       .audit = nullptr,
       .repeatable = true});
}

}  // namespace quorate::requests
