#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/v1/admin.pb.h"
#include "requests/admin_codec.h"
#include "requests/admin_wire.h"
#include "requests/strict_parse.h"

namespace quorate::requests {
namespace {

using metadata::ConfigResource;
using metadata::ConfigResourceType;

void ToWire(const ConfigResource& resource, v1::ConfigResource* out) {
  out->set_type(static_cast<int32_t>(resource.type));
  out->set_name(resource.name);
}

ConfigResource FromWire(const v1::ConfigResource& resource) {
  return {static_cast<ConfigResourceType>(resource.type()), resource.name()};
}

// Rejects only malformed resources. The node that handles the request checks whether the resource exists.
absl::Status CheckResource(const v1::ConfigResource& resource) {
  if (resource.type() < 0 || resource.type() > INT8_MAX) {
    return Invalid(absl::StrCat("resource type ", resource.type(), " is unknown; use 2 for a topic or 4 for a broker"));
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
  const bool known = source >= static_cast<int32_t>(config::Source::kTopic) &&
                     source <= static_cast<int32_t>(config::Source::kDefault);
  return known ? static_cast<config::Source>(source) : config::Source::kDefault;
}

}  // namespace

// ---- Changes -------------------------------------------------------------------------------------------

std::string EncodeAlterConfigs(const controller::AlterConfigsRequest& request) {
  v1::AlterConfigsRequest out;
  out.set_replace(request.replace);
  out.set_validate_only(request.validate_only);
  for (const controller::AlterConfigsRequest::Resource& resource : request.resources) {
    v1::ConfigsToChange* to = out.add_resources();
    ToWire(resource.resource, to->mutable_resource());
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
    to.resource = FromWire(resource.resource());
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
    ToWire(resource.resource, to->mutable_resource());
    if (!resource.status.ok()) requests::ToWire(resource.status, to->mutable_error());
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::AlterConfigsResponse> DecodeConfigOutcomes(absl::string_view bytes) {
  v1::AlterConfigsResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::AlterConfigsResponse response;
  for (const v1::ConfigOutcome& resource : in.resources()) {
    controller::AlterConfigsResponse::Resource& to = response.resources.emplace_back();
    to.resource = FromWire(resource.resource());
    if (resource.has_error()) to.status = requests::FromWire(resource.error());
  }
  return response;
}

// ---- Effective configuration ---------------------------------------------------------------------------

std::string EncodeDescribeConfigs(const DescribeConfigsRequest& request) {
  v1::DescribeConfigsRequest out;
  for (const DescribeConfigsRequest::Resource& resource : request.resources) {
    v1::ConfigsToDescribe* to = out.add_resources();
    ToWire(resource.resource, to->mutable_resource());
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
    request.resources.push_back({FromWire(resource.resource()), {resource.keys().begin(), resource.keys().end()}});
  }
  return request;
}

std::string EncodeConfigs(const DescribeConfigsResponse& response) {
  v1::DescribeConfigsResponse out;
  out.set_stale(response.stale);
  for (const DescribeConfigsResponse::Resource& resource : response.resources) {
    v1::ConfigsOutcome* to = out.add_resources();
    ToWire(resource.resource, to->mutable_resource());
    if (!resource.status.ok()) requests::ToWire(resource.status, to->mutable_error());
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
    to.resource = FromWire(resource.resource());
    if (resource.has_error()) to.status = requests::FromWire(resource.error());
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

}  // namespace quorate::requests
