// File: cluster/reports/broker_watch.h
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
#ifndef QUORATE_CLUSTER_REPORTS_BROKER_WATCH_H_
#define QUORATE_CLUSTER_REPORTS_BROKER_WATCH_H_

#include <atomic>
#include <cstdint>
#include <memory>

#include "absl/time/time.h"
#include "base/mutex.h"
#include "cluster/requests/requests.h"
#include "cluster/server/replica_client.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::node {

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

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_REPORTS_BROKER_WATCH_H_
