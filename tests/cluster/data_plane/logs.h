// Steps of a test that plays a replicated topic's application, and only pretends to store records.
#ifndef QUORATE_TESTS_CLUSTER_DATA_PLANE_LOGS_H_
#define QUORATE_TESTS_CLUSTER_DATA_PLANE_LOGS_H_

#include <cstdint>
#include <initializer_list>
#include <string>

#include "cluster/data_plane/planes.h"

namespace quorate::shards_test {

inline LogPosition At(int32_t epoch, int64_t end) { return {Epoch(epoch), Offset(end)}; }

inline ReplicaList Members(std::initializer_list<int> ids) {
  ReplicaList members;
  for (const int id : ids) members.push_back(NodeId(id));
  return members;
}

// One partition, which node 1 leads.
inline void CreateLog(Planes& planes, const std::string& min_isr = "2", const std::string& lease_ms = "0") {
  RequireOk(planes->CreateTopic(
      {.name = "log",
       .assignments = {{NodeId(1), NodeId(2), NodeId(3)}},
       .configs = {
           {"quorate.data.plane", "replicated"}, {"quorate.lease.ms", lease_ms}, {"min.insync.replicas", min_isr}}}));
  REQUIRE(Soon([&] { return planes.ShardOf(1) && planes.ShardOf(2) && planes.ShardOf(3); }));
}

// Fails while the two nodes have no shards of the same epoch.
inline absl::StatusOr<FollowerProgress> Acknowledge(Planes& planes, int follower, int leader, LogPosition end) {
  const ShardPtr from = planes.ShardOf(follower);
  const ShardPtr to = planes.ShardOf(leader);
  if (from == nullptr || to == nullptr) return absl::UnavailableError("no shard");
  const absl::StatusOr<std::string> bytes = from->Acknowledge(end);
  return bytes.ok() ? to->Report(*bytes) : bytes.status();
}

}  // namespace quorate::shards_test

#endif  // QUORATE_TESTS_CLUSTER_DATA_PLANE_LOGS_H_
