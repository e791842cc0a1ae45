#include "metadata/cluster_sections.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "metadata/digest.h"
#include "metadata/image_state.h"
#include "quorate/status.h"

namespace quorate::metadata {

// ---- Features -------------------------------------------------------------------------------------------------------

void FeaturesSection::Changes::Describe(const ImageState&, MetadataDelta* delta) const {
  delta->features_changed = any;
}

absl::Status FeaturesSection::Apply(const FeatureLevelRecord& record, const ImageState&, Changes* changes) {
  if (record.name.empty() || record.level < 0) return Contradiction("a feature has no name or a negative level");
  if (record.name == kQuorateVersionFeature && record.level > kQuorateVersionMax) {
    return MakeError(
        Reason::kUnsupportedVersion, Outcome::kUnknown,
        absl::StrCat("this cluster is at level ", record.level, " of ", record.name,
                     ", but this release supports only levels up to ", kQuorateVersionMax, ": run a newer one"));
  }
  if (changes != nullptr) changes->any = true;
  if (const int16_t* old = levels_.Find(record.name)) TakeFrom(digest_, HashFeature(record.name, *old));
  if (record.level == 0) {
    levels_.Erase(record.name);
    return absl::OkStatus();
  }
  AddTo(digest_, HashFeature(record.name, record.level));
  levels_.Set(record.name, record.level);
  return absl::OkStatus();
}

std::optional<Record> FeaturesSection::Cursor::Next(const ImageState& image) {
  if (!begun_) {
    begun_ = true;
    image.features().levels().ForEach([this](const std::string& name, int16_t level) {
      rest_.push_back({name, level});
      return true;
    });
    std::stable_partition(rest_.begin(), rest_.end(),
                          [](const FeatureLevelRecord& feature) { return feature.name == kMetadataVersionFeature; });
    std::reverse(rest_.begin(), rest_.end());
  }
  if (rest_.empty()) return std::nullopt;
  FeatureLevelRecord feature = std::move(rest_.back());
  rest_.pop_back();
  return feature;
}

MetadataDigest HashFeature(absl::string_view name, int16_t level) {
  return EntryHash(EntryKind::kFeature).Add(name).Add(static_cast<uint64_t>(level)).Finish();
}

// ---- Recovery -------------------------------------------------------------------------------------------------------

absl::Status RecoverySection::Apply(const RecoveryRecord& record, const ImageState& image, Changes*) {
  if (record.leader_epoch <= last_.leader_epoch || record.broker_epoch_base <= last_.broker_epoch_base ||
      record.next_producer_id <= image.producer_ids().next()) {
    return Contradiction("a recovery reuses epochs or producer ids");
  }
  last_ = record;
  return absl::OkStatus();
}

std::optional<Record> RecoverySection::Cursor::Next(const ImageState& image) {
  if (std::exchange(done_, true) || image.recovery().last() == RecoveryRecord()) return std::nullopt;
  return image.recovery().last();
}

// Without a recovery, the digest equals that of the releases that lack this section.
MetadataDigest RecoverySection::digest() const {
  if (last_ == RecoveryRecord()) return {};
  EntryHash hash(EntryKind::kRecovery);
  hash.Add(static_cast<uint64_t>(last_.leader_epoch)).Add(static_cast<uint64_t>(last_.broker_epoch_base));
  return hash.Add(static_cast<uint64_t>(last_.next_producer_id)).Finish();
}

// ---- Brokers --------------------------------------------------------------------------------------------------------

void BrokersSection::Changes::Describe(const ImageState&, MetadataDelta* delta) const {
  delta->brokers.assign(brokers.begin(), brokers.end());
}

absl::StatusOr<BrokerInfo> BrokersSection::FindRegistration(NodeId broker, BrokerEpoch epoch) const {
  const auto* registered = registrations_.Find(broker);
  if (registered == nullptr) {
    return Contradiction(absl::StrCat("a record changes broker ", broker.value(), ", which isn't registered"));
  }
  if ((*registered)->epoch != epoch) {
    return Contradiction(absl::StrCat("a record changes broker ", broker.value(), " in broker epoch ", epoch.value(),
                                      ", but the broker is registered in epoch ", (*registered)->epoch.value()));
  }
  return **registered;
}

void BrokersSection::Put(BrokerInfo broker, Changes* changes) {
  Erase(broker.id, changes);
  AddTo(digest_, HashBroker(broker));
  const NodeId id = broker.id;
  registrations_.Set(id, std::make_shared<const BrokerInfo>(std::move(broker)));
}

void BrokersSection::Erase(NodeId id, Changes* changes) {
  if (changes != nullptr) changes->brokers.insert(id);
  if (const auto* old = registrations_.Find(id)) {
    TakeFrom(digest_, HashBroker(**old));
    registrations_.Erase(id);
  }
}

// Registers a broker. If the record has the broker's current epoch, it updates the existing registration, for example
// with new endpoints. A record with a lower epoch is an error, because it would restore the registration of an earlier
// broker process (rule F-B01 in docs/internals/rules.md).
absl::Status BrokersSection::Apply(const RegisterBrokerRecord& record, const ImageState&, Changes* changes) {
  const auto* registered = registrations_.Find(record.broker.id);
  if (registered != nullptr && record.broker.epoch < (*registered)->epoch) {
    return Contradiction(absl::StrCat("a record registers broker ", record.broker.id.value(), " in epoch ",
                                      record.broker.epoch.value(), ", but the broker already has the newer epoch ",
                                      (*registered)->epoch.value()));
  }
  Put(record.broker, changes);
  return absl::OkStatus();
}

absl::Status BrokersSection::Apply(const UnregisterBrokerRecord& record, const ImageState&, Changes* changes) {
  absl::StatusOr<BrokerInfo> broker = FindRegistration(record.broker, record.epoch);
  if (!broker.ok()) return broker.status();
  Erase(record.broker, changes);
  return absl::OkStatus();
}

absl::Status BrokersSection::Apply(const BrokerRegistrationChangeRecord& record, const ImageState&, Changes* changes) {
  absl::StatusOr<BrokerInfo> broker = FindRegistration(record.broker, record.epoch);
  if (!broker.ok()) return broker.status();
  if (record.fenced) broker->fenced = *record.fenced;
  if (record.in_controlled_shutdown) broker->in_controlled_shutdown = *record.in_controlled_shutdown;
  Put(*std::move(broker), changes);
  return absl::OkStatus();
}

// The brokers stay listed, so that elections wait for their logs. But no process holds their new epoch or incarnation,
// so each must register again.
absl::Status BrokersSection::Apply(const RecoveryRecord& record, const ImageState&, Changes* changes) {
  const Registrations before = registrations_;
  before.ForEach([&](NodeId, const std::shared_ptr<const BrokerInfo>& registered) {
    BrokerInfo broker = *registered;
    broker.epoch = BrokerEpoch(record.broker_epoch_base);
    broker.incarnation = IncarnationId();
    broker.fenced = true;
    broker.in_controlled_shutdown = false;
    Put(std::move(broker), changes);
    return true;
  });
  return absl::OkStatus();
}

std::optional<Record> BrokersSection::Cursor::Next(const ImageState& image) {
  const BrokerInfo* next = nullptr;
  const auto take = [&](NodeId id, const std::shared_ptr<const BrokerInfo>& broker) {
    if (id == last_) return true;
    next = broker.get();
    return false;
  };
  if (last_.has_value()) {
    image.brokers().registrations().ForEachFrom(*last_, take);
  } else {
    image.brokers().registrations().ForEach(take);
  }
  if (next == nullptr) return std::nullopt;
  last_ = next->id;
  return RegisterBrokerRecord{*next};
}

MetadataDigest HashBroker(const BrokerInfo& broker) {
  EntryHash hash(EntryKind::kBroker);
  hash.Add(static_cast<uint64_t>(broker.id.value())).Add(static_cast<uint64_t>(broker.epoch.value()));
  hash.Add(broker.incarnation.value()).Add(broker.endpoints.size());
  for (const BrokerEndpoint& endpoint : broker.endpoints) {
    hash.Add(endpoint.address.listener).Add(endpoint.address.host).Add(uint64_t{endpoint.address.port});
    hash.Add(static_cast<uint64_t>(endpoint.security));
  }
  hash.Add(broker.features.size());
  for (const FeatureRange& feature : broker.features) {
    hash.Add(feature.name).Add(static_cast<uint64_t>(feature.min)).Add(static_cast<uint64_t>(feature.max));
  }
  hash.Add(broker.log_dirs.size());
  for (const DirectoryId& directory : broker.log_dirs) hash.Add(directory.value());
  hash.Add(uint64_t{broker.rack.has_value()}).Add(broker.rack.value_or(""));
  hash.Add(uint64_t{broker.fenced}).Add(uint64_t{broker.in_controlled_shutdown});
  return hash.Finish();
}

// ---- Producer ids ---------------------------------------------------------------------------------------------------

void ProducerIdsSection::Changes::Describe(const ImageState&, MetadataDelta* delta) const {
  delta->producer_ids_changed = any;
}

absl::Status ProducerIdsSection::Apply(const ProducerIdsRecord& record, const ImageState&, Changes* changes) {
  if (record.next_producer_id <= next_) {
    return Contradiction(absl::StrCat("a new block of producer ids ends at ", record.next_producer_id,
                                      ", but all ids below ", next_, " are already allocated"));
  }
  if (changes != nullptr) changes->any = true;
  next_ = record.next_producer_id;
  return absl::OkStatus();
}

absl::Status ProducerIdsSection::Apply(const RecoveryRecord& record, const ImageState& image, Changes* changes) {
  return Apply(ProducerIdsRecord{kNoNode, kNoBrokerEpoch, record.next_producer_id}, image, changes);
}

std::optional<Record> ProducerIdsSection::Cursor::Next(const ImageState& image) {
  const int64_t next = image.producer_ids().next();
  if (done_ || next == image.recovery().last().next_producer_id) return std::nullopt;
  done_ = true;
  return ProducerIdsRecord{kNoNode, kNoBrokerEpoch, next};
}

// The digest is a checksum of the metadata, and must be equal on all nodes. Nodes that run release 0.1 don't have
// this section. To match their digest, this section adds nothing until the first producer id is allocated.
MetadataDigest ProducerIdsSection::digest() const {
  if (next_ == 0) return {};
  return EntryHash(EntryKind::kProducerIds).Add(static_cast<uint64_t>(next_)).Finish();
}

}  // namespace quorate::metadata
