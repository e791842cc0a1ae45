// File: node/broker_watch.h
//
// Notices at once when another broker dies: its connections break, and a new one is refused. Whoever notices tells the
// active controller, so that what the dead one led has a new leader within milliseconds, and no ISR waits for it until
// its session ends. This node holds a connection to each broker in service, because most of the time it fetches from a
// few of them only. A broker that is silent, but not refused, is the business of
// broker_probes.h.
//
// The controller may know better, or be sure that it does: then this looks again after a third of a session, for as
// long as the broker is in service and can't be reached. A report without an answer, perhaps because the dead one was
// the active controller itself, is repeated within moments.
//
// After a power cut nobody is left to notice who stays away, and whoever comes back isn't let in before it is known
// (F-B06). So a broker that is refused because of its own former life looks at the others, and reports in that life's
// name.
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
  // Pointers outlive the last answer to a request.
  static std::shared_ptr<BrokerWatch> Make(NodeId self, absl::Duration session_timeout, Clock* clock,
                                           requests::Requests* requests);

  // Whose connections to use. Null: it ends, and nothing uses the former one any more.
  void SetClient(kafka::ReplicaClient* client);
  // Of our registration.
  void SetBrokerEpoch(BrokerEpoch epoch) { epoch_ = epoch.value(); }
  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta);
  // This broker can't register: its former process counts as alive, and perhaps others that ended with it.
  void OnFormerLifeInTheWay();
  // Its port refuses connections.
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
