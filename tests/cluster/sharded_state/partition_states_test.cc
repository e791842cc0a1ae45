// The state that `quorate partitions` concludes from the replicas' answers.
#include <map>

#include "cluster/sharded_state/admin/desk_calls.h"
#include "support/catch.h"

namespace quorate::raft_topics::partition_states_test {
namespace {

TEST_CASE("A partition whose leader has outlived most of its disks has no majority", "[shard_recovery]") {
  using State = RaftPartitionDescription::State;
  TopicDescription topic;
  topic.partitions.emplace_back().replicas = {NodeId(1), NodeId(2), NodeId(3)};
  std::map<NodeId, wire::RaftReplicasResponse> lists;
  for (const NodeId id : topic.partitions[0].replicas) {
    auto& replica = lists[id].replicas.emplace_back();
    replica.directory_id = Uuid(7, id.value());
    replica.log_end = 10;
    replica.leads = id == NodeId(1);
    replica.voters = {{1, Uuid(7, 1)}, {2, Uuid(7, 2)}, {3, Uuid(7, 3)}};
  }
  const auto judged = [&] { return JudgePartitions(topic, lists).value().at(0); };
  lists.erase(NodeId(3));
  CHECK(judged().state == State::kLed);
  lists[NodeId(2)].replicas[0].directory_id = Uuid(8, 2);
  CHECK(judged().state == State::kNoMajority);
  CHECK(judged().survivor == NodeId(1));
}

}  // namespace
}  // namespace quorate::raft_topics::partition_states_test
