// The other replicas that this one has to reach, and the state of the connections to them.
//
// The Raft core names the peers and their addresses. Its driver, which does the I/O, connects to them and reports
// established and broken connections. The core takes a broken connection as a sign that the peer's process has died.
// Two similar events must not count as that sign: a failed connection attempt, and a connection that this replica
// closed because the peer's address changed.
//
// Single-threaded, like everything here.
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
  // Call after an event that may change the set of peers or their addresses.
  void Recheck() { recheck_ = true; }
  [[nodiscard]] bool TakeRecheck() { return std::exchange(recheck_, false); }

  // Replaces the set of peers to reach. Peers to connect or to drop are added to `changes`.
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
  // `matters` decides how Disconnected later reports the loss of this connection: as Break::kStood (an established
  // connection broke) if true, and as a failed attempt if false.
  void Connected(NodeId peer, bool matters) {
    unreachable_.erase(peer);
    moved_.erase(peer);
    if (matters) connected_.insert(peer);
  }

  enum class Break {
    kOurDoing,    // this replica closed the connection, because the peer's address changed
    kNeverStood,  // the connection could not be made
    kStood,
  };

  Break Disconnected(NodeId peer) {
    const bool stood = connected_.erase(peer) > 0;
    if (moved_.erase(peer) > 0) return Break::kOurDoing;
    if (addresses_.count(peer) > 0) unreachable_.insert(peer);
    return stood ? Break::kStood : Break::kNeverStood;
  }

  // Peers whose connection broke or failed, and hasn't been established since.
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
