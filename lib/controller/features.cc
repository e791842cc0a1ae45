#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "controller/admin_decisions.h"
#include "controller/errors.h"
#include "metadata/derived_features.h"
#include "metadata/image_state.h"
#include "quorate/status.h"

namespace quorate::controller {
namespace {

using RequestedFeature = UpdateFeaturesRequest::Feature;

// Below this quorate.version, no controller has marked its lossy elections.
constexpr int16_t kFirstLevelWithMarks = 3;

const metadata::DerivedFeature* FindDerivedFeature(absl::string_view name) {
  const auto* const found = std::ranges::find(metadata::kDerivedFeatures, name, &metadata::DerivedFeature::name);
  return found == std::end(metadata::kDerivedFeatures) ? nullptr : found;
}

std::string Levels(int16_t min, int16_t max) {
  return min == max ? absl::StrCat("level ", min) : absl::StrCat("levels ", min, " to ", max);
}

// Returns the reason why the requested feature level must be refused, or an empty string if the level is allowed.
std::string ReasonAgainst(const RequestedFeature& requested, const MetadataImage& image) {
  const int16_t present = image.FeatureLevel(requested.name);
  if (requested.level < 0) return "A feature version cannot be less than 0.";
  if (const metadata::DerivedFeature* const derived = FindDerivedFeature(requested.name)) {
    if (requested.level == derived->level) return {};
    return absl::StrCat("It can't be changed: its level is ", derived->level, ".");
  }
  if (requested.name == kUnconfirmedRecoveryFeature) {
    return requested.level > present ? "Only a quorum recovery sets it." : "";
  }
  if (requested.name != kMetadataVersionFeature && requested.name != kQuorateVersionFeature) {
    return "The controller does not support this feature.";
  }
  if (requested.level < present && !requested.allow_downgrade) {
    return "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe "
           "downgrade.";
  }
  if (requested.level > present && requested.allow_downgrade) return "Can't downgrade to a newer version.";
  if (requested.name == kQuorateVersionFeature) {
    if (requested.level == present) return {};
    return requested.level < present ? "Its level never falls: the log may have records that older releases can't read."
                                     : "Its level rises by itself once all nodes support the next level.";
  }
  if (requested.level < kMetadataVersionMin || requested.level > kMetadataVersionMax) {
    return absl::StrCat("The controller only supports ", Levels(kMetadataVersionMin, kMetadataVersionMax), ".");
  }
  std::string against;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    for (const FeatureRange& range : broker.features) {
      if (range.name != requested.name || (range.min <= requested.level && requested.level <= range.max)) continue;
      against = absl::StrCat("Broker ", broker.id.value(), " only supports ", Levels(range.min, range.max), ".");
    }
    return against.empty();
  });
  return against;
}

int16_t MaxQuorateVersionOf(const BrokerInfo& broker) {
  for (const FeatureRange& range : broker.features) {
    if (range.name == kQuorateVersionFeature) return range.max;
  }
  return 0;  // a broker of release 0.1 doesn't advertise this feature
}

// The winner of an unclean election may lack committed records, which the other replicas must then truncate. They do so
// only if the metadata mark an election after their last epoch as lossy. A member of the ISR has already truncated.
bool MayHaveMissedElection(const metadata::PartitionState& state, PartitionInfo& partition) {
  if (state.free() || state.leader_epoch() == 0) return false;
  state.UnpackInto(partition);
  return partition.isr.size() < partition.replicas.size() && partition.lossy_leader_epoch < partition.leader_epoch;
}

}  // namespace

absl::StatusOr<UpdateFeaturesResponse> UpdateFeatures(const UpdateFeaturesRequest& request, Draft& draft) {
  const MetadataImage& image = draft.image();
  for (const RequestedFeature& requested : request.features) {
    if (const std::string against = ReasonAgainst(requested, image); !against.empty()) {
      return MakeKafkaError(kInvalidUpdateVersion, absl::StrCat("Invalid update version ", requested.level,
                                                                " for feature ", requested.name, ". ", against));
    }
    if (FindDerivedFeature(requested.name) == nullptr && requested.level != image.FeatureLevel(requested.name)) {
      draft.Add(metadata::FeatureLevelRecord{requested.name, requested.level});
    }
  }
  return UpdateFeaturesResponse{};
}

int16_t HighestVersion(const ControllerConfig& config) {
  return std::clamp(config.quorate_version_max, kQuorateVersionMin, kQuorateVersionMax);
}

void RaiseToMinVersion(const ControllerConfig& config, metadata::Slot& unmarked, Draft& draft) {
  const metadata::TopicsState& topics = draft.image().state().topics();
  const bool needs_marks = draft.image().quorate_version() < kFirstLevelWithMarks;
  PartitionInfo partition;
  for (metadata::Slot slot = unmarked; needs_marks && slot < topics.partitions.size(); ++slot) {
    if (!MayHaveMissedElection(topics.partitions[slot], partition)) continue;
    if (draft.size() == 0) unmarked = slot;  // no further, because the log may refuse this batch
    if (draft.size() >= config.slice_records) return;
    metadata::PartitionChangeRecord mark{topics.IdOf(topics.partitions[slot]), {}, {}, {}, {}};
    mark.lossy_leader_epoch = partition.leader_epoch;
    draft.Add(std::move(mark));
  }
  draft.Add(metadata::FeatureLevelRecord{std::string(kQuorateVersionFeature), kQuorateVersionMin});
}

RaiseVersionResponse RaiseVersion(const RaiseVersionRequest& request, const ControllerConfig& config, Draft& draft) {
  const MetadataImage& image = draft.image();
  RaiseVersionResponse response{image.quorate_version(), {}};
  if (response.level >= HighestVersion(config)) return response;
  const auto next = static_cast<int16_t>(response.level + 1);
  const auto wait_for = [&](absl::string_view what, NodeId id, int16_t known) {
    response.waits_for = absl::StrCat(what, " ", id.value(), " knows levels up to ", known);
  };
  if (request.least_known < next) {
    wait_for("node", request.least, request.least_known);
    return response;
  }
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (MaxQuorateVersionOf(broker) < next) wait_for("the registered broker", broker.id, MaxQuorateVersionOf(broker));
    return response.waits_for.empty();
  });
  if (!response.waits_for.empty()) return response;
  draft.Add(metadata::FeatureLevelRecord{std::string(kQuorateVersionFeature), next});
  response.level = next;
  return response;
}

}  // namespace quorate::controller
