// File: metadata/security_sections.h
//
// The metadata image is an immutable view of the metadata at one offset, and consists of sections (section.h). This
// file has the sections for ACLs, client quotas and SCRAM credentials. Each section holds one reference-counted table,
// which a reader may keep after it releases the image:
//
//   Ref<AclTable> acls = image.state().acls().table();  // never null
//   if (acls.get() != cached.get()) cached = acls;      // a new address means that the table has changed
//   acls->ForEachCovering(AclResourceType::kTopic, "orders", [&](const AclBinding& acl) { …; return true; });
//
// Changing one entry of a table costs O(log n). SCRAM credentials are hidden from applications: neither MetadataImage
// nor MetadataDelta exposes them.
//
// Thread contract: any thread may call the const methods of a section or a table.
#ifndef QUORATE_METADATA_SECURITY_SECTIONS_H_
#define QUORATE_METADATA_SECURITY_SECTIONS_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "metadata/persistent_map.h"
#include "metadata/records.h"
#include "metadata/ref.h"
#include "metadata/section.h"
#include "quorate/acl.h"
#include "quorate/client_quota.h"
#include "quorate/metadata.h"
#include "quorate/scram.h"

namespace quorate::metadata {

// ---- ACLs --------------------------------------------------------------------------------------------------

// The ACL bindings, sorted by resource type, pattern type, name, principal, host, operation and permission. If a
// visitor returns false, the ForEach method stops and returns false. No lookup allocates.
class AclTable : public RefCounted {
 public:
  using Visitor = absl::FunctionRef<bool(const AclBinding&)>;

  [[nodiscard]] size_t size() const { return bindings_.size(); }
  [[nodiscard]] bool Contains(const AclBinding& binding) const;

  bool ForEach(Visitor visit) const;
  // Visits the bindings that apply to this resource. A binding applies if its pattern is the resource's name, a prefix
  // of that name, or the wildcard. If `principal` is given, the method visits only that principal's bindings. This
  // takes one O(log n) lookup per matching pattern, however many bindings other principals have.
  bool ForEachCovering(AclResourceType type, absl::string_view name, Visitor visit,
                       std::optional<absl::string_view> principal = std::nullopt) const;
  // Visits the bindings that match `filter`. Scans the whole table if the filter has no resource name.
  bool ForEachMatching(const AclFilter& filter, Visitor visit) const;

 private:
  friend class AclsSection;
  using Entry = std::shared_ptr<const AclBinding>;
  using Key = std::tuple<AclResourceType, AclPatternType, absl::string_view, absl::string_view, absl::string_view,
                         AclOperation, AclPermission>;
  struct Less {
    using is_transparent = void;
    static Key KeyOf(const AclBinding& acl) {
      return {acl.resource_type, acl.pattern_type, acl.resource_name, acl.principal,
              acl.host,          acl.operation,    acl.permission};
    }
    static Key KeyOf(const Entry& entry) { return KeyOf(*entry); }
    static const Key& KeyOf(const Key& key) { return key; }
    template <typename A, typename B>
    bool operator()(const A& a, const B& b) const {
      return KeyOf(a) < KeyOf(b);
    }
  };

  bool ForEachOfPattern(AclResourceType type, AclPatternType pattern, absl::string_view name,
                        std::optional<absl::string_view> principal, Visitor visit) const;

  PersistentMap<Entry, char, Less> bindings_;  // used as a set; the char values mean nothing
};

class AclsSection {
 public:
  using Applied = RecordTypes<AclRecord>;
  using Written = RecordTypes<AclRecord>;

  struct Changes {
    bool any = false;
    void Describe(const ImageState& after, MetadataDelta* delta) const;
  };

  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    const AclBinding* last_ = nullptr;  // the last binding returned; points into the image
  };

  absl::Status Apply(const AclRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] const Ref<AclTable>& table() const { return table_; }
  [[nodiscard]] const MetadataDigest& digest() const { return digest_; }

 private:
  static const Ref<AclTable>& None();

  Ref<AclTable> table_ = None();
  MetadataDigest digest_;
};

// ---- Client quotas -----------------------------------------------------------------------------------------

class QuotaTable : public RefCounted {
 public:
  [[nodiscard]] size_t size() const { return quotas_.size(); }  // the number of entities that have quotas
  // Returns null for an entity without quotas. The result is valid as long as the table.
  [[nodiscard]] const ClientQuotaValues* Find(const ClientQuotaEntity& entity) const;
  // Visits the quotas in entity order, until `visit` returns false.
  void ForEach(absl::FunctionRef<bool(const ClientQuota&)> visit) const;

 private:
  friend class QuotasSection;
  PersistentMap<ClientQuotaEntity, std::shared_ptr<const ClientQuota>> quotas_;
};

class QuotasSection {
 public:
  using Applied = RecordTypes<ClientQuotaRecord>;
  using Written = RecordTypes<ClientQuotaRecord>;

  struct Changes {
    bool any = false;
    void Describe(const ImageState& after, MetadataDelta* delta) const;
  };

  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    ClientQuotaEntity entity_;  // the entity of the last record returned; initially sorts before all entities
    std::string key_;
  };

  absl::Status Apply(const ClientQuotaRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] const Ref<QuotaTable>& table() const { return table_; }
  [[nodiscard]] const MetadataDigest& digest() const { return digest_; }

 private:
  static const Ref<QuotaTable>& None();

  Ref<QuotaTable> table_ = None();
  MetadataDigest digest_;
};

// ---- SCRAM credentials -------------------------------------------------------------------------------------

class ScramTable : public RefCounted {
 public:
  [[nodiscard]] size_t size() const { return users_.size(); }  // a user counts once for each mechanism
  // Returns null if there is no such credential. The result is valid as long as the table.
  [[nodiscard]] const ScramCredential* Find(absl::string_view name, ScramMechanism mechanism) const;
  // Visits the credentials in the order of name and mechanism, until `visit` returns false.
  void ForEach(absl::FunctionRef<bool(const ScramUser&)> visit) const;
  // A number that a new password keeps, and a deletion doesn't; 0 if there is no such credential. It isn't stored, so
  // only the tables since one snapshot's load can be compared.
  [[nodiscard]] uint64_t GenerationOf(absl::string_view name, ScramMechanism mechanism) const;

 private:
  friend class ScramSection;
  using Key = std::pair<std::string, ScramMechanism>;
  PersistentMap<Key, std::shared_ptr<const ScramUser>> users_;
  PersistentMap<Key, uint64_t> generations_;
  uint64_t last_generation_ = 0;
};

class ScramSection {
 public:
  using Applied = RecordTypes<ScramCredentialRecord>;
  using Written = RecordTypes<ScramCredentialRecord>;

  struct Changes {
    void Describe(const ImageState& /*after*/, MetadataDelta* /*delta*/) const {}
  };

  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    std::pair<std::string, ScramMechanism> last_;  // the last key returned; initially below all keys
  };

  absl::Status Apply(const ScramCredentialRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] const Ref<ScramTable>& table() const { return table_; }
  [[nodiscard]] const MetadataDigest& digest() const { return digest_; }

 private:
  static const Ref<ScramTable>& None();

  Ref<ScramTable> table_ = None();
  MetadataDigest digest_;
};

MetadataDigest HashAcl(const AclBinding& binding);
MetadataDigest HashQuota(const ClientQuotaEntity& entity, absl::string_view key, double value);
// Leaves SCRAM's StoredKey and ServerKey out of the hash. The hash goes into the digest, a public checksum of the
// metadata. Both keys are derived from the password. If they were included, an attacker could use the digest to test
// guessed passwords.
MetadataDigest HashScramUser(const ScramUser& user);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_SECURITY_SECTIONS_H_
