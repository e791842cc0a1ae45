// AlterConfigs and IncrementalAlterConfigs (KIP-339). AlterConfigs replaces a resource's whole configuration. Each
// resource succeeds or fails on its own. This file forwards the changes to the active controller, which validates and
// applies them (controller/configs.cc).
#include <algorithm>
#include <climits>
#include <cstddef>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/paths.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/broker_loggers.h"
#include "cluster/server/handlers/config_resources.h"
#include "cluster/server/handlers/errors.h"
#include "cluster/server/ruling.h"
#include "controller/configs.h"
#include "quorate/status.h"
#include "wire/errors.h"
#include "wire/messages/configs.h"

namespace quorate::kafka {
namespace {

using controller::ConfigOperation;
using Change = controller::AlterConfigsRequest::Change;

absl::StatusOr<Change> ToController(const wire::AlterConfigsRequest::AlterableConfig& config) {
  return Change{config.name, config.value, ConfigOperation::kSet};
}

absl::StatusOr<Change> ToController(const wire::IncrementalAlterConfigsRequest::AlterableConfig& config) {
  const auto operation = static_cast<ConfigOperation>(config.config_operation);
  if (operation < ConfigOperation::kSet || operation > ConfigOperation::kSubtract) {
    return MakeKafkaError(wire::kInvalidRequest,
                          absl::StrCat("Unknown operation ", config.config_operation, " for ", config.name));
  }
  return Change{config.name, config.value, operation};
}

template <typename Resource>
absl::StatusOr<controller::AlterConfigsRequest::Resource> ResourceToController(const Resource& requested) {
  if (!IsStoredResource(requested.resource_type)) {
    return UnknownResourceType(requested.resource_type);
  }
  controller::AlterConfigsRequest::Resource to;
  to.resource = {static_cast<metadata::ConfigResourceType>(requested.resource_type), requested.resource_name};
  for (const auto& config : requested.configs) {
    absl::StatusOr<Change> change = ToController(config);
    if (!change.ok()) return change.status();
    to.changes.push_back(*std::move(change));
  }
  return to;
}

template <typename Resource>
bool ChangesCordon(const Resource& requested) {
  return std::ranges::any_of(requested.configs, [](const auto& one) { return one.name == controller::kCordonKey; });
}

// Only the broker itself knows its directories, so the controller can't check their paths.
absl::Status CheckCordon(const Backend& backend, const controller::AlterConfigsRequest::Resource& requested) {
  if (backend.log_dirs == nullptr || requested.resource != metadata::ResourceOf(backend.self)) return absl::OkStatus();
  for (const Change& change : requested.changes) {
    const bool adds = change.operation == ConfigOperation::kSet || change.operation == ConfigOperation::kAppend;
    if (change.key != controller::kCordonKey || !adds) continue;
    const std::vector<std::string> paths = controller::SplitList(change.value.value_or(""));
    if (paths.empty() || std::ranges::count(paths, "*") > 0) continue;
    std::vector<LogDir> directories = backend.log_dirs();
    for (LogDir& directory : directories) directory.is_cordoned &= change.operation == ConfigOperation::kAppend;
    for (const std::string& path : paths) {
      const auto named =
          std::ranges::find_if(directories, [&](const LogDir& one) { return IsSameDirectory(one.path, path); });
      if (named == directories.end()) {
        return MakeKafkaError(wire::kInvalidRequest,
                              absl::StrCat("All entries in cordoned.log.dirs must be present in log.dirs, unlike ",
                                           path.substr(0, PATH_MAX)));
      }
      named->is_cordoned = true;
    }
    if (std::ranges::all_of(directories, &LogDir::is_cordoned))
      return MakeKafkaError(wire::kInvalidRequest, "To cordon all directories, set cordoned.log.dirs to *");
  }
  return absl::OkStatus();
}

void ForwardAlteration(const Backend& backend, controller::AlterConfigsRequest request, const CallContext& context,
                       requests::Done<controller::AlterConfigsResponse> done) {
  if (backend.own_configs.alter == nullptr) return backend.requests->Call(std::move(request), context, std::move(done));
  backend.own_configs.alter(std::move(request), context, std::move(done));
}

// Refuses the malformed resources, and forwards the others to the controller. The results are in request order.
template <typename Request, typename Response>
void Alter(const Backend& backend, const Call& call, const Request& request, bool replace, Reply<Response> reply) {
  controller::AlterConfigsRequest requested;
  requested.replace = replace;
  requested.validate_only = request.validate_only;
  Response response;
  std::vector<size_t> places;  // for each forwarded resource, its index in `response.responses`
  for (const auto& resource : request.resources) {
    auto& result = response.responses.emplace_back();
    result.resource_type = resource.resource_type;
    result.resource_name = resource.resource_name;
    // As in Kafka, only the incremental request changes log levels.
    if constexpr (std::is_same_v<Request, wire::IncrementalAlterConfigsRequest>) {
      if (resource.resource_type == kBrokerLoggerResource) {
        const absl::Status status = AlterLoggers(backend, call.context, resource, request.validate_only);
        result.error_code = ErrorCodeOf(status);
        result.error_message = ErrorMessageOf(status);
        continue;
      }
    }
    absl::StatusOr<controller::AlterConfigsRequest::Resource> to = ResourceToController(resource);
    if (absl::Status bad = to.ok() ? CheckCordon(backend, *to) : absl::OkStatus(); !bad.ok()) to = std::move(bad);
    if (to.ok()) {
      places.push_back(response.responses.size() - 1);
      requested.resources.push_back(*std::move(to));
    } else {
      result.error_code = ErrorCodeOf(to.status());
      result.error_message = ErrorMessageOf(to.status());
    }
  }
  if (places.empty()) return std::move(reply)(std::move(response));
  ForwardAlteration(backend, std::move(requested), call.context,
                    [response = std::move(response), places = std::move(places), reply = std::move(reply)](
                        const absl::StatusOr<controller::AlterConfigsResponse>& altered) mutable {
                      for (size_t i = 0; i < places.size(); ++i) {
                        const absl::Status status = !altered.ok()                   ? altered.status()
                                                    : i < altered->resources.size() ? altered->resources[i].status
                                                                                    : absl::OkStatus();
                        response.responses[places[i]].error_code = ErrorCodeOf(status);
                        response.responses[places[i]].error_message = ErrorMessageOf(status);
                      }
                      std::move(reply)(std::move(response));
                    });
}

// The handler forwards changes to topic, broker and group configs to lib/cluster/requests, which authorizes them. This
// rule authorizes the changes to all other types of resource, and cordons, whose check would reveal the broker's paths.
template <typename Request>
void AuthorizeAlteration(Ruling<Request>& r) {
  r.Each(&Request::resources, &Request::Response::responses, [&](const auto& item) {
    if (item.resource_type == kBrokerLoggerResource && r.call.listener == kControllerListeners)
      return r.Judge(kClusterAction, ResourceOfConfig(item));
    const bool is_forwarded = IsStoredResource(item.resource_type) && !ChangesCordon(item);
    return is_forwarded ? wire::kNone : r.Judge(kAlterConfigs, ResourceOfConfig(item));
  });
}

}  // namespace

void ServeAlterConfigs(const Backend& backend, ApiTable* table) {
  table->Serve<wire::IncrementalAlterConfigsRequest>(
      {.needs = AuthorizeAlteration, .listeners = kAllListeners},
      [backend](const Call& call, const wire::IncrementalAlterConfigsRequest& request,
                Reply<wire::IncrementalAlterConfigsResponse> reply) {
        Alter(backend, call, request, false, std::move(reply));
      });
  table->Serve<wire::AlterConfigsRequest>(
      {.needs = AuthorizeAlteration, .listeners = kAllListeners},
      [backend](const Call& call, const wire::AlterConfigsRequest& request, Reply<wire::AlterConfigsResponse> reply) {
        Alter(backend, call, request, true, std::move(reply));
      });
}

}  // namespace quorate::kafka
