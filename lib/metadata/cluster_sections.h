// File: metadata/cluster_sections.h
//
// The metadata image is an immutable view of the metadata at one offset, and consists of sections. This file has the
// sections that describe the cluster as a whole: features, recovery, brokers and producer ids. Each class implements
// the interface in section.h. A section's Cursor returns its contents as records, one at a time, for a snapshot.
#ifndef QUORATE_METADATA_CLUSTER_SECTIONS_H_
#define QUORATE_METADATA_CLUSTER_SECTIONS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "metadata/persistent_map.h"
#include "metadata/records.h"
#include "metadata/section.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

// ---- Features -------------------------------------------------------------------------------------------------------
//
// The finalized features and their levels (KIP-584).
//
// Thread contract: any thread may call the const methods.

class FeaturesSection {
 public:
  using Applied = RecordTypes<FeatureLevelRecord>;
  using Written = RecordTypes<FeatureLevelRecord>;

  struct Changes {
    bool any = false;
    void Describe(const ImageState& after, MetadataDelta* delta) const;
  };

  // Returns the record for metadata.version first, because the meaning of later records may depend on that version. The
  // other features follow, sorted by name.
  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    bool begun_ = false;
    std::vector<FeatureLevelRecord> rest_;  // the remaining records, in reverse order
  };

  absl::Status Apply(const FeatureLevelRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] const PersistentMap<std::string, int16_t>& levels() const { return levels_; }
  [[nodiscard]] const MetadataDigest& digest() const { return digest_; }

 private:
  PersistentMap<std::string, int16_t> levels_;
  MetadataDigest digest_;
};

MetadataDigest HashFeature(absl::string_view name, int16_t level);

// ---- Recovery -------------------------------------------------------------------------------------------------------
//
// The newest quorum recovery. A snapshot has its record before the brokers and topics, so loading it resets none of
// them.
//
// Thread contract: any thread may call the const methods.

class RecoverySection {
 public:
  using Applied = RecordTypes<RecoveryRecord>;
  using Written = RecordTypes<RecoveryRecord>;

  // The other sections describe what a recovery changes.
  struct Changes {
    void Describe(const ImageState& /*after*/, MetadataDelta* /*delta*/) const {}
  };

  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    bool done_ = false;
  };

  absl::Status Apply(const RecoveryRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] const RecoveryRecord& last() const { return last_; }
  [[nodiscard]] MetadataDigest digest() const;

 private:
  RecoveryRecord last_;
};

// ---- Brokers --------------------------------------------------------------------------------------------------------
//
// The registered brokers, and whether each is fenced (KIP-631).
//
// Thread contract: any thread may call the const methods.

class BrokersSection {
 public:
  using Applied =
      RecordTypes<RegisterBrokerRecord, UnregisterBrokerRecord, BrokerRegistrationChangeRecord, RecoveryRecord>;
  using Written = RecordTypes<RegisterBrokerRecord>;

  struct Changes {
    absl::btree_set<NodeId> brokers;
    void Describe(const ImageState& after, MetadataDelta* delta) const;
  };

  // Returns the brokers in the order of their ids.
  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    std::optional<NodeId> last_;
  };

  absl::Status Apply(const RegisterBrokerRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const UnregisterBrokerRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const BrokerRegistrationChangeRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const RecoveryRecord& record, const ImageState& image, Changes* changes);

  using Registrations = PersistentMap<NodeId, std::shared_ptr<const BrokerInfo>>;
  [[nodiscard]] const Registrations& registrations() const { return registrations_; }
  [[nodiscard]] const MetadataDigest& digest() const { return digest_; }

 private:
  // Returns the broker's current registration. Fails if the broker isn't registered, or is registered in another epoch.
  [[nodiscard]] absl::StatusOr<BrokerInfo> FindRegistration(NodeId broker, BrokerEpoch epoch) const;
  void Put(BrokerInfo broker, Changes* changes);
  void Erase(NodeId id, Changes* changes);

  Registrations registrations_;
  MetadataDigest digest_;
};

MetadataDigest HashBroker(const BrokerInfo& broker);

// ---- Producer ids ---------------------------------------------------------------------------------------------------
//
// Tracks which producer ids have been allocated. Brokers request ids in blocks (KIP-730), and no block is allocated
// twice.
//
// Thread contract: any thread may call the const methods.

class ProducerIdsSection {
 public:
  using Applied = RecordTypes<ProducerIdsRecord, RecoveryRecord>;
  using Written = RecordTypes<ProducerIdsRecord>;

  struct Changes {
    bool any = false;
    void Describe(const ImageState& after, MetadataDelta* delta) const;
  };

  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    bool done_ = false;
  };

  absl::Status Apply(const ProducerIdsRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const RecoveryRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] int64_t next() const { return next_; }  // the first unallocated id; 0 if no block was allocated
  [[nodiscard]] MetadataDigest digest() const;

 private:
  int64_t next_ = 0;
};

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_CLUSTER_SECTIONS_H_
