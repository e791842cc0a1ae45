// Routes a port's inbound peer streams. A peer stream carries the Raft messages between two nodes. Many quorums may
// share a port. A stream's first message, the hello, names the cluster and usually the destination node. PeerDoor owns
// the stream until the hello arrives, and then passes the stream to that node's hub (PeerHub), which is the node's
// transport. A stream that sends nothing is closed after a timeout (F-X03).
//
// Thread-safe.
#ifndef QUORATE_LIB_TRANSPORT_PEER_DOOR_H_
#define QUORATE_LIB_TRANSPORT_PEER_DOOR_H_

#include <memory>
#include <mutex>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "quorate/environment.h"
#include "transport/peer_codec.h"

namespace quorate::transport {

class InboundStream;
class PeerHub;

class PeerDoor {
 public:
  explicit PeerDoor(bool refuses_anonymous = false) : refuses_anonymous_(refuses_anonymous) {}

  // Whether a peer needs a principal, whatever its hub's authorizer says.
  [[nodiscard]] bool refuses_anonymous() const { return refuses_anonymous_; }
  // Registers `hub` as a destination for streams. PeerDoor doesn't keep the hub alive.
  void Add(const std::shared_ptr<PeerHub>& hub);
  // Whether any hub was ever added.
  [[nodiscard]] bool IsInUse() const;

  // Takes a new stream. Returns false if too many streams are waiting for their hello, or if the listener is stopping.
  bool Enter(const std::shared_ptr<InboundStream>& stream);
  // Closes each stream whose hello is overdue, or whose peer is no longer authorized.
  void EndOverdue(Instant now);
  // Ends all inbound streams, including those that a hub has taken over. Call it when the listener stops.
  void Close();

  // -- Called by the streams --
  // Returns the running hub that best matches the hello. If all running hubs belong to other clusters, returns one of
  // those hubs anyway. That hub then refuses the stream, and tells the peer that the cluster ids differ. Returns null
  // if no hub is running.
  [[nodiscard]] std::shared_ptr<PeerHub> HubFor(const Hello& hello) const;
  // Passes ownership of the stream to the caller. Returns null if PeerDoor doesn't own the stream.
  std::shared_ptr<InboundStream> Release(InboundStream* stream);

 private:
  [[nodiscard]] std::vector<std::shared_ptr<PeerHub>> Hubs() const;

  const bool refuses_anonymous_;
  mutable std::mutex mutex_;  // guards all below
  bool closed_ = false;
  std::vector<std::weak_ptr<PeerHub>> hubs_;
  absl::flat_hash_map<const InboundStream*, std::shared_ptr<InboundStream>> waiting_;
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_PEER_DOOR_H_
