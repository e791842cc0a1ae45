// DescribeQuorum: returns the leader of the metadata log, and the progress of each replica. This file gets that
// information from cluster/requests/admin/describe_quorum.cc, and converts it to Kafka's format.
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "wire/errors.h"
#include "wire/messages/quorum.h"

namespace quorate::kafka {
namespace {

using wire::DescribeQuorumRequest;
using wire::DescribeQuorumResponse;

constexpr absl::string_view kMetadataTopic = "__cluster_metadata";

int64_t Millis(absl::Time time) { return time == absl::InfinitePast() ? -1 : absl::ToUnixMillis(time); }

std::vector<DescribeQuorumResponse::ReplicaState> Show(const std::vector<ReplicaStatus>& replicas) {
  std::vector<DescribeQuorumResponse::ReplicaState> shown;
  for (const ReplicaStatus& replica : replicas) {
    DescribeQuorumResponse::ReplicaState& state = shown.emplace_back();
    state.replica_id = replica.key.id.value();
    state.replica_directory_id = replica.key.directory.value();
    state.log_end_offset = replica.log_end.value();
    state.last_fetch_timestamp = Millis(replica.last_fetch);
    state.last_caught_up_timestamp = Millis(replica.last_caught_up);
  }
  return shown;
}

DescribeQuorumResponse::PartitionData ShowPartition(const QuorumDescription& quorum, bool is_metadata, int32_t index) {
  DescribeQuorumResponse::PartitionData shown;
  shown.partition_index = index;
  shown.error_message = "";
  if (!is_metadata || index != 0) {
    shown.error_code = wire::kUnknownTopicOrPartition;
    shown.error_message = "only partition 0 of __cluster_metadata has a quorum";
    return shown;
  }
  shown.leader_id = quorum.leader.value();
  shown.leader_epoch = quorum.epoch.value();
  shown.high_watermark = quorum.high_watermark.value();
  shown.current_voters = Show(quorum.voters);
  shown.observers = Show(quorum.observers);
  return shown;
}

DescribeQuorumResponse MakeResponse(const DescribeQuorumRequest& request, const QuorumDescription& quorum) {
  DescribeQuorumResponse response;
  response.error_message = "";
  for (const DescribeQuorumRequest::TopicData& topic : request.topics) {
    DescribeQuorumResponse::TopicData& shown = response.topics.emplace_back();
    shown.topic_name = topic.topic_name;
    for (const DescribeQuorumRequest::PartitionData& partition : topic.partitions) {
      shown.partitions.push_back(ShowPartition(quorum, topic.topic_name == kMetadataTopic, partition.partition_index));
    }
  }
  for (const ReplicaStatus& voter : quorum.voters) {
    DescribeQuorumResponse::Node& node = response.nodes.emplace_back();
    node.node_id = voter.key.id.value();
    for (const Endpoint& endpoint : voter.endpoints) {
      DescribeQuorumResponse::Listener& listener = node.listeners.emplace_back();
      listener.name = endpoint.listener;
      listener.host = endpoint.host;
      listener.port = endpoint.port;
    }
  }
  return response;
}

void DropRepeatedItems(wire::DescribeQuorumRequest* request) {
  std::map<std::string, std::set<int32_t>> named;
  for (auto& topic : request->topics) {
    std::set<int32_t>& seen = named[topic.topic_name];
    std::erase_if(topic.partitions, [&](const auto& each) { return !seen.insert(each.partition_index).second; });
  }
}

}  // namespace

void ServeDescribeQuorum(const Backend& backend, ApiTable* table) {
  table->Serve<DescribeQuorumRequest>(
      {.needs = kByRow, .listeners = kAllListeners, .drop_repeats = DropRepeatedItems},
      [backend](const Call& call, DescribeQuorumRequest request, Reply<DescribeQuorumResponse> reply) {
        backend.requests->Call(requests::DescribeQuorumRequest(), call.context,
                               [request = std::move(request),
                                reply = std::move(reply)](const absl::StatusOr<QuorumDescription>& quorum) mutable {
                                 if (quorum.ok()) return std::move(reply)(MakeResponse(request, *quorum));
                                 DescribeQuorumResponse refused;
                                 refused.error_code = ErrorCodeOf(quorum.status());
                                 refused.error_message = ErrorMessageOf(quorum.status());
                                 std::move(reply)(std::move(refused));
                               });
      });
}

}  // namespace quorate::kafka
