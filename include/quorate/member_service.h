// File: quorate/member_service.h
//
// The types of the options that turn a QuorumMember into a service (docs/manual/running-a-service.md).
//
//   options.tls = tls;                                // for peers, clients and commands
//   options.authorize = MayCall;                      // likewise
//   options.clients = {.query = Get};                 // for a ProposalClient
//   options.admin = quorate::AdminCommands();         // link quorate::requests
//   options.http = quorate::StatusServer(":8080");    // link quorate::status
#ifndef QUORATE_MEMBER_SERVICE_H_
#define QUORATE_MEMBER_SERVICE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/file_system.h"
#include "quorate/query_answer.h"
#include "quorate/quorum_node.h"
#include "quorate/status.h"
#include "quorate/tls.h"
#include "quorate/transport.h"

namespace quorate {

class QuorumHost;

// A request on which QuorumMemberOptions::authorize decides.
struct MemberAccess {
  enum class Operation : uint8_t {
    kJoin,  // to be a voter or an observer, and to pass on others' requests; allow it only to the members
    kWrite,
    kRead,
    kDescribe,    // the quorum
    kAdminister,  // to change the voters or the leader, to compare the replicas, and to fetch a backup
  };
  Operation operation = Operation::kJoin;
  absl::string_view principal = {};  // from the certificate: "User:CN=alice"; without one, "User:ANONYMOUS"
};
// Called from several threads; it must not block. An exception refuses the request.
using MemberAuthorizer = std::function<bool(const MemberAccess& access)>;

// As in ProposalServiceOptions.
struct RemoteClients {
  // A query has at most 60 s, whatever its client's timeout, and doesn't run if its caller has left. An empty one gets
  // an empty answer without this call. An exception fails only that query, with kRefused.
  std::function<absl::StatusOr<std::string>(absl::string_view query)> query = {};
  // Needed only if the port isn't at the member's address in the list. The admin commands use it too.
  std::function<Endpoint(const LeaderHint& leader)> leader_endpoint = {};
  std::function<absl::StatusOr<QueryAnswer>(absl::string_view query)> deferrable_query = {};
};

// What QuorumMemberOptions::make_transport gets. The transport must enforce the last two, or fail if they are set.
struct MemberTransportOptions {
  Endpoint bind = {};
  std::optional<TlsOptions> tls = {};
  PeerAuthorizer authorize_peer = {};
};

// A part that a member starts and stops. Each comes from a function, so that only its users link its libraries.
class MemberService {
 public:
  // The pointers outlive the service. The node and the port haven't been started.
  struct Parts {
    QuorumNode* node = nullptr;
    RpcServer* port = nullptr;  // null if the member has none
    std::string cluster_name = {};
    std::optional<TlsOptions> tls = {};
    MemberAuthorizer authorize = {};
    std::function<Endpoint(const LeaderHint& leader)> leader_endpoint = {};
    std::shared_ptr<LogSink> log_sink = {};
    ExecutorFactory* executors = nullptr;
    // A ClusterMember sets only this. Its node has a status page of its own, so StatusServer just names the address.
    std::function<void(const std::string& address, const std::optional<TlsOptions>& https)> serve_status = {};
    QuorumHost* host = nullptr;  // takes the place of `node` on a host; it has been started
    // Makes a client that calls the other members as this member does, with its protocol and its TLS.
    std::function<absl::StatusOr<std::unique_ptr<RpcClient>>()> make_rpc_client = {};
    // The member's or the host's storage.path, in which a service may keep a folder of its own.
    std::string directory = {};
    FileSystem* files = nullptr;
  };
  using Factory = std::function<absl::StatusOr<std::unique_ptr<MemberService>>(const Parts& parts)>;

  virtual ~MemberService() = default;
  // Called once, after the node has shut down and before the destructor. Requests under way get up to `grace`.
  virtual void Drain(absl::Duration /*grace*/) {}
};

// Serves `quorate health`, `member` and `backup create` on the port of a member or a host, and on a member's also
// `quorate metadata-quorum`. Link quorate::requests.
MemberService::Factory AdminCommands();

// Serves the probes, the metrics and a status page over HTTP at `address`, such as "127.0.0.1:8080", or ":8080" for all
// interfaces. It changes nothing, and answers everybody whom `https` admits. It also serves a QuorumHost.
// Link quorate::status.
MemberService::Factory StatusServer(std::string address, std::optional<TlsOptions> https = std::nullopt);

}  // namespace quorate

#endif  // QUORATE_MEMBER_SERVICE_H_
