// File: metadata/brokers_section.h
//
// The registered brokers, and whether each is fenced (KIP-631).
//
// Thread contract: section.h.
#ifndef QUORATE_METADATA_BROKERS_SECTION_H_
#define QUORATE_METADATA_BROKERS_SECTION_H_

#include <memory>
#include <optional>

#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "metadata/persistent_map.h"
#include "metadata/records.h"
#include "metadata/section.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

class BrokersSection {
 public:
  using Applied = RecordTypes<RegisterBrokerRecord, UnregisterBrokerRecord, BrokerRegistrationChangeRecord>;
  using Written = RecordTypes<RegisterBrokerRecord>;

  struct Changes {
    absl::btree_set<NodeId> brokers;
    void Describe(const ImageState& after, MetadataDelta* delta) const;
  };

  // By id.
  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    std::optional<NodeId> last_;
  };

  absl::Status Apply(const RegisterBrokerRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const UnregisterBrokerRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const BrokerRegistrationChangeRecord& record, const ImageState& image, Changes* changes);

  using Registrations = PersistentMap<NodeId, std::shared_ptr<const BrokerInfo>>;
  [[nodiscard]] const Registrations& registrations() const { return registrations_; }
  [[nodiscard]] const MetadataDigest& digest() const { return digest_; }

 private:
  // The registration that a record refers to, if it is the current one.
  [[nodiscard]] absl::StatusOr<BrokerInfo> InForce(NodeId broker, BrokerEpoch epoch) const;
  void Put(BrokerInfo broker, Changes* changes);
  void Erase(NodeId id, Changes* changes);

  Registrations registrations_;
  MetadataDigest digest_;
};

MetadataDigest HashBroker(const BrokerInfo& broker);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_BROKERS_SECTION_H_
