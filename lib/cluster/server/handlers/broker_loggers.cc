#include "cluster/server/handlers/broker_loggers.h"

#include <algorithm>
#include <optional>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/log_levels.h"
#include "cluster/requests/change_log.h"
#include "cluster/server/handlers/config_resources.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::kafka {
namespace {

constexpr int8_t kLoggerConfigSource = 6;  // DYNAMIC_BROKER_LOGGER_CONFIG

absl::Status CheckLoggersOf(const Backend& backend, const std::string& node) {
  if (backend.log_levels == nullptr) return UnknownResourceType(kBrokerLoggerResource);
  int32_t id = 0;
  if (!absl::SimpleAtoi(node, &id)) {
    return MakeKafkaError(wire::kInvalidRequest,
                          absl::StrCat("Node id must be an integer, but it is: ", requests::LoggedText(node)));
  }
  if (id == backend.self.value()) return absl::OkStatus();
  return MakeKafkaError(wire::kInvalidRequest,
                        absl::StrCat("Unexpected node id. Expected ", backend.self.value(), ", but received ", id));
}

}  // namespace

absl::Status DescribeLoggers(const Backend& backend,
                             const wire::DescribeConfigsRequest::DescribeConfigsResource& requested,
                             wire::DescribeConfigsResponse::DescribeConfigsResult* result) {
  if (absl::Status bad = CheckLoggersOf(backend, requested.resource_name); !bad.ok()) return bad;
  const auto& keys = requested.configuration_keys;
  for (const auto& [logger, level] : backend.log_levels->Describe()) {
    if (keys.has_value() && !keys->empty() && std::ranges::count(*keys, logger) == 0) continue;
    auto& config = result->configs.emplace_back();
    config.name = logger;
    config.value = level;
    config.config_source = kLoggerConfigSource;
  }
  return absl::OkStatus();
}

absl::Status AlterLoggers(const Backend& backend, const CallContext& context,
                          const wire::IncrementalAlterConfigsRequest::AlterConfigsResource& requested,
                          bool validate_only) {
  using controller::ConfigOperation;
  if (absl::Status bad = CheckLoggersOf(backend, requested.resource_name); !bad.ok()) return bad;
  LogLevels::Changes changes;
  for (const auto& config : requested.configs) {
    const auto operation = static_cast<ConfigOperation>(config.config_operation);
    const bool sets = operation == ConfigOperation::kSet;
    if (sets ? !config.value.has_value() : operation != ConfigOperation::kDelete) {
      return MakeKafkaError(wire::kInvalidRequest,
                            "The BROKER_LOGGER resource allows only SET with a level, and DELETE");
    }
    if (!changes.emplace(config.name, sets ? config.value : std::nullopt).second) {
      return MakeKafkaError(wire::kInvalidRequest, "Error due to duplicate config keys");
    }
  }
  if (absl::Status bad = backend.log_levels->Check(changes); !bad.ok() || validate_only) return bad;
  backend.log_levels->Apply(changes, absl::StrCat("principal=", requests::LoggedText(context.principal),
                                                  " client=", requests::LoggedText(context.client_id),
                                                  " address=", requests::LoggedText(context.client_address)));
  return absl::OkStatus();
}

}  // namespace quorate::kafka
