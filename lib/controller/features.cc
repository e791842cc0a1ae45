#include "controller/features.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "controller/errors.h"
#include "quorate/status.h"

namespace quorate::controller {
namespace {

using AskedFeature = UpdateFeaturesRequest::Feature;

std::string Levels(int16_t min, int16_t max) {
  return min == max ? absl::StrCat("level ", min) : absl::StrCat("levels ", min, " to ", max);
}

// Why the cluster can't be at that level; empty: it can.
std::string ReasonAgainst(const AskedFeature& asked, const MetadataImage& image) {
  const int16_t present = image.FeatureLevel(asked.name);
  if (asked.level < 0) return "A feature version cannot be less than 0.";
  if (asked.name != kMetadataVersionFeature && asked.name != kQuorateVersionFeature) {
    return "The controller does not support this feature.";
  }
  if (asked.level < present && !asked.allow_downgrade) {
    return "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe "
           "downgrade.";
  }
  if (asked.level > present && asked.allow_downgrade) return "Can't downgrade to a newer version.";
  if (asked.name == kQuorateVersionFeature) {
    if (asked.level == present) return {};
    return asked.level < present ? "It never falls: the log may have records that the older level doesn't know."
                                 : "It rises by itself, once all nodes know the next level.";
  }
  if (asked.level < kMetadataVersionMin || asked.level > kMetadataVersionMax) {
    return absl::StrCat("The controller only supports ", Levels(kMetadataVersionMin, kMetadataVersionMax), ".");
  }
  std::string against;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    for (const FeatureRange& range : broker.features) {
      if (range.name != asked.name || (range.min <= asked.level && asked.level <= range.max)) continue;
      against = absl::StrCat("Broker ", broker.id.value(), " only supports ", Levels(range.min, range.max), ".");
    }
    return against.empty();
  });
  return against;
}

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

absl::StatusOr<UpdateFeaturesResponse> UpdateFeatures(const UpdateFeaturesRequest& request, Draft& draft) {
  const MetadataImage& image = draft.image();
  for (const AskedFeature& asked : request.features) {
    if (const std::string against = ReasonAgainst(asked, image); !against.empty()) {
      return MakeKafkaError(kInvalidUpdateVersion, absl::StrCat("Invalid update version ", asked.level, " for feature ",
                                                                asked.name, ". ", against));
    }
    if (asked.level != image.FeatureLevel(asked.name)) {
      draft.Add(metadata::FeatureLevelRecord{asked.name, asked.level});
    }
  }
  return UpdateFeaturesResponse{};
}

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
