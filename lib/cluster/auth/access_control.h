// File: cluster/auth/access_control.h
//
// Owns a node's authorizer and quotas, and updates them when the ACLs, quotas or rate limit in the metadata change.
//
// Thread-safe, except that only one thread at a time may call OnImage.
#ifndef QUORATE_CLUSTER_AUTH_ACCESS_CONTROL_H_
#define QUORATE_CLUSTER_AUTH_ACCESS_CONTROL_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/call_context.h"
#include "base/metrics.h"
#include "base/recent_problems.h"
#include "metadata/security_sections.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"
#include "quorate/node_options.h"
#include "quorate/transport.h"
#include "security/authorizer.h"
#include "security/quotas.h"
#include "security/refusal_log.h"
#include "security/sasl.h"

namespace quorate::node {

class ScramUsers;

class AccessControl {
 public:
  AccessControl(const NodeOptions& options, Clock* clock, std::shared_ptr<LogSink> log_sink);

  // Closes the connections of `accounts` whose credentials are deleted. Call it before the first OnImage.
  void WatchCredentials(std::shared_ptr<const security::SaslAccounts> accounts) {
    accounts_.push_back(std::move(accounts));
  }
  void OnImage(const MetadataImage& image, const MetadataDelta& delta);
  // Call it once the node's metadata includes everything that was committed when the node started.
  void OnCaughtUp();
  void CollectMetrics(MetricsBuilder* out) const;
  // Logs how many refusals and failed logins each user has had beyond the log's limits. Call it every few seconds.
  void FlushAudit();

  // Applies the connection rate limits to a new connection. Returns how long the server must wait before handling the
  // connection's first request, or nullopt if it must refuse the connection.
  [[nodiscard]] std::optional<absl::Duration> AdmitConnection(const std::string& listener,
                                                              const std::string& peer) const;
  // Returns whether the request could come from another node of the cluster. With an authorizer, the sender needs the
  // CLUSTER_ACTION permission. Without an authorizer, the request must have arrived on a controller listener, the
  // inter-broker listener, or a PLAINTEXT listener.
  [[nodiscard]] bool MayBeNode(const NodeOptions& options, const CallContext& context) const;
  // Returns a function that admits only peers with the CLUSTER_ACTION permission, or null if there is no authorizer.
  [[nodiscard]] PeerAuthorizer peer_authorizer() const;
  [[nodiscard]] const std::shared_ptr<security::Authorizer>& authorizer() const { return authorizer_; }  // may be null
  [[nodiscard]] const std::shared_ptr<security::Quotas>& quotas() const { return quotas_; }
  [[nodiscard]] const std::shared_ptr<security::RefusalLog>& failed_logins() const { return failed_logins_; }
  void OnNodeRefused(const std::string& listener, absl::string_view user, absl::string_view address);
  [[nodiscard]] std::vector<HealthProblem> Problems() const { return problems_.List(clock_->Now()); }

 private:
  const NodeId self_;
  const int64_t file_connection_rate_;  // max.connection.creation.rate, unless the metadata has a value
  const std::shared_ptr<security::RefusalLog> failed_logins_;
  Clock* const clock_;
  RecentProblems problems_;
  const std::shared_ptr<security::Authorizer> authorizer_;
  const std::shared_ptr<security::Quotas> quotas_;
  const std::set<std::string> listeners_of_nodes_;  // controller and inter-broker listeners; exempt from rate limits
  std::vector<std::shared_ptr<const security::SaslAccounts>> accounts_;
  metadata::Ref<metadata::ScramTable> scram_users_;  // of the last image
};

// ---- Logins ---------------------------------------------------------------------------------------------------------
//
// These functions build the accounts of a node's SASL listeners, and warn about listeners without authentication.
// Calls may come from any thread.

using AccountsByListener = std::map<std::string, std::shared_ptr<const security::SaslAccounts>>;

// `image` returns the node's newest metadata image, and must not block.
AccountsByListener MakeAccounts(const NodeOptions& options, const ClusterId& cluster,
                                const std::shared_ptr<ScramUsers>& users,
                                const std::function<MetadataImagePtr()>& image, AccessControl* access = nullptr);

// Logs one warning that lists the unauthenticated listeners. These are the listeners that other machines can use
// without a login or a certificate. Also warns about each controller listener that admits every SCRAM user.
void WarnOfOpenListeners(const NodeOptions& options, LogSink& sink);

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_AUTH_ACCESS_CONTROL_H_
