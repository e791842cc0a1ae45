// File: controller/factor.h
//
// How many replicas a topic should have if nobody has named a factor: one for each broker that can host it, up to
// three. The metadata remember which topics got fewer (metadata::FactorChoice), and growth.h adds the rest later.
//
// Pure functions.
#ifndef QUORATE_CONTROLLER_FACTOR_H_
#define QUORATE_CONTROLLER_FACTOR_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "metadata/partition_state.h"
#include "metadata/records.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::controller {

// Each has a configuration key for its factor, up to which it grows.
inline constexpr std::array<absl::string_view, 3> kInternalTopics = {"__consumer_offsets", "__transaction_state",
                                                                     "__share_group_state"};
bool IsInternal(absl::string_view topic);

// default.replication.factor: the controller's, or else, for a Kafka topic, the brokers' highest. -1 if it is unset.
int32_t NamedDefaultFactor(const ControllerConfig& config, const MetadataImage& image, TopicKind kind);

// The highest number of replicas that a registered instance's declaration names for the topic, or 0.
int32_t DeclaredFactor(const MetadataImage& image, const TopicInfo& topic);

// Places a new topic for which nobody has named a factor.
absl::StatusOr<std::vector<ReplicaList>> PlaceUnnamed(Draft& draft, TopicKind kind, absl::string_view topic,
                                                      int32_t partitions, Random& random);

// What the metadata must remember of a new topic with `replicas` replicas.
metadata::FactorChoice ChoiceForNewTopic(const MetadataImage& image, TopicKind kind, bool is_named, size_t replicas);

// Ends the topic's growth, and the notice of its single copies. Does nothing below kQuorateVersionSafeDefaults.
void NoteOperatorsChoice(const TopicId& topic, Draft& draft);

// Lets a topic with data grow back that an evacuation leaves with `replicas` of its `former` ones, unless an operator
// has set its factor. Does nothing below kQuorateVersionSafeDefaults.
void NoteEvacuation(const TopicId& topic, size_t former, size_t replicas, Draft& draft);

// The replicas that each partition of the topic should have by now. 0 if the topic doesn't grow.
size_t ReplicasWanted(const ControllerConfig& config, const MetadataImage& image, const TopicInfo& topic);

// Visits the topic's partitions that have fewer replicas than that, or are still copying the added ones.
using GrowingVisitor = absl::FunctionRef<void(const PartitionId&, const metadata::PartitionState&)>;
void ForEachGrowing(const ControllerConfig& config, const MetadataImage& image, const TopicInfo& topic,
                    GrowingVisitor visit);
// The same for all topics.
void ForEachGrowing(const ControllerConfig& config, const MetadataImage& image, GrowingVisitor visit);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_FACTOR_H_
