// An application's nodes around a controller, on simulated time.
#ifndef QUORATE_TESTS_CONTROLLER_FLEET_H_
#define QUORATE_TESTS_CONTROLLER_FLEET_H_

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "controller/cluster.h"
#include "metadata/hosting.h"

namespace quorate::controller {

using OwnerCounts = std::vector<int>;

struct FleetNode {
  std::optional<std::string> rack = {};
  std::vector<std::string> features = {};
  uint16_t port = 0;  // 0: one of its own
};

// Nodes with a data plane, which send their heartbeats while time passes.
class Fleet : public Cluster {
 public:
  explicit Fleet(int nodes, ControllerConfig config = TestConfig()) : Cluster(std::move(config)) {
    for (int id = 1; id <= nodes; ++id) Add(id);
  }

  void Add(int id, const FleetNode& node = {}) {
    BrokerRegistrationRequest request = Registration(id, ++incarnation_);
    request.rack = node.rack;
    if (node.port != 0) request.endpoints[0].address.port = node.port;
    request.features.push_back(metadata::FeatureOf(metadata::Hosting::kBoth));
    for (const std::string& feature : node.features) request.features.push_back({feature, 0, 1});
    REQUIRE(Take(controller().RegisterBroker(request, ctx())).ok());
    REQUIRE_FALSE(Send(Beat(id)).is_fenced);
    running_.insert(id);
  }
  void Stop(int id) {
    running_.erase(id);
    BrokerHeartbeatRequest request = Beat(id);
    request.want_shut_down = true;
    for (int tries = 0; !Send(request).should_shut_down; ++tries) {
      REQUIRE(tries < 10);
      Run(absl::Milliseconds(1));
    }
  }
  void Silence(int id) { running_.erase(id); }
  void Crash(int id) {
    Silence(id);
    Fence(id);
  }
  void Run(absl::Duration time) {
    for (const Instant end = now() + time; now() < end; Pass(std::min(absl::Seconds(1), end - now()))) {
      for (const int id : running_) Send(Beat(id));
      for (int ticks = 0; controller().NextDeadline() <= now(); ++ticks) {
        REQUIRE(Take(controller().Tick(ctx())).ok());
        REQUIRE(ticks < 1000);
      }
    }
  }
  void Run(int seconds) { Run(absl::Seconds(seconds)); }

  static std::vector<CreateTopicsRequest::Config> Kind(const char* kind) {
    return {{std::string(kDataPlaneKey), kind}, {std::string(kLeaseKey), "0"}};
  }
  TopicId Topic(const std::string& name, int partitions, int replicas = 1, const char* kind = "ownership") {
    const auto created = Create({name, partitions, replicas, {}, Kind(kind)});
    REQUIRE(created.status.ok());
    return created.id;
  }
  absl::Status Assign(const std::string& topic, int partition, std::initializer_list<int> nodes) {
    AlterReassignmentsRequest request;
    request.partitions = {{topic, partition, Nodes(nodes)}};
    return Take(controller().AlterReassignments(request, ctx()))->partitions.at(0).status;
  }
  // The leader asks for this ISR. An owner resigns with an empty one.
  bool Propose(const PartitionId& id, const ReplicaList& isr = {}) {
    const PartitionInfo info = At(id);
    AlterPartitionRequest request{info.leader,
                                  image()->FindBroker(info.leader)->epoch,
                                  {{id, info.leader_epoch, {}, info.recovery, info.partition_epoch}}};
    for (const NodeId member : isr) request.partitions[0].new_isr.push_back({member});
    return Take(controller().AlterPartition(request, ctx()))->partitions.at(0).status.ok();
  }

  [[nodiscard]] int Leads(int id) const { return static_cast<int>(image()->LeaderCount(NodeId(id))); }
  // Of the running nodes, by id.
  [[nodiscard]] OwnerCounts Shares() const {
    OwnerCounts shares;
    for (const int id : running_) shares.push_back(Leads(id));
    return shares;
  }
  [[nodiscard]] int Spread() const { return std::ranges::max(Shares()) - std::ranges::min(Shares()); }
  // The elections since the last call.
  int TakeMoves() {
    int moves = 0;
    for (; counted_ < log().size(); ++counted_) {
      const auto* change = std::get_if<metadata::PartitionChangeRecord>(&log()[counted_]);
      if (change != nullptr && change->leader.has_value()) ++moves;
    }
    return moves;
  }

 private:
  std::set<int> running_;
  uint64_t incarnation_ = 0;
  size_t counted_ = 0;
};

inline ControllerConfig RebuildsAfterAMinute() {
  ControllerConfig config = TestConfig();
  config.replace_absent_replicas_after = absl::Minutes(1);
  return config;
}

}  // namespace quorate::controller

#endif  // QUORATE_TESTS_CONTROLLER_FLEET_H_
