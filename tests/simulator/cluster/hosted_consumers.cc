#include "simulator/cluster/hosted_consumers.h"

#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "simulator/cluster/group_member.h"
#include "wire/coordinator_key.h"
#include "wire/errors.h"
#include "wire/messages/groups.h"

namespace quorate::cluster_simulator {
namespace {

constexpr char kHostedGroup[] = "hosted";
constexpr absl::Duration kHostedSession = absl::Minutes(30);  // group.max.session.timeout.ms

bool NamesPresentEpoch(const MetadataImage& image, const std::string& client_id) {
  bool found = false;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    found = !broker.fenced && client_id == absl::StrCat("in-process-", broker.id.value(), "-", broker.epoch.value());
    return !found;
  });
  return found;
}

}  // namespace

void HostedConsumers::Start() {
  cluster_->scheduler().After(absl::Milliseconds(200), [this] { Start(); });
  for (const auto& machine : cluster_->machines()) {
    if (machine->is_broker() && machine->node() != nullptr && !machine->is_paused()) Poll(*machine);
  }
}

void HostedConsumers::Poll(const Machine& machine) {
  std::unique_ptr<Consumer>& consumer = consumers_[machine.id()];
  if (consumer != nullptr) {
    const Reason reason = ReasonOf(consumer->Poll(absl::ZeroDuration()).status());
    if (reason == Reason::kShuttingDown || reason == Reason::kHalted || machine.halted()) consumer.reset();
    return;
  }
  auto made = Consumer::Create(machine.node(), {.group_id = kHostedGroup,
                                                .auto_commit = false,
                                                .session_timeout = kHostedSession,
                                                .heartbeat_interval = absl::Seconds(1),
                                                .max_poll_interval = kHostedSession});
  if (!made.ok()) return;
  consumer = *std::move(made);
  // The other clients check the records.
  const auto pause = [this, own = consumer.get()](const std::vector<TopicPartition>& partitions) {
    own->Pause(partitions).IgnoreError();
    cluster_->report().Count("assignments of hosted consumers");
  };
  if (!consumer->Subscribe({kPermanentTopic}, {.on_assigned = pause}).ok()) consumer.reset();
}

std::string HostedConsumers::FindOrphan() {
  const std::optional<TopicInfo> topic = cluster_->image().FindTopic(wire::kGroupsTopic);
  if (!topic.has_value() || orphan_.empty() || is_describing_) return orphan_;
  const int32_t partition = wire::CoordinatorPartition(kHostedGroup, topic->partition_count);
  const NodeId coordinator = cluster_->Find({topic->id, partition}).value().leader;
  if (coordinator == kNoNode) return orphan_;
  wire::DescribeGroupsRequest request;
  request.groups = {kHostedGroup};
  is_describing_ = true;
  cluster_->Send<wire::DescribeGroupsResponse>(
      coordinator.value(), request, 5, absl::Seconds(1), [this](const wire::DescribeGroupsResponse* response) {
        cluster_->scheduler().After(absl::Milliseconds(100), [this] { is_describing_ = false; });
        if (response == nullptr || response->groups.at(0).error_code != wire::kNone) return;
        orphan_.clear();
        for (const auto& member : response->groups.at(0).members) {
          if (!NamesPresentEpoch(cluster_->image(), member.client_id))
            orphan_ = member.client_id + " is still a member";
        }
      });
  return orphan_;
}

}  // namespace quorate::cluster_simulator
