// Stands between the trial's nodes and their transports. It knows what the transports still owe: a message that was
// sent on a standing connection, or the news that a connection stands or is gone. The trial can therefore wait for a
// condition, as TransportHarness demands, and name what never came.
#ifndef QUORATE_TESTING_TRIAL_TRIAL_NETWORK_H_
#define QUORATE_TESTING_TRIAL_TRIAL_NETWORK_H_

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "base/mutex.h"
#include "quorate/testing/transport_conformance.h"

namespace quorate::testing {

class TrialNetwork {
 public:
  // `harness` outlives this object. If it is null, the in-process network carries the messages.
  explicit TrialNetwork(TransportHarness* harness);

  absl::Status AddHost(NodeId id);
  // For one life of a node. Null if the host has no transport. It finds its peers by their ids, because a host's
  // endpoint needn't be one that a voter may have.
  std::unique_ptr<Transport> MakeTransport(NodeId id);
  // Between two lives.
  void TakeDown(NodeId id);
  // Drops all messages from and to this node, and no others. kNoNode ends that.
  void Isolate(NodeId id) { isolated_ = id; }

  // Whether Deliver has nothing to wait for, and nothing to deliver.
  [[nodiscard]] bool idle() const;
  // Waits for all that the transports owe, and passes it to the nodes. Fails once too many waits were in vain.
  absl::Status Deliver();

 private:
  class Port;
  struct Connection {
    bool stands = false;
    bool has_brought_request = false;  // so responses have a way back
  };
  using Ends = std::pair<NodeId, NodeId>;  // the opener first
  struct OwedMessage {
    Ends connection;
    std::string name;
    bool lacks_directory = false;
  };
  struct Arrival {
    NodeId at;
    std::function<void(PeerHandler&)> tell;
  };

  void OweNothingOn(Ends ends) QUORATE_REQUIRES(mutex_);
  // Empty if nothing is owed.
  [[nodiscard]] std::string FirstDebt() const QUORATE_REQUIRES(mutex_);

  const std::unique_ptr<TransportHarness> own_harness_;
  TransportHarness* const harness_;
  std::map<NodeId, std::unique_ptr<TransportHost>> hosts_;
  std::map<NodeId, Endpoint> endpoints_;  // a host that is down may not know its own
  std::map<NodeId, bool> is_down_;
  NodeId isolated_ = kNoNode;
  int vain_waits_ = 0;
  absl::Status refusal_;

  mutable Mutex mutex_;
  std::map<NodeId, PeerHandler*> running_ QUORATE_GUARDED_BY(mutex_);
  std::map<Ends, Connection> connections_ QUORATE_GUARDED_BY(mutex_);  // between SetPeer and ForgetPeer
  std::vector<OwedMessage> owed_ QUORATE_GUARDED_BY(mutex_);
  std::deque<Arrival> arrivals_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTING_TRIAL_TRIAL_NETWORK_H_
