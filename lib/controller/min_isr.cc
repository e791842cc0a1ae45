#include "controller/min_isr.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "metadata/image_state.h"

namespace quorate::controller {

size_t MinIsrOf(const MetadataImage& image, const TopicId& topic) {
  for (const ConfigMap* values : {&image.TopicConfigs(topic), &image.ClusterConfigs()}) {
    const auto found = values->find(kMinIsrKey);
    int32_t value = 1;
    if (found != values->end() && absl::SimpleAtoi(found->second, &value))
      return static_cast<size_t>(std::max(value, 1));
  }
  return 1;
}

bool MustPublishMinIsr(const ControllerConfig& config, const MetadataImage& image) {
  return config.min_insync_replicas > 1 && image.quorate_version() >= kQuorateVersionElr &&
         !image.ClusterConfigs().contains(kMinIsrKey);
}

// No ELR needs clearing: the topics that this affects had a minimum of 1, and so no eligible replicas.
void PublishMinIsr(const ControllerConfig& config, Draft& draft) {
  if (!MustPublishMinIsr(config, draft.image())) return;
  draft.Add(metadata::ConfigRecord{metadata::ResourceOf(kNoNode), std::string(kMinIsrKey),
                                   absl::StrCat(config.min_insync_replicas)});
}

void ClearElrs(absl::string_view topic, Draft& draft) {
  const MetadataImage& image = draft.image();
  const metadata::TopicsState& topics = image.state().topics();
  const auto clear = [&](const TopicInfo& info) {
    const metadata::TopicState& state = topics.topics[*topics.FindTopicSlot(info.id)];
    for (int32_t p = 0; p < state.partition_count; ++p) {
      if (!topics.partitions[state.SlotOf(p)].has_elr()) continue;
      metadata::PartitionChangeRecord record{{info.id, p}, {}, {}, {}, {}};
      record.elr.emplace();
      draft.Add(std::move(record));
    }
  };
  if (topic.empty()) {
    image.ForEachTopic([&](const TopicInfo& info) {
      if (!image.TopicConfigs(info.id).contains(kMinIsrKey)) clear(info);
      return true;
    });
  } else if (const std::optional<TopicInfo> info = image.FindTopic(topic)) {
    clear(*info);
  }
}

}  // namespace quorate::controller
