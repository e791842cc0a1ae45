// File: security/authorizer.h
//
// A node's authorizer. It holds the super users, the effective ACLs and the audit log. A request handler gets an Access
// object from the authorizer, and uses that object to check the client's permissions:
//
//   const Access access = authorizer->AccessOf(context, "Fetch");
//   if (!access.Demand(AclOperation::kRead, Resource::Topic(name))) …   // refused, and logged
//
// The permissions that each API requires are defined beside its handler, or in cluster/requests/admin/.
//
// Thread-safe.
#ifndef QUORATE_SECURITY_AUTHORIZER_H_
#define QUORATE_SECURITY_AUTHORIZER_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/call_context.h"
#include "base/metrics.h"
#include "base/mutex.h"
#include "quorate/acl.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "security/principal.h"

namespace quorate::security {

// ---- ACL index ------------------------------------------------------------------------------------------------------
//
// Matches a set of ACLs as Kafka's StandardAuthorizer does. A lookup's cost doesn't depend on the number of ACLs. The
// lookup hashes the resource name once for each distinct length among the ACLs' prefixes. It then hashes the principal
// once for each pattern that matches the name.
//
// An AclIndex is immutable, so any thread may use it.

// Visits a set of ACLs. The ACLs must neither move nor change while the function object exists.
using AclSource = std::function<void(absl::FunctionRef<void(const AclBinding&)> visit)>;

// Bit n stands for operation n, as in the AuthorizedOperations fields of Kafka's protocol.
using Operations = uint32_t;
constexpr Operations BitOf(AclOperation operation) { return Operations{1} << static_cast<int>(operation); }
inline constexpr Operations kEveryOperation = ~Operations{0};

struct Resource {
  AclResourceType type = AclResourceType::kCluster;
  absl::string_view name = kAclClusterName;

  static Resource Cluster() { return {}; }
  static Resource Topic(absl::string_view name) { return {AclResourceType::kTopic, name}; }
  static Resource Group(absl::string_view name) { return {AclResourceType::kGroup, name}; }
  static Resource TransactionalId(absl::string_view name) { return {AclResourceType::kTransactionalId, name}; }
};

class AclIndex {
 public:
  explicit AclIndex(AclSource source);

  // Returns the operations that some ACL allows and none denies. Returns nullopt if no ACL at all matches the resource,
  // for this or any other principal.
  [[nodiscard]] std::optional<Operations> Find(absl::string_view principal, absl::string_view host,
                                               Resource resource) const;
  // Whether the ACLs allow the operation on at least one resource of this type, existing or not.
  [[nodiscard]] bool AllowsOnSome(absl::string_view principal, absl::string_view host, AclOperation operation,
                                  AclResourceType type) const;
  // Whether the ACLs allow the operation on every resource of this type that one of them names, or has a prefix of.
  [[nodiscard]] bool AllowsOnNamed(absl::string_view principal, absl::string_view host, AclOperation operation,
                                   AclResourceType type) const;

 private:
  struct Entry {
    Operations operations = 0;
    bool allows = false;
    absl::string_view host = {};
    std::optional<IpRange> range = {};  // `host`, parsed as an address or a range
  };
  struct Pattern {
    absl::flat_hash_map<absl::string_view, std::vector<Entry>> by_principal;
    std::vector<Entry> for_everyone;
  };
  using Patterns = absl::flat_hash_map<absl::string_view, Pattern>;
  struct OfType {
    Patterns literal;
    Patterns prefixed;
    std::vector<size_t> prefix_lengths;  // ascending
    std::optional<Pattern> wildcard;
  };
  class Tally;

  void Add(const AclBinding& acl);

  const AclSource source_;  // owns the strings that the index points into
  std::array<OfType, static_cast<size_t>(AclResourceType::kUser) + 1> types_;
};

// ---- Authorizer -----------------------------------------------------------------------------------------------------

class RefusalLog;
struct EffectiveAcls;

// Returns Kafka's authorization error for this type of resource, such as TOPIC_AUTHORIZATION_FAILED, with Kafka's
// message.
absl::Status AuthorizationError(AclResourceType type);

// One client's rights under a snapshot of the ACLs. It may outlive its authorizer.
class Access {
 public:
  static Access Unrestricted() { return {}; }
  // Returns a copy that is limited as CallContext::is_restricted says, or one that isn't.
  [[nodiscard]] Access Restricted(bool is_restricted) const;

  // True if the client is a super user or the node itself, or if there is no authorizer and no restriction.
  [[nodiscard]] bool is_unrestricted() const { return acls_ == nullptr && limit_ == kEveryOperation; }
  // Returns a retriable error until the node has applied the committed metadata log. Nothing is allowed until then.
  [[nodiscard]] absl::Status readiness() const;

  // The next three methods don't log a refusal. Use them to filter results, such as a list of topics. Also use them
  // when a different permission could still allow the request.
  [[nodiscard]] bool Allows(AclOperation operation, Resource resource) const {
    return (OperationsOn(resource) & BitOf(operation)) != 0;
  }
  [[nodiscard]] bool AllowsOnSome(AclOperation operation, AclResourceType type) const;
  [[nodiscard]] Operations OperationsOn(Resource resource) const;
  // Whether the operation is allowed on every resource of this type, existing or not.
  [[nodiscard]] bool AllowsOnAll(AclOperation operation, AclResourceType type) const;
  // The next two methods log a refusal.
  [[nodiscard]] bool Demand(AclOperation operation, Resource resource) const;
  [[nodiscard]] absl::Status Check(AclOperation operation, Resource resource) const;

  // Returns a copy of this Access that doesn't log refusals.
  [[nodiscard]] Access Quiet() const;
  // Selects the topics on which the operation is allowed. Null if the client is unrestricted.
  [[nodiscard]] std::shared_ptr<const TopicFilter> FilterFor(AclOperation operation) const;

 private:
  friend class Authorizer;
  Access() = default;

  std::shared_ptr<const EffectiveAcls> acls_;
  Operations limit_ = kEveryOperation;  // whatever the ACLs allow
  std::string principal_;
  std::string host_;
  absl::string_view api_;
  bool is_quiet_ = false;
};

class Authorizer {
 public:
  // Returns null unless the options enable the authorizer. `clock` must outlive the authorizer and every Access.
  static std::shared_ptr<Authorizer> Make(const AuthorizerOptions& options, Clock* clock,
                                          std::shared_ptr<LogSink> log_sink);
  Authorizer(const AuthorizerOptions& options, Clock* clock, std::shared_ptr<LogSink> log_sink);

  // Replaces the ACLs. The call takes constant time, because the AclIndex is built later, on first use.
  void SetAcls(AclSource source);
  // Call this method when the starting node has caught up with the metadata log. Until then, the authorizer refuses
  // every client that isn't a super user.
  void SetReady();

  // Returns a counter that grows whenever a client's permissions may have changed. If you call version() and then
  // AccessOf(), the Access is at least as new as that version.
  [[nodiscard]] uint64_t version() const { return version_; }
  // `api` names the request in the audit log. The Access keeps a view of it, so pass a constant.
  [[nodiscard]] Access AccessOf(const CallContext& context, absl::string_view api) const;
  // Checks a cluster-level right for a connection that has no CallContext. For example, a peer needs kClusterAction.
  [[nodiscard]] absl::Status CheckCluster(absl::string_view principal, absl::string_view address,
                                          AclOperation operation, absl::string_view api) const;

  void CollectMetrics(MetricsBuilder* out) const;
  // See RefusalLog::Flush.
  void FlushAudit();

 private:
  [[nodiscard]] Access AccessOf(absl::string_view principal, absl::string_view address, absl::string_view api) const;
  void PublishLocked() QUORATE_REQUIRES(mutex_);

  const absl::flat_hash_set<std::string> super_users_;
  const bool allows_uncovered_;
  const std::shared_ptr<RefusalLog> audit_;

  mutable Mutex mutex_;
  AclSource source_ QUORATE_GUARDED_BY(mutex_);
  bool is_ready_ QUORATE_GUARDED_BY(mutex_) = false;
  std::atomic<uint64_t> version_ = 0;  // written only while `mutex_` is held
  std::shared_ptr<const EffectiveAcls> acls_ QUORATE_GUARDED_BY(mutex_);
};

// Like Authorizer::AccessOf, but `authorizer` may be null, which allows everything that the listener does.
inline Access AccessOf(const Authorizer* authorizer, const CallContext& context, absl::string_view api) {
  return authorizer == nullptr ? Access::Unrestricted().Restricted(context.is_restricted)
                               : authorizer->AccessOf(context, api);
}

}  // namespace quorate::security

#endif  // QUORATE_SECURITY_AUTHORIZER_H_
