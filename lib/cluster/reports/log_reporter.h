// File: cluster/reports/log_reporter.h
//
// Reports the state of this broker's logs to the active controller, which uses the reports to choose leaders
// (controller/unclean_recovery.h). A log is reported in four cases:
//   - Its partition has no leader.
//   - The log is damaged or lost, and the partition lists this broker as an eligible leader replica (ELR).
//   - The log is in a failed directory.
//   - An application's replica resigns (cluster/data_plane/log_memory.h).
// A broker has one reporter for each LogSource.
//
// The reporter works in rounds. One round reports all these logs, in as many consecutive requests as it takes. The
// controller keeps reports only in memory. The reporter therefore repeats the rounds, with a backoff, for as long as it
// has anything to report. A log that takes longer than its source's patience follows in a request of its own.
//
// Thread-safe. The work runs on the executor.
#ifndef QUORATE_CLUSTER_REPORTS_LOG_REPORTER_H_
#define QUORATE_CLUSTER_REPORTS_LOG_REPORTER_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "absl/container/btree_set.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "base/retry.h"
#include "cluster/reports/log_source.h"
#include "cluster/requests/requests.h"
#include "controller/requests.h"
#include "metadata/partition_set.h"
#include "metadata/partition_state.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::node {

class LogReporter : public std::enable_shared_from_this<LogReporter> {
 public:
  // The pointers must stay valid until Stop has returned and the executor has finished its current task.
  LogReporter(NodeId self, Clock* clock, Executor* executor, requests::Requests* requests,
              std::shared_ptr<LogSource> logs);

  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta);
  void SetBrokerEpoch(BrokerEpoch epoch);
  void OnDirectoryFailed();
  // A replica that resigns is read in every round, whatever its role.
  void SetResigning(const PartitionId& id, bool resigns);
  void Stop();

 private:
  static constexpr absl::Duration kPauseMax = absl::Seconds(8);  // between two rounds

  // One request of a round. If `next` is set, the round's next request begins with that partition.
  struct Batch {
    controller::ReportLogsRequest request;
    std::optional<PartitionId> next;
    size_t unread = 0;      // logs that the source has yet to describe
    bool is_due = false;    // a Send is posted
    bool was_sent = false;  // the round has gone on, and `request` gathers the late logs
  };
  using BatchPtr = std::shared_ptr<Batch>;

  [[nodiscard]] bool MustWatch(const MetadataImage& image, const metadata::PartitionState& partition) const;
  void WatchOfflineReplicas();
  void ReportSoonLocked() QUORATE_REQUIRES(mutex_);
  void ScheduleRoundLocked(absl::Duration delay) QUORATE_REQUIRES(mutex_);
  [[nodiscard]] bool AwaitsUnfencingLocked(const BrokerInfo& broker) const QUORATE_REQUIRES(mutex_);
  void ReadBatchLocked(const PartitionId& from) QUORATE_REQUIRES(mutex_);
  void OnLogRead(const BatchPtr& batch, const PartitionId& id, const PartitionInfo& partition,
                 const std::optional<LogSource::Reading>& reading);
  void AddReadingLocked(Batch& batch, const PartitionId& id, const PartitionInfo& partition,
                        const LogSource::Reading& reading) QUORATE_REQUIRES(mutex_);
  void SendSoonLocked(const BatchPtr& batch) QUORATE_REQUIRES(mutex_);
  void Send(const BatchPtr& batch);
  void OnSent(bool ok);

  const NodeId self_;
  Clock* const clock_;
  Executor* const executor_;
  requests::Requests* const requests_;
  const std::shared_ptr<LogSource> logs_;

  Mutex mutex_;
  MetadataImagePtr image_ QUORATE_GUARDED_BY(mutex_) = MetadataImage::Empty();
  BrokerEpoch epoch_ QUORATE_GUARDED_BY(mutex_) = kNoBrokerEpoch;
  // The partitions that may need a report. Each of them has no leader, is in a failed directory, resigns, or lists
  // this broker in its ELR.
  metadata::PartitionSet watched_ QUORATE_GUARDED_BY(mutex_);
  // The replicas in failed directories. They stay in watched_, because each new controller needs the report again.
  absl::btree_set<PartitionId> offline_ QUORATE_GUARDED_BY(mutex_);
  absl::btree_set<PartitionId> resigning_ QUORATE_GUARDED_BY(mutex_);
  absl::btree_set<PartitionId> unread_ QUORATE_GUARDED_BY(mutex_);  // of all batches; later rounds skip them
  BatchPtr batch_ QUORATE_GUARDED_BY(mutex_);                       // set during a round
  Backoff backoff_ QUORATE_GUARDED_BY(mutex_){absl::Milliseconds(100), kPauseMax};
  Executor::TimerId timer_ QUORATE_GUARDED_BY(mutex_) = Executor::kNoTimer;
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_REPORTS_LOG_REPORTER_H_
