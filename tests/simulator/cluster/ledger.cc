#include "simulator/cluster/ledger.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace quorate::cluster_simulator {

namespace {

constexpr RecordId kKeys = 7;
constexpr int64_t kRecordOverheadMax = 80;  // a batch header, the key, and the lengths and deltas

std::string Setting(const MetadataImage& image, const TopicId& topic, absl::string_view key, const char* otherwise) {
  const ConfigMap& configs = image.TopicConfigs(topic);
  const auto found = configs.find(key);
  return found == configs.end() ? otherwise : found->second;
}

std::string Joined(const ReplicaList& nodes) {
  return absl::StrJoin(nodes, ",", [](std::string* out, NodeId node) { absl::StrAppend(out, node.value()); });
}

int64_t LimitOf(const MetadataImage& image, const TopicId& topic, absl::string_view key) {
  const int64_t limit = std::stoll(Setting(image, topic, key, "-1"));
  return limit < 0 ? INT64_MAX : limit;
}

// The ledger doesn't track which disks store the newest log start offset, so lost data may have included that offset.
void ForgetLogStart(PartitionHistory* partition) {
  partition->committed_log_start = 0;
  partition->pending_log_start.reset();
}

bool HasCompaction(const MetadataImage& image, const TopicId& topic) {
  return absl::StrContains(Setting(image, topic, "cleanup.policy", ""), "compact");
}

}  // namespace

Ledger::Ledger(Cluster* cluster) : cluster_(cluster) {
  for (const auto& machine : cluster->machines()) {
    machine->OnMove([this, &copies = machine->copies()](const PartitionId& id, size_t directory) {
      const auto moved = partitions_.find(id);
      if (moved != partitions_.end()) copies.OnMoved(moved->second.name, moved->second.records, directory);
    });
  }
}

std::vector<PartitionHistory*> Ledger::Refresh() {
  const MetadataImage& image = cluster_->image();
  std::vector<PartitionHistory*> added;
  image.ForEachTopic([&](const TopicInfo& topic) {
    if (image.KindOf(topic.id) != TopicKind::kRecords) return true;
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
      for (const RecordId id : partition->records) Excuse(id);
      continue;
    }
    partition->replicas = static_cast<int>(info->replicas.size());
    RefreshPolicies(partition, image);
    RefreshBrokers(partition, info->replicas);
    RefreshElection(partition, *info, image);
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
  partition->has_moved = true;
  for (const RecordId id : partition->records) {
    for (const NodeId broker : brokers) {
      if (std::ranges::count(before, broker) == 0) cluster_->At(broker.value()).copies().Forget(id);
    }
    records_[id].committed |= !records_[id].writers.empty();  // fewer replicas may suffice now
    if (records_[id].committed) CheckCopies(id);
  }
}

// Only an unclean election that was both allowed and held excuses records, and only those that its winner lacks.
void Ledger::RefreshElection(PartitionHistory* partition, const PartitionInfo& info, const MetadataImage& image) {
  if (std::exchange(partition->lossy_epoch, info.lossy_leader_epoch) == info.lossy_leader_epoch) return;
  const bool is_allowed = partition->unclean_requests > 0 ||
                          Setting(image, partition->id.topic, "unclean.leader.election.enable", "") == "true";
  if (!partition->impaired.empty()) ForgetLogStart(partition);
  const ReplicaList winners = cluster_->metadata_ledger().TakeLossyWinners(partition->id, image);
  if (!is_allowed) return;
  for (const NodeId winner : winners) {
    cluster_->report().Count("unclean elections");
    ++data_losses_;
    ForgetLogStart(partition);
    for (const RecordId id : partition->records) {
      if (!cluster_->At(winner.value()).copies().HoldsIntact(id, partition->name)) Excuse(id);
    }
  }
}

void Ledger::RefreshPolicies(PartitionHistory* partition, const MetadataImage& image) {
  const TopicId& topic = partition->id.topic;
  const PartitionInfo info = *image.FindPartition(topic, partition->id.partition);
  const bool has_three = info.replicas.size() - info.adding_replicas.size() >= 3;
  partition->min_isr = std::stoi(Setting(image, topic, "min.insync.replicas", has_three ? "2" : "1"));
  partition->had_min_isr |= image.TopicConfigs(topic).contains("min.insync.replicas");
  // A retention or compaction policy counts as active until every running node has seen its removal. A node that
  // restarts later may load older metadata that still has the policy. The ledger makes no exception for that
  // node: if it deletes records under the removed policy, the ledger reports a violation.
  Retention retention{LimitOf(image, topic, "retention.ms"), LimitOf(image, topic, "retention.bytes")};
  bool compaction = HasCompaction(image, topic);
  const Retention before = partition->retention;
  for (const auto& machine : cluster_->machines()) {
    if (machine->node() == nullptr || (retention == before && compaction == partition->compaction)) continue;
    const MetadataImagePtr own = machine->node()->image();
    retention.millis = std::min(retention.millis, std::max(before.millis, LimitOf(*own, topic, "retention.ms")));
    retention.bytes = std::min(retention.bytes, std::max(before.bytes, LimitOf(*own, topic, "retention.bytes")));
    compaction |= partition->compaction && HasCompaction(*own, topic);
  }
  if (cleanup_is_paused_) {
    retention = {};
    compaction = false;
  }
  if (retention == before && compaction == partition->compaction) return;
  for (const RecordId id : partition->records) {
    records_[id].expired = IsExpired(records_[id]);
    records_[id].under_compaction |= compaction;
  }
  partition->retention = retention;
  partition->compaction = compaction;
}

bool Ledger::IsExpired(const Record& record) const {
  const PartitionHistory& partition = *record.partition;
  const absl::Duration age = cluster_->scheduler().WallNow() + clock_lead_ - record.sent_at;
  return record.expired || absl::ToInt64Milliseconds(age) >= partition.retention.millis ||
         partition.sent_bytes - record.sent_bytes >= partition.retention.bytes;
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
  partition->sent_bytes += std::ssize(ValueOf(id)) + kRecordOverheadMax;
  records_.push_back({.partition = partition,
                      .sent_at = cluster_->scheduler().WallNow(),
                      .sent_bytes = partition->sent_bytes,
                      .under_compaction = partition->compaction});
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
  if (other != partition->by_offset.end() && !MayLoseOffset(other->second)) {
    return report.Violate("durable", absl::StrCat(partition->name, " has record ", id, " at offset ", offset,
                                                  ", where record ", other->second, " was committed"));
  }
  if (other != partition->by_offset.end()) {
    records_[other->second].offset = -1;
    records_[other->second].excused = true;
  }
  partition->by_offset.erase(record.offset);
  partition->by_offset[offset] = id;
  record.offset = offset;
  record.committed = true;
  CheckCopies(id);
  CheckOrder(*partition, id);
}

// A partition has one producer, which sends records in the order of their ids. So ids must increase with offsets.
void Ledger::CheckOrder(const PartitionHistory& partition, RecordId id) {
  if (IsExcused(id)) return;
  const auto& log = partition.by_offset;
  const auto placed = log.find(records_[id].offset);
  const auto stays = [this](const auto& entry) { return !MayLoseOffset(entry.second); };
  const auto before = std::find_if(std::make_reverse_iterator(placed), log.rend(), stays);
  const auto after = std::find_if(std::next(placed), log.end(), stays);
  if ((before == log.rend() || before->second < id) && (after == log.end() || after->second > id)) return;
  cluster_->report().Violate(
      "ordered", absl::StrCat(partition.name, " has record ", id, " out of order at offset ", placed->first));
}

void Ledger::OnServed(RecordId id, Machine& leader) {
  if (cluster_->report().failed() || !IsExcused(id)) return;
  const PartitionHistory& partition = *records_[id].partition;
  const std::optional<size_t> directory = DataDirectoryOf(leader.disk().PathOf(partition.name));
  if (partition.deleted || !directory.has_value() || leader.has_faulty_disk() ||
      leader.copies().IsHit(id, partition.name))
    return;
  // The other replicas may have truncated their copies in the meantime.
  for (const auto& machine : cluster_->machines()) machine->copies().Forget(id);
  leader.copies().Remember(id, *directory);
  records_[id].excused = false;
  cluster_->report().Count("excuses ended");
}

void Ledger::OnGroupCommit(RecordId id) {
  records_[id].committed = true;
  CheckCopies(id);
}

void Ledger::OnBatchStored(int broker, RecordId id) {
  Record& record = records_[id];
  record.writers.insert(broker);
  if (std::ssize(record.writers) < std::min(record.partition->min_isr, record.partition->replicas)) return;
  if (!std::exchange(record.committed, true)) CheckCopies(id);
}

void Ledger::CheckCopies(RecordId id) {
  if (data_losses_ == 0) return;
  PartitionHistory& partition = *records_[id].partition;
  bool has_copy = false;
  for (const NodeId broker : partition.brokers) {
    Machine& machine = cluster_->At(broker.value());
    if (!machine.copies().HoldsIntact(id, partition.name)) continue;
    if (!machine.IsDamaged(partition.name)) return;
    has_copy = true;
  }
  partition.lacks_whole_copy |= cluster_->IsDamaged(partition.name);
  if (!has_copy && !MustSurvive(partition)) Excuse(id);
}

// It doesn't ask how many replicas the partition has, because that is part of the promise.
bool Ledger::MustSurvive(const PartitionHistory& partition) const {
  const Plan& plan = cluster_->plan();
  const bool is_default = IsOrdinaryTopic(partition.topic) && partition.topic != kGrowingTopic &&
                          !partition.has_moved && !partition.had_min_isr;
  return plan.has_defaults && plan.brokers() == 3 && is_default && !was_recovered_ &&
         partition.ever_impaired.size() <= 1;
}

void Ledger::Excuse(RecordId id) {
  if (std::exchange(records_[id].excused, true)) return;
  ++records_[id].excuses;
  records_[id].partition->loss_horizon = static_cast<RecordId>(records_.size());
  if (!records_[id].partition->deleted) cluster_->report().Count("records excused");
  if (on_excuse_) on_excuse_(id);
}

void Ledger::OnDataDestroyed(const Machine& machine, const std::string& only_partition) {
  ++data_losses_;
  ever_impaired_.insert(machine.id());
  for (PartitionHistory* partition : LivePartitions()) {
    if (!only_partition.empty() && partition->name != only_partition) continue;
    if (std::ranges::count(partition->brokers, NodeId(machine.id())) == 0) continue;
    partition->impaired.insert(machine.id());
    partition->ever_impaired.insert(machine.id());
    ForgetLogStart(partition);
    for (const RecordId id : partition->records) {
      if (records_[id].committed) CheckCopies(id);
    }
  }
}

// Also true if the machine has no replica of the partition.
bool Ledger::IsInSync(const Machine& machine, const PartitionHistory& partition) {
  const std::optional<PartitionInfo> info = cluster_->Find(partition.id);
  if (!info.has_value() || std::ranges::count(info->replicas, NodeId(machine.id())) == 0) return true;
  return info->leader != kNoNode && info->InIsr(NodeId(machine.id())) && cluster_->IsActive(machine) &&
         !machine.has_faulty_disk();
}

// Damage counts as repaired once the files no longer show it, the node reports none, and its replica is in sync. From
// then on, the replica must have every record again.
void Ledger::NoteRepairs() {
  if (cluster_->awaits_history()) return;
  const std::vector<PartitionHistory*> partitions = LivePartitions();
  for (const auto& machine : cluster_->machines()) {
    const auto is_repaired = [&](const FileDamage& damage) {
      const auto lags = [&](const PartitionHistory* each) {
        return damage.Concerns(each->name) && !IsInSync(*machine, *each);
      };
      return !machine->disk().Shows(damage) && std::ranges::none_of(partitions, lags) &&
             machine->ReportsZero("quorate_replicas_damaged");
    };
    std::vector<FileDamage>& damage = machine->copies().damage();
    for (auto repaired = damage.begin();
         (repaired = std::find_if(repaired, damage.end(), is_repaired)) != damage.end();) {
      cluster_->report().Trace(absl::StrCat("node ", machine->id(), " has repaired ", repaired->path));
      cluster_->report().Count("files repaired");
      repaired = damage.erase(repaired);
    }
  }
  for (PartitionHistory* partition : partitions) {
    const auto is_sound = [&](int id) {
      return !cluster_->At(id).IsDamaged(partition->name) && IsInSync(cluster_->At(id), *partition);
    };
    std::erase_if(partition->impaired, is_sound);
    partition->lacks_whole_copy &= cluster_->IsDamaged(partition->name);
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
    record.expired |= deletable != deletable_below_.end() && record.offset < deletable->second;
  }
  deletable_below_.clear();
  for (auto& [id, partition] : partitions_) {
    partition.log_start = 0;
    ForgetLogStart(&partition);
    // The recovered metadata may assign the partition to brokers that have given it up.
    if (!partition.has_moved) continue;
    for (int broker = 1; broker <= cluster_->plan().brokers(); ++broker) partition.impaired.insert(broker);
  }
  cleanup_is_paused_ = was_recovered_ = true;
  ++data_losses_;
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

bool Ledger::IsExcused(RecordId id) const { return records_[id].excused; }

// Whether another record may take this record's offset. After a loss, that includes the offsets of deleted records.
bool Ledger::MayLoseOffset(RecordId id) const {
  return IsExcused(id) || (id < records_[id].partition->loss_horizon && MayBeAbsent(id));
}

bool Ledger::MayBeAbsent(RecordId id) const {
  const Record& record = records_[id];
  if (IsExcused(id) || IsExpired(record)) return true;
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
        "durable", absl::StrCat(partition.name, " has lost record ", at->second, " at offset ", at->first,
                                partition.retention == Retention() ? "" : ", which retention must keep"));
  }
}

void Ledger::OnLogStart(PartitionHistory* partition, int32_t leader_epoch, int64_t committed_before,
                        int64_t log_start) {
  if (partition->deleted) return;
  // A loss since the request lowers the partition's own value.
  if (log_start < std::min(committed_before, partition->committed_log_start)) {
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
