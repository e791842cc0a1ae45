// Tracks the peers that this replica must reach, and the state of the connection to each peer.
//
// The Raft core decides which peers to reach. The core's driver does the I/O: it connects to the peers, and reports
// established and broken connections. The core takes a broken connection as a sign that the peer's process has died.
// The core doesn't draw that conclusion from a failed attempt to connect, or when this replica itself closes the
// connection because the peer's address has changed.
//
// Single-threaded, like the whole Raft core.
#ifndef QUORATE_RAFT_PEERS_H_
#define QUORATE_RAFT_PEERS_H_

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/voter_check.h"
#include "quorate/raft/core.h"
#include "quorate/types.h"

namespace quorate::raft {

class Peers {
 public:
  using Addresses = std::map<NodeId, Endpoint>;

  // ---- The peers to reach. ----------------------------------------------------------------------------
  // Notes that the set of peers or their addresses may have changed. The next TakeRecheck then returns true.
  void Recheck() { recheck_ = true; }
  [[nodiscard]] bool TakeRecheck() { return std::exchange(recheck_, false); }

  // Replaces the set of peers to reach. Appends to `changes` each peer that the driver must connect to or drop.
  void Want(Addresses wanted, std::vector<PeerAddress>* changes) {
    for (const auto& [id, endpoint] : wanted) {
      const auto known = addresses_.find(id);
      if (known != addresses_.end() && SameAddress(known->second, endpoint)) continue;
      changes->push_back({id, endpoint});
      // The peer's address changed. Its old connection will close, and that must not count as the peer's failure.
      unreachable_.erase(id);
      if (connected_.erase(id) > 0) moved_.insert(id);
    }
    for (const auto& [id, endpoint] : addresses_) {
      if (wanted.count(id) != 0) continue;
      changes->push_back({id, std::nullopt});
      connected_.erase(id);
      unreachable_.erase(id);
      moved_.erase(id);
    }
    addresses_ = std::move(wanted);
  }

  [[nodiscard]] const Addresses& addresses() const { return addresses_; }

  // ---- Connections. -----------------------------------------------------------------------------------
  // Records a new connection. `matters` is true if the peer is a voter, the leader or a bootstrap server. If `matters`
  // is false, the connection isn't tracked, and Disconnected later treats it as a failed attempt to connect.
  void Connected(NodeId peer, bool matters) {
    unreachable_.erase(peer);
    moved_.erase(peer);
    if (matters) connected_.insert(peer);
  }

  enum class Break {
    kOurDoing,    // this replica closed the connection, because the peer's address changed
    kNeverStood,  // the connection could not be made
    kStood,       // an established connection broke
  };

  Break Disconnected(NodeId peer) {
    const bool stood = connected_.erase(peer) > 0;
    if (moved_.erase(peer) > 0) return Break::kOurDoing;
    if (addresses_.count(peer) > 0) unreachable_.insert(peer);
    return stood ? Break::kStood : Break::kNeverStood;
  }

  // Returns the peers that are currently unreachable: the connection broke, or the last attempt to connect failed.
  [[nodiscard]] const std::set<NodeId>& unreachable() const { return unreachable_; }

 private:
  Addresses addresses_;  // the peers' addresses, as last sent to the driver
  bool recheck_ = true;
  std::set<NodeId> connected_;
  std::set<NodeId> unreachable_;
  std::set<NodeId> moved_;  // peers whose old connection has yet to close
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_PEERS_H_
