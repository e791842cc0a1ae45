// File: node/failure_detection.h
//
// A broker has two ways to detect another broker's failure (docs/internals/failure-detection.md): BrokerWatch watches
// connections, and BrokerProbes sends probes.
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
// Detects another broker's death at once, when the connections to that broker break and a new connection is refused.
// This node then reports the dead broker to the active controller. The dead broker's partitions get new leaders within
// milliseconds, without waiting for its session to expire. BrokerWatch keeps a connection open to every unfenced
// broker, because the replication connections usually cover only a few brokers. BrokerProbes handles the other kind of
// failure: a broker that is silent, but doesn't refuse connections.
//
// If the controller doesn't fence the reported broker, BrokerWatch waits a third of the session timeout, and tries to
// connect to that broker again. BrokerWatch keeps trying for as long as the broker is unfenced and unreachable. A
// report that gets no response is repeated within moments, because the dead broker may have been the active controller
// itself.
//
// A power failure that hits all brokers is a special case. No registered broker survives to report the dead brokers.
// And a restarted broker can't register while the controller considers its previous process alive (F-B06). To break
// this deadlock, a restarted broker checks and reports other brokers even before it is registered. Its reports carry
// the broker epoch of its previous process.
//
// Thread-safe.

class BrokerWatch : public std::enable_shared_from_this<BrokerWatch> {
 public:
  // `clock` and `requests` must stay valid until the last response arrives.
  static std::shared_ptr<BrokerWatch> Make(NodeId self, absl::Duration session_timeout, Clock* clock,
                                           requests::Requests* requests);

  // Sets the client whose connections are watched. The previous client isn't used after this call. Null stops the
  // watching.
  void SetClient(kafka::ReplicaClient* client);
  // The epoch of this broker's registration.
  void SetBrokerEpoch(BrokerEpoch epoch) { epoch_ = epoch.value(); }
  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta);
  // Checks whether the other active brokers are alive. Call it when this broker can't register because its previous
  // process still counts as alive. Other brokers may have died at the same time as that process.
  void OnDuplicateRegistration();
  // Called when the broker's port refuses connections.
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
// Finds brokers that don't respond, and reports them to the active controller until they respond again
// (docs/internals/failure-detection.md). A probe is a ListOffsets request without partitions: it needs no disk and no
// partition, and works over any channel.
//
// Each broker also checks its own disk. While that disk hangs, the broker sends no probes, and deliberately delays its
// responses to probes. The other brokers then report it as silent.
//
// Each broker probes only a few active brokers: those with the next higher ids, wrapping around after the highest id. A
// broker's probing cost is therefore independent of the number of brokers and partitions. At most one probe and one
// report are in flight per probed broker.
//
// Thread-safe. The periodic checks, which send all probes and reports, run on Parts::executor.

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

  // Probes run while this broker is registered; kNoBrokerEpoch pauses them.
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
  // The number of consecutive checks in which neither a probed broker nor the controller responded.
  int lonely_checks_ QUORATE_GUARDED_BY(mutex_) = 0;
  partition::AdaptiveTimeout own_timeout_ QUORATE_GUARDED_BY(mutex_);  // grows when this node itself is paused
  std::map<NodeId, Target> targets_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_FAILURE_DETECTION_H_
