#include "controller/unclean_recovery.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/btree_set.h"
#include "absl/strings/str_cat.h"
#include "controller/partition_change.h"
#include "controller/recovery.h"
#include "controller/registry.h"
#include "metadata/version_gate.h"
#include "quorate/migration.h"

namespace quorate::controller {
namespace {

// Summarizes a request's partitions in one log line, so that a million partitions don't flood the log.
struct PartitionTally {
  size_t count = 0;
  std::string first;

  void Add(const MetadataImage& image, const PartitionId& id, absl::string_view cause) {
    if (count++ > 0) return;
    first = absl::StrCat(image.FindTopic(id.topic)->name, "-", id.partition, " cause=\"", cause, "\"");
  }
  void AppendLine(absl::string_view event, std::vector<std::string>& lines) const {
    if (count > 0) lines.push_back(absl::StrCat("event=", event, " partitions=", count, " first=", first));
  }
};

std::string JoinBrokers(const ReplicaList& brokers) {
  std::string text;
  for (const NodeId broker : brokers) absl::StrAppend(&text, text.empty() ? "" : ",", broker.value());
  return text;
}

// Returns the reason why the replica `best` can't be elected leader yet, or an empty string if it can be elected.
std::string RecoveryObstacle(const MetadataImage& image, const LogReports& reports, const PartitionId& id,
                             const PartitionInfo& partition, NodeId best) {
  if (!partition.isr.empty() || !partition.elr.empty()) {
    ReplicaList complete = partition.isr;
    complete.insert(complete.end(), partition.elr.begin(), partition.elr.end());
    return absl::StrCat("the election waits for one of these brokers, which have every committed record: ",
                        JoinBrokers(complete));
  }
  const ReplicaLog* best_log = reports.Find(image, id, partition, best);
  ReplicaList silent;
  ReplicaList better;
  // After a quorum recovery, the operator unregisters the brokers that won't return.
  const bool is_first = AwaitsFirstLeader(partition, metadata::LastRecovery(image).leader_epoch);
  for (const NodeId replica : partition.replicas) {
    if (is_first && image.FindBroker(replica) == nullptr) continue;
    const ReplicaLog* log = reports.Find(image, id, partition, replica);
    if (log == nullptr) {
      silent.push_back(replica);
    } else if (best_log == nullptr || *log > *best_log) {
      better.push_back(replica);
    }
  }
  if (!silent.empty() && AwaitsImport(partition))
    return absl::StrCat("the election waits for quorate storage import-log-dirs on these brokers: ",
                        JoinBrokers(silent));
  if (!silent.empty()) {
    return absl::StrCat("no replica can prove that it is complete; the election waits for the logs of these brokers: ",
                        JoinBrokers(silent));
  }
  if (!better.empty())
    return absl::StrCat("the election waits for these fenced brokers, which have a better log: ", JoinBrokers(better));
  return {};
}

// Handles a replica on `broker` whose directory has failed. The replica may have lost records, so it leaves the ISR and
// the list of eligible leader replicas (ELR). But if it is the partition's only replica, it stays in the ISR, because
// no other copy exists.
std::optional<metadata::PartitionChangeRecord> TakeOffline(const MetadataImage& image, const LogReports& reports,
                                                           const PartitionId& id, const PartitionInfo& partition,
                                                           NodeId broker, ElectionMode mode) {
  PartitionTarget target{partition.isr, mode, std::nullopt};
  if (partition.replicas.size() > 1) target.distrusted = broker;
  target.best_log = reports.BestActive(image, id, partition);
  const auto can_lead = [&](NodeId replica) {
    return IsActive(image, replica) && !reports.IsOffline(image, id, replica);
  };
  auto record = BuildPartitionChange(id, partition, target, can_lead, RulesOf(image, id.topic));
  // Put the leader's id into the record even if the leader stays the same, because this bumps the leader epoch. In the
  // new epoch, the leader forgets the failed replica's last fetch. Otherwise the leader might consider that replica
  // caught up, and add it to the ISR again.
  if (record.has_value() && !record->leader.has_value()) record->leader = partition.leader;
  return record;
}

}  // namespace

bool LogReports::Add(NodeId broker, BrokerEpoch epoch, const ReportLogsRequest::Partition& reported) {
  const Report report{broker, epoch, reported.leader_epoch, reported.log};
  std::vector<Report>& known = reports_[reported.id];
  if (std::find(known.begin(), known.end(), report) != known.end()) return false;
  std::erase_if(known, [broker](const Report& other) { return other.broker == broker; });
  known.push_back(report);
  return true;
}

void LogReports::AddOffline(NodeId broker, BrokerEpoch epoch, const PartitionId& id) {
  offline_[{id, broker}] = epoch;
  const auto known = reports_.find(id);
  if (known == reports_.end()) return;
  std::erase_if(known->second, [broker](const Report& report) { return report.broker == broker; });
}

void LogReports::ForgetTopic(const TopicId& topic) {
  reports_.erase(reports_.lower_bound({topic, 0}), reports_.upper_bound({topic, INT32_MAX}));
  offline_.erase(offline_.lower_bound({{topic, 0}, kNoNode}), offline_.lower_bound({{topic, INT32_MAX}, kNoNode}));
}

bool LogReports::IsOffline(const MetadataImage& image, const PartitionId& id, NodeId replica) const {
  const auto reported = offline_.find({id, replica});
  const BrokerInfo* broker = reported == offline_.end() ? nullptr : image.FindBroker(replica);
  return broker != nullptr && broker->epoch == reported->second;
}

const ReplicaLog* LogReports::Find(const MetadataImage& image, const PartitionId& id, const PartitionInfo& partition,
                                   NodeId replica) const {
  const auto known = reports_.find(id);
  const BrokerInfo* broker = known == reports_.end() ? nullptr : image.FindBroker(replica);
  if (broker == nullptr) return nullptr;
  for (const Report& report : known->second) {
    if (report.broker == replica && report.broker_epoch == broker->epoch &&
        report.leader_epoch == partition.leader_epoch) {
      return &report.log;
    }
  }
  return nullptr;
}

NodeId LogReports::BestActive(const MetadataImage& image, const PartitionId& id, const PartitionInfo& partition) const {
  NodeId best = kNoNode;
  const ReplicaLog* best_log = nullptr;
  for (const NodeId replica : partition.replicas) {
    const ReplicaLog* log = Find(image, id, partition, replica);
    if (log == nullptr || !IsActive(image, replica) || (best_log != nullptr && *log <= *best_log)) continue;
    best = replica;
    best_log = log;
  }
  return best;
}

absl::StatusOr<ReportLogsResponse> ReportLogs(const ReportLogsRequest& request, const ControllerConfig& config,
                                              LogReports& reports, Draft& draft) {
  const MetadataImage& image = draft.image();
  if (absl::Status old = metadata::RequireQuorateVersion(image, kQuorateVersionElr, "Reporting logs"); !old.ok())
    return old;
  if (absl::Status stale = RequireBrokerEpoch(image, request.broker, request.epoch); !stale.ok()) return stale;
  const auto is_active = [&image](NodeId replica) { return IsActive(image, replica); };
  UncleanElections unclean(config, image);
  PartitionTally failed;
  PartitionTally damaged;
  PartitionTally offline;
  PartitionTally recovered;
  absl::btree_set<PartitionId> seen;
  for (const ReportLogsRequest::Partition& reported : request.partitions) {
    const PartitionId& id = reported.id;
    const std::optional<PartitionInfo> current = image.FindPartition(id.topic, id.partition);
    if (!current || !current->HasReplica(request.broker) || current->leader_epoch != reported.leader_epoch ||
        !seen.insert(id).second) {
      continue;
    }
    if (reported.offline) {
      reports.AddOffline(request.broker, request.epoch, id);
      if (auto record = TakeOffline(image, reports, id, *current, request.broker, unclean.ModeOf(id.topic))) {
        failed.Add(image, id, absl::StrCat("a data directory of broker ", request.broker.value(), " has failed"));
        draft.Add(*std::move(record));
      }
      continue;
    }
    PartitionTarget target{current->isr, ElectionMode::kOnline, std::nullopt};
    const bool is_eligible = std::find(current->elr.begin(), current->elr.end(), request.broker) != current->elr.end();
    if (is_eligible && reported.log.intact_end < reported.log.end) {
      target.distrusted = request.broker;
      damaged.Add(image, id, absl::StrCat("the log of broker ", request.broker.value(), " is damaged"));
    } else if (current->leader == kNoNode) {
      const bool is_new = reports.Add(request.broker, request.epoch, reported);
      target.mode = ElectionMode::kRecovery;
      target.best_log = reports.BestActive(image, id, *current);
      if (const std::string obstacle = RecoveryObstacle(image, reports, id, *current, target.best_log);
          !obstacle.empty()) {
        if (is_new) offline.Add(image, id, obstacle);
        continue;
      }
      const ReplicaLog& log = *reports.Find(image, id, *current, target.best_log);
      recovered.Add(image, id,
                    absl::StrCat("no replica can prove that it is complete; broker ", target.best_log.value(),
                                 " leads with the best log, whose last epoch is ", log.last_epoch,
                                 "; records from offset ", log.end, " on may be missing"));
    } else {
      continue;
    }
    if (auto record = BuildPartitionChange(id, *current, target, is_active, RulesOf(image, id.topic)))
      draft.Add(*std::move(record));
  }
  ReportLogsResponse response;
  failed.AppendLine("replica_offline", response.log_lines);
  damaged.AppendLine("replica_not_eligible", response.log_lines);
  offline.AppendLine("partition_offline", response.log_lines);
  recovered.AppendLine("partition_recovered", response.log_lines);
  return response;
}

}  // namespace quorate::controller
