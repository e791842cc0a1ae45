#include "instance_trio.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/health/monitor/node_health.h"
#include "node/member_start.h"
#include "quorate/quorum_host.h"

namespace quorate::bench {
namespace {

// A lone write then takes about as long as a real one.
constexpr absl::Duration kTaskTime = absl::Microseconds(10);
// The least that a node allows. Filling segments with zeros takes long under valgrind.
constexpr uint64_t kTrioSegmentBytes = 8u << 20;

}  // namespace

absl::Status InstanceTrio::Start(absl::FunctionRef<void(ClusterMemberOptions&)> configure) {
  for (size_t i = 0; i < members_.size(); ++i) {
    ClusterMemberOptions options;
    options.cluster_name = "micro";
    options.members = "1@node-1:9093,2@node-2:9093,3@node-3:9093";
    options.id = NodeId(static_cast<int32_t>(i) + 1);
    options.address.port = 9092;
    options.storage.path = "/data";
    options.storage.segment_bytes = kTrioSegmentBytes;
    options.configure_host = [](QuorumHostOptions& host) { host.storage.segment_bytes = kTrioSegmentBytes; };
    configure(options);
    NodeDependencies dependencies;
    dependencies.clock = &clock_;
    dependencies.random = &random_;
    dependencies.files = &disks_[i];
    dependencies.executors = &executors_;
    dependencies.network = NewInProcessNodeNetwork(network_.get());
    absl::StatusOr<node::MemberPlan> plan = node::PlanMember(std::move(options), std::move(dependencies));
    if (!plan.ok()) return plan.status();
    absl::StatusOr<std::unique_ptr<ClusterMember>> started = node::StartMember(*std::move(plan));
    if (!started.ok()) return started.status();
    members_[i] = *std::move(started);
  }
  // A probe after each task would cost more than the start itself.
  absl::Status ready;
  for (int tries = 0; tries < 600; ++tries) {
    RunFor(absl::Milliseconds(100));
    ready = absl::OkStatus();
    for (const auto& member : members_) ready.Update(node::HealthOfMember(*member).Readiness());
    if (ready.ok()) break;
  }
  return ready;
}

absl::Status InstanceTrio::Await(absl::string_view what, absl::FunctionRef<bool()> condition) {
  const Instant end = clock_.Now() + absl::Minutes(1);
  while (!condition()) {
    if (clock_.Now() >= end) return absl::DeadlineExceededError(absl::StrCat("waited a virtual minute for ", what));
    Step(end);
  }
  return absl::OkStatus();
}

void InstanceTrio::RunFor(absl::Duration span) {
  const Instant end = clock_.Now() + span;
  while (clock_.Now() < end) Step(end);
}

void InstanceTrio::Step(Instant end) {
  if (executor_.RunOne()) return clock_.Advance(kTaskTime);
  clock_.AdvanceTo(std::min(executor_.NextTimer(), end));
}

}  // namespace quorate::bench
