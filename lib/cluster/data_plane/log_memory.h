// File: cluster/data_plane/log_memory.h
//
// What this process knows about an application's log of one partition, across its shards.
//
// The journal notices its own losses. An application's log can shrink unseen, while its replica keeps its *place* in
// the ISR or among the eligible leader replicas. Elected with that log, it would have the other replicas cut theirs. So
// the node remembers its *promises*: the positions that it has acknowledged to a leader, stored as a leader, or
// reported to the controller. Every place rests on these. A replica whose log has fallen below them *resigns*: it gets
// no new shard until the controller has taken its place away.
//
// A restart forgets all this, and the controller compares the logs instead. tests/models/isr.pml checks both.
//
// Thread-safe.
#ifndef QUORATE_CLUSTER_DATA_PLANE_LOG_MEMORY_H_
#define QUORATE_CLUSTER_DATA_PLANE_LOG_MEMORY_H_

#include <cstdint>
#include <optional>

#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "cluster/reports/log_source.h"
#include "quorate/data_plane.h"

namespace quorate::shards {

// An empty log ends at the lowest position.
inline LogPosition EndOfLog(const EpochEnds& log) { return log.empty() ? LogPosition() : log.back(); }

class LogMemory {
 public:
  // `may_lead`: this process's registration has been unfenced.
  void OnMetadata(const PartitionInfo& partition, NodeId self, bool may_lead);

  // Call it before anybody else learns that the log is durable up to `end`.
  void Promise(LogPosition end);
  // Like Promise, for a follower. Returns how much of that log is known to be committed.
  Offset Acknowledge(LogPosition end);
  // The leader of `epoch` began with a log that ended at `leader_began`, and has accepted this log as a prefix.
  void OnAccepted(int32_t epoch, LogPosition leader_began);
  void OnCommitted(int32_t epoch, Offset committed);

  // Whether the replica has a place that an earlier process has earned.
  [[nodiscard]] bool has_inherited_place() const;
  // Whether a shard of `epoch` may begin with this log. The replica resigns if the log doesn't justify its place.
  bool MayBegin(int32_t epoch, const std::optional<EpochEnds>& log);
  // The report of this log while the partition has no leader. nullopt: `epoch` is over.
  std::optional<node::LogSource::Reading> Report(int32_t epoch, const std::optional<EpochEnds>& log);

  // `cause` is a literal.
  void Resign(absl::string_view cause);
  // Why the controller must take the replica's place away. Empty if it needn't.
  [[nodiscard]] absl::string_view resignation() const;
  // The report that asks for that while the partition has a leader.
  [[nodiscard]] std::optional<node::LogSource::Reading> ReportResignation() const;

 private:
  void Check(const std::optional<EpochEnds>& log) QUORATE_REQUIRES(mutex_);
  [[nodiscard]] bool resigns() const QUORATE_REQUIRES(mutex_) { return has_place_ && !cause_.empty(); }

  mutable Mutex mutex_;
  int32_t epoch_ QUORATE_GUARDED_BY(mutex_) = -1;  // the partition's leader epoch
  bool has_leader_ QUORATE_GUARDED_BY(mutex_) = false;
  bool has_place_ QUORATE_GUARDED_BY(mutex_) = false;
  bool is_in_isr_ QUORATE_GUARDED_BY(mutex_) = false;
  bool is_sole_ QUORATE_GUARDED_BY(mutex_) = false;
  bool is_doubted_ QUORATE_GUARDED_BY(mutex_) = true;       // this process hasn't been in sync with a leader yet
  bool had_records_ QUORATE_GUARDED_BY(mutex_) = false;     // since the last lossy election
  LogPosition promised_now_ QUORATE_GUARDED_BY(mutex_);     // the highest promise in epoch_
  LogPosition promised_before_ QUORATE_GUARDED_BY(mutex_);  // the highest earlier one on which a place may rest
  Offset committed_ QUORATE_GUARDED_BY(mutex_) = Offset(0);
  absl::string_view cause_ QUORATE_GUARDED_BY(mutex_);  // of a resignation
  int32_t resigned_in_ QUORATE_GUARDED_BY(mutex_) = -1;
};

}  // namespace quorate::shards

#endif  // QUORATE_CLUSTER_DATA_PLANE_LOG_MEMORY_H_
