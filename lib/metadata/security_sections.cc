#include "metadata/security_sections.h"

#include <algorithm>
#include <bit>
#include <cstdint>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "metadata/digest.h"
#include "metadata/image_state.h"

namespace quorate::metadata {

// ---- ACLs --------------------------------------------------------------------------------------------------

bool AclTable::Contains(const AclBinding& binding) const { return bindings_.Contains(binding); }

bool AclTable::ForEach(Visitor visit) const {
  bool goes_on = true;
  bindings_.ForEach([&](const Entry& acl, char) { return goes_on = visit(*acl); });
  return goes_on;
}

bool AclTable::ForEachOfPattern(AclResourceType type, AclPatternType pattern, absl::string_view name,
                                std::optional<absl::string_view> principal, Visitor visit) const {
  bool goes_on = true;
  const Key first{type, pattern, name, principal.value_or(""), "", AclOperation::kUnknown, AclPermission::kUnknown};
  bindings_.ForEachFrom(first, [&](const Entry& acl, char) {
    if (acl->resource_type != type || acl->pattern_type != pattern || acl->resource_name != name) return false;
    if (principal.has_value() && acl->principal != *principal) return false;
    return goes_on = visit(*acl);
  });
  return goes_on;
}

bool AclTable::ForEachCovering(AclResourceType type, absl::string_view name, Visitor visit,
                               std::optional<absl::string_view> principal) const {
  if (!ForEachOfPattern(type, AclPatternType::kLiteral, name, principal, visit)) return false;
  if (name != kAclWildcard && !ForEachOfPattern(type, AclPatternType::kLiteral, kAclWildcard, principal, visit)) {
    return false;
  }
  // Find the prefixed patterns that match `name`, without looking up every prefix of `name`. Each lookup returns the
  // first stored pattern that sorts at or after the current prefix. That pattern shows which prefixes can be skipped.
  // For example, suppose that `name` is "orders", and that the lookup of "o" returns "ordinal". Both "or" and "ord"
  // sort between "o" and "ordinal", so the lookup would have returned them if they were stored. The next prefix to look
  // up is therefore "orde".
  for (size_t length = 1; length <= name.size();) {
    const absl::string_view prefix = name.substr(0, length);
    const AclBinding* next = nullptr;
    bindings_.ForEachFrom(Key{type, AclPatternType::kPrefixed, prefix, "", "", {}, {}}, [&](const Entry& acl, char) {
      next = acl.get();
      return false;
    });
    if (next == nullptr || next->resource_type != type || !absl::StartsWith(next->resource_name, prefix)) break;
    const absl::string_view stored = next->resource_name;
    length = static_cast<size_t>(std::ranges::mismatch(stored, name).in1 - stored.begin());
    if (length == stored.size()) {
      if (!ForEachOfPattern(type, AclPatternType::kPrefixed, stored, principal, visit)) return false;
    } else if (stored > name) {
      break;
    }
    ++length;
  }
  return true;
}

bool AclTable::ForEachMatching(const AclFilter& filter, Visitor visit) const {
  const auto if_matches = [&](const AclBinding& acl) { return !filter.Matches(acl) || visit(acl); };
  if (!filter.resource_name.has_value()) return ForEach(if_matches);
  const std::optional<absl::string_view> principal = filter.principal;
  const std::string& name = *filter.resource_name;
  for (int number = static_cast<int>(AclResourceType::kTopic); number <= static_cast<int>(AclResourceType::kUser);
       ++number) {
    const auto type = static_cast<AclResourceType>(number);
    if (filter.resource_type != AclResourceType::kAny && filter.resource_type != type) continue;
    const bool goes_on = filter.pattern_type == AclPatternType::kMatch
                             ? ForEachCovering(type, name, if_matches, principal)
                             : ForEachOfPattern(type, AclPatternType::kLiteral, name, principal, if_matches) &&
                                   ForEachOfPattern(type, AclPatternType::kPrefixed, name, principal, if_matches);
    if (!goes_on) return false;
  }
  return true;
}

const Ref<AclTable>& AclsSection::None() {
  static const auto* const none = new Ref<AclTable>(MakeRef<AclTable>());
  return *none;
}

void AclsSection::Changes::Describe(const ImageState&, MetadataDelta* delta) const { delta->acls_changed = any; }

absl::Status AclsSection::Apply(const AclRecord& record, const ImageState&, Changes* changes) {
  if (table_->Contains(record.binding) != record.removed) {
    return Contradiction(absl::StrCat("an ACL for the principal ", QuotedText(record.binding.principal),
                                      record.removed ? " is removed, but doesn't exist" : " is created twice"));
  }
  if (changes != nullptr) changes->any = true;
  if (record.removed) {
    TakeFrom(digest_, HashAcl(record.binding));
    table_.Mutable().bindings_.Erase(record.binding);
  } else {
    AddTo(digest_, HashAcl(record.binding));
    table_.Mutable().bindings_.Set(std::make_shared<const AclBinding>(record.binding), 0);
  }
  return absl::OkStatus();
}

std::optional<Record> AclsSection::Cursor::Next(const ImageState& image) {
  const AclBinding* next = nullptr;
  const AclTable::Key first = last_ == nullptr ? AclTable::Key() : AclTable::Less::KeyOf(*last_);
  image.acls().table()->bindings_.ForEachFrom(first, [&](const AclTable::Entry& acl, char) {
    if (acl.get() != last_) next = acl.get();
    return next == nullptr;
  });
  if (next == nullptr) return std::nullopt;
  last_ = next;
  return AclRecord{*next};
}

// ---- Client quotas -----------------------------------------------------------------------------------------

const ClientQuotaValues* QuotaTable::Find(const ClientQuotaEntity& entity) const {
  const std::shared_ptr<const ClientQuota>* quota = quotas_.Find(entity);
  return quota == nullptr ? nullptr : &(*quota)->values;
}

void QuotaTable::ForEach(absl::FunctionRef<bool(const ClientQuota&)> visit) const {
  quotas_.ForEach([&](const ClientQuotaEntity&, const auto& quota) { return visit(*quota); });
}

const Ref<QuotaTable>& QuotasSection::None() {
  static const auto* const none = new Ref<QuotaTable>(MakeRef<QuotaTable>());
  return *none;
}

void QuotasSection::Changes::Describe(const ImageState&, MetadataDelta* delta) const {
  delta->client_quotas_changed = any;
}

absl::Status QuotasSection::Apply(const ClientQuotaRecord& record, const ImageState&, Changes* changes) {
  ClientQuota quota{record.entity};
  if (const ClientQuotaValues* present = table_->Find(record.entity)) quota.values = *present;
  if (const auto old = quota.values.find(record.key); old != quota.values.end()) {
    TakeFrom(digest_, HashQuota(record.entity, record.key, old->second));
    quota.values.erase(old);
  }
  if (record.value.has_value()) {
    AddTo(digest_, HashQuota(record.entity, record.key, *record.value));
    quota.values.emplace(record.key, *record.value);
  }
  if (changes != nullptr) changes->any = true;
  if (quota.values.empty()) {
    table_.Mutable().quotas_.Erase(record.entity);
  } else {
    table_.Mutable().quotas_.Set(record.entity, std::make_shared<const ClientQuota>(std::move(quota)));
  }
  return absl::OkStatus();
}

std::optional<Record> QuotasSection::Cursor::Next(const ImageState& image) {
  std::optional<ClientQuotaRecord> next;
  image.quotas().table()->quotas_.ForEachFrom(entity_, [&](const ClientQuotaEntity& entity, const auto& quota) {
    const auto value = entity == entity_ ? quota->values.upper_bound(key_) : quota->values.begin();
    if (value != quota->values.end()) next = ClientQuotaRecord{entity, value->first, value->second};
    return !next.has_value();
  });
  if (!next.has_value()) return std::nullopt;
  entity_ = next->entity;
  key_ = next->key;
  return *std::move(next);
}

// ---- SCRAM credentials -------------------------------------------------------------------------------------

const ScramCredential* ScramTable::Find(absl::string_view name, ScramMechanism mechanism) const {
  const std::shared_ptr<const ScramUser>* user = users_.Find(Key(std::string(name), mechanism));
  return user == nullptr ? nullptr : &(*user)->credential;
}

void ScramTable::ForEach(absl::FunctionRef<bool(const ScramUser&)> visit) const {
  users_.ForEach([&](const Key&, const auto& user) { return visit(*user); });
}

uint64_t ScramTable::GenerationOf(absl::string_view name, ScramMechanism mechanism) const {
  const uint64_t* const generation = generations_.Find(Key(std::string(name), mechanism));
  return generation == nullptr ? 0 : *generation;
}

const Ref<ScramTable>& ScramSection::None() {
  static const auto* const none = new Ref<ScramTable>(MakeRef<ScramTable>());
  return *none;
}

absl::Status ScramSection::Apply(const ScramCredentialRecord& record, const ImageState&, Changes*) {
  const ScramTable::Key key(record.name, record.mechanism);
  const std::shared_ptr<const ScramUser>* old = table_->users_.Find(key);
  if (old == nullptr && !record.credential.has_value()) {
    return Contradiction(
        absl::StrCat("a SCRAM credential of the user ", QuotedText(record.name), " is removed, but doesn't exist"));
  }
  const bool is_new = old == nullptr;
  if (!is_new) TakeFrom(digest_, HashScramUser(**old));
  ScramTable& table = table_.Mutable();
  if (record.credential.has_value()) {
    auto user = std::make_shared<const ScramUser>(ScramUser{record.name, record.mechanism, *record.credential});
    AddTo(digest_, HashScramUser(*user));
    table.users_.Set(key, std::move(user));
    if (is_new) table.generations_.Set(key, ++table.last_generation_);
  } else {
    table.users_.Erase(key);
    table.generations_.Erase(key);
  }
  return absl::OkStatus();
}

std::optional<Record> ScramSection::Cursor::Next(const ImageState& image) {
  const ScramUser* next = nullptr;
  image.scram().table()->users_.ForEachFrom(last_, [&](const ScramTable::Key& key, const auto& user) {
    if (key != last_) next = user.get();
    return next == nullptr;
  });
  if (next == nullptr) return std::nullopt;
  last_ = {next->name, next->mechanism};
  return ScramCredentialRecord{next->name, next->mechanism, next->credential};
}

// ---- Digests -----------------------------------------------------------------------------------------------

MetadataDigest HashAcl(const AclBinding& binding) {
  return EntryHash(EntryKind::kAcl)
      .Add(static_cast<uint64_t>(binding.resource_type))
      .Add(binding.resource_name)
      .Add(static_cast<uint64_t>(binding.pattern_type))
      .Add(binding.principal)
      .Add(binding.host)
      .Add(static_cast<uint64_t>(binding.operation))
      .Add(static_cast<uint64_t>(binding.permission))
      .Finish();
}

MetadataDigest HashQuota(const ClientQuotaEntity& entity, absl::string_view key, double value) {
  EntryHash hash(EntryKind::kClientQuota);
  for (const QuotaName* part : {&entity.user, &entity.client_id, &entity.ip}) {
    hash.Add(static_cast<uint64_t>(part->kind)).Add(part->name);
  }
  return hash.Add(key).Add(std::bit_cast<uint64_t>(value)).Finish();
}

MetadataDigest HashScramUser(const ScramUser& user) {
  return EntryHash(EntryKind::kScramCredential)
      .Add(user.name)
      .Add(static_cast<uint64_t>(user.mechanism))
      .Add(user.credential.salt)
      .Add(static_cast<uint64_t>(user.credential.iterations))
      .Finish();
}

}  // namespace quorate::metadata
