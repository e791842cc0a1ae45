#include "security/authorizer.h"

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/metrics_builder.h"
#include "base/utf8.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "security/refusal_log.h"

namespace quorate::security {

struct EffectiveAcls {
  AclSource source;
  uint64_t version = 0;
  bool is_ready = false;
  bool allows_uncovered = false;
  std::shared_ptr<RefusalLog> audit;
  mutable std::once_flag indexed;
  mutable std::optional<AclIndex> lazy_index;

  [[nodiscard]] const AclIndex& index() const {
    std::call_once(indexed, [this] { lazy_index.emplace(source); });
    return *lazy_index;
  }
};

absl::Status AuthorizationError(AclResourceType type) {
  switch (type) {
    case AclResourceType::kTopic:
      return MakeKafkaError(kafka_errors::kTopicAuthorizationFailed, "Topic authorization failed.");
    case AclResourceType::kGroup:
      return MakeKafkaError(kafka_errors::kGroupAuthorizationFailed, "Group authorization failed.");
    case AclResourceType::kTransactionalId:
      return MakeKafkaError(kafka_errors::kTransactionalIdAuthorizationFailed,
                            "Transactional Id authorization failed.");
    default:
      return MakeKafkaError(kafka_errors::kClusterAuthorizationFailed, "Cluster authorization failed.");
  }
}

// ---- Access --------------------------------------------------------------------------------------------------

Access Access::Restricted(bool is_restricted) const {
  constexpr Operations kOfClients = BitOf(AclOperation::kRead) | BitOf(AclOperation::kWrite) |
                                    BitOf(AclOperation::kIdempotentWrite) | BitOf(AclOperation::kDescribe) |
                                    BitOf(AclOperation::kDescribeConfigs);
  Access copy = *this;
  copy.limit_ = is_restricted ? kOfClients : kEveryOperation;
  return copy;
}

absl::Status Access::readiness() const {
  if (acls_ == nullptr || acls_->is_ready) return absl::OkStatus();
  return MakeError(Reason::kNoLeader, Outcome::kNotApplied,
                   absl::StrCat("this node hasn't loaded the ACLs yet, and ", QuotedText(principal_),
                                " isn't listed in super.users"));
}

Operations Access::OperationsOn(Resource resource) const {
  if (acls_ == nullptr) return limit_;
  if (!acls_->is_ready) return 0;
  return limit_ &
         acls_->index().Find(principal_, host_, resource).value_or(acls_->allows_uncovered ? kEveryOperation : 0);
}

bool Access::AllowsOnSome(AclOperation operation, AclResourceType type) const {
  // First test a resource that no ACL names; the empty name serves as an example. A wildcard ACL or
  // allow.everyone.if.no.acl.found may allow the operation on such a resource.
  if (Allows(operation, {type, ""})) return true;
  if (acls_ == nullptr || (limit_ & BitOf(operation)) == 0) return false;
  return acls_->is_ready && acls_->index().AllowsOnSome(principal_, host_, operation, type);
}

bool Access::AllowsOnAll(AclOperation operation, AclResourceType type) const {
  if (!Allows(operation, {type, ""})) return false;
  return acls_ == nullptr || acls_->index().AllowsOnNamed(principal_, host_, operation, type);
}

bool Access::Demand(AclOperation operation, Resource resource) const {
  if (Allows(operation, resource)) return true;
  if (is_quiet_ || acls_ == nullptr) return false;
  acls_->audit->Add(principal_, absl::StrCat("host=", RefusalLog::Quoted(host_), " operation=", AclName(operation),
                                             " resource=", AclName(resource.type),
                                             " name=", RefusalLog::Quoted(resource.name), " api=", api_));
  return false;
}

absl::Status Access::Check(AclOperation operation, Resource resource) const {
  if (absl::Status early = readiness(); !early.ok()) return early;
  return Demand(operation, resource) ? absl::OkStatus() : AuthorizationError(resource.type);
}

Access Access::Quiet() const {
  Access quiet = *this;
  quiet.is_quiet_ = true;
  return quiet;
}

std::shared_ptr<const TopicFilter> Access::FilterFor(AclOperation operation) const {
  if (acls_ == nullptr && (limit_ & BitOf(operation)) != 0) return nullptr;
  return std::make_shared<const TopicFilter>(TopicFilter{
      [self = *this, operation](absl::string_view topic) { return self.Demand(operation, Resource::Topic(topic)); },
      acls_ == nullptr ? 0 : acls_->version});
}

// ---- Authorizer ----------------------------------------------------------------------------------------------

std::shared_ptr<Authorizer> Authorizer::Make(const AuthorizerOptions& options, Clock* clock,
                                             std::shared_ptr<LogSink> log_sink) {
  return options.enabled ? std::make_shared<Authorizer>(options, clock, std::move(log_sink)) : nullptr;
}

Authorizer::Authorizer(const AuthorizerOptions& options, Clock* clock, std::shared_ptr<LogSink> log_sink)
    : super_users_(options.super_users.begin(), options.super_users.end()),
      allows_uncovered_(options.allow_everyone_if_no_acl_found),
      audit_(std::make_shared<RefusalLog>("access_denied", "principal", clock, std::move(log_sink))) {
  SetAcls(nullptr);
}

void Authorizer::SetAcls(AclSource source) {
  std::shared_ptr<const EffectiveAcls> former;  // destroyed without the lock
  const MutexLock lock(mutex_);
  former = acls_;
  source_ = std::move(source);
  PublishLocked();
}

void Authorizer::SetReady() {
  const MutexLock lock(mutex_);
  if (!std::exchange(is_ready_, true)) PublishLocked();
}

void Authorizer::PublishLocked() {
  auto next = std::make_shared<EffectiveAcls>();
  next->source = source_;
  next->version = ++version_;
  next->is_ready = is_ready_;
  next->allows_uncovered = allows_uncovered_;
  next->audit = audit_;
  acls_ = std::move(next);
}

Access Authorizer::AccessOf(const CallContext& context, absl::string_view api) const {
  if (context.as_node) return Access::Unrestricted();
  Access access = AccessOf(context.principal, context.client_address, api);
  if (context.is_restricted) access = access.Restricted(true);
  return access;
}

Access Authorizer::AccessOf(absl::string_view principal, absl::string_view address, absl::string_view api) const {
  if (principal.empty()) principal = kAnonymous;
  Access access;
  if (super_users_.contains(principal)) return access;
  access.principal_ = std::string(principal);
  access.host_ = std::string(HostOf(address));
  access.api_ = api;
  const MutexLock lock(mutex_);
  access.acls_ = acls_;
  return access;
}

absl::Status Authorizer::CheckCluster(absl::string_view principal, absl::string_view address, AclOperation operation,
                                      absl::string_view api) const {
  return AccessOf(principal, address, api).Check(operation, Resource::Cluster());
}

void Authorizer::CollectMetrics(MetricsBuilder* out) const {
  out->Counter("quorate_access_denied_total", audit_->total());
}

void Authorizer::FlushAudit() { audit_->Flush(); }

// ---- ACL index ------------------------------------------------------------------------------------------------------

namespace {

// To test a prefix such as "orders", look up a made-up name that begins with it: "orders\x01". The odd last byte avoids
// matching a more specific ACL, such as one for "orders-eu".
constexpr absl::string_view kOtherName = "\x01";

// Returns the operations that `acl` covers. An ALLOW also covers implied operations: for example, READ implies
// DESCRIBE. A DENY has no implied operations.
Operations OperationsOf(const AclBinding& acl) {
  if (acl.operation == AclOperation::kAll) return kEveryOperation;
  if (acl.operation < AclOperation::kRead || acl.operation > AclOperation::kTwoPhaseCommit) return 0;
  const Operations named = BitOf(acl.operation);
  if (acl.permission != AclPermission::kAllow) return named;
  constexpr Operations kImplyDescribe = BitOf(AclOperation::kRead) | BitOf(AclOperation::kWrite) |
                                        BitOf(AclOperation::kDelete) | BitOf(AclOperation::kAlter);
  if ((named & kImplyDescribe) != 0) return named | BitOf(AclOperation::kDescribe);
  return acl.operation == AclOperation::kAlterConfigs ? named | BitOf(AclOperation::kDescribeConfigs) : named;
}

}  // namespace

// Computes the operations that one client may perform on a resource, from the ACLs of all patterns that match.
class AclIndex::Tally {
 public:
  Tally(absl::string_view principal, absl::string_view host) : principal_(principal), host_(host) {}

  void Add(const Pattern& pattern) {
    is_covered_ = true;
    Add(pattern.for_everyone);
    if (const auto own = pattern.by_principal.find(principal_); own != pattern.by_principal.end()) Add(own->second);
  }
  void Add(const Patterns& patterns, absl::string_view name) {
    if (const auto found = patterns.find(name); found != patterns.end()) Add(found->second);
  }
  [[nodiscard]] std::optional<Operations> result() const {
    return is_covered_ ? std::optional<Operations>(allowed_ & ~denied_) : std::nullopt;
  }

 private:
  void Add(const std::vector<Entry>& entries) {
    for (const Entry& entry : entries) {
      if (IsForHost(entry)) (entry.allows ? allowed_ : denied_) |= entry.operations;
    }
  }
  bool IsForHost(const Entry& entry) {
    if (!entry.range.has_value()) return entry.host == kAclWildcard || entry.host == host_;
    if (!address_.has_value()) address_ = ParseIpAddress(host_);
    return address_.has_value() && entry.range->Contains(*address_);
  }

  const absl::string_view principal_;
  const absl::string_view host_;
  std::optional<IpAddress> address_;  // `host_` as an IP address; parsed on first use
  bool is_covered_ = false;
  Operations allowed_ = 0;
  Operations denied_ = 0;
};

AclIndex::AclIndex(AclSource source) : source_(std::move(source)) {
  if (source_ != nullptr) source_([this](const AclBinding& acl) { Add(acl); });
}

void AclIndex::Add(const AclBinding& acl) {
  if (static_cast<size_t>(acl.resource_type) >= types_.size()) return;
  OfType& type = types_[static_cast<size_t>(acl.resource_type)];
  Pattern* pattern = nullptr;
  if (acl.pattern_type == AclPatternType::kPrefixed) {
    pattern = &type.prefixed[acl.resource_name];
    const auto place = std::ranges::lower_bound(type.prefix_lengths, acl.resource_name.size());
    if (place == type.prefix_lengths.end() || *place != acl.resource_name.size()) {
      type.prefix_lengths.insert(place, acl.resource_name.size());
    }
  } else if (acl.resource_name == kAclWildcard) {
    pattern = type.wildcard.has_value() ? &*type.wildcard : &type.wildcard.emplace(Pattern());
  } else {
    pattern = &type.literal[acl.resource_name];
  }
  std::vector<Entry>& entries =
      acl.principal == kAclWildcardPrincipal ? pattern->for_everyone : pattern->by_principal[acl.principal];
  entries.push_back({OperationsOf(acl), acl.permission == AclPermission::kAllow, acl.host,
                     acl.host == kAclWildcard ? std::nullopt : IpRange::Parse(acl.host)});
}

std::optional<Operations> AclIndex::Find(absl::string_view principal, absl::string_view host, Resource resource) const {
  const OfType& type = types_[static_cast<size_t>(resource.type)];
  Tally tally(principal, host);
  if (type.wildcard.has_value()) tally.Add(*type.wildcard);
  tally.Add(type.literal, resource.name);
  for (const size_t length : type.prefix_lengths) {
    if (length > resource.name.size()) break;
    tally.Add(type.prefixed, resource.name.substr(0, length));
  }
  return tally.result();
}

bool AclIndex::AllowsOnSome(absl::string_view principal, absl::string_view host, AclOperation operation,
                            AclResourceType type) const {
  const auto allows = [&](absl::string_view name) {
    return (Find(principal, host, {type, name}).value_or(0) & BitOf(operation)) != 0;
  };
  const auto concerns = [&](const Pattern& pattern) {
    return !pattern.for_everyone.empty() || pattern.by_principal.contains(principal);
  };
  const OfType& patterns = types_[static_cast<size_t>(type)];
  return allows(kOtherName) ||
         std::any_of(patterns.literal.begin(), patterns.literal.end(),
                     [&](const auto& entry) { return concerns(entry.second) && allows(entry.first); }) ||
         std::any_of(patterns.prefixed.begin(), patterns.prefixed.end(), [&](const auto& entry) {
           return concerns(entry.second) && allows(absl::StrCat(entry.first, kOtherName));
         });
}

bool AclIndex::AllowsOnNamed(absl::string_view principal, absl::string_view host, AclOperation operation,
                             AclResourceType type) const {
  const auto allows = [&](absl::string_view name) {
    return (Find(principal, host, {type, name}).value_or(0) & BitOf(operation)) != 0;
  };
  const OfType& patterns = types_[static_cast<size_t>(type)];
  return std::ranges::all_of(patterns.literal, [&](const auto& entry) { return allows(entry.first); }) &&
         std::ranges::all_of(patterns.prefixed,
                             [&](const auto& entry) { return allows(absl::StrCat(entry.first, kOtherName)); });
}

}  // namespace quorate::security
