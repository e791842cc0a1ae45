// Checks a ProposalClient's options, and gives it its real connections.
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/threads.h"
#include "base/voter_check.h"
#include "net/resolver.h"
#include "net/tls_context.h"
#include "quorate/cluster_name.h"
#include "quorate/proposal_client.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "security/sasl.h"
#include "service/by_key/topic_client.h"
#include "service/client/socket_links.h"
#include "service/proposal_link.h"
#include "transport/tcp_rpc_client.h"

namespace quorate {
namespace {

absl::StatusOr<std::unique_ptr<ProposalClient>> ConnectToQuorum(const ProposalClientOptions& options,
                                                                service::MakeGrpcLinks grpc) {
  const TcpRpcClientOptions dial{.connect_timeout = options.connect_timeout, .tls = options.tls};
  const absl::StatusOr<service::ClientLinks> links =
      options.use_grpc ? grpc(dial) : service::TcpLinks(net::IoThread::Start("quorate-rpc"), dial);
  if (!links.ok()) return links.status();
  // A client dials most members only at a failover. With their addresses at hand, it needs no name server then.
  for (const Endpoint& server : options.servers) {
    if (!net::Names::IsAddress(server.host)) net::Names::System()->Resolve(nullptr, server.host, [](const auto&) {});
  }
  return service::NewQuorumClient(options, *links);
}

absl::StatusOr<std::unique_ptr<ProposalClient>> ConnectToTopic(const ProposalClientOptions& options,
                                                               ClusterId cluster) {
  transport::DialSecurity dial{.tls = net::TlsContext::Of(options.tls)};
  if (options.sasl.has_value()) dial.login = std::make_shared<security::SaslLogin>(*options.sasl);
  absl::StatusOr<std::unique_ptr<RpcClient>> rpc =
      transport::NewTcpRpcClient({.connect_timeout = options.connect_timeout}, std::move(dial));
  if (!rpc.ok()) return rpc.status();
  return service::NewTopicClient(options, cluster, *std::move(rpc));
}

}  // namespace

absl::StatusOr<std::unique_ptr<ProposalClient>> ProposalClient::CreateTcp(ProposalClientOptions options) {
  return service::CreateClient(std::move(options), nullptr);
}

absl::StatusOr<std::unique_ptr<ProposalClient>> service::CreateClient(ProposalClientOptions options,
                                                                      MakeGrpcLinks grpc) {
  std::string problem;
  if (options.servers.empty()) problem = "servers is empty; at least one node must be known";
  for (const Endpoint& server : options.servers) {
    if (const std::string fault = FindAddressFault(server); !fault.empty()) problem = absl::StrCat("servers ", fault);
  }
  if (options.window == 0 || options.window_bytes == 0) problem = "window and window_bytes must be positive";
  if (options.connect_timeout <= absl::ZeroDuration() || options.connect_timeout == absl::InfiniteDuration()) {
    problem = "connect_timeout must be positive and finite";
  }
  if (!options.topic.empty() &&
      (options.mode != ProposalMode::kStream || options.forwarding || !options.group.empty())) {
    problem = "a client with a topic calls each partition's leader itself, so it takes no mode, forwarding or group";
  }
  if (options.sasl.has_value() && options.topic.empty())
    problem = "sasl needs a topic; a single quorum knows its clients by their certificates, so set tls";
  if (options.sasl.has_value() &&
      (options.sasl->mechanism == SaslMechanism::kOAuthBearer || options.sasl->username.empty()))
    problem = "sasl needs a username, and SCRAM or PLAIN as its mechanism";
  if (options.use_grpc && !options.topic.empty()) problem = "calls by key have no gRPC, so unset use_grpc";
  if (options.use_grpc && grpc == nullptr) problem = "CreateTcp has no use_grpc: link quorate::service, and use Create";
  if (!problem.empty()) return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, problem);
  if (absl::Status bad = service::CheckGroup(options.group); !bad.ok()) return bad;
  absl::StatusOr<ClusterId> cluster = ClusterId();
  if (!options.cluster_name.empty()) {
    cluster = ParseClusterId(options.cluster_name);
    if (!cluster.ok()) return cluster.status();
    options.group = service::GroupInCluster(options.group, *cluster);
  }
  if (options.tls.has_value()) {
    absl::StatusOr<std::shared_ptr<net::TlsContext>> tls = net::TlsContext::Create(*options.tls);
    if (!tls.ok()) return tls.status();
    options.tls->context = *std::move(tls);
  }
  if (options.clock == nullptr) options.clock = SystemClock();
  if (options.executors == nullptr) options.executors = ThreadExecutorFactory();
  try {
    return options.topic.empty() ? ConnectToQuorum(options, grpc) : ConnectToTopic(options, *cluster);
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
}

}  // namespace quorate
