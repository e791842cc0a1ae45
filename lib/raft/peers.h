// The other replicas that this one has to reach, and the state of the connections to them.
//
// The core names the peers and their addresses; the driver connects, and reports established and broken connections. A
// broken connection is the quickest sign of a dead process, so it must not be misread. A failed attempt says nothing
// about the peer, and neither does a connection that this replica closed because the peer has moved.
//
// Single-threaded, like everything here.
#ifndef QUORATE_RAFT_PEERS_H_
#define QUORATE_RAFT_PEERS_H_

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "quorate/raft/core.h"
#include "quorate/types.h"

namespace quorate::raft {

class Peers {
 public:
  using Addresses = std::map<NodeId, Endpoint>;

  // ---- The peers to reach. ----------------------------------------------------------------------------
  // Call after an event that may change the set of peers or their addresses.
  void Recheck() { recheck_ = true; }
  [[nodiscard]] bool TakeRecheck() { return std::exchange(recheck_, false); }
  // Replaces the set of peers to reach. Peers to connect or to drop are added to `changes`.
  void Want(Addresses wanted, std::vector<PeerAddress>* changes);
  [[nodiscard]] const Addresses& addresses() const { return addresses_; }

  // ---- Connections. -----------------------------------------------------------------------------------
  // `matters`: the caller needs to know when this connection breaks. Other connections aren't tracked.
  void Connected(NodeId peer, bool matters);
  enum class Break {
    kOurDoing,    // this replica closed it, because the peer has moved
    kNeverStood,  // the connection could not be made
    kStood,
  };
  Break Disconnected(NodeId peer);
  // Peers whose connection broke or failed, and hasn't been established since.
  [[nodiscard]] const std::set<NodeId>& unreachable() const { return unreachable_; }

 private:
  Addresses addresses_;  // as last sent to the driver
  bool recheck_ = true;
  std::set<NodeId> connected_;
  std::set<NodeId> unreachable_;
  std::set<NodeId> moved_;  // peers whose old connection has yet to close
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_PEERS_H_
