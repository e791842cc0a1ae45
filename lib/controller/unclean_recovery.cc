#include "controller/unclean_recovery.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "absl/strings/str_cat.h"
#include "controller/partition_change.h"
#include "controller/recovery.h"
#include "controller/refusals.h"
#include "controller/registry.h"
#include "metadata/partition_set.h"
#include "quorate/migration.h"

namespace quorate::controller {
namespace {

using metadata::LogDoubt;

constexpr size_t kRecentListsMax = 16;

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
  for (const NodeId replica : partition.replicas) {
    if (image.FindBroker(replica) == nullptr) continue;  // the operator has given this broker up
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
                        JoinBrokers(silent), "; unregister those that are lost for good");
  }
  if (!better.empty())
    return absl::StrCat("the election waits for these fenced brokers, which have a better log: ", JoinBrokers(better));
  return {};
}

// Called if the best log is empty. The last member of the ISR had all records, and it may be any of the replicas. So
// the partition was never used only if each of them still has its directory. Returns those that can't vouch for that.
ReplicaList WithoutProofOfNoUse(const MetadataImage& image, const LogReports& reports, const PartitionId& id,
                                const PartitionInfo& partition) {
  ReplicaList unproven;
  if (AwaitsImport(partition)) return unproven;
  for (const NodeId replica : partition.replicas) {
    const LogReports::Report* report = reports.FindReport(image, id, partition, replica);
    if (report == nullptr || report->doubt == LogDoubt::kLost) unproven.push_back(replica);
  }
  // With a quorum recovery, the operator has chosen to go on from the directories that have survived.
  const bool has_survivor = unproven.size() < partition.replicas.size();
  if (has_survivor && AwaitsFirstLeader(partition, metadata::LastRecovery(image).leader_epoch)) unproven.clear();
  return unproven;
}

// Whether the best log is in a new directory, or only replicas that a reassignment is adding have records. With a
// quorum recovery, the operator has chosen to go on from what is left.
bool IsPartialCopy(const MetadataImage& image, const LogReports& reports, const PartitionId& id,
                   const PartitionInfo& partition, NodeId best) {
  if (image.KindOf(id.topic) != TopicKind::kRecords ||
      AwaitsFirstLeader(partition, metadata::LastRecovery(image).leader_epoch)) {
    return false;
  }
  const auto has_been_in_sync = [&](NodeId replica) {
    const LogReports::Report* const report = reports.FindReport(image, id, partition, replica);
    return report != nullptr && report->log.end > 0 && report->doubt != LogDoubt::kLost &&
           std::ranges::count(partition.adding_replicas, replica) == 0;
  };
  return reports.FindReport(image, id, partition, best)->doubt == LogDoubt::kLost ||
         std::ranges::none_of(partition.replicas, has_been_in_sync);
}

// Returns why the report costs the replica its place in the ISR or the ELR, or an empty string if it doesn't.
absl::string_view LossOfClaim(TopicKind kind, const PartitionInfo& partition, NodeId broker,
                              const ReportLogsRequest::Partition& reported) {
  if (!metadata::HasClaim(partition, broker)) return {};
  if (!partition.InIsr(broker) && reported.log.intact_end < reported.log.end) return "is damaged";
  if (!metadata::SuspendsClaim(reported.doubt, partition, broker)) return {};
  if (reported.doubt == LogDoubt::kLost) return "was in a directory that has lost records";
  if (kind == TopicKind::kReplicated) return {};  // CompareAllReplicas needs the last member's log
  const bool is_last = partition.isr.size() + partition.elr.size() == 1;
  return reported.doubt == LogDoubt::kTorn && is_last ? "may lack its last write" : "";
}

// What the reports mean for a partition without a leader.
struct Verdict {
  std::optional<PartitionTarget> target;  // absent: the partition waits
  std::string cause;                      // why it waits, or why records may be missing
};

std::string DescribeWinner(absl::string_view why, NodeId broker, const ReplicaLog& log) {
  return absl::StrCat(why, "; broker ", broker.value(), " leads with the best log, whose last epoch is ",
                      log.last_epoch, "; records from offset ", log.end, " on may be missing");
}

// The entries for the same partition that follow `reported`, which is an element of the request.
std::vector<ReplicaLog> EarlierEpochsOf(const ReportLogsRequest& request,
                                        const ReportLogsRequest::Partition& reported) {
  std::vector<ReplicaLog> earlier;
  auto next = request.partitions.begin() + (&reported - request.partitions.data());
  while (++next != request.partitions.end() && next->id == reported.id) earlier.push_back(next->log);
  return earlier;
}

// Whether the reported log may begin with all of `other`. Nothing is known about the epochs before its first listed
// one.
bool MayContinue(const LogReports::Report& report, const ReplicaLog& other) {
  const ReplicaLog& first = report.earlier.empty() ? report.log : report.earlier.front();
  if (first.last_epoch > other.last_epoch) return first.end > other.end;
  const auto covers = [&](const ReplicaLog& own) { return own.last_epoch == other.last_epoch && own.end >= other.end; };
  return covers(report.log) || std::ranges::any_of(report.earlier, covers);
}

// Chooses among an application's replicas, if no member is beyond doubt. Any number of their logs may have shrunk, so
// they don't vouch for each other, and a replica without a place may have more. But a log that diverges from a member's
// has only a deposed leader's records from there on, however late their epoch is.
//
// `member` is the best report of an active member. `waits` is false once the election may do without the others.
Verdict CompareAllReplicas(const MetadataImage& image, const LogReports& reports, const PartitionId& id,
                           const PartitionInfo& partition, const LogReports::Report& member, bool waits) {
  const LogReports::Report* best = &member;
  const auto is_better = [&](const LogReports::Report& report) {
    return report.log > best->log && (metadata::HasClaim(partition, report.broker) || MayContinue(report, member.log));
  };
  for (const NodeId replica : partition.replicas) {
    const LogReports::Report* report = reports.FindReport(image, id, partition, replica);
    if (report != nullptr && IsActive(image, replica) && is_better(*report)) best = report;
  }
  PartitionTarget target{partition.isr, ElectionMode::kOnline, std::nullopt};
  ReplicaList awaited;
  for (const NodeId replica : partition.replicas) {
    if (image.FindBroker(replica) == nullptr) continue;  // the operator has given this broker up
    const LogReports::Report* report = reports.FindReport(image, id, partition, replica);
    if (report == nullptr || is_better(*report)) {
      awaited.push_back(replica);
    } else if (report->log == best->log && metadata::HasClaim(partition, replica) && IsActive(image, replica)) {
      target.confirmed.push_back(replica);
    }
  }
  if (waits && !awaited.empty()) {
    return {std::nullopt,
            absl::StrCat("a restart may hide that a log has shrunk; the election waits for these brokers: ",
                         JoinBrokers(awaited), "; unregister those that are lost for good")};
  }
  const bool has_two_members = partition.isr.size() + partition.elr.size() > 1;
  if (awaited.empty() && has_two_members && !target.confirmed.empty()) return {std::move(target), {}};
  target.isr = target.confirmed = {best->broker};
  target.is_lossy = true;
  return {std::move(target), DescribeWinner("no replica can prove that it is complete", best->broker, best->log)};
}

// If two members' logs are empty, nothing was ever committed, so the members that have yet to report lack nothing
// (K-R250). Without this, every dormant partition would lose its third replica, and need another record to regain it.
void ConfirmUnheard(const MetadataImage& image, const PartitionInfo& partition, const ReplicaList& awaited,
                    PartitionTarget& target) {
  for (const NodeId replica : awaited) {
    const BrokerInfo* broker = image.FindBroker(replica);
    if (broker != nullptr && partition.InIsr(replica) && metadata::DoubtOf(*broker) == LogDoubt::kCrashed)
      target.confirmed.push_back(replica);
  }
}

// Chooses among the members of the ISR and the ELR. Returns nullopt if no active member has reported.
std::optional<Verdict> CompareMembers(const MetadataImage& image, const LogReports& reports, const PartitionId& id,
                                      const PartitionInfo& partition, ElectionMode mode, Instant now) {
  PartitionTarget target{partition.isr, ElectionMode::kOnline, std::nullopt};
  absl::InlinedVector<const LogReports::Report*, 4> heard;
  const LogReports::Report* best = nullptr;  // of an active member
  ReplicaList awaited;
  for (const NodeId replica : partition.replicas) {
    if (!metadata::HasClaim(partition, replica)) continue;
    const LogReports::Report* report = reports.FindReport(image, id, partition, replica);
    if (report != nullptr) heard.push_back(report);
    if (report == nullptr || !IsActive(image, replica)) {
      awaited.push_back(replica);
      continue;
    }
    if (best == nullptr || report->log > best->log) best = report;
    if (!metadata::SuspendsClaim(report->doubt, partition, replica)) target.confirmed.push_back(replica);
  }
  if (best == nullptr) return std::nullopt;
  if (!target.confirmed.empty()) return Verdict{std::move(target), {}};

  const bool has_waited = now - best->since >= kSecondReportWait;
  if (image.KindOf(id.topic) == TopicKind::kReplicated)
    return CompareAllReplicas(image, reports, id, partition, *best, mode != ElectionMode::kUnclean || !has_waited);

  bool is_compared = heard.size() > 1;
  bool are_all_torn = true;
  for (const LogReports::Report* report : heard) {
    if (report->log == best->log) target.confirmed.push_back(report->broker);
    is_compared = is_compared && report->log <= best->log;
    are_all_torn = are_all_torn && report->doubt == LogDoubt::kTorn;
  }
  if (is_compared && !are_all_torn) {
    if (best->log == ReplicaLog()) ConfirmUnheard(image, partition, awaited, target);
    return Verdict{std::move(target), {}};
  }
  const bool may_lead_alone = best->doubt == LogDoubt::kCrashed || mode == ElectionMode::kUnclean;
  if (!is_compared && !(may_lead_alone && has_waited)) {
    return Verdict{std::nullopt,
                   absl::StrCat("broker ", best->broker.value(), " may have lost its last writes; the election waits ",
                                may_lead_alone ? "up to a minute " : "", "for one of these brokers: ",
                                JoinBrokers(awaited), "; unregister those that are lost for good")};
  }
  target.is_lossy = true;
  const char* why = is_compared ? "each returned replica has dropped a torn write" : "no second replica has returned";
  return Verdict{std::move(target), DescribeWinner(why, best->broker, best->log)};
}

Verdict Judge(const MetadataImage& image, const LogReports& reports, const PartitionId& id,
              const PartitionInfo& partition, ElectionMode mode, Instant now) {
  if (auto verdict = CompareMembers(image, reports, id, partition, mode, now)) return *std::move(verdict);
  const NodeId best = reports.BestActive(image, id, partition);
  if (std::string obstacle = RecoveryObstacle(image, reports, id, partition, best); !obstacle.empty())
    return {std::nullopt, std::move(obstacle)};
  const ReplicaLog& log = *reports.Find(image, id, partition, best);
  if (log.end == 0 && mode != ElectionMode::kUnclean) {
    if (const ReplicaList unproven = WithoutProofOfNoUse(image, reports, id, partition); !unproven.empty()) {
      return {std::nullopt, absl::StrCat("no replica has a record; the election waits for the former directories of "
                                         "these brokers: ",
                                         JoinBrokers(unproven), "; if they are lost, run an unclean election")};
    }
  }
  if (log.end > 0 && mode != ElectionMode::kUnclean && IsPartialCopy(image, reports, id, partition, best)) {
    return {std::nullopt, absl::StrCat("the best log, on broker ", best.value(),
                                       ", is an unfinished copy; the election waits for the former directories; if "
                                       "they are lost, run an unclean election")};
  }
  return {PartitionTarget{partition.isr, ElectionMode::kRecovery, std::nullopt, kNoNode, best},
          DescribeWinner("no replica can prove that it is complete", best, log)};
}

// Handles a replica on `broker` whose directory has failed. The replica may have lost records, so it leaves the ISR and
// the list of eligible leader replicas (ELR). But if it is the partition's only replica, it stays in the ISR, because
// no other copy exists.
//
// An application's replica that `resigns` is still running. If it is the only one, it needs a lossy election.
std::optional<metadata::PartitionChangeRecord> TakeOffline(Draft& draft, const LogReports& reports,
                                                           const PartitionId& id, const PartitionInfo& partition,
                                                           NodeId broker, ElectionMode mode, bool resigns) {
  const MetadataImage& image = draft.image();
  PartitionTarget target{partition.isr, mode, std::nullopt};
  const bool is_sole = partition.replicas.size() == 1;
  if (!is_sole || resigns) target.distrusted = broker;
  target.best_log = reports.BestActive(image, id, partition);
  const auto can_lead = [&](NodeId replica) {
    return (replica != broker || is_sole) && IsActive(image, replica) && !reports.IsOffline(image, id, replica);
  };
  auto record = BuildPartitionChange(id, partition, target, can_lead, RulesOf(draft, id.topic));
  // Put the leader's id into the record even if the leader stays the same, because this bumps the leader epoch. In the
  // new epoch, the leader forgets the failed replica's last fetch. Otherwise the leader might consider that replica
  // caught up, and add it to the ISR again.
  if (record.has_value() && !record->leader.has_value()) record->leader = partition.leader;
  return record;
}

}  // namespace

const std::vector<LogReports::Report>* LogReports::ListOf(const PartitionId& id) const {
  const auto topic = reports_.find(id.topic);
  const auto index = static_cast<size_t>(id.partition);
  return topic == reports_.end() || index >= topic->second.lists.size() ? nullptr : topic->second.lists[index].get();
}

void LogReports::Store(const PartitionId& id, std::vector<Report> list) {
  auto equal = std::ranges::find_if(recent_, [&](const List& other) { return *other == list; });
  if (equal == recent_.end()) {
    if (recent_.size() == kRecentListsMax) recent_.pop_back();
    equal = recent_.insert(recent_.begin(), std::make_shared<const std::vector<Report>>(std::move(list)));
  }
  TopicLists& topic = reports_[id.topic];
  const auto index = static_cast<size_t>(id.partition);
  if (index >= topic.lists.size()) topic.lists.resize(index + 1);
  if (std::exchange(topic.lists[index], *equal) == nullptr) ++topic.used;
}

void LogReports::Forget(const PartitionId& id) {
  if (ListOf(id) == nullptr) return;
  const auto topic = reports_.find(id.topic);
  topic->second.lists[static_cast<size_t>(id.partition)] = nullptr;
  if (--topic->second.used == 0) reports_.erase(topic);
}

bool LogReports::Add(const BrokerInfo& sender, const ReportLogsRequest::Partition& reported, Instant now,
                     std::vector<ReplicaLog> earlier) {
  const NodeId broker = sender.id;
  Report report{broker,          sender.epoch, reported.leader_epoch, reported.log, reported.doubt,
                sender.active(), now,          std::move(earlier)};
  std::vector<Report> known;
  if (const std::vector<Report>* stored = ListOf(reported.id)) known = *stored;
  for (const Report& other : known) {
    if (other.broker == broker && other.broker_epoch == sender.epoch && other.leader_epoch == report.leader_epoch)
      report.since = other.since;
  }
  if (std::find(known.begin(), known.end(), report) != known.end()) return false;
  std::erase_if(known, [broker](const Report& other) { return other.broker == broker; });
  known.push_back(std::move(report));
  Store(reported.id, std::move(known));
  return true;
}

void LogReports::AddOffline(NodeId broker, BrokerEpoch epoch, const PartitionId& id) {
  offline_[{id, broker}] = epoch;
  const std::vector<Report>* stored = ListOf(id);
  if (stored == nullptr) return;
  std::vector<Report> others = *stored;
  std::erase_if(others, [broker](const Report& report) { return report.broker == broker; });
  Store(id, std::move(others));
}

void LogReports::ForgetTopic(const TopicId& topic) {
  reports_.erase(topic);
  offline_.erase(offline_.lower_bound({{topic, 0}, kNoNode}), offline_.lower_bound({{topic, INT32_MAX}, kNoNode}));
}

bool LogReports::IsOffline(const MetadataImage& image, const PartitionId& id, NodeId replica) const {
  const auto reported = offline_.find({id, replica});
  const BrokerInfo* broker = reported == offline_.end() ? nullptr : image.FindBroker(replica);
  return broker != nullptr && broker->epoch == reported->second;
}

const ReplicaLog* LogReports::Find(const MetadataImage& image, const PartitionId& id, const PartitionInfo& partition,
                                   NodeId replica) const {
  const Report* report = FindReport(image, id, partition, replica);
  return report == nullptr ? nullptr : &report->log;
}

const LogReports::Report* LogReports::FindReport(const MetadataImage& image, const PartitionId& id,
                                                 const PartitionInfo& partition, NodeId replica) const {
  const std::vector<Report>* known = ListOf(id);
  const BrokerInfo* broker = known == nullptr ? nullptr : image.FindBroker(replica);
  if (broker == nullptr) return nullptr;
  for (const Report& report : *known) {
    if (report.broker == replica && report.broker_epoch == broker->epoch &&
        report.leader_epoch == partition.leader_epoch) {
      return &report;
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
                                              Instant now, LogReports& reports, Draft& draft) {
  const MetadataImage& image = draft.image();
  if (absl::Status stale = RequireBrokerEpoch(image, request.broker, request.epoch); !stale.ok()) return stale;
  UncleanElections unclean(config, image);
  PartitionTally failed;
  PartitionTally damaged;
  PartitionTally offline;
  PartitionTally recovered;
  metadata::PartitionSet seen;
  for (const ReportLogsRequest::Partition& reported : request.partitions) {
    const PartitionId& id = reported.id;
    const std::optional<PartitionInfo> current = image.FindPartition(id.topic, id.partition);
    if (!current || !current->HasReplica(request.broker) || current->leader_epoch != reported.leader_epoch ||
        seen.Contains(id)) {
      continue;
    }
    seen.Insert(id);
    if (reported.offline) {
      // A failed directory stays offline until its broker restarts, but an application's replica may catch up again.
      const bool resigns = image.KindOf(id.topic) == TopicKind::kReplicated;
      if (resigns && current->leader == request.broker) RecordRefusal(id, *current, draft);
      if (!resigns) reports.AddOffline(request.broker, request.epoch, id);
      if (auto record = TakeOffline(draft, reports, id, *current, request.broker, unclean.ModeOf(id.topic), resigns)) {
        failed.Add(image, id,
                   resigns ? absl::StrCat("the replica on broker ", request.broker.value(), " has resigned")
                           : absl::StrCat("a data directory of broker ", request.broker.value(), " has failed"));
        draft.Add(*std::move(record));
      }
      continue;
    }
    PartitionTarget target{current->isr, unclean.ModeOf(id.topic), std::nullopt};
    if (const absl::string_view loss = LossOfClaim(image.KindOf(id.topic), *current, request.broker, reported);
        !loss.empty()) {
      target.distrusted = request.broker;
      target.best_log = reports.BestActive(image, id, *current);
      damaged.Add(image, id, absl::StrCat("the log of broker ", request.broker.value(), " ", loss));
    } else if (current->leader == kNoNode) {
      const bool is_new =
          reports.Add(*image.FindBroker(request.broker), reported, now, EarlierEpochsOf(request, reported));
      Verdict verdict = Judge(image, reports, id, *current, target.mode, now);
      if (verdict.target.has_value()) {
        if (!verdict.cause.empty()) recovered.Add(image, id, verdict.cause);
        target = *std::move(verdict.target);
      } else {
        if (is_new) offline.Add(image, id, verdict.cause);
        if (target.mode != ElectionMode::kUnclean || !UncleanElectionNeedsReport(RulesOf(draft, id.topic))) continue;
        target.best_log = reports.BestActive(image, id, *current);
      }
    } else {
      continue;
    }
    const auto can_lead = [&](NodeId replica) {
      return IsActive(image, replica) && !reports.IsOffline(image, id, replica);
    };
    if (auto record = BuildPartitionChange(id, *current, target, can_lead, RulesOf(draft, id.topic)))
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
