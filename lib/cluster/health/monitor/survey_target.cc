#include "cluster/health/monitor/survey_target.h"

#include <algorithm>

#include "config/listener_security.h"
#include "metadata/hosting.h"

namespace quorate::node {
namespace {

bool ControllerMayUse(const BrokerEndpoint& endpoint, const NodeOptions& options) {
  const ListenerSecurity& security = options.security.Of(endpoint.address.listener);
  if (security.protocol() != endpoint.security) return false;
  if (security.sasl.has_value()) return security.login.has_value();
  const AuthorizerOptions& authorizer = options.security.authorizer;
  return security.tls.has_value() || !authorizer.enabled ||
         std::ranges::count(authorizer.super_users, "User:ANONYMOUS") > 0;
}

// Returns null if this node has no way into `broker`.
const BrokerEndpoint* EndpointForSurvey(const BrokerInfo& broker, const NodeOptions& options,
                                        const std::string& listener) {
  const BrokerEndpoint* first = nullptr;
  for (const BrokerEndpoint& endpoint : broker.endpoints) {
    if (!options.is_broker && !ControllerMayUse(endpoint, options)) continue;
    if (endpoint.address.listener == listener) return &endpoint;
    if (first == nullptr) first = &endpoint;
  }
  return first;
}

}  // namespace

SurveyTarget ChooseSurveyTarget(const MetadataImage& image, const NodeOptions& options, const Endpoint& leader) {
  SurveyTarget target{.listener = config::InterBrokerListener(options)};
  bool some_run = false;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (broker.fenced) return true;
    some_run = true;
    const BrokerEndpoint* const endpoint = EndpointForSurvey(broker, options, target.listener);
    if (endpoint == nullptr) return true;
    if (!options.is_broker && target.servers.empty()) target.listener = endpoint->address.listener;
    // A worker needn't accept connections, so it comes last.
    if (broker.id == options.id && !metadata::IsWorker(broker)) target.servers.clear();
    if (options.is_broker || endpoint->address.listener == target.listener) target.servers.push_back(endpoint->address);
    return broker.id != options.id;
  });
  if (!target.servers.empty()) return target;
  target.problem = some_run ? "this controller has no login for the brokers; open a broker's page" : "no broker runs";
  if (leader.host.empty() || options.controller_listener_names.empty()) return target;
  target.servers = {leader};
  target.listener = options.controller_listener_names.front();
  return target;
}

}  // namespace quorate::node
