#include "controller/version.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"

namespace quorate::controller {
namespace {

int16_t KnownTo(const BrokerInfo& broker) {
  for (const FeatureRange& range : broker.features) {
    if (range.name == kQuorateVersionFeature) return range.max;
  }
  return 0;  // release 0.1
}

// Lossy elections aren't recorded below level 3. A replica that missed one must truncate its log before level 3 makes
// it refuse truncations. Once it is back in the ISR, it has done so.
bool MayHaveMissedElection(const MetadataImage& image, NodeId broker) {
  if (image.IsrCount(broker) == image.ReplicaCount(broker)) return false;
  bool missed = false;
  image.ForEachReplicaOf(broker, [&](const PartitionId&, const PartitionInfo& partition) {
    missed = partition.leader != kNoNode && partition.leader_epoch > 0 && !partition.InIsr(broker);
    return !missed;
  });
  return missed;
}

}  // namespace

bool MayRiseFurther(const ControllerConfig& config, const MetadataImage& image) {
  return image.quorate_version() < std::min(config.quorate_version_max, kQuorateVersionMax);
}

RaiseVersionResponse RaiseVersion(const RaiseVersionRequest& request, const ControllerConfig& config, Draft& draft) {
  const MetadataImage& image = draft.image();
  RaiseVersionResponse response{image.quorate_version(), {}};
  if (!MayRiseFurther(config, image)) return response;
  const auto next = static_cast<int16_t>(response.level + 1);
  const auto wait_for = [&](absl::string_view what, NodeId id, int16_t known) {
    response.waits_for = absl::StrCat(what, " ", id.value(), " knows levels up to ", known);
  };
  if (request.least_known < next) {
    wait_for("node", request.least, request.least_known);
    return response;
  }
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (KnownTo(broker) < next) {
      wait_for("the registered broker", broker.id, KnownTo(broker));
    } else if (next == kQuorateVersionElr && MayHaveMissedElection(image, broker.id)) {
      response.waits_for = absl::StrCat("broker ", broker.id.value(), " has replicas that aren't in sync");
    }
    return response.waits_for.empty();
  });
  if (!response.waits_for.empty()) return response;
  draft.Add(metadata::FeatureLevelRecord{std::string(kQuorateVersionFeature), next});
  response.level = next;
  return response;
}

}  // namespace quorate::controller
