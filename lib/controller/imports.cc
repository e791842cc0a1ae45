#include "controller/imports.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "metadata/version_gate.h"
#include "quorate/migration.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::controller {
namespace {

// A broker of an earlier release would report its empty replica, and can't read an import that has leader epochs.
constexpr int16_t kQuorateVersionImports = 7;
// An earlier controller would refuse every further change of the topic's settings.
constexpr int16_t kQuorateVersionImportTopicIds = 11;

}  // namespace

absl::StatusOr<std::optional<int32_t>> ImportEpochOf(const CreateTopicsRequest::Topic& topic,
                                                     const MetadataImage& image) {
  const auto given =
      std::ranges::find_if(topic.configs, [](const auto& one) { return one.key == kImportLeaderEpochKey; });
  if (given == topic.configs.end()) return std::nullopt;
  const absl::Status old = metadata::RequireQuorateVersion(image, kQuorateVersionImports, "A topic for an import");
  if (!old.ok()) return old;
  int32_t epoch = 0;
  if (absl::SimpleAtoi(given->value.value_or(""), &epoch) && epoch > 0 && epoch <= kImportLeaderEpochMax) return epoch;
  return MakeKafkaError(wire::kInvalidConfig, absl::StrCat(kImportLeaderEpochKey, " must be a whole number from 1 to ",
                                                           kImportLeaderEpochMax, "."));
}

absl::Status TakeImportTopicId(ConfigMap& values, const MetadataImage& image) {
  const auto given = values.find(kImportTopicIdKey);
  if (given == values.end()) return absl::OkStatus();
  if (Uuid::Parse(given->second).value_or(Uuid()) == Uuid())
    return MakeKafkaError(wire::kInvalidConfig, absl::StrCat(kImportTopicIdKey, " must be a topic id."));
  values.erase(given);
  return metadata::RequireQuorateVersion(image, kQuorateVersionImportTopicIds, kImportTopicIdKey);
}

void AwaitImport(int32_t leader_epoch, PartitionInfo& partition) {
  partition.leader = kNoNode;
  partition.isr.clear();
  partition.leader_epoch = leader_epoch;
}

bool KeepsAwaitingImport(const PartitionInfo& current, const PartitionTarget& target) {
  const bool is_forced = target.by_operator && target.mode == ElectionMode::kUnclean;
  return AwaitsImport(current) && target.mode != ElectionMode::kRecovery && !is_forced;
}

}  // namespace quorate::controller
