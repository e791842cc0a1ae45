#include "wire/messages/client_quotas.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, DescribeClientQuotasRequest::ComponentData& m) {
  f("EntityType", m.entity_type);
  f("MatchType", m.match_type);
  f("Match", m.match);
}

void Describe(Fields& f, DescribeClientQuotasRequest& m) {
  f("Components", m.components);
  f("Strict", m.strict);
}

QUORATE_WIRE_MESSAGE(DescribeClientQuotasRequest)

void Describe(Fields& f, DescribeClientQuotasResponse::EntityData& m) {
  f("EntityType", m.entity_type);
  f("EntityName", m.entity_name);
}

void Describe(Fields& f, DescribeClientQuotasResponse::ValueData& m) {
  f("Key", m.key);
  f("Value", m.value);
}

void Describe(Fields& f, DescribeClientQuotasResponse::EntryData& m) {
  f("Entity", m.entity);
  f("Values", m.values);
}

void Describe(Fields& f, DescribeClientQuotasResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("Entries", m.entries);
}

QUORATE_WIRE_MESSAGE(DescribeClientQuotasResponse)

void Describe(Fields& f, AlterClientQuotasRequest::EntityData& m) {
  f("EntityType", m.entity_type);
  f("EntityName", m.entity_name);
}

void Describe(Fields& f, AlterClientQuotasRequest::OpData& m) {
  f("Key", m.key);
  f("Value", m.value);
  f("Remove", m.remove);
}

void Describe(Fields& f, AlterClientQuotasRequest::EntryData& m) {
  f("Entity", m.entity);
  f("Ops", m.ops);
}

void Describe(Fields& f, AlterClientQuotasRequest& m) {
  f("Entries", m.entries);
  f("ValidateOnly", m.validate_only);
}

QUORATE_WIRE_MESSAGE(AlterClientQuotasRequest)

void Describe(Fields& f, AlterClientQuotasResponse::EntityData& m) {
  f("EntityType", m.entity_type);
  f("EntityName", m.entity_name);
}

void Describe(Fields& f, AlterClientQuotasResponse::EntryData& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("Entity", m.entity);
}

void Describe(Fields& f, AlterClientQuotasResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Entries", m.entries);
}

QUORATE_WIRE_MESSAGE(AlterClientQuotasResponse)

}  // namespace quorate::wire
