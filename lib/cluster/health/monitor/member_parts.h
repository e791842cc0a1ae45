// File: cluster/health/monitor/member_parts.h
//
// What a ClusterMember adds to its node. The node shares the ownership, because a node that is destroyed in one of its
// own callbacks outlives the member.
//
// The fields are set before the node runs, and any thread may use them.
#ifndef QUORATE_CLUSTER_HEALTH_MONITOR_MEMBER_PARTS_H_
#define QUORATE_CLUSTER_HEALTH_MONITOR_MEMBER_PARTS_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/cluster_identity.h"
#include "quorate/health.h"
#include "quorate/member_service.h"
#include "quorate/metadata.h"
#include "quorate/storage.h"

namespace quorate {
class DataPlane;
namespace raft_topics {
class Feeds;
class Plane;
}  // namespace raft_topics
namespace requests {
class Requests;
}  // namespace requests
}  // namespace quorate

namespace quorate::node {

class AccessControl;
class NodeHealth;

// The listener at ClusterMemberOptions::address. The pointers are valid until MemberParts::stop_calls has returned.
struct InstancePort {
  std::string listener = {};             // its name
  Endpoint address = {};                 // as advertised
  std::vector<RpcServer*> servers = {};  // its own, and those of the controller listeners
  // A client that reaches these listeners of other instances, as this node. Null if the system has no thread for it.
  std::function<std::unique_ptr<RpcClient>()> make_client = {};
  AccessControl* access = nullptr;
  // Runs the application's code as a callback of the node (PublisherHub::CallHost).
  std::function<void(absl::FunctionRef<void()> callback)> run_callback = {};
  std::function<ClusterIdentity()> identity = {};
  std::shared_ptr<raft_topics::Feeds> feeds = {};  // null without a Kafka broker
  requests::Requests* requests = nullptr;
};

// As in ClusterMemberOptions. Each may be null.
struct MemberAdapters {
  std::function<absl::StatusOr<std::unique_ptr<LogStore>>(const StoreOwner& owner, bool is_new)> make_log_store = {};
  std::function<absl::StatusOr<std::unique_ptr<Transport>>(const MemberTransportOptions&)> make_transport = {};
};

struct MemberParts {
  std::string cluster_name = {};  // a worker has no directory to read it from
  bool is_worker = false;
  bool has_data_planes = true;              // they need the controllers
  std::vector<FeatureRange> features = {};  // for the registration (metadata/hosting.h)
  std::shared_ptr<DataPlane> plane = {};
  std::function<std::vector<HealthProblem>(const MetadataImage& image)> topic_problems = {};
  std::shared_ptr<raft_topics::Plane> raft = {};  // null unless the instance stores replicas of Raft groups
  // If set, the node calls the first before its ports open, and the second before they close, also after a failed
  // start.
  std::function<void(InstancePort port)> serve_calls = {};
  std::function<void()> stop_calls = {};
  std::function<void()> flush_log = [] {};  // the last step of a shutdown
  MemberAdapters adapters = {};
  // The node sets these two, and they work as long as it exists.
  std::function<MetadataImagePtr()> image = {};
  const NodeHealth* health = nullptr;
};

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_HEALTH_MONITOR_MEMBER_PARTS_H_
