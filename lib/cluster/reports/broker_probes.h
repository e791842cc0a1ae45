// File: cluster/reports/broker_probes.h
//
// Finds silent brokers, and reports them to the active controller until they respond again. A probe is a ListOffsets
// request without partitions. It needs no disk access, and works over any channel.
//
// Each broker also checks its own disk. While that disk hangs, the broker sends no probes, and deliberately delays its
// responses to probes. The other brokers then report it as silent.
//
// Each broker probes only a few other brokers, its targets. So the cost per broker doesn't depend on the number of
// brokers or partitions. The active brokers form a ring in the order of their ids, and a broker's targets are the next
// few brokers in that ring. At most one probe and one report are in flight per target.
//
// Thread-safe. A periodic check runs on Parts::executor, and sends all probes and reports.
#ifndef QUORATE_CLUSTER_REPORTS_BROKER_PROBES_H_
#define QUORATE_CLUSTER_REPORTS_BROKER_PROBES_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "base/mutex.h"
#include "cluster/partition/adaptive_timeout.h"
#include "cluster/registration/peer_contact.h"
#include "cluster/replication/replica_channel.h"
#include "cluster/requests/requests.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"
#include "quorate/node.h"

namespace quorate::node {

// Reads quorate.broker.silence.min.ms and quorate.broker.silence.max.ms, the bounds of the failure-detection timeout.
partition::SilenceBounds SilenceBoundsOf(const NodeOptions& options);

class BrokerProbes : public std::enable_shared_from_this<BrokerProbes> {
 public:
  // The raw pointers must stay valid until the executor's last task has run. `clock` must also stay valid until the
  // last response arrives.
  struct Parts {
    NodeId self = kNoNode;
    partition::SilenceBounds bounds;
    absl::Duration lag_time_max;  // replica.lag.time.max.ms
    Clock* clock = nullptr;
    Executor* executor = nullptr;
    broker::ReplicaChannel* channel = nullptr;
    requests::Requests* requests = nullptr;
    std::shared_ptr<broker::PeerContact> contact;
    std::shared_ptr<LogSink> log_sink;
    std::function<absl::Duration()> write_age;  // the age of the oldest pending journal or metadata log write
  };
  explicit BrokerProbes(Parts parts);

  // Sets the epoch of this broker's registration. While the epoch is kNoBrokerEpoch, this broker sends no probes.
  void SetBrokerEpoch(BrokerEpoch epoch);
  void Stop();

 private:
  struct Target {
    BrokerEpoch epoch = kNoBrokerEpoch;
    absl::Duration silence;  // time since the broker last responded to a probe in time
    partition::AdaptiveTimeout timeout;
    std::optional<absl::Duration> round_trip;  // follows the quickest recent probes
    bool probing = false;
    bool reporting = false;
    bool suspected = false;
    Instant log_again_at;
  };

  [[nodiscard]] std::vector<const BrokerInfo*> ChooseTargets(const MetadataImage& image) const;
  [[nodiscard]] absl::Duration TimeoutOf(const Target& target, Instant now) const;
  [[nodiscard]] bool IsLeftToLagTimeout(NodeId broker, Instant now) const;
  bool CheckOwnDisk(bool has_probe_targets);  // returns false if this broker's disk hangs
  void ScheduleCheck(Instant now) QUORATE_REQUIRES(mutex_);
  void Check(Instant due);
  void SendProbe(const BrokerInfo& broker);
  void OnProbed(NodeId broker, Instant sent_at, bool responded);
  void SendReport(const BrokerInfo& broker, BrokerEpoch own_epoch);

  const Parts parts_;

  Mutex mutex_;
  BrokerEpoch epoch_ QUORATE_GUARDED_BY(mutex_) = kNoBrokerEpoch;
  bool scheduled_ QUORATE_GUARDED_BY(mutex_) = false;
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
  // The number of consecutive checks in which neither a target nor the controller responded.
  int lonely_checks_ QUORATE_GUARDED_BY(mutex_) = 0;
  partition::AdaptiveTimeout own_timeout_ QUORATE_GUARDED_BY(mutex_);  // grows when this node itself is paused
  std::map<NodeId, Target> targets_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_REPORTS_BROKER_PROBES_H_
