#include "node/instance_port.h"

#include <utility>

#include "cluster/auth/access_control.h"
#include "cluster/sharded_state/plane.h"
#include "cluster/sharded_state/recovery_marks.h"
#include "config/listener_security.h"
#include "node/advertised_names.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

// The plane outlives the node's listeners.
void ServeLogEnds(RpcServer* server, const raft_topics::Plane* plane, const DirectoryIdentity& self,
                  AccessControl& access) {
  server->Handle(raft_topics::kLogEndsMethod, [plane, self, authorizer = access.authorizer()](const RpcRequest& request,
                                                                                              RpcReply reply) {
    if (authorizer != nullptr) {
      CallContext context;
      context.principal = request.principal;
      context.client_address = request.peer;
      const absl::Status allowed =
          authorizer->AccessOf(context, "LogEnds").Check(AclOperation::kClusterAction, security::Resource::Cluster());
      if (!allowed.ok()) return std::move(reply)(allowed);
    }
    std::move(reply)(raft_topics::AnswerLogEnds(plane->host().get(), self.cluster_id, self.node_id, request.payload));
  });
}

}  // namespace

raft_topics::Plane* RaftPlaneIn(const NodeDependencies& dependencies) {
  return dependencies.member == nullptr ? nullptr : dependencies.member->raft.get();
}

std::string InstanceListener(const NodeOptions& options, const NodeDependencies& dependencies) {
  const MemberParts* const member = dependencies.member.get();
  const bool is_needed =
      options.is_broker && member != nullptr && (member->raft != nullptr || member->serve_calls != nullptr);
  return is_needed ? config::InterBrokerListener(options) : "";
}

absl::StatusOr<NodePorts> BindPorts(const NodeOptions& options, const NodeDependencies& dependencies) {
  const std::vector<Endpoint> advertised = AdvertisedListeners(options, dependencies.directory->identity());
  const auto bind = [&](const NodeOptions& wanted) {
    absl::StatusOr<NodePorts> ports = NodePorts::Bind(wanted, advertised, dependencies.network.get());
    if (ports.ok()) WarnOfCanonicalName(wanted, *ports, *dependencies.log_sink);
    return ports;
  };
  if (RaftPlaneIn(dependencies) != nullptr) {
    NodeOptions as_before = options;
    for (Endpoint& listener : as_before.listeners) {
      if (listener.port == 0 && listener.listener == InstanceListener(options, dependencies))
        listener.port = raft_topics::Plane::LastPort(dependencies.files, options.metadata_dir());
    }
    if (absl::StatusOr<NodePorts> ports = bind(as_before); ports.ok()) return ports;
  }
  return bind(options);
}

absl::Status OpenInstancePort(const NodeOptions& options, const NodeDependencies& dependencies, InstanceParts parts) {
  InstancePort& port = parts.port;
  port.listener = InstanceListener(options, dependencies);
  if (port.listener.empty()) return absl::OkStatus();
  NodeListener* own = nullptr;
  for (size_t i = 0; i < parts.ports->listeners.size(); ++i) {
    const auto& [bound, listener] = parts.ports->listeners[i];
    if (bound.listener == port.listener) {
      own = listener.get();
      port.address = parts.ports->advertised[i];
    }
    if (bound.listener == port.listener || options.IsControllerListener(bound.listener))
      port.servers.push_back(listener->server());
  }
  const std::shared_ptr<NodeNetwork>& network = parts.ports->between_instances;
  const MemberParts& member = *dependencies.member;
  port.requests = parts.requests;
  port.make_client = [network] { return network->MakeRpcClient(); };
  if (member.raft != nullptr) {
    if (own == nullptr)
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "Raft groups need an inter-broker listener");
    FileStorageOptions storage;
    storage.path = options.metadata_dir();
    storage.files = dependencies.files;
    storage.executors = dependencies.executors;
    storage.clock = dependencies.clock;
    storage.log_sink = dependencies.log_sink;
    absl::Status opened = member.raft->Open({.self = options.id,
                                             .cluster = dependencies.directory->identity().cluster_id,
                                             .cluster_name = member.cluster_name,
                                             .address = port.address,
                                             .storage = std::move(storage),
                                             .random = dependencies.random,
                                             .transport = network->MakeTransport(own, port.address),
                                             .requests = parts.requests,
                                             .halt = std::move(parts.halt),
                                             .make_client = port.make_client});
    if (!opened.ok()) return opened;
    ServeLogEnds(own->server(), member.raft.get(), dependencies.directory->identity(), *port.access);
  }
  if (member.serve_calls != nullptr) member.serve_calls(std::move(port));
  return absl::OkStatus();
}

}  // namespace quorate::node
