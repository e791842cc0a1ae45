// File: requests/quorum_requests.h
//
// Requests to the quorum's leader (KIP-853): its state, changes of the voter set, and leadership transfer. Only the
// response to DescribeQuorum has fields.
//
// Plain values.
#ifndef QUORATE_REQUESTS_QUORUM_REQUESTS_H_
#define QUORATE_REQUESTS_QUORUM_REQUESTS_H_

#include <optional>

#include "quorate/quorum_node.h"
#include "quorate/types.h"
#include "quorate/voter_change.h"

namespace quorate::requests {

struct Nothing {};

struct DescribeQuorumRequest {};  // the response is a QuorumDescription

struct AddControllerRequest {
  Voter voter;           // its key and endpoints
  bool dry_run = false;  // only say whether it could be done now
};

struct RemoveControllerRequest {
  ReplicaKey key;
  bool dry_run = false;
};

struct TransferLeadershipRequest {
  std::optional<NodeId> to;  // nullopt: the voter that is best prepared
};

}  // namespace quorate::requests

#endif  // QUORATE_REQUESTS_QUORUM_REQUESTS_H_
