// File: quorate/quorum_member.h
//
// One call opens a QuorumNode for production, together with its data directory and its listening port.
//
//   quorate::QuorumMemberOptions options;
//   options.storage.path = "/var/lib/counter";
//   options.listener.bind = {"CONTROLLER", "host-1", 9093};
//   options.quorum.initial_voters = voters;              // the same on all members
//   options.state_machine = &counter;
//   auto member = quorate::QuorumMember::Open(std::move(options));   // also starts the member
//   quorate::ProposeAndWait(*(*member)->node(), {.records = {"+1"}});            // quorate/blocking.h
//   (*member)->Shutdown(absl::Seconds(5));
//
// An application that needs a different storage, transport or executor must build the QuorumNode itself
// (docs/manual/embedding-a-quorum.md).
//
// Link against the CMake target quorate::service. If you call only OpenTcp, the target quorate::member is enough.
// QuorumMember is thread-safe.
#ifndef QUORATE_QUORUM_MEMBER_H_
#define QUORATE_QUORUM_MEMBER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/log_sink.h"
#include "quorate/quorum_node.h"
#include "quorate/storage_adapters.h"
#include "quorate/tls.h"
#include "quorate/transport_adapters.h"

namespace quorate {

struct QuorumMemberOptions {
  FileStorageOptions storage = {};
  // If the directory is unformatted, Open formats it with this identity, or fails with kNotFormatted if the field is
  // unset. Set the field only for experiments, because it is unsafe after a member loses its disk. Open would give the
  // empty disk the old identity. The member would count as the same voter, although it has forgotten its votes and its
  // log. The quorum could then lose committed records.
  std::optional<DirectoryIdentity> format_if_empty = {};
  // Members talk to each other over TCP, and fall back to gRPC for members of an earlier release. If
  // `listener.serve_tcp` is false, they use only gRPC.
  GrpcListenerOptions listener = {};
  // Open fills in cluster_id and self from the directory. It also fills in initial_voters if you leave that list empty.
  QuorumOptions quorum = {};
  StateMachine* state_machine = nullptr;  // must outlive the member
  // Open calls this function before the port opens, so that the application can add services to the port. Examples are
  // a ProposalService, a QuorumAdmin and the application's own RPC methods. Stop everything that uses the node before
  // you stop the member.
  std::function<absl::Status(QuorumNode* node, GrpcListener* listener)> attach = {};
  absl::AnyInvocable<void(absl::Status)> on_fault = {};  // QuorumDependencies::on_fault
  std::shared_ptr<LogSink> log_sink = {};                // used by every component whose options set no log sink
  // Like `attach`, but can add only RPC methods. With OpenTcp, use this callback instead of `attach`.
  std::function<absl::Status(QuorumNode* node, RpcServer* server)> attach_rpc = {};
  // TLS for the port and for connections to other members. If `tls->client_auth` is kNone, every client has the
  // principal User:ANONYMOUS.
  std::optional<TlsOptions> tls = {};
  PeerAuthorizer authorize_peer = {};  // if null, every peer that reaches the port is allowed
};

class QuorumMember {
 public:
  // Blocks while the log is recovered. If a step fails, Open closes everything that it has opened, and returns that
  // step's error.
  static absl::StatusOr<std::unique_ptr<QuorumMember>> Open(QuorumMemberOptions options);
  // Like Open, but without gRPC: the port serves no ProposalService, and members of an earlier release can't take part.
  static absl::StatusOr<std::unique_ptr<QuorumMember>> OpenTcp(QuorumMemberOptions options);
  virtual ~QuorumMember() = default;  // calls Shutdown with a deadline of zero

  [[nodiscard]] virtual QuorumNode* node() = 0;
  [[nodiscard]] virtual uint16_t port() const = 0;  // the bound port
  // Calls QuorumNode::Shutdown, then closes the port. The destructor releases the directory.
  virtual absl::Status Shutdown(absl::Duration deadline) = 0;
};

}  // namespace quorate

#endif  // QUORATE_QUORUM_MEMBER_H_
