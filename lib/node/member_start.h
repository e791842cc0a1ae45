// File: node/member_start.h
//
// The steps of ClusterMember::Open. None of them waits for another node, so a simulation can take them on its own
// clock, executors and network:
//
//   auto plan = PlanMember(std::move(options), std::move(dependencies));
//   if (plan->is_worker) request = RequestWorkerId(*plan, done);   // when `done` has run: plan->node.id = id
//   auto member = StartMember(*std::move(plan));
//
// One thread takes the steps.
#ifndef QUORATE_NODE_MEMBER_START_H_
#define QUORATE_NODE_MEMBER_START_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "cluster/health/monitor/member_parts.h"
#include "quorate/cluster_member.h"
#include "quorate/node.h"

namespace quorate::raft_topics {
class Plane;
}  // namespace quorate::raft_topics

namespace quorate::node {

struct MemberPlan {
  NodeOptions node = {};               // the first listener is ClusterMemberOptions::address
  NodeDependencies dependencies = {};  // with the defaults filled in, except the network
  std::string cluster_name = {};
  ClusterId cluster = {};
  std::vector<DeclaredTopic> topics = {};
  bool is_worker = false;
  absl::Duration join_timeout = {};
  std::function<void(QuorumHostOptions& options)> configure_host = {};
  KafkaBroker::LayerFactory make_layer = nullptr;  // null: no Kafka broker
  MemberAdapters adapters = {};

  [[nodiscard]] std::vector<Endpoint> Controllers() const;  // never empty
};

// Checks the options, and derives the node's. What `options` leaves unset comes from `dependencies`.
absl::StatusOr<MemberPlan> PlanMember(ClusterMemberOptions options, NodeDependencies dependencies = {});

// Its destructor ends the request, and `done` doesn't run afterwards. Don't destroy it inside `done`.
class WorkerIdRequest {
 public:
  virtual ~WorkerIdRequest() = default;
};

// Asks the controllers in turn until `plan.join_timeout` has passed. `done` runs on the executor "quorate-join".
absl::StatusOr<std::unique_ptr<WorkerIdRequest>> RequestWorkerId(
    const MemberPlan& plan, absl::AnyInvocable<void(absl::StatusOr<NodeId>) &&> done);

absl::StatusOr<std::unique_ptr<ClusterMember>> StartMember(MemberPlan plan);
// For a member from StartMember or Open. Null if it declares no topic with state machines.
raft_topics::Plane* RaftPlaneOf(ClusterMember& member);
class NodeHealth;
const NodeHealth& HealthOfMember(ClusterMember& member);

}  // namespace quorate::node

#endif  // QUORATE_NODE_MEMBER_START_H_
