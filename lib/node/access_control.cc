#include "node/access_control.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "config/fields.h"
#include "config/listener_security.h"
#include "metadata/image_state.h"

namespace quorate::node {
namespace {

std::optional<double> ConnectionRateMax(const NodeOptions& options) {
  const int64_t rate = config::BrokerNumber(options.properties, "max.connection.creation.rate");
  if (rate <= 0 || rate >= INT32_MAX) return std::nullopt;
  return static_cast<double>(rate);
}

// As in Kafka, the inter-broker listener is exempt from connection rates only if clients have another listener.
std::set<std::string> ListenersOfNodes(const NodeOptions& options) {
  std::set<std::string> names(options.controller_listener_names.begin(), options.controller_listener_names.end());
  const auto is_of_broker = [&](const Endpoint& endpoint) { return !options.IsControllerListener(endpoint.listener); };
  if (std::ranges::count_if(options.listeners, is_of_broker) > 1) names.insert(config::InterBrokerListener(options));
  return names;
}

}  // namespace

AccessControl::AccessControl(const NodeOptions& options, Clock* clock, std::shared_ptr<LogSink> log_sink)
    : authorizer_(security::Authorizer::Make(options.security.authorizer, clock, std::move(log_sink))),
      quotas_(std::make_shared<security::Quotas>(clock, ConnectionRateMax(options))),
      listeners_of_nodes_(ListenersOfNodes(options)) {}

void AccessControl::OnImage(const MetadataImage& image, const MetadataDelta& delta) {
  if (authorizer_ != nullptr && (delta.everything || delta.acls_changed)) {
    authorizer_->SetAcls([table = image.state().acls().table()](absl::FunctionRef<void(const AclBinding&)> visit) {
      table->ForEach([&](const AclBinding& acl) {
        visit(acl);
        return true;
      });
    });
  }
  if (delta.everything || delta.client_quotas_changed) {
    quotas_->SetQuotas([table = image.state().quotas().table()](absl::FunctionRef<void(const ClientQuota&)> visit) {
      table->ForEach([&](const ClientQuota& quota) {
        visit(quota);
        return true;
      });
    });
  }
}

void AccessControl::OnCaughtUp() {
  if (authorizer_ != nullptr) authorizer_->SetReady();
}

void AccessControl::CollectMetrics(MetricsBuilder* out) const {
  if (authorizer_ != nullptr) authorizer_->CollectMetrics(out);
  quotas_->CollectMetrics(out);
}

std::optional<absl::Duration> AccessControl::AdmitConnection(const std::string& listener,
                                                             const std::string& peer) const {
  if (listeners_of_nodes_.contains(listener)) return absl::ZeroDuration();
  return quotas_->AdmitFrom(peer) ? quotas_->DelayOfConnection() : std::nullopt;
}

PeerAuthorizer AccessControl::peer_authorizer() const {
  if (authorizer_ == nullptr) return nullptr;
  return [authorizer = authorizer_](const PeerIntroduction& peer) {
    return authorizer->CheckCluster(peer.principal, peer.address, AclOperation::kClusterAction, "Peer");
  };
}

}  // namespace quorate::node
