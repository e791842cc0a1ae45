#include "simulator/cluster/workload.h"

#include "absl/time/time.h"

namespace quorate::cluster_simulator {

Workload::Workload(Cluster* cluster, Ledger* ledger)
    : cluster_(cluster),
      ledger_(ledger),
      batches_(ledger),
      transactions_(cluster, ledger, &batches_),
      shares_(cluster, ledger, &batches_) {
  if (cluster->plan().transactions || cluster->plan().shares) {
    for (const auto& machine : cluster->machines()) machine->disk().Watch(&batches_, machine->id());
  }
  cluster->OnImage([this, ledger] {
    for (PartitionHistory* partition : ledger->Refresh()) {
      if (!IsOrdinaryTopic(partition->topic)) continue;
      clients_.push_back({partition, {cluster_, ledger, partition}, {cluster_, ledger, partition}});
    }
  });
  for (int32_t partition = 0; partition < 2; ++partition) members_.emplace_back(cluster, ledger, partition);
  Tick();
}

void Workload::WorkOnShards() {
  for (const auto& machine : cluster_->machines()) {
    if (machine->application() != nullptr) machine->application()->Work();
  }
}

void Workload::Tick() {
  cluster_->scheduler().After(absl::Milliseconds(50), [this] { Tick(); });
  shares_.Tick(traffic_);
  if (++ticks_ % 5 == 0) ledger_->NoteRepairs();
  if (!traffic_) return;
  WorkOnShards();
  if (!cluster_->plan().has_kafka_clients) return;
  Random& random = cluster_->scheduler().random();
  // Use an index: a client's request may cause `clients_` to grow, which would invalidate an iterator.
  for (size_t i = 0; i < clients_.size(); ++i) {  // NOLINT(modernize-loop-convert)
    Clients& clients = clients_[i];
    if (clients.partition->deleted) continue;
    if (random.Below(5) == 0) clients.producer.Produce();
    if (random.Below(100) == 0) clients.consumer.Rewind();
    if (random.Below(8) == 0) clients.consumer.Poll();
  }
  transactions_.Tick();
  for (GroupMember& member : members_) {
    if (random.Below(6) == 0) member.Poll();
  }
}

}  // namespace quorate::cluster_simulator
