#include "controller/recovery.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "controller/errors.h"
#include "metadata/image_state.h"
#include "metadata/records.h"
#include "quorate/migration.h"
#include "quorate/status.h"

namespace quorate::controller {
namespace {

// A recovery skips at least 2^18 quorum epochs, and FormNewQuorum stays below 2^24. So leader epochs skip 2^24, and
// stay below 2^30.
constexpr int64_t kLeaderEpochsPerQuorumEpoch = 64;
constexpr int64_t kLeaderEpochJumpMin = int64_t{1} << 24;
// Broker epochs stay below 2^53, which JSON's readers hold exactly.
constexpr int kBrokerEpochShift = 22;
// Producer ids stay below 2^48, where the imported ones begin (quorate/migration.h).
constexpr int kProducerIdShift = 17;

// Returns the highest number in use, on the scale of leader epochs.
int64_t HighestNumber(const Draft& draft) {
  const MetadataImage& image = draft.image();
  int64_t highest = std::max(image.NextProducerId() >> kProducerIdShift,
                             BrokerEpochAt(image, draft.next_offset()).value() >> kBrokerEpochShift);
  highest = std::max<int64_t>(highest, image.state().terms().token_floor());
  const auto& partitions = image.state().topics().partitions;
  for (metadata::Slot slot = 0; slot < partitions.size(); ++slot) {
    highest = std::max<int64_t>({highest, partitions[slot].leader_epoch(), partitions[slot].partition_epoch()});
  }
  return highest;
}

// The recovery changes the partition epoch, which is all that marks a pending import.
bool EndsImport(const MetadataImage& image) {
  bool ends = image.FeatureLevel(kUnconfirmedRecoveryFeature) >= kRecoveryEndedImport;
  image.ForEachLeaderless([&](const PartitionId& id, const PartitionInfo& partition) {
    ends = ends || (AwaitsImport(partition) && image.KindOf(id.topic) == TopicKind::kRecords);
    return !ends;
  });
  return ends;
}

}  // namespace

absl::Status RecordRecovery(Epoch quorum_epoch, Random& random, Draft& draft) {
  const int64_t epoch =
      std::max(quorum_epoch.value() * kLeaderEpochsPerQuorumEpoch, HighestNumber(draft) + kLeaderEpochJumpMin) +
      static_cast<int64_t>(random.Below(kLeaderEpochsPerQuorumEpoch));
  if (epoch > INT32_MAX - kLeaderEpochJumpMin) {
    return MakeError(Reason::kRefused, Outcome::kNotApplied,
                     "too few leader epochs are left for a quorum recovery: import the partitions into a new cluster "
                     "(quorate storage import-partition)");
  }
  // Older metadata need no marks first (RaiseToMinVersion), because the recovery marks every partition as lossy.
  if (draft.image().quorate_version() < kQuorateVersionMin) {
    draft.Add(metadata::FeatureLevelRecord{std::string(kQuorateVersionFeature), kQuorateVersionMin});
  }
  draft.Add(metadata::FeatureLevelRecord{std::string(kUnconfirmedRecoveryFeature),
                                         EndsImport(draft.image()) ? kRecoveryEndedImport : int16_t{1}});
  draft.Add(
      metadata::RecoveryRecord{static_cast<int32_t>(epoch), epoch << kBrokerEpochShift, epoch << kProducerIdShift});
  return absl::OkStatus();
}

BrokerEpoch BrokerEpochAt(const MetadataImage& image, Offset offset) {
  const int64_t base = metadata::LastRecovery(image).broker_epoch_base;
  return BrokerEpoch(base + std::min(offset.value(), INT64_MAX - base));  // a heartbeat may carry any offset
}

absl::Status CheckPreviousEpoch(const BrokerRegistrationRequest& request, const Draft& draft) {
  if (request.previous_epoch == BrokerEpoch(INT64_MAX)) return absl::OkStatus();  // names no registration
  // An unregistered broker may bring any offset from a metadata log that was reformatted; its partitions become strays.
  // Only an epoch from another recovery tells against it.
  const BrokerInfo* known = draft.image().FindBroker(request.broker);
  const BrokerEpoch highest = known != nullptr ? known->epoch
                                               : std::max(BrokerEpochAt(draft.image(), draft.next_offset()),
                                                          BrokerEpoch(kLeaderEpochJumpMin << kBrokerEpochShift));
  if (request.previous_epoch <= highest) return absl::OkStatus();
  return MakeKafkaError(
      kInvalidRegistration,
      absl::StrCat("Broker ", request.broker.value(), " has stored the broker epoch ", request.previous_epoch.value(),
                   ", which this metadata log never gave it, so the metadata is older than the broker's records. Stop "
                   "all nodes and run quorate member recover, or give "
                   "the broker an empty disk."));
}

bool AwaitsFirstLeader(const PartitionInfo& partition, int32_t recovery_epoch) {
  return recovery_epoch > 0 && partition.lossy_leader_epoch == recovery_epoch;
}

}  // namespace quorate::controller
