#include "cluster/server/ruling.h"

#include "absl/status/status.h"
#include "quorate/status.h"

namespace quorate::kafka {

wire::ErrorCode AnyRuling::Judge(AclOperation operation, Resource resource) const {
  return wire::ErrorCode{KafkaErrorOf(access.Check(operation, resource))};
}

wire::ErrorCode AnyRuling::JudgeTopicId(AclOperation operation, const Uuid& id) {
  const std::optional<TopicInfo> found = image().FindTopic(TopicId(id));
  return found.has_value() ? Judge(operation, Resource::Topic(found->name)) : wire::kUnknownTopicId;
}

const MetadataImage& AnyRuling::image() {
  if (image_ == nullptr) image_ = parts.image();
  return *image_;
}

std::optional<std::string> RefusalText(wire::ErrorCode error) {
  for (const AclResourceType type : {AclResourceType::kTopic, AclResourceType::kGroup, AclResourceType::kCluster,
                                     AclResourceType::kTransactionalId}) {
    const absl::Status refusal = security::AuthorizationError(type);
    if (KafkaErrorOf(refusal) == error) return std::string(refusal.message());
  }
  return std::nullopt;
}

void Narrow(const Access& access, Resource resource, int32_t* operations) {
  if (*operations != INT32_MIN) *operations &= static_cast<int32_t>(access.OperationsOn(resource) & INT32_MAX);
}

void NarrowForCluster(const Access& access, int32_t* operations) {
  if (*operations != INT32_MIN && !access.Allows(kDescribe, Resource::Cluster())) *operations = 0;
  Narrow(access, Resource::Cluster(), operations);
}

}  // namespace quorate::kafka
