// File: wire/messages/client_quotas.h
//
// Quotas of users and client ids.
//
// Plain values; thread-safe as their owner is.
#ifndef QUORATE_WIRE_MESSAGES_CLIENT_QUOTAS_H_
#define QUORATE_WIRE_MESSAGES_CLIENT_QUOTAS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct DescribeClientQuotasRequest {
  static constexpr ApiKey kKey = ApiKey::kDescribeClientQuotas;

  struct ComponentData {
    std::string entity_type;
    int8_t match_type = 0;
    std::optional<std::string> match;
  };

  std::vector<ComponentData> components;
  bool strict = false;
};

struct DescribeClientQuotasResponse {
  static constexpr ApiKey kKey = ApiKey::kDescribeClientQuotas;

  struct EntityData {
    std::string entity_type;
    std::optional<std::string> entity_name;
  };
  struct ValueData {
    std::string key;
    double value = 0;
  };
  struct EntryData {
    std::vector<EntityData> entity;
    std::vector<ValueData> values;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
  std::optional<std::vector<EntryData>> entries = std::vector<EntryData>();
};

struct AlterClientQuotasRequest {
  static constexpr ApiKey kKey = ApiKey::kAlterClientQuotas;

  struct EntityData {
    std::string entity_type;
    std::optional<std::string> entity_name;
  };
  struct OpData {
    std::string key;
    double value = 0;
    bool remove = false;
  };
  struct EntryData {
    std::vector<EntityData> entity;
    std::vector<OpData> ops;
  };

  std::vector<EntryData> entries;
  bool validate_only = false;
};

struct AlterClientQuotasResponse {
  static constexpr ApiKey kKey = ApiKey::kAlterClientQuotas;

  struct EntityData {
    std::string entity_type;
    std::optional<std::string> entity_name;
  };
  struct EntryData {
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    std::vector<EntityData> entity;
  };

  int32_t throttle_time_ms = 0;
  std::vector<EntryData> entries;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_CLIENT_QUOTAS_H_
