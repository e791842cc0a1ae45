#include "cluster/sharded_state/admin/desk_calls.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/client/cluster_client.h"
#include "cluster/client/factories.h"
#include "quorate/metadata.h"
#include "quorate/system.h"

namespace quorate::raft_topics {

absl::StatusOr<TopicDescription> DescribeRaftTopic(AdminClient& admin, const std::string& name) {
  absl::StatusOr<std::vector<TopicDescription>> topics = admin.DescribeTopics(std::vector<std::string>{name});
  if (!topics.ok()) return topics.status();
  if (topics->size() != 1) return client::MismatchedResponse();
  TopicDescription& topic = topics->front();
  if (!topic.status.ok()) return topic.status;
  if (KindIn({topic.configs.begin(), topic.configs.end()}) != TopicKind::kRaft) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("the partitions of ", name, " aren't Raft groups",
                                  topic.configs.empty() ? ", or this user lacks DESCRIBE_CONFIGS on the topic" : ""));
  }
  return std::move(topic);
}

wire::RaftReplicasRequest DeskRequest(int8_t action, const Uuid& topic, int32_t partition) {
  wire::RaftReplicasRequest request;
  request.action = action;
  request.topic_id = topic;
  request.partition = partition;
  request.transfer = static_cast<int64_t>(SystemRandom()->Next());
  return request;
}

absl::StatusOr<wire::RaftReplicasResponse> CallDesk(AdminClient& admin, NodeId instance,
                                                    const wire::RaftReplicasRequest& request, bool tries_once) {
  client::ClusterClient* const sender = client::ClusterClientOf(admin);
  if (sender == nullptr) return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the client isn't quorate's");
  const client::Effect effect =
      request.action == wire::kRecoverReplica ? client::Effect::kOnce : client::Effect::kIdempotent;
  const client::Route route = tries_once ? client::Route::Broker(instance).Once() : client::Route::Broker(instance);
  auto response = sender->Send<wire::RaftReplicasResponse>(request, route, effect);
  if (!response.ok()) return client::WithContext(absl::StrCat("instance ", instance.value()), response.status());
  return response;
}

}  // namespace quorate::raft_topics
