#include "controller/imports.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "quorate/migration.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::controller {

absl::StatusOr<std::optional<int32_t>> ImportEpochOf(const CreateTopicsRequest::Topic& topic) {
  const auto given =
      std::ranges::find_if(topic.configs, [](const auto& one) { return one.key == kImportLeaderEpochKey; });
  if (given == topic.configs.end()) return std::nullopt;
  int32_t epoch = 0;
  if (absl::SimpleAtoi(given->value.value_or(""), &epoch) && epoch > 0 && epoch <= kImportLeaderEpochMax) return epoch;
  return MakeKafkaError(wire::kInvalidConfig, absl::StrCat(kImportLeaderEpochKey, " must be a whole number from 1 to ",
                                                           kImportLeaderEpochMax, "."));
}

absl::Status TakeImportTopicId(ConfigMap& values) {
  const auto given = values.find(kImportTopicIdKey);
  if (given == values.end()) return absl::OkStatus();
  if (Uuid::Parse(given->second).value_or(Uuid()) == Uuid())
    return MakeKafkaError(wire::kInvalidConfig, absl::StrCat(kImportTopicIdKey, " must be a topic id."));
  values.erase(given);
  return absl::OkStatus();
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
