// File: monitor/member_parts.h
//
// What a ClusterMember adds to its node. The node shares the ownership, because a node that is destroyed in one of its
// own callbacks outlives the member.
//
// The fields are set before the node runs, and any thread may use them.
#ifndef QUORATE_MONITOR_MEMBER_PARTS_H_
#define QUORATE_MONITOR_MEMBER_PARTS_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "quorate/health.h"
#include "quorate/metadata.h"

namespace quorate {
class DataPlane;
}  // namespace quorate

namespace quorate::node {

struct MemberParts {
  std::string cluster_name = {};  // a worker has no directory to read it from
  bool is_worker = false;
  std::vector<FeatureRange> features = {};  // for the registration (metadata/hosting.h)
  std::shared_ptr<DataPlane> plane = {};
  std::function<std::vector<HealthProblem>(const MetadataImage& image)> topic_problems = {};
  // The node sets these two, and they work as long as it exists.
  std::function<MetadataImagePtr()> image = {};
  std::function<std::vector<HealthProblem>()> shard_problems = {};
};

}  // namespace quorate::node

#endif  // QUORATE_MONITOR_MEMBER_PARTS_H_
