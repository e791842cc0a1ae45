#include "broker/share_delivery/share_state_client.h"

#include <algorithm>
#include <optional>

#include "broker/replicas/remote_requests.h"
#include "wire/coordinator_key.h"

namespace quorate::broker {
namespace {

std::optional<PartitionId> ShareStateLogOf(const MetadataImage& image, absl::string_view group) {
  const std::optional<TopicInfo> topic = image.FindTopic(kShareStateTopic);
  if (!topic.has_value()) return std::nullopt;
  return PartitionId{topic->id, wire::CoordinatorPartition(group, topic->partition_count)};
}

wire::ShareGroupStateResponse ShareStateError(wire::ErrorCode error) { return OfShares::Refuse({}, 0, error); }

}  // namespace

NodeId ShareCoordinatorOf(const MetadataImage& image, absl::string_view group) {
  const std::optional<PartitionId> id = ShareStateLogOf(image, group);
  const std::optional<PartitionInfo> log =
      id.has_value() ? image.FindPartition(id->topic, id->partition) : std::nullopt;
  return log.has_value() ? log->leader : kNoNode;
}

void ShareStateClient::Send(wire::ShareGroupStateRequest request, Done done) const {
  const MetadataImagePtr image = table_->image();
  const NodeId coordinator = ShareCoordinatorOf(*image, request.group_id);
  if (coordinator == context_->options.self) return Serve(std::move(request), std::move(done));
  if (coordinator == kNoNode || channel_ == nullptr)
    return std::move(done)(ShareStateError(wire::kCoordinatorNotAvailable));
  ReplicaChannel::Done<wire::ShareGroupStateResponse> finish =
      [done = std::move(done)](const absl::StatusOr<Received<wire::ShareGroupStateResponse>>& received) mutable {
        std::move(done)(received.ok() ? *received->response : ShareStateError(wire::kCoordinatorNotAvailable));
      };
  context_->remote->Watch({coordinator, *ShareStateLogOf(*image, request.group_id)}, &finish);
  channel_->ShareGroupState(coordinator, std::make_shared<const wire::ShareGroupStateRequest>(std::move(request)),
                            context_->options.share_write_timeout, std::move(finish));
}

void ShareStateClient::Serve(wire::ShareGroupStateRequest request, Done done) const {
  const MetadataImagePtr image = table_->image();
  const std::optional<PartitionId> log = ShareStateLogOf(*image, request.group_id);
  if (!log.has_value()) return std::move(done)(ShareStateError(wire::kCoordinatorNotAvailable));
  // A deposed leader could safely load the state, but would take it from its successor again and again.
  const auto is_deposed = [&](const wire::ShareState& state) {
    const std::optional<PartitionInfo> info = image->FindPartition(TopicId(state.topic_id), state.partition);
    return shares::Action{state.action} == shares::Action::kLoad && info.has_value() &&
           info->leader_epoch > state.leader_epoch;
  };
  if (std::ranges::any_of(request.partitions, is_deposed))
    return std::move(done)(ShareStateError(wire::kFencedLeaderEpoch));
  shards_->Handle(log->partition, {}, std::move(request), std::move(done));
}

}  // namespace quorate::broker
