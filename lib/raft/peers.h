// The other replicas that this one has to reach, and how the connections to them stand.
//
// The core says whom it has to reach, and where; the driver connects, and tells what stands and what broke. A broken
// connection is the quickest sign of a dead process, so it must not be misread. One that never stood says nothing about
// its other end, and one that this replica closed itself, because its peer has moved, is no news at all.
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

  // ---- Whom to reach. ---------------------------------------------------------------------------------
  // Something happened that may change who has to be reached, or where.
  void Recheck() { recheck_ = true; }
  [[nodiscard]] bool TakeRecheck() { return std::exchange(recheck_, false); }
  // Exactly these have to be reached from now on. Peers to connect or to drop are added to `changes`.
  void Want(Addresses wanted, std::vector<PeerAddress>* changes);
  [[nodiscard]] const Addresses& addresses() const { return addresses_; }

  // ---- Connections. -----------------------------------------------------------------------------------
  // `matters`: the end of this connection would be news. Others are forgotten.
  void Connected(NodeId peer, bool matters);
  enum class Break {
    kOurDoing,    // the peer has moved, and is being connected anew
    kNeverStood,  // the connection could not be made
    kStood,
  };
  Break Disconnected(NodeId peer);
  // The connection broke, or could not be made, and none has stood since.
  [[nodiscard]] const std::set<NodeId>& unreachable() const { return unreachable_; }

 private:
  Addresses addresses_;  // as the driver was told
  bool recheck_ = true;
  std::set<NodeId> connected_;
  std::set<NodeId> unreachable_;
  std::set<NodeId> moved_;  // whose old connection is still to end
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_PEERS_H_
