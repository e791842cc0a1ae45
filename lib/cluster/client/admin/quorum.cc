// The admin calls about the controllers' quorum.
#include "wire/messages/quorum.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/client/admin/calls.h"
#include "cluster/client/errors.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/methods.h"
#include "quorate/cluster_name.h"

namespace quorate::client {
namespace {

absl::Time FromKafkaMillis(int64_t millis) { return millis < 0 ? absl::InfinitePast() : absl::FromUnixMillis(millis); }

std::vector<ReplicaStatus> ReplicasOf(const std::vector<wire::DescribeQuorumResponse::ReplicaState>& states,
                                      const std::vector<wire::DescribeQuorumResponse::Node>& nodes) {
  std::vector<ReplicaStatus> replicas;
  for (const wire::DescribeQuorumResponse::ReplicaState& state : states) {
    ReplicaStatus& replica = replicas.emplace_back();
    replica.key = {NodeId(state.replica_id), DirectoryId(state.replica_directory_id)};
    replica.log_end = Offset(state.log_end_offset);
    replica.last_fetch = FromKafkaMillis(state.last_fetch_timestamp);
    replica.last_caught_up = FromKafkaMillis(state.last_caught_up_timestamp);
    for (const wire::DescribeQuorumResponse::Node& node : nodes) {
      if (node.node_id != state.replica_id) continue;
      for (const auto& listener : node.listeners) {
        replica.endpoints.push_back({listener.name, listener.host, listener.port});
      }
    }
  }
  return replicas;
}

absl::Status NotInKafka(absl::string_view feature) {
  return MakeKafkaError(wire::kUnsupportedVersion, absl::StrCat("Apache Kafka has no ", feature));
}

// Sends a quorum change to the active controller. If the server runs quorate, the change is sent to the admin.proto
// method named `method`. If the server runs Apache Kafka, the callback `at_kafka` sends the change.
absl::Status ChangeQuorum(ClusterClient& cluster, const char* method, const std::string& request,
                          const QuorumChangeOptions& options, Effect effect,
                          absl::FunctionRef<absl::Status(const Server&)> at_kafka) {
  if (options.timeout <= absl::ZeroDuration() || options.timeout == absl::InfiniteDuration()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a timeout must be positive and finite");
  }
  const auto attempt = [&](const Server& server) {
    if (!server.is_quorate) return options.dry_run ? NotInKafka("dry run of a voter change") : at_kafka(server);
    return Decoded(cluster.connections().CallMethod(server, method, request,
                                                    options.dry_run ? nullptr : options.on_progress),
                   &requests::DecodeNothing)
        .status();
  };
  return cluster.Retry(Route::Controller().OrRpc(), options.dry_run ? Effect::kNone : effect,
                       Deadline::After(options.timeout), attempt);
}

}  // namespace

absl::StatusOr<QuorumDescription> DescribeKafkaQuorum(ClusterClient& cluster, const Server& server) {
  wire::DescribeQuorumRequest request;
  request.topics.push_back({"__cluster_metadata", {{0}}});
  const auto response = cluster.connections().Exchange<wire::DescribeQuorumResponse>(server, std::move(request));
  if (!response.ok()) return response.status();
  if (response->topics.size() != 1 || response->topics[0].partitions.size() != 1) return MismatchedResponse();
  const wire::DescribeQuorumResponse::PartitionData& log = response->topics[0].partitions[0];
  if (log.error_code != wire::kNone) return StatusOf(log);
  QuorumDescription quorum;
  quorum.role = ReplicaRole::kLeader;
  quorum.is_voter = true;
  quorum.leader = NodeId(log.leader_id);
  quorum.epoch = Epoch(log.leader_epoch);
  quorum.high_watermark = quorum.applied_end = Offset(log.high_watermark);
  quorum.voters = ReplicasOf(log.current_voters, response->nodes);
  quorum.observers = ReplicasOf(log.observers, {});
  for (const ReplicaStatus& voter : quorum.voters) {
    if (voter.key.id != quorum.leader) continue;
    quorum.self = voter.key;
    quorum.log_end = quorum.durable_end = voter.log_end;
    if (!voter.endpoints.empty()) quorum.leader_endpoint = voter.endpoints.front();
  }
  return quorum;
}

absl::StatusOr<QuorumDescription> DescribeQuorum(ClusterClient& cluster) {
  const auto attempt = [&](const Server& server) -> absl::StatusOr<QuorumDescription> {
    if (server.is_quorate) {
      return Decoded(cluster.connections().CallMethod(server, requests::kDescribeQuorum, ""), &requests::DecodeQuorum);
    }
    absl::StatusOr<QuorumDescription> quorum = DescribeKafkaQuorum(cluster, server);
    if (!quorum.ok()) return quorum;
    const absl::StatusOr<wire::DescribeClusterResponse> endpoints = DescribeEndpoints(cluster, server);
    const absl::StatusOr<ClusterId> id = endpoints.ok() ? ParseClusterId(endpoints->cluster_id) : endpoints.status();
    if (!id.ok()) return id.status();
    quorum->cluster_id = *id;
    return quorum;
  };
  return cluster.Run<QuorumDescription>(Route::Controller().OrRpc(), Effect::kNone, cluster.NewDeadline(), attempt);
}

absl::Status AddController(ClusterClient& cluster, const Voter& voter, const QuorumChangeOptions& options) {
  const auto at_kafka = [&](const Server& server) {
    wire::AddRaftVoterRequest request;
    request.voter_id = voter.key.id.value();
    request.voter_directory_id = voter.key.directory.value();
    for (const Endpoint& endpoint : voter.endpoints) {
      request.listeners.push_back({endpoint.listener, endpoint.host, endpoint.port});
    }
    return cluster.connections().Exchange<wire::AddRaftVoterResponse>(server, std::move(request)).status();
  };
  return ChangeQuorum(cluster, requests::kAddController, requests::EncodeAddController({voter, options.dry_run}),
                      options, Effect::kIdempotent, at_kafka);
}

absl::Status RemoveController(ClusterClient& cluster, const ReplicaKey& key, const QuorumChangeOptions& options) {
  const auto at_kafka = [&](const Server& server) {
    const wire::RemoveRaftVoterRequest request{std::nullopt, key.id.value(), key.directory.value()};
    return cluster.connections().Exchange<wire::RemoveRaftVoterResponse>(server, request).status();
  };
  return ChangeQuorum(cluster, requests::kRemoveController, requests::EncodeRemoveController({key, options.dry_run}),
                      options, Effect::kIdempotent, at_kafka);
}

absl::Status TransferLeadership(ClusterClient& cluster, std::optional<NodeId> to, const QuorumChangeOptions& options) {
  if (options.dry_run) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "leadership can't be transferred as a dry run; leave dry_run out");
  }
  // A transfer without a target isn't idempotent, because a retry would move the leadership again.
  return ChangeQuorum(cluster, requests::kTransferLeadership, requests::EncodeTransferLeadership({to}), options,
                      to.has_value() ? Effect::kIdempotent : Effect::kOnce,
                      [](const Server&) { return NotInKafka("leadership transfer"); });
}

}  // namespace quorate::client
