// File: cluster/requests/stamp.h
//
// A stamp precedes each request that a node sends to the active controller. It protects against two network faults:
//
// * The address may belong to another node, even of another cluster. So the stamp names the addressee.
// * An attempt that its sender has abandoned may still arrive, after the retry and after later requests. It could then
//   undo a newer setting, or add a replica to an ISR for which the leader has stopped waiting. So the stamp counts the
//   sender's abandoned attempts, and the controller refuses a count below the highest that it has seen. A new
//   controller knows no counts, so a stamp is valid only until the quorum's epoch rises.
//
// Thread-safe.
#ifndef QUORATE_CLUSTER_REQUESTS_STAMP_H_
#define QUORATE_CLUSTER_REQUESTS_STAMP_H_

#include <cstdint>
#include <map>
#include <string>
#include <tuple>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "quorate/types.h"

namespace quorate::requests {

struct Stamp {
  ClusterId cluster = {};
  NodeId to = kNoNode;
  Epoch epoch = {};  // the epoch in which `to` leads the quorum
  NodeId from = kNoNode;
  int64_t process = 0;  // distinguishes the sender's restarts
  uint64_t abandoned = 0;
};

// Returns the bytes to put in front of the request.
std::string EncodeStamp(const Stamp& stamp);

// The error for a request that has reached the wrong node. The sender retries, and its RPC client reconnects.
absl::Status WrongAddressee(ClusterId cluster, NodeId self);

class StampChecker {
 public:
  StampChecker(ClusterId cluster, NodeId self) : cluster_(cluster), self_(self) {}

  // Removes the stamp from `request`, if it has one. Fails if the request must not run. `epoch` is the quorum's epoch
  // as this node knows it.
  absl::Status Take(absl::string_view* request, const std::string& principal, Epoch epoch);

 private:
  // The principal is part of the key, because the stamp is checked before the caller is authorized.
  using Sender = std::tuple<std::string, NodeId, int64_t>;

  const ClusterId cluster_;
  const NodeId self_;

  Mutex mutex_;
  std::map<Sender, uint64_t> abandoned_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_STAMP_H_
