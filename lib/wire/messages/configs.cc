#include "wire/messages/configs.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, DescribeConfigsRequest::DescribeConfigsResource& m) {
  f("ResourceType", m.resource_type);
  f("ResourceName", m.resource_name);
  f("ConfigurationKeys", m.configuration_keys);
}

void Describe(Fields& f, DescribeConfigsRequest& m) {
  f("Resources", m.resources);
  f("IncludeSynonyms", m.include_synonyms);
  f("IncludeDocumentation", m.include_documentation, Since(3));
}

QUORATE_WIRE_MESSAGE(DescribeConfigsRequest)

void Describe(Fields& f, DescribeConfigsResponse::DescribeConfigsSynonym& m) {
  f("Name", m.name);
  f("Value", m.value);
  f("Source", m.source);
}

void Describe(Fields& f, DescribeConfigsResponse::DescribeConfigsResourceResult& m) {
  f("Name", m.name);
  f("Value", m.value);
  f("ReadOnly", m.read_only);
  f("ConfigSource", m.config_source);
  f("IsSensitive", m.is_sensitive);
  f("Synonyms", m.synonyms);
  f("ConfigType", m.config_type, Since(3));
  f("Documentation", m.documentation, Since(3));
}

void Describe(Fields& f, DescribeConfigsResponse::DescribeConfigsResult& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("ResourceType", m.resource_type);
  f("ResourceName", m.resource_name);
  f("Configs", m.configs);
}

void Describe(Fields& f, DescribeConfigsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Results", m.results);
}

QUORATE_WIRE_MESSAGE(DescribeConfigsResponse)

void Describe(Fields& f, AlterConfigsRequest::AlterableConfig& m) {
  f("Name", m.name);
  f("Value", m.value);
}

void Describe(Fields& f, AlterConfigsRequest::AlterConfigsResource& m) {
  f("ResourceType", m.resource_type);
  f("ResourceName", m.resource_name);
  f("Configs", m.configs);
}

void Describe(Fields& f, AlterConfigsRequest& m) {
  f("Resources", m.resources);
  f("ValidateOnly", m.validate_only);
}

QUORATE_WIRE_MESSAGE(AlterConfigsRequest)

void Describe(Fields& f, AlterConfigsResponse::AlterConfigsResourceResponse& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("ResourceType", m.resource_type);
  f("ResourceName", m.resource_name);
}

void Describe(Fields& f, AlterConfigsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Responses", m.responses);
}

QUORATE_WIRE_MESSAGE(AlterConfigsResponse)

void Describe(Fields& f, IncrementalAlterConfigsRequest::AlterableConfig& m) {
  f("Name", m.name);
  f("ConfigOperation", m.config_operation);
  f("Value", m.value);
}

void Describe(Fields& f, IncrementalAlterConfigsRequest::AlterConfigsResource& m) {
  f("ResourceType", m.resource_type);
  f("ResourceName", m.resource_name);
  f("Configs", m.configs);
}

void Describe(Fields& f, IncrementalAlterConfigsRequest& m) {
  f("Resources", m.resources);
  f("ValidateOnly", m.validate_only);
}

QUORATE_WIRE_MESSAGE(IncrementalAlterConfigsRequest)

void Describe(Fields& f, IncrementalAlterConfigsResponse::AlterConfigsResourceResponse& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("ResourceType", m.resource_type);
  f("ResourceName", m.resource_name);
}

void Describe(Fields& f, IncrementalAlterConfigsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Responses", m.responses);
}

QUORATE_WIRE_MESSAGE(IncrementalAlterConfigsResponse)

void Describe(Fields& f, ListConfigResourcesRequest& m) { f("ResourceTypes", m.resource_types, Since(1)); }

QUORATE_WIRE_MESSAGE(ListConfigResourcesRequest)

void Describe(Fields& f, ListConfigResourcesResponse::ConfigResource& m) {
  f("ResourceName", m.resource_name);
  f("ResourceType", m.resource_type, Since(1));
}

void Describe(Fields& f, ListConfigResourcesResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ConfigResources", m.config_resources);
}

QUORATE_WIRE_MESSAGE(ListConfigResourcesResponse)

}  // namespace quorate::wire
