// File: quorate/acl.h
//
// Access control lists (ACLs), with Kafka's semantics and numeric codes. A binding allows or denies one operation on
// the resources that match a pattern. Each binding names the principal and the client hosts that it applies to. A
// filter selects bindings to list or delete.
//
//   AclBinding read{.resource_type = AclResourceType::kTopic, .resource_name = "orders.",
//                   .pattern_type = AclPatternType::kPrefixed, .principal = "User:billing",
//                   .operation = AclOperation::kRead};
//   auto results = admin->CreateAcls({read});
//
// Kafka's APIs need the same rights as in Kafka, though a response may order the refused items differently. For a share
// group, working and resetting offsets need READ on the group and the topics, and describing needs DESCRIBE on both.
// Deleting offsets needs DELETE on the group and READ on the topics, and changing its settings ALTER_CONFIGS on the
// group.
//
// quorate's own calls need these rights:
//
//   the methods of admin.proto                              those of the Kafka API with the same purpose
//   a transfer of the quorum's leadership                   ALTER on the cluster
//   joining the quorum, forwarding, and brokers' requests   CLUSTER_ACTION on the cluster
//   Node's calls, Producer and Consumer                     none, because they act as the node
//
// Both the receiving node and the controller authorize a forwarded request by the client's principal and address.
//
// The HTTP port names only the topics and groups that User:ANONYMOUS may describe, but its totals stay complete. Unless
// that principal may describe every topic, a problem whose text could name a topic shows only its kind, also in a
// probe's response. transaction_open also needs every transactional id. The log, `quorate health --bootstrap-server`
// and Node::CollectMetrics aren't limited in this way.
//
// These types only hold data; any thread may use them.
#ifndef QUORATE_ACL_H_
#define QUORATE_ACL_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/language.h"

namespace quorate {

// kAny and kMatch occur only in filters. kUnknown is never valid.
enum class AclResourceType : int8_t {
  kUnknown = 0,
  kAny = 1,
  kTopic = 2,
  kGroup = 3,
  kCluster = 4,
  kTransactionalId = 5,
  kDelegationToken = 6,
  kUser = 7,
};

enum class AclPatternType : int8_t {
  kUnknown = 0,
  kAny = 1,
  kMatch = 2,  // selects every pattern (literal, prefixed or wildcard) that covers the filter's resource name
  kLiteral = 3,
  kPrefixed = 4,
};

enum class AclOperation : int8_t {
  kUnknown = 0,
  kAny = 1,
  kAll = 2,
  kRead = 3,
  kWrite = 4,
  kCreate = 5,
  kDelete = 6,
  kAlter = 7,
  kDescribe = 8,
  kClusterAction = 9,
  kDescribeConfigs = 10,
  kAlterConfigs = 11,
  kIdempotentWrite = 12,
  kCreateTokens = 13,
  kDescribeTokens = 14,
  kTwoPhaseCommit = 15,
};

enum class AclPermission : int8_t { kUnknown = 0, kAny = 1, kDeny = 2, kAllow = 3 };

// As a literal resource name, the wildcard covers every resource of that type. As a binding's host, it covers every
// address.
inline constexpr absl::string_view kAclWildcard = "*";
inline constexpr absl::string_view kAclWildcardPrincipal = "User:*";
// The name of the one resource of type kCluster.
inline constexpr absl::string_view kAclClusterName = "kafka-cluster";

struct AclBinding {
  AclResourceType resource_type = AclResourceType::kUnknown;
  std::string resource_name = {};
  AclPatternType pattern_type = AclPatternType::kLiteral;
  std::string principal = {};  // "User:alice"
  std::string host = "*";      // the wildcard, an IP address, or a range such as 10.0.0.0/8
  AclOperation operation = AclOperation::kUnknown;
  AclPermission permission = AclPermission::kAllow;

  // Whether the binding's pattern matches the resource name `name`. The caller must compare the resource type.
  [[nodiscard]] bool Covers(absl::string_view name) const;
  friend auto operator<=>(const AclBinding&, const AclBinding&) = default;
};

// The default filter selects all bindings. Strings are compared exactly: "User:*" selects only bindings for "User:*".
struct AclFilter {
  AclResourceType resource_type = AclResourceType::kAny;
  std::optional<std::string> resource_name = {};
  AclPatternType pattern_type = AclPatternType::kAny;
  std::optional<std::string> principal = {};
  std::optional<std::string> host = {};
  AclOperation operation = AclOperation::kAny;
  AclPermission permission = AclPermission::kAny;

  // Returns a filter that selects only `binding`.
  static AclFilter Of(const AclBinding& binding);
  [[nodiscard]] bool Matches(const AclBinding& binding) const;
  friend bool operator==(const AclFilter&, const AclFilter&) = default;
};

// Returns Kafka's name for the value, such as "TRANSACTIONAL_ID". Returns "UNKNOWN" for a value that isn't in the enum.
absl::string_view AclName(AclResourceType type);
absl::string_view AclName(AclPatternType type);
absl::string_view AclName(AclOperation operation);
absl::string_view AclName(AclPermission permission);

// The settings of a node's authorizer. All nodes of a cluster need the same settings. Each node's own principal must be
// a super user.
struct AuthorizerOptions {
  bool enabled = false;                       // authorizer.class.name
  std::vector<std::string> super_users = {};  // super.users: principals to which no ACL applies
  // allow.everyone.if.no.acl.found: allows everything on a resource that has no ACL for any principal.
  bool allow_everyone_if_no_acl_found = false;
};

}  // namespace quorate

#endif  // QUORATE_ACL_H_
