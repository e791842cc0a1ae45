#include "simulator/cluster/cluster.h"

#include <algorithm>
#include <utility>

namespace quorate::cluster_simulator {

Cluster::Cluster(const Plan& plan, const RunOptions& options)
    : plan_(plan), scheduler_(~plan.seed), report_(&scheduler_, options), network_(&scheduler_, plan.latency) {
  if (plan.distance.has_value()) network_.SetDistance(*plan.distance);
  for (int id = 1; id <= plan.nodes(); ++id) {
    machines_.push_back(std::make_unique<Machine>(id, plan, &scheduler_, &network_, &metadata_, &shards_, &report_));
  }
  client_ = network_.Attach(kClientHost, &client_gate_)->MakeRpcClient();
}

void Cluster::Stop() {
  client_.reset();
  for (const auto& machine : machines_) machine->disk().Watch(nullptr, machine->id());
  machines_.clear();
  scheduler_.Clear();
}

bool Cluster::Await(absl::FunctionRef<bool()> condition, absl::Duration limit) {
  constexpr absl::Duration kStep = absl::Milliseconds(20);
  const Instant end = scheduler_.Now() + limit;
  const auto disk_writes = [this] {
    uint64_t writes = 0;
    for (const auto& machine : machines_) writes += machine->disk().writes();
    return writes;
  };
  // With a tiny fetch size, a follower needs very many scheduler tasks to catch up. They must not count as a busy loop.
  // `catches_up` returns true if the fetch size is tiny and a disk has been written since the previous call.
  auto catches_up = [&, before = disk_writes()]() mutable {
    constexpr int32_t kSmallFetchBytes = 512;
    const auto& broker = plan_.options.broker;
    const uint64_t writes = disk_writes();
    return std::exchange(before, writes) != writes &&
           std::min(broker.replica_fetch_bytes_max, broker.replica_fetch_response_bytes_max) < kSmallFetchBytes;
  };
  while (!condition()) {
    if (report_.failed() || scheduler_.Now() >= end) return false;
    // RunFor returns false if too many tasks ran. An extreme setting, such as an interval of 1 ms, can cause that
    // without any bug. If a node has such a setting, remove the setting and continue.
    if (!scheduler_.RunFor(std::min(kStep, end - scheduler_.Now())) && !EndExtremeSettings() && !catches_up()) {
      report_.Violate("busy-loop", "too many tasks run in one second");
      return false;
    }
    image();
    if (plan_.supervised) RestartHaltedNodes();
  }
  return true;
}

void Cluster::RestartHaltedNodes() {
  if (scheduler_.Now() - supervised_at_ < absl::Seconds(1)) return;
  supervised_at_ = scheduler_.Now();
  for (const auto& machine : machines_) {
    if (!machine->halted()) continue;
    report_.Count("restarts by the supervisor");
    machine->Kill();
    machine->Start().IgnoreError();
  }
}

void Cluster::BeginHistory(Epoch epoch) {
  metadata_.BeginHistory();
  shards_.OnRecovery();
  awaited_epoch_ = epoch;
}

void Cluster::RunFor(absl::Duration span) {
  Await([] { return false; }, span);
}

bool Cluster::EndExtremeSettings() {
  bool any = false;
  for (const auto& machine : machines_) {
    if (!machine->has_extreme_settings()) continue;
    any = true;
    machine->SetExtremeSettings({});
    machine->Kill();
    machine->Start().IgnoreError();
  }
  return any;
}

const MetadataImage& Cluster::image() {
  bool changed = false;
  for (const auto& machine : machines_) {
    if (machine->node() == nullptr || machine->metadata_log().is_foreign) continue;
    MetadataImagePtr image = machine->node()->image();
    metadata_.OnImage(machine->id(), *image);
    const MetadataProvenance& known = image->provenance();
    if (awaits_history() ? known.epoch < *awaited_epoch_ : known.end <= image_->provenance().end) continue;
    awaited_epoch_.reset();
    image_ = std::move(image);
    changed = true;
  }
  if (changed && observer_) observer_();
  return *image_;
}

bool Cluster::IsActive(const Machine& machine) {
  const BrokerInfo* broker = image().FindBroker(NodeId(machine.id()));
  return machine.node() != nullptr && broker != nullptr && broker->active() &&
         broker->epoch == machine.node()->status().broker_epoch;
}

bool Cluster::IsDamaged(const std::string& partition) const {
  return std::ranges::any_of(machines_, [&](const auto& machine) { return machine->IsDamaged(partition); });
}

bool Cluster::has_damage() const { return std::ranges::any_of(machines_, &Machine::has_damage); }

int Cluster::AnyBroker() {
  int id = 1 + static_cast<int>(scheduler_.random().Below(static_cast<uint64_t>(plan_.brokers())));
  if (machines_.empty()) return id;
  for (int tries = 1; tries < plan_.brokers() && At(id).node() == nullptr; ++tries) id = id % plan_.brokers() + 1;
  return id;
}

}  // namespace quorate::cluster_simulator
