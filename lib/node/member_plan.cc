// PlanMember: from a ClusterMember's options to those of its node.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/endpoint_text.h"
#include "base/guarded_log_sink.h"
#include "base/voter_check.h"
#include "config/server_properties.h"
#include "metadata/hosting.h"
#include "net/local_address.h"
#include "node/declared_topics.h"
#include "node/instance_security.h"
#include "node/member_start.h"
#include "node/open_node.h"
#include "quorate/cluster_name.h"
#include "quorate/quorum_member.h"
#include "quorate/status.h"
#include "quorum/guarded.h"
#include "raft/engine_core.h"

namespace quorate::node {
namespace {

static_assert(metadata::kWorkerIdMin == raft::EngineConfig::kDisklessIdMin);

const Endpoint* AddressInMembers(const std::vector<Voter>& members, NodeId id) {
  const auto own = std::ranges::find(members, ReplicaKey{id}, &Voter::key);
  return own == members.end() ? nullptr : &own->endpoints.front();
}

void CheckMemberOptions(const ClusterMemberOptions& options, std::vector<std::string>* problems) {
  const FileStorageOptions& storage = options.storage;
  if ((options.id == kNoNode) != storage.path.empty()) {
    problems->emplace_back("set both id and storage.path, or neither for a worker");
  }
  if (options.id < kNoNode || options.id >= metadata::kWorkerIdMin) {
    problems->push_back(
        absl::StrCat("id is ", options.id.value(), ", allowed are 0 to ", metadata::kWorkerIdMin.value() - 1));
  }
  if (storage.executors != nullptr || storage.clock != nullptr || storage.log_sink != nullptr ||
      storage.snapshot_sync_bytes != FileStorageOptions().snapshot_sync_bytes) {
    problems->emplace_back("of storage, only path, segment_bytes and files may be set");
  }
  if (IsAnyAddress(options.address.host)) {
    problems->emplace_back("address needs a host that others can reach; listener.bind chooses the interfaces");
  }
  if (options.id == kNoNode && (options.kafka.has_value() || options.make_log_store != nullptr)) {
    problems->emplace_back("kafka and make_log_store need an id and storage.path, because a worker stores nothing");
  }
  if (options.kafka.has_value()) {
    const absl::Status bad = ParseAddress(options.kafka->address(), /*may_be_any=*/true).status();
    if (!bad.ok()) problems->push_back(absl::StrCat("kafka: ", bad.message()));
  }
  if (options.join_timeout <= absl::ZeroDuration()) problems->emplace_back("join_timeout must be positive");
  CheckDeclaredTopics(options, problems);
}

// The listeners have Kafka's usual names, so that members and Nodes reach each other.
void AddMemberListeners(const ClusterMemberOptions& options, NodeOptions* node) {
  const Endpoint* const own = AddressInMembers(node->static_voters, options.id);
  Endpoint address{options.tls.has_value() ? "SSL" : "PLAINTEXT", options.address.host, options.address.port};
  std::optional<Endpoint> for_kafka;
  if (options.kafka.has_value()) {
    for_kafka = *ParseAddress(options.kafka->address(), /*may_be_any=*/true);
    if (address.host.empty() && !IsAnyAddress(for_kafka->host)) address.host = for_kafka->host;
    if (address.port == 0) address.port = for_kafka->port;
  }
  if (address.host.empty() && own != nullptr) address.host = own->host;
  node->inter_broker_listener = address.listener;
  node->controller_listener_names = {node->static_voters.front().endpoints.front().listener};
  node->advertised_listeners = {address};
  if (own != nullptr) node->advertised_listeners.push_back(*own);
  node->listeners = node->advertised_listeners;
  const Endpoint& bind = options.listener.bind;
  for (Endpoint& listener : node->listeners) {
    if (!bind.host.empty()) listener.host = bind.host;
  }
  if (bind.port != 0) node->listeners.back().port = bind.port;
  if (for_kafka.has_value()) {
    Endpoint& listener = node->listeners.front();
    listener.host = for_kafka->host.empty() ? bind.host : for_kafka->host;
    if (for_kafka->port != 0) listener.port = for_kafka->port;
  }
  if (!options.tls.has_value()) return;
  node->security.listeners[address.listener].tls = options.tls;
  node->security.listeners[node->controller_listener_names.front()].tls = options.tls;
}

NodeOptions MemberNodeOptions(const ClusterMemberOptions& options, std::vector<Voter> members) {
  NodeOptions node;
  node.is_broker = true;
  node.is_controller = AddressInMembers(members, options.id) != nullptr;
  node.static_voters = std::move(members);
  node.founding = Founding::kAll;
  node.rack = options.rack;
  node.data_plane_endpoint = options.data_plane_endpoint;
  node.data_plane_threads = 256;
  node.data_plane_fails_shards = true;
  node.data_plane_stall = absl::Minutes(1);
  node.data_plane_drain = absl::Seconds(30);
  node.replace_absent_replicas_after = absl::Minutes(5);
  node.hosts_kafka_topics = options.kafka.has_value();
  node.separate_client_callbacks = node.hosts_kafka_topics;
  AddMemberListeners(options, &node);
  if (options.id == kNoNode) {
    // These two stand in, so that the other options are checked before the worker asks for its id.
    node.id = NodeId(INT32_MAX);
    node.log_dirs = {"(memory)"};
    return node;
  }
  node.id = options.id;
  node.log_dirs = {options.storage.path};
  node.metadata_segment_bytes = options.storage.segment_bytes;
  node.format_if_empty = NodeFormat{.cluster_id = options.cluster_name};
  // A refused instance runs on too, because its Raft partitions serve without a registration.
  node.initial_registration_timeout = absl::Milliseconds(INT32_MAX);
  return node;
}

// The quorum would work and the brokers would register, but none could copy another's records.
absl::Status CheckBrokerIsReachable(const NodeOptions& node) {
  const auto own = std::ranges::find(node.advertised_listeners, node.inter_broker_listener, &Endpoint::listener);
  if (!node.hosts_kafka_topics || own == node.advertised_listeners.end()) return absl::OkStatus();
  std::set<std::string> machines;
  for (const Voter& voter : node.static_voters) {
    for (const Endpoint& endpoint : voter.endpoints) {
      if (!IsOwnMachine(endpoint.host)) machines.insert(endpoint.host);
    }
  }
  if (machines.empty() || own->host.empty() || !IsOwnMachine(own->host)) return absl::OkStatus();
  if (machines.size() == 1 && (node.is_controller || net::IsLocalHost(*machines.begin(), absl::Seconds(2))))
    return absl::OkStatus();
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat("kafka: the members are on several machines, which can't reach ", own->Address(),
                                "; leave out the host, as in \":", own->port, "\""));
}

absl::Status UseStatusServer(const MemberService::Factory& http, NodeOptions* node) {
  MemberService::Parts parts;
  parts.serve_status = [node](const std::string& address, const std::optional<TlsOptions>& https) {
    node->http_listener = address;
    node->security.http_tls = https;
  };
  if (http(parts).ok() && !node->http_listener.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError("http must be a StatusServer with an address");
}

}  // namespace

absl::StatusOr<MemberPlan> PlanMember(ClusterMemberOptions options, NodeDependencies dependencies) {
  std::vector<std::string> problems;
  const absl::StatusOr<ClusterId> cluster = ParseClusterId(options.cluster_name);
  if (!cluster.ok()) problems.push_back(absl::StrCat("cluster_name: ", cluster.status().message()));
  absl::StatusOr<std::vector<Voter>> members = ParseMembers(options.members);
  if (!members.ok()) problems.emplace_back(members.status().message());
  CheckMemberOptions(options, &problems);
  if (!problems.empty()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrJoin(problems, "; "));
  }
  NodeOptions node = MemberNodeOptions(options, *std::move(members));
  const auto complete = [&] {
    absl::Status status = options.http == nullptr ? absl::OkStatus() : UseStatusServer(options.http, &node);
    if (options.configure != nullptr) options.configure(node);
    return status;
  };
  if (absl::Status bad = quorum::Guarded("the options", complete, Reason::kInvalidArgument); !bad.ok()) return bad;
  config::ApplyProperties(NodeOptions(), &node);
  const bool wanted_kafka = std::exchange(node.hosts_kafka_topics, options.kafka.has_value());
  CompleteDeclaredTopics(&options.topics, &node);
  if (absl::Status bad = SecureInstance(&node); !bad.ok()) return bad;
  if (absl::Status bad = ValidateNodeOptions(node); !bad.ok()) return bad;
  if (absl::Status bad = CheckBrokerIsReachable(node); !bad.ok()) return bad;

  if (options.storage.files != nullptr) dependencies.files = options.storage.files;
  if (options.executors != nullptr) dependencies.executors = options.executors;
  if (options.log_sink != nullptr) dependencies.log_sink = std::move(options.log_sink);
  if (options.on_fault != nullptr) dependencies.on_fault = std::move(options.on_fault);
  FillEnvironment(&dependencies);
  if (wanted_kafka != node.hosts_kafka_topics) {
    GuardSink(dependencies.log_sink)
        ->Write(LogLevel::kWarning, "node",
                "event=property_ignored key=hosts_kafka_topics cause=\"a member hosts Kafka topics if "
                "ClusterMemberOptions::kafka is set to a KafkaBroker, and configure can't change that\"");
  }
  return MemberPlan{.node = std::move(node),
                    .dependencies = std::move(dependencies),
                    .cluster_name = std::move(options.cluster_name),
                    .cluster = *cluster,
                    .topics = std::move(options.topics),
                    .is_worker = options.id == kNoNode,
                    .join_timeout = options.join_timeout,
                    .configure_host = std::move(options.configure_host),
                    .make_layer = options.kafka.has_value() ? options.kafka->layer_factory() : nullptr,
                    .adapters = {std::move(options.make_log_store), std::move(options.make_transport)}};
}

std::vector<Endpoint> MemberPlan::Controllers() const {
  std::vector<Endpoint> controllers = node.bootstrap_servers;
  for (const Voter& voter : node.static_voters) controllers.push_back(voter.endpoints.front());
  return controllers;
}

}  // namespace quorate::node
