#include <arpa/inet.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "controller/admin_decisions.h"
#include "controller/bounds.h"
#include "controller/errors.h"
#include "metadata/image_state.h"
#include "quorate/limits.h"
#include "quorate/migration.h"
#include "quorate/status.h"

namespace quorate::controller {
namespace {

// The maximum number of ACLs that one request may scan. Each filter without a resource name scans all ACLs, and Raft
// makes no progress during the scan.
constexpr size_t kAclsScannedMax = 2'000'000;

absl::Status BadRequest(absl::string_view message) { return MakeKafkaError(kInvalidRequest, message); }

absl::Status TableFull(size_t max, absl::string_view what) {
  return MakeKafkaError(kPolicyViolation, absl::StrCat("A cluster can have at most ", max, " ", what,
                                                       ". Delete some that aren't needed."));
}

std::string TooLong(absl::string_view what, absl::string_view text) {
  return absl::StrCat(what, " has ", text.size(), " bytes; at most ", limits::kSecurityNameBytesMax, " are allowed.");
}

// Returns 32 if `text` is an IPv4 address, 128 if it is an IPv6 address, and 0 otherwise.
int AddressBits(const std::string& text) {
  in6_addr address;
  if (absl::StrContains(text, '\0')) return 0;
  if (::inet_pton(AF_INET, text.c_str(), &address) == 1) return 32;
  return ::inet_pton(AF_INET6, text.c_str(), &address) == 1 ? 128 : 0;
}

// ---- ACLs ----

template <typename Enum>
bool IsConcrete(Enum value) {
  return value != Enum::kAny && AclName(value) != AclName(Enum::kUnknown);
}

// A host with a slash must be a valid CIDR range. As in Kafka, any other text is accepted, although only an IP address
// or * can match a client.
absl::Status CheckAclHost(const std::string& host) {
  if (host.empty()) return BadRequest("Host pattern cannot be null or empty");
  const size_t slash = host.find('/');
  if (slash == std::string::npos) return absl::OkStatus();
  const int bits = AddressBits(host.substr(0, slash));
  const std::string digits = host.substr(slash + 1);
  int length = 0;
  if (bits > 0 && std::ranges::all_of(digits, absl::ascii_isdigit) && absl::SimpleAtoi(digits, &length) &&
      length <= bits) {
    return absl::OkStatus();
  }
  return BadRequest(
      absl::StrCat("Invalid CIDR notation '", ReadableText(host), "': a range is written like 10.0.0.0/8"));
}

absl::Status CheckNewAcl(const AclBinding& acl) {
  if (!IsConcrete(acl.resource_type))
    return BadRequest(absl::StrCat("Invalid resourceType ", AclName(acl.resource_type)));
  if (!IsConcrete(acl.pattern_type) || acl.pattern_type == AclPatternType::kMatch) {
    return BadRequest(absl::StrCat("Invalid patternType ", AclName(acl.pattern_type)));
  }
  if (!IsConcrete(acl.operation)) return BadRequest(absl::StrCat("Invalid operation ", AclName(acl.operation)));
  if (!IsConcrete(acl.permission)) return BadRequest(absl::StrCat("Invalid permissionType ", AclName(acl.permission)));
  for (const std::string* text : {&acl.resource_name, &acl.principal, &acl.host}) {
    if (text->size() > limits::kSecurityNameBytesMax) return BadRequest(TooLong("A name in the ACL", *text));
  }
  if (acl.resource_type == AclResourceType::kCluster && acl.resource_name != kAclClusterName) {
    return BadRequest(absl::StrCat("The only valid name for the CLUSTER resource is ", kAclClusterName));
  }
  if (acl.resource_name.empty()) return BadRequest("Invalid empty resource name");
  if (!absl::StrContains(acl.principal, ':')) {
    return BadRequest(absl::StrCat("Could not parse principal from `", ReadableText(acl.principal),
                                   "` (no colon is present separating the principal type from the principal name)"));
  }
  return CheckAclHost(acl.host);
}

// ---- Client quotas ----

absl::Status CheckQuotaEntity(const ClientQuotaEntity& entity) {
  const std::pair<absl::string_view, const QuotaName*> parts[] = {
      {"user", &entity.user}, {"client-id", &entity.client_id}, {"ip", &entity.ip}};
  for (const auto& [type, part] : parts) {
    const bool is_named = part->kind == QuotaName::Kind::kNamed;
    if (part->kind > QuotaName::Kind::kNamed || (!is_named && !part->name.empty())) {
      return BadRequest(absl::StrCat("The ", type, " of an entity must be a name or the default"));
    }
    if (is_named && part->name.empty()) return BadRequest(absl::StrCat("Empty ", type, " not supported"));
    if (part->name.size() > limits::kSecurityNameBytesMax) return BadRequest(TooLong("The entity's name", part->name));
  }
  const bool is_client = entity.user.present() || entity.client_id.present();
  if (!is_client && !entity.ip.present()) return BadRequest("Invalid empty client quota entity");
  if (is_client && entity.ip.present()) {
    return BadRequest("Invalid quota entity combination, IP entity should not be combined with User or ClientId");
  }
  if (entity.ip.kind == QuotaName::Kind::kNamed && AddressBits(entity.ip.name) == 0) {
    return BadRequest(absl::StrCat(ReadableText(entity.ip.name), " is not a valid IP address."));
  }
  return absl::OkStatus();
}

absl::Status CheckQuotaValue(const ClientQuotaEntity& entity, const std::string& key, double value) {
  const bool is_ip = entity.ip.present();
  const bool is_bytes = key == kProducerByteRate || key == kConsumerByteRate;
  if (is_ip ? key != kConnectionCreationRate
            : !is_bytes && key != kRequestPercentage && key != kControllerMutationRate) {
    return BadRequest(
        absl::StrCat("Invalid configuration key ", ReadableText(key.substr(0, limits::kConfigKeyBytesMax))));
  }
  if (std::isnan(value) || value <= 0) return BadRequest(absl::StrCat("Quota ", key, " must be greater than 0"));
  double max = std::numeric_limits<double>::max();
  if (is_bytes) max = static_cast<double>(std::numeric_limits<int64_t>::max());
  if (is_ip) max = std::numeric_limits<int32_t>::max();
  if (value > max) return BadRequest(absl::StrCat("Proposed value for ", key, " is too large."));
  if ((is_bytes || is_ip) && std::trunc(value) != value) {
    return BadRequest(absl::StrCat(key, " cannot be a fractional value."));
  }
  return absl::OkStatus();
}

// Applies the quota changes of one entity, such as a user.
//
// `entities` is the number of entities that have quotas. This function increments it when an entity gets its first
// quota. It never decrements the count. If an entity loses its last quota, the count is too high for the rest of the
// request, and a new entity may be refused although the final number would be within `entities_max`.
absl::Status ChangeQuotas(const ClientQuotaChange& change, size_t entities_max, size_t& entities, Draft& draft) {
  if (absl::Status bad = CheckQuotaEntity(change.entity); !bad.ok()) return bad;
  const ClientQuotaValues* const present = draft.image().state().quotas().table()->Find(change.entity);
  std::vector<metadata::ClientQuotaRecord> records;
  for (const auto& [key, value] : change.values) {
    if (value.has_value()) {
      if (absl::Status bad = CheckQuotaValue(change.entity, key, *value); !bad.ok()) return bad;
    }
    std::optional<double> old;
    if (present != nullptr && present->contains(key)) old = present->at(key);
    if (old != value) records.push_back({change.entity, key, value});
  }
  if (present == nullptr && !records.empty()) {
    if (entities >= entities_max) return TableFull(entities_max, "entities with quotas");
    ++entities;
  }
  for (metadata::ClientQuotaRecord& record : records) draft.Add(std::move(record));
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckAclFilter(const AclFilter& filter) {
  const absl::string_view unknown = AclName(AclOperation::kUnknown);
  if (AclName(filter.resource_type) == unknown || AclName(filter.pattern_type) == unknown) {
    return BadRequest("Unknown patternFilter.");
  }
  if (AclName(filter.operation) == unknown || AclName(filter.permission) == unknown) {
    return BadRequest("Unknown entryFilter.");
  }
  return absl::OkStatus();
}

absl::Status CheckScramChange(const metadata::ScramCredentialRecord& change) {
  const auto unacceptable = [](absl::string_view why) { return MakeKafkaError(kUnacceptableCredential, why); };
  if (change.name.empty()) return unacceptable("Username must not be empty");
  if (change.name.size() > limits::kSecurityNameBytesMax) return unacceptable(TooLong("The username", change.name));
  if (!IsKnown(change.mechanism)) return MakeKafkaError(kUnsupportedSaslMechanism, "Unknown SCRAM mechanism");
  if (!change.credential.has_value()) return absl::OkStatus();
  const ScramCredential& credential = *change.credential;
  if (credential.iterations < kScramIterationsMin || credential.iterations > kScramIterationsMax) {
    return unacceptable(absl::StrCat("Too ", credential.iterations < kScramIterationsMin ? "few" : "many",
                                     " iterations: ", kScramIterationsMin, " to ", kScramIterationsMax,
                                     " are allowed"));
  }
  if (credential.salt.empty() || credential.salt.size() > limits::kScramSaltBytesMax) {
    return unacceptable(absl::StrCat("The salt must have 1 to ", limits::kScramSaltBytesMax, " bytes"));
  }
  const size_t bytes = ScramKeyBytes(change.mechanism);
  if (credential.stored_key.size() != bytes || credential.server_key.size() != bytes) {
    return unacceptable(
        absl::StrCat("A salted password of ", ScramMechanismName(change.mechanism), " must have ", bytes, " bytes"));
  }
  return absl::OkStatus();
}

absl::StatusOr<CreateAclsResponse> CreateAcls(const CreateAclsRequest& request, const ControllerConfig& config,
                                              Draft& draft) {
  if (request.acls.size() > limits::kRecordsPerOperationMax) return TooManyRecords();
  const metadata::AclTable& table = *draft.image().state().acls().table();
  CreateAclsResponse response;
  std::set<AclBinding> created;
  for (const AclBinding& acl : request.acls) {
    absl::Status& status = response.results.emplace_back(CheckNewAcl(acl));
    if (!status.ok() || table.Contains(acl) || created.contains(acl)) continue;
    if (table.size() + created.size() >= config.acls_max) {
      status = TableFull(config.acls_max, "ACLs");
      continue;
    }
    created.insert(acl);
    draft.Add(metadata::AclRecord{acl});
  }
  return response;
}

absl::StatusOr<DeleteAclsResponse> DeleteAcls(const DeleteAclsRequest& request, Draft& draft) {
  if (request.filters.size() > limits::kRecordsPerOperationMax) return TooManyRecords();
  const metadata::AclTable& table = *draft.image().state().acls().table();
  const auto scans = static_cast<size_t>(std::ranges::count_if(
      request.filters, [](const AclFilter& filter) { return !filter.resource_name.has_value(); }));
  if (scans * table.size() > kAclsScannedMax) {
    return MakeKafkaError(kPolicyViolation, absl::StrCat("With ", table.size(), " ACLs, a request may have at most ",
                                                         kAclsScannedMax / table.size(),
                                                         " filters without a resource name. Split the request."));
  }
  DeleteAclsResponse response;
  std::set<const AclBinding*> removed;
  size_t matches = 0;
  for (const AclFilter& filter : request.filters) {
    DeleteAclsResponse::Filter& result = response.filters.emplace_back();
    result.status = CheckAclFilter(filter);
    if (!result.status.ok()) continue;
    const bool fits = table.ForEachMatching(filter, [&](const AclBinding& acl) {
      result.deleted.push_back(acl);
      if (removed.insert(&acl).second) draft.Add(metadata::AclRecord{acl, /*removed=*/true});
      return ++matches <= limits::kRecordsPerOperationMax;
    });
    if (!fits) {
      return MakeKafkaError(kPolicyViolation, absl::StrCat("Cannot remove more than ", limits::kRecordsPerOperationMax,
                                                           " acls in a single delete operation. Narrow the filters."));
    }
  }
  return response;
}

absl::StatusOr<AlterScramUsersResponse> AlterScramUsers(const AlterScramUsersRequest& request,
                                                        const ControllerConfig& config, Draft& draft) {
  if (request.changes.size() > limits::kRecordsPerOperationMax) return TooManyRecords();
  const metadata::ScramTable& table = *draft.image().state().scram().table();
  size_t credentials = table.size();
  const auto decide = [&](const metadata::ScramCredentialRecord& change) {
    if (absl::Status bad = CheckScramChange(change); !bad.ok()) return bad;
    if (table.Find(change.name, change.mechanism) == nullptr) {
      if (!change.credential.has_value()) {
        return MakeKafkaError(kResourceNotFound, "Attempt to delete a user credential that does not exist");
      }
      if (credentials >= config.scram_credentials_max)
        return TableFull(config.scram_credentials_max, "SCRAM credentials");
      ++credentials;
    }
    draft.Add(change);
    return absl::OkStatus();
  };
  std::map<absl::string_view, size_t> mentions;
  for (const metadata::ScramCredentialRecord& change : request.changes) ++mentions[change.name];
  AlterScramUsersResponse response;
  for (const metadata::ScramCredentialRecord& change : request.changes) {
    const size_t count = std::exchange(mentions[change.name], 0);
    if (count == 0) continue;
    response.users.push_back(
        {change.name, count == 1 ? decide(change)
                                 : MakeKafkaError(kDuplicateResource,
                                                  "A user credential cannot be altered twice in the same request")});
  }
  return response;
}

absl::StatusOr<AlterClientQuotasResponse> AlterClientQuotas(const AlterClientQuotasRequest& request,
                                                            const ControllerConfig& config, Draft& draft) {
  if (request.changes.size() > limits::kRecordsPerOperationMax) return TooManyRecords();
  std::map<ClientQuotaEntity, size_t> mentions;
  for (const ClientQuotaChange& change : request.changes) ++mentions[change.entity];
  size_t entities = draft.image().state().quotas().table()->size();
  AlterClientQuotasResponse response;
  for (const ClientQuotaChange& change : request.changes) {
    response.results.push_back(
        mentions[change.entity] == 1
            ? ChangeQuotas(change, config.quota_entities_max, entities, draft)
            : BadRequest(absl::StrCat("Ignoring duplicate entity ", ReadableText(change.entity.ToString().substr(
                                                                        0, limits::kSecurityNameBytesMax)))));
  }
  if (draft.size() > limits::kRecordsPerOperationMax) return TooManyRecords();
  return response;
}

}  // namespace quorate::controller

namespace quorate {

absl::Status CheckImportedAcl(const AclBinding& acl) { return controller::CheckNewAcl(acl); }

}  // namespace quorate
