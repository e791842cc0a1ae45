// File: quorate/quorum_admin.h
//
// Serves the admin API of a QuorumNode on one of the application's ports:
//
//   auto admin = quorate::QuorumAdmin::Create({.node = node.get(), .listener = listener.get()});
//   ...                                                 // before listener->Start()
//   (*admin)->Stop();                                   // before destroying the node and the listener
//
// The `quorate` command-line tool and AdminClient can then manage this quorum, just like the controller quorum of a
// cluster. They can describe the leader and the members' progress, change the voters and transfer the leadership:
//
//   quorate metadata-quorum --bootstrap-controller host-1:9093 describe --status
//
// Any member accepts requests. A member that isn't the leader forwards them to the leader. A request is never forwarded
// twice.
//
// Link quorate::requests. Thread-safe.
#ifndef QUORATE_QUORUM_ADMIN_H_
#define QUORATE_QUORUM_ADMIN_H_

#include <functional>
#include <memory>

#include "absl/status/statusor.h"
#include "quorate/quorum_node.h"
#include "quorate/status.h"
#include "quorate/transport.h"
#include "quorate/types.h"

namespace quorate {

struct QuorumAdminOptions {
  // The node and the listener must outlive the service. The listener must not have been started, and can serve only one
  // QuorumAdmin.
  QuorumNode* node = nullptr;
  RpcServer* listener = nullptr;
  // Returns the endpoint of the leader's admin service. The argument holds the leader's endpoint for Raft traffic.
  // Leave this function null if the two endpoints are the same. It is called from several threads.
  std::function<Endpoint(const LeaderHint& leader)> leader_endpoint = {};
  std::unique_ptr<RpcClient> rpc = {};  // forwards to the leader; null: the TCP protocol, without TLS
  // Decides whether a call is allowed. If the function returns false, the call fails with CLUSTER_AUTHORIZATION_FAILED.
  // The function must accept calls from the quorum's members, because a forwarded call carries the principal of the
  // forwarding member. The function is called from several threads and must not block. If it is null, every call that
  // the listener's TlsOptions::client_auth admits is allowed.
  std::function<bool(const RpcRequest& call)> authorize = {};
};

class QuorumAdmin {
 public:
  // Fails with kInvalidArgument if a required option is missing.
  static absl::StatusOr<std::unique_ptr<QuorumAdmin>> Create(QuorumAdminOptions options);
  virtual ~QuorumAdmin() = default;  // calls Stop()

  // Refuses new requests. Once Stop has returned, the service no longer touches the node. Idempotent. Don't call it
  // from a callback.
  virtual void Stop() = 0;
};

}  // namespace quorate

#endif  // QUORATE_QUORUM_ADMIN_H_
