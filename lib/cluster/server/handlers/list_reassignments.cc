// ListPartitionReassignments: lists the partitions that have a reassignment in progress. Besides the reassignment
// tool, kafka-topics --describe sends this request.
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/server/handlers/backend.h"
#include "cluster/server/ruling.h"
#include "metadata/image_state.h"
#include "wire/messages/partition_admin.h"

namespace quorate::kafka {
namespace {

std::vector<int32_t> ReassignedIds(const ReplicaList& replicas) {
  std::vector<int32_t> ids;
  for (const NodeId replica : replicas) ids.push_back(replica.value());
  return ids;
}

// A null `indexes` selects all partitions of the topic. Unknown partitions are left out, as in Kafka.
void AddReassignments(const MetadataImage& image, const TopicInfo& topic, const std::vector<int32_t>* indexes,
                      wire::ListPartitionReassignmentsResponse& response) {
  const metadata::TopicsState& topics = image.state().topics();
  const metadata::TopicState& state = topics.topics[*topics.FindTopicSlot(topic.id)];
  wire::ListPartitionReassignmentsResponse::OngoingTopicReassignment ongoing;
  const auto add = [&](int32_t index) {
    if (index < 0 || index >= state.partition_count || !topics.partitions[state.SlotOf(index)].is_reassigning()) return;
    const PartitionInfo info = topics.partitions[state.SlotOf(index)].Unpack();
    ongoing.partitions.push_back({index, ReassignedIds(info.replicas), ReassignedIds(info.adding_replicas),
                                  ReassignedIds(info.removing_replicas)});
  };
  if (indexes == nullptr) {
    for (int32_t index = 0; index < state.partition_count; ++index) add(index);
  } else {
    for (const int32_t index : *indexes) add(index);
  }
  if (ongoing.partitions.empty()) return;
  ongoing.name = std::string(topic.name);
  response.topics.push_back(std::move(ongoing));
}

wire::ListPartitionReassignmentsResponse ListReassignments(const MetadataImage& image,
                                                           const wire::ListPartitionReassignmentsRequest& request) {
  wire::ListPartitionReassignmentsResponse response;
  if (!request.topics.has_value()) {
    image.ForEachTopic([&](const TopicInfo& topic) {
      AddReassignments(image, topic, nullptr, response);
      return true;
    });
    return response;
  }
  for (const auto& requested : *request.topics) {
    if (const std::optional<TopicInfo> topic = image.FindTopic(requested.name))
      AddReassignments(image, *topic, &requested.partition_indexes, response);
  }
  return response;
}

}  // namespace

void ServeListReassignments(const Backend& backend, ApiTable* table) {
  using wire::ListPartitionReassignmentsRequest;
  using wire::ListPartitionReassignmentsResponse;
  table->Serve<ListPartitionReassignmentsRequest>(
      {.needs = OnCluster<kDescribe>, .listeners = kAllListeners},
      [requests = backend.requests](const Call& call, const ListPartitionReassignmentsRequest& request,
                                    Reply<ListPartitionReassignmentsResponse> reply) {
        // Use the latest metadata. Stale metadata might lack a new reassignment, and the client would then conclude
        // that the reassignment is complete. Without a quorum, respond from this node's metadata anyway, because
        // `topics --describe` sends this request and must keep working.
        requests->FreshImage(call.context, [requests, request, reply = std::move(reply)](
                                               const absl::StatusOr<requests::FreshImage>& fresh) mutable {
          const MetadataImagePtr image = fresh.ok() ? fresh->image : requests->Image();
          std::move(reply)(ListReassignments(*image, request));
        });
      });
}

}  // namespace quorate::kafka
