// File: cluster/health/snapshot.h
//
// The state of a node and its cluster at one moment. It holds everything that the HTTP listener shows.
// These types only hold data, and do no locking.
#ifndef QUORATE_CLUSTER_HEALTH_SNAPSHOT_H_
#define QUORATE_CLUSTER_HEALTH_SNAPSHOT_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/call_context.h"
#include "cluster/health/cluster_facts.h"
#include "quorate/metadata.h"
#include "quorate/metrics.h"

namespace quorate::http {

// This node's release, such as "0.4.0".
absl::string_view Release();

struct GroupLag {
  // By partition, the number of records that the group has yet to commit; nullopt if that is unknown.
  using Partitions = std::map<int32_t, std::optional<int64_t>>;

  std::string id = {};
  std::string state = {};
  NodeId coordinator = kNoNode;
  std::map<std::string, Partitions> by_topic = {};
};

struct GroupSurvey {
  std::vector<GroupLag> groups = {};
  // By coordinator, the number of groups that `groups` lacks. It is at least 1 if the coordinator couldn't be asked.
  std::map<NodeId, int64_t> omitted = {};
  std::string problem = {};  // if not empty, says why unknown groups may exist
};

struct Snapshot {
  NodeId self = kNoNode;
  std::string cluster = {};  // the cluster id, in text form
  absl::Time time = {};
  absl::Status ready = {};  // OK, or why this node isn't ready
  MetadataImagePtr image = MetadataImage::Empty();
  int32_t fallback_min_isr = 1;       // min.insync.replicas from this node's configuration file
  QuorumDescription own_quorum = {};  // as this node sees it
  ClusterFacts facts = {};
  // True while this node knows no leader of the quorum. `image` may then be outdated, and so may the facts from it.
  bool is_stale = false;
  std::string survey_problem = {};           // if not empty, says why this node doesn't query the brokers
  std::vector<HealthProblem> problems = {};  // with the notices
  GroupSurvey groups = {};
  Metrics metrics = {};
  std::shared_ptr<const TopicFilter> listed_topics = {};  // those of `image` that the page names
};

}  // namespace quorate::http

#endif  // QUORATE_CLUSTER_HEALTH_SNAPSHOT_H_
