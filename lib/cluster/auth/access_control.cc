#include "cluster/auth/access_control.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/endpoint_text.h"
#include "base/problem_kinds.h"
#include "base/utf8.h"
#include "cluster/auth/scram_users.h"
#include "config/listener_security.h"
#include "config/option_fields.h"
#include "metadata/image_state.h"
#include "security/principal.h"

namespace quorate::node {
namespace {

constexpr absl::string_view kConnectionRateKey = "max.connection.creation.rate";

std::optional<double> ConnectionRateMax(int64_t rate) {
  if (rate <= 0 || rate >= INT32_MAX) return std::nullopt;
  return static_cast<double>(rate);
}

// Returns the listeners that are exempt from connection rate limits. Controller listeners are always exempt. As in
// Kafka, the inter-broker listener is exempt only if the broker has a second listener that clients can use.
std::set<std::string> ListenersOfNodes(const NodeOptions& options) {
  std::set<std::string> names(options.controller_listener_names.begin(), options.controller_listener_names.end());
  const auto is_of_broker = [&](const Endpoint& endpoint) { return !options.IsControllerListener(endpoint.listener); };
  if (std::ranges::count_if(options.listeners, is_of_broker) > 1) names.insert(config::InterBrokerListener(options));
  return names;
}

}  // namespace

AccessControl::AccessControl(const NodeOptions& options, Clock* clock, std::shared_ptr<LogSink> log_sink)
    : self_(options.id),
      file_connection_rate_(config::BrokerNumber(options.properties, kConnectionRateKey)),
      failed_logins_(std::make_shared<security::RefusalLog>("login_failed", "user", clock, log_sink)),
      clock_(clock),
      authorizer_(security::Authorizer::Make(options.security.authorizer, clock, std::move(log_sink))),
      quotas_(std::make_shared<security::Quotas>(clock, ConnectionRateMax(file_connection_rate_))),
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
  if (const auto& users = image.state().scram().table(); users.get() != scram_users_.get()) {
    const auto before = std::exchange(scram_users_, users);
    // A node that lags applies a deletion together with the credential's successor, and a snapshot doesn't show it.
    const auto was_replaced = [&](SaslMechanism mechanism, absl::string_view user) {
      const auto scram = static_cast<ScramMechanism>(mechanism);
      const ScramCredential* const old = before.get() == nullptr ? nullptr : before->Find(user, scram);
      const ScramCredential* const now = users->Find(user, scram);
      if (old == nullptr || now == nullptr) return false;
      return delta.everything ? *old != *now : before->GenerationOf(user, scram) != users->GenerationOf(user, scram);
    };
    for (const auto& accounts : accounts_) accounts->CloseConnectionsOfDeleted(was_replaced);
  }
  if (delta.everything || !delta.broker_configs.empty()) {
    const std::optional<int64_t> rate =
        config::DynamicNumber(kConnectionRateKey, image.BrokerConfigs(self_), image.ClusterConfigs());
    quotas_->SetConnectionRateMax(ConnectionRateMax(rate.value_or(file_connection_rate_)));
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

// The problem is only a notice, because anybody who reaches the port can cause it.
void AccessControl::OnNodeRefused(const std::string& listener, absl::string_view user, absl::string_view address) {
  const absl::string_view host = security::HostOf(address);
  failed_logins_->Add(user, absl::StrCat("host=", QuotedText(host), " listener=", listener));
  problems_.Note(clock_->Now(),
                 MakeProblem("node_login_failed", absl::StrCat("a quorum or RPC connection from ", host,
                                                               " failed to log in on the listener ", listener)),
                 listener);
}

void AccessControl::FlushAudit() {
  if (authorizer_ != nullptr) authorizer_->FlushAudit();
  failed_logins_->Flush();
}

std::optional<absl::Duration> AccessControl::AdmitConnection(const std::string& listener,
                                                             const std::string& peer) const {
  if (listeners_of_nodes_.contains(listener)) return absl::ZeroDuration();
  return quotas_->AdmitFrom(peer) ? quotas_->DelayOfConnection() : std::nullopt;
}

bool AccessControl::MayBeNode(const NodeOptions& options, const CallContext& context) const {
  if (context.is_restricted) return false;
  if (authorizer_ != nullptr) {
    return authorizer_->AccessOf(context, "Connect")
        .Allows(AclOperation::kClusterAction, security::Resource::Cluster());
  }
  return options.security.Of(context.listener).protocol() == SecurityProtocol::kPlaintext ||
         options.IsControllerListener(context.listener) || context.listener == config::InterBrokerListener(options);
}

PeerAuthorizer AccessControl::peer_authorizer() const {
  if (authorizer_ == nullptr) return nullptr;
  return [authorizer = authorizer_](const PeerIntroduction& peer) {
    return authorizer->CheckCluster(peer.principal, peer.address, AclOperation::kClusterAction, "Peer");
  };
}

// ---- Logins ---------------------------------------------------------------------------------------------------------

namespace {

bool IsLoopbackHost(const std::string& host) {
  return absl::EqualsIgnoreCase(host, "localhost") || host == "::1" ||
         (absl::StartsWith(host, "127.") && IsIpv4Literal(host));
}

std::set<std::string, std::less<>> UsersExcludedFromScram(const NodeOptions& options) {
  std::set<std::string, std::less<>> names;
  const auto listed = options.properties.find("quorate.sasl.scram.excluded.users");
  if (listed == options.properties.end()) return names;
  for (const absl::string_view name : absl::StrSplit(listed->second, ',')) {
    names.emplace(absl::StripAsciiWhitespace(name));
  }
  return names;
}

// Warns if a controller listener accepts SCRAM logins and there is no authorizer. As in Kafka, a SCRAM user is valid on
// every SCRAM listener of the cluster. Without ACLs, any client with a SCRAM login can therefore act as a node.
void WarnOfScramPeers(const NodeOptions& options, LogSink& sink) {
  if (options.security.authorizer.enabled) return;
  const auto is_scram = [](SaslMechanism mechanism) {
    return mechanism == SaslMechanism::kScramSha256 || mechanism == SaslMechanism::kScramSha512;
  };
  for (const std::string& name : options.controller_listener_names) {
    const std::optional<SaslServerOptions>& sasl = options.security.Of(name).sasl;
    if (!options.is_controller || !sasl.has_value() || std::ranges::none_of(sasl->mechanisms, is_scram)) continue;
    sink.Write(LogLevel::kWarning, "node",
               absl::StrCat("event=scram_without_authorizer listener=", name,
                            " effect=\"every SCRAM user can join the quorum, and read the credentials in the metadata "
                            "log; set authorizer.class.name\""));
  }
}

}  // namespace

AccountsByListener MakeAccounts(const NodeOptions& options, const ClusterId& cluster,
                                const std::shared_ptr<ScramUsers>& users,
                                const std::function<MetadataImagePtr()>& image, AccessControl* access) {
  // An unknown user gets a fake salt, so that a login attempt doesn't reveal which users exist.
  const security::ScramLookup lookup = [users, image, cluster, excluded = UsersExcludedFromScram(options)](
                                           SaslMechanism mechanism, absl::string_view user) {
    const MetadataImagePtr newest = image();
    const auto scram = static_cast<ScramMechanism>(mechanism);
    ScramCredential decoy = users->Decoy(*newest, cluster, scram, user);
    return excluded.contains(user) ? decoy : users->Find(*newest, scram, user).value_or(std::move(decoy));
  };
  AccountsByListener accounts;
  for (const auto& [name, listener] : options.security.listeners) {
    if (!listener.sasl.has_value()) continue;
    auto of_listener = std::make_shared<security::SaslAccounts>(*listener.sasl, lookup, cluster.ToString());
    if (listener.login.has_value()) of_listener->user_of_nodes = listener.login->username;
    if (access != nullptr) {
      of_listener->on_node_refused = std::bind_front(&AccessControl::OnNodeRefused, access, name);
      access->WatchCredentials(of_listener);
    }
    accounts[name] = std::move(of_listener);
  }
  return accounts;
}

void WarnOfOpenListeners(const NodeOptions& options, LogSink& sink) {
  WarnOfScramPeers(options, sink);
  std::vector<std::string> open;
  for (const Endpoint& endpoint : options.listeners) {
    const ListenerSecurity& listener = options.security.Of(endpoint.listener);
    const bool needs_certificate = listener.tls.has_value() && listener.tls->client_auth == TlsClientAuth::kRequired;
    if (!listener.sasl.has_value() && !needs_certificate && !IsLoopbackHost(endpoint.host)) {
      open.push_back(endpoint.ToString());
    }
  }
  const std::optional<TlsOptions>& http_tls = options.security.http_tls;
  if (!options.http_listener.empty() && !(http_tls.has_value() && http_tls->client_auth == TlsClientAuth::kRequired)) {
    const absl::StatusOr<Endpoint> http = ParseAddress(options.http_listener, true);
    if (http.ok() && !IsLoopbackHost(http->host)) open.push_back(absl::StrCat("HTTP://", http->Address()));
  }
  if (open.empty()) return;
  sink.Write(LogLevel::kWarning, "node",
             absl::StrCat("event=unauthenticated_listeners listeners=", QuotedText(absl::StrJoin(open, ",")),
                          " effect=\"other machines can connect without a login; see docs/manual/security.md\""));
}

}  // namespace quorate::node
