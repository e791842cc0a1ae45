// File: security/acl_index.h
//
// Matches a set of ACLs as Kafka's StandardAuthorizer does. A lookup hashes the resource's name once for each distinct
// length of a prefix, and the principal once for each pattern that matches. The number of ACLs doesn't matter.
//
// Immutable; any thread.
#ifndef QUORATE_SECURITY_ACL_INDEX_H_
#define QUORATE_SECURITY_ACL_INDEX_H_

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "quorate/acl.h"
#include "security/principal.h"

namespace quorate::security {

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

  // The operations that an ACL allows and none denies. Nullopt: no ACL covers the resource, for any principal.
  [[nodiscard]] std::optional<Operations> Find(absl::string_view principal, absl::string_view host,
                                               Resource resource) const;
  // Whether the ACLs allow the operation on at least one resource of this type, existing or not.
  [[nodiscard]] bool AllowsOnSome(absl::string_view principal, absl::string_view host, AclOperation operation,
                                  AclResourceType type) const;

 private:
  struct Entry {
    Operations operations = 0;
    bool allows = false;
    absl::string_view host = {};
    std::optional<IpRange> range = {};  // of `host`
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

  const AclSource source_;  // owns the texts
  std::array<OfType, static_cast<size_t>(AclResourceType::kUser) + 1> types_;
};

}  // namespace quorate::security

#endif  // QUORATE_SECURITY_ACL_INDEX_H_
