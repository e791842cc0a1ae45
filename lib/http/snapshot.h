// File: http/snapshot.h
//
// The state of a node and its cluster at one moment. It holds everything that the HTTP listener shows.
// These types only hold data, and do no locking.
#ifndef QUORATE_HTTP_SNAPSHOT_H_
#define QUORATE_HTTP_SNAPSHOT_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "http/cluster_facts.h"
#include "quorate/metadata.h"
#include "quorate/metrics.h"

namespace quorate::http {

struct GroupLag {
  std::string id = {};
  std::string state = {};
  NodeId coordinator = kNoNode;
  std::map<std::string, int64_t> by_topic = {};  // for each topic, the number of records after the committed offsets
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
  std::vector<HealthProblem> problems = {};
  std::vector<GroupLag> groups = {};
  // The number of groups missing from `groups`, because there were too many or a coordinator didn't respond.
  int64_t groups_omitted = 0;
  Metrics metrics = {};
};

}  // namespace quorate::http

#endif  // QUORATE_HTTP_SNAPSHOT_H_
