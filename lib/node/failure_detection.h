// File: node/failure_detection.h
//
// A broker has two ways to detect the failure of another broker (docs/internals/failure-detection.md):
//   - BrokerWatch finds dead brokers. A broker counts as dead when its port refuses connections.
//   - BrokerProbes finds silent brokers. It sends small requests, called probes. A broker counts as silent when it
//     doesn't respond to them in time.
// Both classes report the failed broker to the active controller.
#ifndef QUORATE_NODE_FAILURE_DETECTION_H_
#define QUORATE_NODE_FAILURE_DETECTION_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "absl/time/time.h"
#include "base/mutex.h"
#include "broker/broker_context.h"
#include "broker/replication/replica_channel.h"
#include "kafka/replica_client.h"
#include "partition/adaptive_timeout.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"
#include "quorate/node.h"
#include "requests/requests.h"

namespace quorate::node {

// ---- Broker watch ---------------------------------------------------------------------------------------------------
//
// Detects the death of another broker at once. BrokerWatch keeps a connection open to every unfenced broker. The
// connections for replication aren't enough, because they usually reach only a few brokers. If a connection breaks and
// the broker refuses a new one, BrokerWatch reports that broker to the active controller. The dead broker's partitions
// then get new leaders within milliseconds, long before the broker's session expires.
//
// The controller may decide not to fence the reported broker. BrokerWatch then waits for a third of the session
// timeout, and tries to connect again. It keeps trying for as long as the broker is unfenced and unreachable.
//
// A report can fail, for example because the dead broker was also the active controller. BrokerWatch then repeats the
// report almost at once.
//
// A restarted broker checks and reports other brokers even before it is registered. Such reports carry the broker epoch
// of its previous process. They are needed after all brokers have lost power (F-B06 in docs/internals/rules.md). The
// controller then believes that the old processes are still alive, and refuses to register the new ones. So no
// registered broker is left to report the old processes as dead.
//
// Thread-safe.

class BrokerWatch : public std::enable_shared_from_this<BrokerWatch> {
 public:
  // `clock` and `requests` must stay valid until the last response arrives.
  static std::shared_ptr<BrokerWatch> Make(NodeId self, absl::Duration session_timeout, Clock* clock,
                                           requests::Requests* requests);

  // Makes BrokerWatch watch the connections of `client`, or none if `client` is null. BrokerWatch doesn't use the
  // previous client after this call.
  void SetClient(kafka::ReplicaClient* client);
  // Sets the epoch of this broker's registration.
  void SetBrokerEpoch(BrokerEpoch epoch) { epoch_ = epoch.value(); }
  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta);
  // Call it when the controller refuses to register this broker on the grounds that the broker's previous process is
  // still alive. The other brokers may have died together with that process, so this method checks their ports.
  void OnDuplicateRegistration();
  // Called when the port of `broker` refuses connections.
  void OnGone(NodeId broker);

 private:
  BrokerWatch(NodeId self, absl::Duration session_timeout, Clock* clock, requests::Requests* requests);
  void Watch(NodeId broker, absl::Duration after);
  void Report(controller::BrokerGoneRequest request, Instant refused_at, int repeats);

  const NodeId self_;
  const absl::Duration session_timeout_;
  Clock* const clock_;
  requests::Requests* const requests_;
  std::atomic<int64_t> epoch_{kNoBrokerEpoch.value()};
  Mutex mutex_;
  kafka::ReplicaClient* client_ QUORATE_GUARDED_BY(mutex_) = nullptr;
};

// ---- Broker probes --------------------------------------------------------------------------------------------------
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
    bool probing = false;
    bool reporting = false;
    bool suspected = false;
    Instant log_again_at;
  };

  [[nodiscard]] std::vector<const BrokerInfo*> ChooseTargets(const MetadataImage& image) const;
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

#endif  // QUORATE_NODE_FAILURE_DETECTION_H_
