#include "metadata/records.h"

#include <cstdint>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "metadata/image_state.h"

namespace quorate::metadata {

std::optional<NodeId> BrokerOf(const ConfigResource& resource) {
  if (resource.type != ConfigResourceType::kBroker) return std::nullopt;
  if (resource.name.empty()) return kNoNode;
  int32_t id = -1;
  if (!absl::SimpleAtoi(resource.name, &id) || id < 0 || absl::StrCat(id) != resource.name) return std::nullopt;
  return NodeId(id);
}

ConfigResource ResourceOf(NodeId broker) {
  return {ConfigResourceType::kBroker, broker == kNoNode ? "" : absl::StrCat(broker.value())};
}

const RecoveryRecord& LastRecovery(const MetadataImage& image) { return image.state().recovery().last(); }

}  // namespace quorate::metadata
