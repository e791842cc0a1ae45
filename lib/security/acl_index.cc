#include "security/acl_index.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::security {
namespace {

// An ALLOW binding implies further operations; a DENY binding doesn't.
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

// Sums the entries of several patterns for one client.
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
  std::optional<IpAddress> address_;  // parsed for the first entry that needs it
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
  // Appended to a prefix, this gives a name that the prefix covers, but in practice no literal name or longer prefix.
  constexpr absl::string_view kOtherName = "\x01";
  const OfType& patterns = types_[static_cast<size_t>(type)];
  return allows(kOtherName) ||
         std::any_of(patterns.literal.begin(), patterns.literal.end(),
                     [&](const auto& entry) { return concerns(entry.second) && allows(entry.first); }) ||
         std::any_of(patterns.prefixed.begin(), patterns.prefixed.end(), [&](const auto& entry) {
           return concerns(entry.second) && allows(absl::StrCat(entry.first, kOtherName));
         });
}

}  // namespace quorate::security
