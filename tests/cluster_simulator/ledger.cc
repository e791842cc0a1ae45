#include "cluster_simulator/ledger.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace quorate::cluster_simulator {

namespace {

constexpr RecordId kKeys = 7;

std::string Setting(const MetadataImage& image, const TopicId& topic, absl::string_view key, const char* otherwise) {
  const ConfigMap& configs = image.TopicConfigs(topic);
  const auto found = configs.find(key);
  return found == configs.end() ? otherwise : found->second;
}

std::string Joined(const ReplicaList& nodes) {
  return absl::StrJoin(nodes, ",", [](std::string* out, NodeId node) { absl::StrAppend(out, node.value()); });
}

bool HasRetention(const MetadataImage& image, const TopicId& topic) {
  return Setting(image, topic, "retention.ms", "-1") != "-1" || Setting(image, topic, "retention.bytes", "-1") != "-1";
}

bool HasCompaction(const MetadataImage& image, const TopicId& topic) {
  return absl::StrContains(Setting(image, topic, "cleanup.policy", ""), "compact");
}

}  // namespace

std::vector<PartitionHistory*> Ledger::Refresh() {
  const MetadataImage& image = cluster_->image();
  std::vector<PartitionHistory*> added;
  image.ForEachTopic([&](const TopicInfo& topic) {
    for (int32_t index = 0; index < topic.partition_count; ++index) {
      const auto [entry, is_new] = partitions_.try_emplace({topic.id, index});
      entry->second.deleted = false;  // a recovery can bring a deleted topic back
      if (!is_new) continue;
      PartitionHistory& partition = entry->second;
      partition.id = entry->first;
      partition.topic = std::string(topic.name);
      partition.name = absl::StrCat(topic.name, "-", index);
      added.push_back(&partition);
    }
    return true;
  });
  for (PartitionHistory* partition : LivePartitions()) {
    const std::optional<PartitionInfo> info = image.FindPartition(partition->id.topic, partition->id.partition);
    partition->deleted = !info.has_value();
    if (partition->deleted) {
      partition->lossy = true;
      for (const RecordId id : partition->records) records_[id].last_copy_lost = true;
      continue;
    }
    partition->replicas = static_cast<int>(info->replicas.size());
    RefreshPolicies(partition, image);
    RefreshBrokers(partition, info->replicas);
    if (std::exchange(partition->traced_epoch, info->partition_epoch) == info->partition_epoch) continue;
    cluster_->report().Trace(absl::StrCat("partition ", partition->name, " leader=", info->leader.value(),
                                          " epoch=", info->leader_epoch, " isr=", Joined(info->isr),
                                          " elr=", Joined(info->elr), " replicas=", Joined(info->replicas)));
  }
  return added;
}

// Updates which brokers count as holding the partition's records. A broker that a reassignment removes stops counting.
// If that broker is added back, it counts as empty, even if its old log is still on its disk.
void Ledger::RefreshBrokers(PartitionHistory* partition, const ReplicaList& brokers) {
  const ReplicaList before = std::exchange(partition->brokers, brokers);
  if (before.empty() || before == brokers) return;
  cluster_->report().Count("changes of replicas");
  for (const RecordId id : partition->records) {
    for (const NodeId broker : brokers) {
      if (std::ranges::count(before, broker) == 0) cluster_->At(broker.value()).disk().Forget(id);
    }
    if (records_[id].committed) CheckCopies(id);
  }
}

void Ledger::RefreshPolicies(PartitionHistory* partition, const MetadataImage& image) {
  const TopicId& topic = partition->id.topic;
  partition->min_isr = std::stoi(Setting(image, topic, "min.insync.replicas", "1"));
  partition->unclean |= Setting(image, topic, "unclean.leader.election.enable", "false") == "true";
  // A retention or compaction policy counts as active until every running node has seen its removal. A node that
  // restarts later may load older metadata that still has the policy. The ledger makes no exception for that
  // node: if it deletes records under the removed policy, the ledger reports a violation.
  const auto applies = [&](bool applied, bool (*has)(const MetadataImage&, const TopicId&)) {
    const auto& machines = cluster_->machines();
    return has(image, topic) || (applied && std::any_of(machines.begin(), machines.end(), [&](const auto& machine) {
                                   return machine->node() != nullptr && has(*machine->node()->image(), topic);
                                 }));
  };
  const bool retention = !cleanup_is_paused_ && applies(partition->retention, &HasRetention);
  const bool compaction = !cleanup_is_paused_ && applies(partition->compaction, &HasCompaction);
  if (retention == partition->retention && compaction == partition->compaction) return;
  partition->retention = retention;
  partition->had_retention |= retention;
  partition->compaction = compaction;
  for (const RecordId id : partition->records) {
    records_[id].under_retention |= retention;
    records_[id].under_compaction |= compaction;
  }
}

std::vector<PartitionHistory*> Ledger::LivePartitions() {
  std::vector<PartitionHistory*> live;
  for (auto& [id, partition] : partitions_) {
    if (!partition.deleted) live.push_back(&partition);
  }
  return live;
}

RecordId Ledger::NewRecord(PartitionHistory* partition) {
  const auto id = static_cast<RecordId>(records_.size());
  records_.push_back(
      {.partition = partition, .under_retention = partition->retention, .under_compaction = partition->compaction});
  partition->records.push_back(id);
  return id;
}

std::string Ledger::KeyOf(RecordId id) { return absl::StrCat("key-", id % kKeys); }
std::string Ledger::ValueOf(RecordId id) { return MarkerOf(id) + std::string(id * 37 % 200, '.'); }

void Ledger::OnCommitted(PartitionHistory* partition, RecordId id, int64_t offset) {
  Report& report = cluster_->report();
  if (partition->deleted) return;
  if (id >= records_.size() || records_[id].partition != partition) {
    return report.Violate("well-formed",
                          absl::StrCat(partition->name, " has record ", id, ", which was never sent to it"));
  }
  Record& record = records_[id];
  if (record.offset == offset) return;
  if (record.committed && !IsExcused(id)) {
    return report.Violate("exactly-once", absl::StrCat(partition->name, " has record ", id, " twice, at the offsets ",
                                                       record.offset, " and ", offset));
  }
  const auto other = partition->by_offset.find(offset);
  if (other != partition->by_offset.end() && !IsExcused(other->second) &&
      !(partition->lossy && MayBeAbsent(other->second))) {
    return report.Violate("durable", absl::StrCat(partition->name, " has record ", id, " at offset ", offset,
                                                  ", where record ", other->second, " was committed"));
  }
  if (other != partition->by_offset.end()) records_[other->second].offset = -1;
  partition->by_offset.erase(record.offset);
  const auto placed = partition->by_offset.insert_or_assign(offset, id).first;
  record.offset = offset;
  record.committed = true;
  CheckCopies(id);
  // A partition has one producer, which sends records in the order of their ids. So ids must increase with offsets.
  const bool in_order = (placed == partition->by_offset.begin() || std::prev(placed)->second < id) &&
                        (std::next(placed) == partition->by_offset.end() || std::next(placed)->second > id);
  if (!in_order && !partition->lossy && !partition->unclean) {
    report.Violate("ordered", absl::StrCat(partition->name, " has record ", id, " out of order at offset ", offset));
  }
}

void Ledger::OnGroupCommit(RecordId id) {
  records_[id].committed = true;
  CheckCopies(id);
}

void Ledger::CheckCopies(RecordId id) {
  Record& record = records_[id];
  if (data_losses_ == 0 || record.last_copy_lost) return;
  for (const NodeId broker : record.partition->brokers) {
    Machine& machine = cluster_->At(broker.value());
    if (machine.disk().Holds(id) && !machine.IsDamaged(record.partition->name)) return;
  }
  // No intact copy is left, so losing this record is not a violation. `lossy` means that the partition may reuse the
  // offsets of lost records.
  record.last_copy_lost = record.partition->lossy = true;
}

void Ledger::OnDataDestroyed() {
  ++data_losses_;
  for (RecordId id = 0; id < records_.size(); ++id) {
    if (records_[id].committed) CheckCopies(id);
  }
}

void Ledger::OnProducerId(int64_t id) {
  if (producer_ids_.insert(id).second) return;
  cluster_->report().Violate("fresh-ids", absl::StrCat("the producer id ", id, " is given out twice"));
}

void Ledger::OnRecovery() {
  // Logs may have gone back too. New records then reuse deleted offsets, and the old requests don't excuse their loss.
  for (Record& record : records_) {
    const auto deletable = deletable_below_.find(record.partition->name);
    record.under_retention |= deletable != deletable_below_.end() && record.offset < deletable->second;
  }
  deletable_below_.clear();
  for (auto& [id, partition] : partitions_) partition.log_start = 0;
  cleanup_is_paused_ = true;
  OnDataDestroyed();
}

void Ledger::OnConfirming() {
  const MetadataImage& image = cluster_->image();
  cleanup_is_paused_ = false;
  for (PartitionHistory* partition : LivePartitions()) RefreshPolicies(partition, image);
}

bool Ledger::IsCommittedOn(RecordId id, int broker) const {
  return id < records_.size() && records_[id].committed &&
         std::ranges::count(records_[id].partition->brokers, NodeId(broker)) > 0;
}

bool Ledger::IsExcused(RecordId id) const { return records_[id].last_copy_lost || records_[id].partition->unclean; }

bool Ledger::MayBeAbsent(RecordId id) const {
  const Record& record = records_[id];
  if (IsExcused(id) || record.under_retention) return true;
  const auto deletable = deletable_below_.find(record.partition->name);
  if (deletable != deletable_below_.end() && record.offset < deletable->second) return true;
  const std::vector<RecordId>& all = record.partition->records;
  return record.under_compaction && std::any_of(all.begin(), all.end(), [id](RecordId other) {
           return other > id && other % kKeys == id % kKeys;
         });
}

void Ledger::OnAbsent(const PartitionHistory& partition, int64_t from, int64_t to) {
  if (partition.deleted) return;
  for (auto at = partition.by_offset.lower_bound(from); at != partition.by_offset.end() && at->first < to; ++at) {
    if (MayBeAbsent(at->second)) continue;
    return cluster_->report().Violate(
        "durable", absl::StrCat(partition.name, " has lost record ", at->second, " at offset ", at->first));
  }
}

void Ledger::OnLogStart(PartitionHistory* partition, int32_t leader_epoch, int64_t committed_before,
                        int64_t log_start) {
  if (partition->deleted) return;
  // The log start offset must not move backwards. Skip this check once any disk has lost data. The simulator doesn't
  // track which disks store the newest log start offset, so the lost data may have included that offset.
  if (log_start < committed_before && !partition->unclean && data_losses_ == 0) {
    cluster_->report().Violate("log-start", absl::StrCat(partition->name, ": the log start offset moved back from ",
                                                         committed_before, " to ", log_start));
  }
  std::optional<PendingLogStart>& pending = partition->pending_log_start;
  if (log_start > partition->committed_log_start && (!pending.has_value() || pending->leader_epoch < leader_epoch)) {
    pending = {log_start, leader_epoch};
  }
  if (log_start <= partition->log_start) return;
  OnAbsent(*partition, partition->log_start, log_start);
  partition->log_start = log_start;
}

// After a leader reports a new log start offset, the ledger waits for three acknowledged batches before it treats that
// offset as committed:
// 1. The first batch proves nothing, because the leader may have written it before the log start offset changed.
// 2. When the leader writes the second batch, it also makes the log start offset durable.
// 3. When the followers fetch the third batch, they also receive the log start offset.
void Ledger::OnBatchAcknowledged(PartitionHistory* partition) {
  std::optional<PendingLogStart>& pending = partition->pending_log_start;
  const std::optional<PartitionInfo> info = cluster_->Find(partition->id);
  if (!pending.has_value() || !info.has_value() || info->leader_epoch != pending->leader_epoch) return;
  if (++pending->acknowledgements < 3) return;
  partition->committed_log_start = std::max(partition->committed_log_start, pending->offset);
  pending.reset();
}

void Ledger::OnDeleteRequested(const PartitionHistory& partition, int64_t below) {
  int64_t& bound = deletable_below_[partition.name];
  bound = std::max(bound, below);
}

int64_t Ledger::RequiredEnd(const PartitionHistory& partition) const {
  for (auto at = partition.by_offset.rbegin(); at != partition.by_offset.rend(); ++at) {
    if (!MayBeAbsent(at->second)) return at->first + 1;
  }
  return 0;
}

bool Ledger::HasIntactReplica(const PartitionHistory& partition) {
  const std::optional<PartitionInfo> info = cluster_->Find(partition.id);
  return info.has_value() && std::any_of(info->replicas.begin(), info->replicas.end(), [&](NodeId replica) {
           return !cluster_->At(replica.value()).IsDamaged(partition.name);
         });
}

}  // namespace quorate::cluster_simulator
