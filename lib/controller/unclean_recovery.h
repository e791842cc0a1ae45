// File: controller/unclean_recovery.h
//
// Elects a leader for a partition that has an empty ISR and no eligible leader replicas (ELR, KIP-966). First, every
// registered broker with a replica must report where its log ends. A report becomes invalid when its broker registers
// again. The replica with the best log wins the election. The best log is the one whose last record has the highest
// leader epoch. If several logs end in that epoch, the longest of them is the best. Length alone isn't enough, because
// a deposed leader may have a long log that ends in uncommitted records. An empty log wins only if the reports prove
// that the partition was never used, because the disk with the records may only be unmounted.
//
// The reports also settle doubts about members of the ISR or the ELR (metadata/log_doubt.h). Each member once had all
// committed records, so the better of two members' logs is complete unless both disks have failed. An application's
// logs are all compared (docs/internals/protocol.md).
//
// If a data directory fails, the broker reports the replicas in that directory as offline. An offline replica loses its
// leadership and leaves the ISR and the ELR. For the election above, an offline replica counts as not having reported
// its log.
//
// Reports aren't stored in the metadata log. Brokers repeat them while a partition has no leader, so a new controller
// gets them again.
//
// Not thread-safe; owned by the controller.
#ifndef QUORATE_CONTROLLER_UNCLEAN_RECOVERY_H_
#define QUORATE_CONTROLLER_UNCLEAN_RECOVERY_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/requests.h"
#include "metadata/log_doubt.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::controller {

// How long a member that crashed waits for a second member's report. Its own next report ends the wait, and reports
// come at most eight seconds apart, so it leads within a minute.
inline constexpr absl::Duration kSecondReportWait = absl::Seconds(50);

class LogReports {
 public:
  struct Report {
    NodeId broker;
    BrokerEpoch broker_epoch;
    int32_t leader_epoch = -1;
    ReplicaLog log;
    metadata::LogDoubt doubt = metadata::LogDoubt::kNone;
    bool is_active = false;                // the broker's state, which changes what the partition waits for
    Instant since;                         // when the broker first reported in these two epochs
    std::vector<ReplicaLog> earlier = {};  // where an application's log ends its last few epochs before `log`
    friend bool operator==(const Report&, const Report&) = default;
  };

  // Stores the report. Returns false if an identical report was already stored.
  bool Add(const BrokerInfo& sender, const ReportLogsRequest::Partition& reported, Instant now,
           std::vector<ReplicaLog> earlier = {});
  void Forget(const PartitionId& id);
  void ForgetTopic(const TopicId& topic);
  void Clear() {
    reports_.clear();
    recent_.clear();
    offline_.clear();
  }
  // Marks the broker's replica of partition `id` as offline. Also drops the replica's earlier log report, so that the
  // replica can't win an election.
  void AddOffline(NodeId broker, BrokerEpoch epoch, const PartitionId& id);

  // Whether the broker has reported that this replica's directory has failed. A report from an earlier broker epoch
  // doesn't count.
  [[nodiscard]] bool IsOffline(const MetadataImage& image, const PartitionId& id, NodeId replica) const;

  // Returns the replica's reported log. Returns null if there is no report, or if the report's broker epoch or leader
  // epoch is out of date.
  [[nodiscard]] const ReplicaLog* Find(const MetadataImage& image, const PartitionId& id,
                                       const PartitionInfo& partition, NodeId replica) const;
  // Like Find, but returns the whole report.
  [[nodiscard]] const Report* FindReport(const MetadataImage& image, const PartitionId& id,
                                         const PartitionInfo& partition, NodeId replica) const;
  // Returns the replica with the best reported log, or kNoNode if there is none. Replicas on brokers that are fenced or
  // shutting down don't count.
  [[nodiscard]] NodeId BestActive(const MetadataImage& image, const PartitionId& id,
                                  const PartitionInfo& partition) const;

 private:
  // A partition's reports, at most one per replica. Dormant partitions have equal lists, and share them.
  using List = std::shared_ptr<const std::vector<Report>>;
  struct TopicLists {
    std::vector<List> lists;  // by partition; null if it has no report
    size_t used = 0;
  };

  [[nodiscard]] const std::vector<Report>* ListOf(const PartitionId& id) const;
  void Store(const PartitionId& id, std::vector<Report> list);

  absl::btree_map<TopicId, TopicLists> reports_;
  std::vector<List> recent_;  // the newest few lists, in which Store looks for an equal one
  absl::btree_map<std::pair<PartitionId, NodeId>, BrokerEpoch> offline_;
};

absl::StatusOr<ReportLogsResponse> ReportLogs(const ReportLogsRequest& request, const ControllerConfig& config,
                                              Instant now, LogReports& reports, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_UNCLEAN_RECOVERY_H_
