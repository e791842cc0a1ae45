// File: node/broker_watch.h
//
// Detects at once when another broker dies: its connections break, and a new one is refused. This node then reports it
// to the active controller, so that its partitions get new leaders within milliseconds, and no ISR waits for its
// session to expire. This node keeps a connection to each unfenced broker, because it usually fetches from only a few
// of them. broker_probes.h handles a broker that is silent but doesn't refuse connections.
//
// If the controller doesn't fence the broker, this class probes again after a third of a session, for as long as the
// broker is unfenced and unreachable. A report without a response, perhaps because the dead broker was the active
// controller itself, is repeated within moments.
//
// After a power cut no broker is left to notice which ones stay down, and a restarted broker isn't admitted until that
// is known (F-B06). So a broker that is refused because of its previous incarnation probes the others, and reports in
// that incarnation's name.
//
// Thread-safe.
#ifndef QUORATE_NODE_BROKER_WATCH_H_
#define QUORATE_NODE_BROKER_WATCH_H_

#include <atomic>
#include <memory>
#include <mutex>

#include "absl/time/time.h"
#include "kafka/replica_client.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"
#include "requests/requests.h"

namespace quorate::node {

class BrokerWatch : public std::enable_shared_from_this<BrokerWatch> {
 public:
  // Pointers outlive the last response.
  static std::shared_ptr<BrokerWatch> Make(NodeId self, absl::Duration session_timeout, Clock* clock,
                                           requests::Requests* requests);

  // Sets the client whose connections are used. Null: stops watching, and the previous client is no longer used.
  void SetClient(kafka::ReplicaClient* client);
  // The epoch of this broker's registration.
  void SetBrokerEpoch(BrokerEpoch epoch) { epoch_ = epoch.value(); }
  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta);
  // This broker can't register, because its previous process still counts as alive, as may others that died with it.
  void OnFormerLifeInTheWay();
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
  std::mutex mutex_;  // guards the one below
  kafka::ReplicaClient* client_ = nullptr;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_BROKER_WATCH_H_
