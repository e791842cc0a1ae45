// A request's Route names its destination, such as the controller or a partition's leader. The request's Effect says
// whether it changes nothing (kNone), is safe to repeat (kIdempotent), or must not be applied twice (kOnce).
//
// An attempt is one try at a request. The client first probes a bootstrap server: it checks that the server responds.
// The client then finds the destination through that server, and sends the request.
//
// Some requests cover many keys. A key is a partition, a group id or a transactional id. The method Scatter sends each
// key to its leader or coordinator. A batch is a list of keys for one broker.
#include "cluster/client/cluster_client.h"

#include <algorithm>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/retry.h"
#include "base/text.h"
#include "base/voter_check.h"
#include "cluster/client/errors.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "security/oauth_bearer.h"
#include "wire/messages/cluster.h"
#include "wire/messages/find_coordinator.h"

namespace quorate::client {
namespace {

constexpr absl::Duration kConnectTimeoutMax = absl::Seconds(4);
// If there are several bootstrap servers, the first probe of each server takes at most this long. If no server responds
// in time, the client doubles the limit and probes them all again. A slow connection continues to open in the
// background, so the next probe doesn't start from scratch.
constexpr absl::Duration kFirstProbeMax = absl::Seconds(1);
// If there are several bootstrap servers, the client probes a server again after this much silence. A change that went
// to a frozen server would have an unknown outcome. A busy client gets responses more often, so it sends no probes.
constexpr absl::Duration kProbeAfterSilence = absl::Milliseconds(100);
// The Server::patience of a change. A false alarm costs the change its outcome, so this covers a new connection with
// TLS and a login between continents.
constexpr absl::Duration kChangePatience = absl::Milliseconds(2500);
constexpr absl::Duration kRetryBackoffMin = absl::Milliseconds(20);
constexpr absl::Duration kRetryBackoffMax = absl::Milliseconds(100);  // Kafka's default retry.backoff.ms
constexpr absl::Duration kSuggestedBackoffMax = absl::Seconds(2);     // caps the backoff that a server suggests
// The client retries only if at least this much time is left, because a retry just before the deadline would time out.
// For a call with a short timeout, the threshold drops to a quarter of that timeout.
constexpr absl::Duration kLastAttemptMin = absl::Seconds(1);
// If a partition stays leaderless for this long, the client treats it as offline and returns the other partitions'
// results. An ordinary leader election takes less time.
constexpr absl::Duration kLeaderWaitMax = absl::Seconds(5);
constexpr size_t kKeysPerBatchMax = 5000;
constexpr int8_t kControllerEndpoints = 2;  // EndpointType of DescribeCluster

bool MayRepeat(const absl::Status& error, Effect effect) {
  using enum RetryCondition;
  if (IsSecurityFailure(error)) return false;
  if (ReasonOf(error) == Reason::kRefused) {
    // These codes usually mean that the request went to the wrong broker, or came too early. But a broker that loses
    // its leadership gives them to half-finished changes too. A caller must check first if a repeat could do harm.
    const int16_t code = KafkaErrorOf(error);
    const RetryCondition condition = RetryConditionOfKafkaError(code);
    return condition == kOtherNode || condition == kPendingOperation || code == wire::kNotController;
  }
  if (MayTryAgain(error, effect != Effect::kOnce, {kOtherNode, kNeverThisNode, kQueueSpace})) return true;
  // The remaining retry rules apply only to requests that change something.
  if (effect == Effect::kNone) return false;
  if (MayTryAgain(error, effect == Effect::kIdempotent, {kPendingOperation})) return true;
  // Retry an idempotent change after a timeout. The change may need more time than a single attempt allows.
  return effect == Effect::kIdempotent && RetryConditionOf(error) == kLongerTimeout;
}

absl::Status Explain(const Endpoint& server, const absl::Status& error) {
  if (security::IsIssuerFailure(error)) return error;
  if (!WasNotReached(error)) return WithContext(server.Address(), error);
  const char* const hint = IsHandshakeFailure(error)
                               ? " (is the node running? Does security.protocol match its listener? Behind a proxy for "
                                 "gRPC, set use_grpc, or pass --grpc to metadata-quorum)"
                               : " (is the node running?)";
  return MakeError(DetailOf(error).value_or(StatusDetail()), absl::StrCat(error.message(), hint));
}

// Builds the error for a refused login or certificate. ClientConnection reports a refused certificate as kUnreachable.
// This function changes the reason to kRefused, because the server is up.
absl::Status ExplainRefusal(const Endpoint& server, const absl::Status& error) {
  if (security::IsLoginFailure(error)) return WithContext(server.Address(), error);
  const absl::Status refusal = MakeError(Reason::kRefused, Outcome::kNotApplied, error.message());
  return absl::StrContains(error.message(), server.Address()) ? refusal : WithContext(server.Address(), refusal);
}

// Combines the errors from all servers into one error. "Unreachable" errors are listed last, because they are the least
// informative.
absl::Status GiveUp(const std::vector<absl::Status>& errors, const Deadline& deadline, bool retried) {
  std::vector<absl::Status> distinct;
  for (const absl::Status& error : errors) {
    const auto is_same = [&](const absl::Status& other) { return other.message() == error.message(); };
    if (!error.ok() && std::ranges::none_of(distinct, is_same)) distinct.push_back(error);
  }
  const std::string timeout = ShownDuration(deadline.timeout);
  if (distinct.empty()) {
    return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                     absl::StrCat("the timeout of ", timeout, " left no time to contact a server"));
  }
  std::stable_partition(distinct.begin(), distinct.end(),
                        [](const absl::Status& error) { return ReasonOf(error) != Reason::kUnreachable; });
  std::string message(distinct.front().message());
  for (size_t i = 1; i < distinct.size(); ++i) absl::StrAppend(&message, "; ", distinct[i].message());
  if (retried) absl::StrAppend(&message, " (gave up after ", timeout, ")");
  if (security::IsIssuerFailure(distinct.front())) return security::IssuerFailure(message);
  return MakeError(DetailOf(distinct.front()).value_or(StatusDetail()), message);
}

bool NeedsBroker(const Route& route) {
  return route.kind != Route::Kind::kAnyNode && route.kind != Route::Kind::kController;
}

void SleepUntil(Instant until) { absl::SleepFor(until - SystemClock()->Now()); }

Server ServerAt(int32_t id, const std::string& host, int32_t port, Instant deadline) {
  return {.endpoint = {"", host, static_cast<uint16_t>(port)}, .id = NodeId(id), .deadline = deadline};
}

Server WithPatience(Server server, absl::Duration patience) {
  server.patience = patience;
  return server;
}

std::map<NodeId, Server> BrokersOf(const wire::MetadataResponse& metadata, Instant deadline) {
  std::map<NodeId, Server> brokers;
  for (const wire::MetadataResponse::Broker& broker : metadata.brokers) {
    brokers.emplace(NodeId(broker.node_id), ServerAt(broker.node_id, broker.host, broker.port, deadline));
  }
  return brokers;
}

// Asks `server` who leads or coordinates. A broker whose disk hangs closes the connection instead of naming itself, but
// still lists the other brokers. They are then asked in its place.
template <typename Response, typename Request>
absl::StatusOr<Response> AskWhoLeads(ClusterClient& cluster, const Server& server, const Request& request,
                                     Versions versions) {
  absl::StatusOr<Response> response = cluster.connections().Exchange<Response>(server, request, versions);
  if (!server.is_quorate || !WasNotReached(response.status()) || HasServerFrozen(response.status())) return response;
  const auto briefly = [](Server asked) {
    asked.deadline = std::min(asked.deadline, SystemClock()->Now() + kFirstProbeMax);
    return asked;
  };
  for (auto [id, broker] : cluster.FetchBrokers(briefly(server)).value_or(std::map<NodeId, Server>())) {
    broker.deadline = server.deadline;
    absl::StatusOr<Response> other = cluster.connections().Exchange<Response>(briefly(broker), request, versions);
    if (other.ok()) return other;
  }
  return response;
}

// Maps each partition index to the partition's leader and leader epoch. `metadata` must describe a single topic.
std::map<int32_t, std::pair<int32_t, int32_t>> LeadersOf(const wire::MetadataResponse& metadata) {
  std::map<int32_t, std::pair<int32_t, int32_t>> leaders;
  for (const wire::MetadataResponse::Topic& topic : metadata.topics) {
    for (const wire::MetadataResponse::Partition& partition : topic.partitions) {
      leaders[partition.partition_index] = {partition.leader_id, partition.leader_epoch};
    }
  }
  return leaders;
}

// Returns whether `broker` may lead one of the topic's partitions. `metadata` must describe a single topic. The result
// is true in doubtful cases, for example if a partition has no leader.
bool MayLead(const wire::MetadataResponse& metadata, NodeId broker) {
  if (metadata.topics.empty()) return true;
  const wire::MetadataResponse::Topic& topic = metadata.topics.front();
  if (topic.error_code != wire::kNone) return topic.error_code != wire::kUnknownTopicOrPartition;
  return std::ranges::any_of(topic.partitions, [broker](const wire::MetadataResponse::Partition& partition) {
    return partition.leader_id < 0 || partition.leader_id == broker.value();
  });
}

template <typename Key>
absl::StatusOr<Server> OnlyLocation(const absl::StatusOr<std::map<Key, absl::StatusOr<Server>>>& locations) {
  if (!locations.ok()) return locations.status();
  return locations->begin()->second;
}

}  // namespace

bool MayHaveApplied(const absl::Status& error) {
  if (OutcomeOf(error) != Outcome::kNotApplied) return true;
  if (ReasonOf(error) != Reason::kRefused) return false;
  switch (KafkaErrorOf(error)) {
    case wire::kNotLeaderOrFollower:
    case wire::kKafkaStorageError:
    case wire::kNotEnoughReplicasAfterAppend:
    case wire::kNetworkException:
    case wire::kNotCoordinator:
    case wire::kCoordinatorNotAvailable:
    case wire::kNotController:
      return true;
    default:
      return false;
  }
}

Deadline Deadline::After(absl::Duration timeout) { return {SystemClock()->Now() + timeout, timeout}; }

absl::Status ClusterClient::Check(const AdminClientOptions& options) {
  if (options.servers.empty()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "an admin client needs at least one server (host:port)");
  }
  for (const Endpoint& server : options.servers) {
    if (const std::string fault = FindAddressFault(server); !fault.empty()) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat("the list of servers ", fault));
    }
  }
  if (options.timeout <= absl::ZeroDuration() || options.timeout == absl::InfiniteDuration()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "an admin client's timeout must be positive and finite");
  }
  const ClientSecurity& security = options.security;
  if (options.rpc != nullptr && security.protocol() != SecurityProtocol::kPlaintext) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "an admin client's `security` doesn't apply to its `rpc`: set only one of them");
  }
  if (options.use_grpc && (options.rpc != nullptr || security.sasl.has_value())) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "an admin client with use_grpc takes no `rpc`, and gRPC has no SASL login");
  }
  if (security.sasl.has_value()) {
    if (absl::Status bad = security::CheckSaslOptions(*security.sasl); !bad.ok()) return bad;
  }
  if (security.tls.has_value()) return ValidateTlsOptions(*security.tls);
  return absl::OkStatus();
}

ClusterClient::ClusterClient(AdminClientOptions options)
    : servers_(std::move(options.servers)),
      timeout_(options.timeout),
      connections_(std::move(options.rpc), std::min(kConnectTimeoutMax, timeout_ / 2), options.security) {}

// ---- Retries -------------------------------------------------------------------------------------------

absl::StatusOr<Server> ClusterClient::Probe(const Endpoint& endpoint, const Route& route, const Deadline& deadline,
                                            absl::Duration probe_timeout) {
  const Instant now = SystemClock()->Now();
  const Instant until = probe_timeout < deadline.at - now ? now + probe_timeout : deadline.at;
  const bool has_alternatives = (route.servers.empty() ? servers_ : route.servers).size() > 1;
  absl::StatusOr<Server> server = connections_.Probe(endpoint, until, route.accepts_rpc,
                                                     has_alternatives ? kProbeAfterSilence : absl::InfiniteDuration());
  if (server.ok()) server->deadline = deadline.at;
  if (ReasonOf(server.status()) != Reason::kDeadlineExceeded) return server;
  return MakeError(Reason::kUnreachable, Outcome::kNotApplied,
                   absl::StrCat(endpoint.Address(), ": ", server.status().message()));
}

absl::Status ClusterClient::Retry(const Route& route, Effect effect, const Deadline& deadline,
                                  absl::FunctionRef<absl::Status(const Server&)> attempt) {
  bool may_have_applied = false;
  const absl::Status last = TryServers(route, effect, deadline, [&](const Server& server) {
    absl::Status status = attempt(server);
    may_have_applied |= effect != Effect::kNone && !status.ok() && MayHaveApplied(status);
    return status;
  });
  // A later attempt's error says nothing about the effect of an earlier attempt.
  return !last.ok() && may_have_applied ? WithOutcome(last, Outcome::kUnknown) : last;
}

absl::Status ClusterClient::TryServers(const Route& route, Effect effect, const Deadline& deadline,
                                       absl::FunctionRef<absl::Status(const Server&)> attempt) {
  const bool bootstraps = route.servers.empty();
  const std::vector<Endpoint>& endpoints = bootstraps ? servers_ : route.servers;
  const size_t first = bootstraps ? first_server_.load() : 0;
  std::vector<absl::Status> errors(endpoints.size());  // each server's last error
  absl::Duration probe_timeout = endpoints.size() == 1
                                     ? absl::InfiniteDuration()
                                     : std::min(kFirstProbeMax, deadline.timeout / (std::ssize(endpoints) + 1));
  absl::Duration patience = probe_timeout;
  Backoff backoff(kRetryBackoffMin, kRetryBackoffMax);
  for (bool failed_before = false;;) {
    absl::Duration delay = backoff.Next();
    size_t unsuitable = 0;
    bool any_responded = false, any_cut_short = false;
    for (size_t turn = 0; turn < endpoints.size(); ++turn) {
      const size_t i = (first + turn) % endpoints.size();
      const absl::Duration left = deadline.at - SystemClock()->Now();
      if (left <= absl::ZeroDuration() || (failed_before && left < std::min(deadline.timeout / 4, kLastAttemptMin))) {
        return GiveUp(errors, deadline, true);
      }
      absl::StatusOr<Server> server = Probe(endpoints[i], route, deadline, probe_timeout);
      any_cut_short |= !server.ok() && left - (deadline.at - SystemClock()->Now()) >= probe_timeout;
      if (server.ok() && NeedsBroker(route) && !server->is_broker) {
        errors[i] = Explain(endpoints[i], MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                                                    "this is a controller's port, and the request needs a broker"));
        ++unsuitable;
        continue;
      }
      // Try the next server, which may accept the certificate or the login. Give up once all servers have refused.
      if (IsSecurityFailure(server.status())) {
        errors[i] = ExplainRefusal(endpoints[i], server.status());
        ++unsuitable;
        continue;
      }
      any_responded |= server.ok();
      const Instant began = SystemClock()->Now();
      if (server.ok()) server = Resolve(route, WithPatience(*server, patience));
      if (server.ok()) server->patience = effect == Effect::kNone ? patience : std::max(patience, kChangePatience);
      const absl::Status status = server.ok() ? attempt(*server) : WithOutcome(server.status(), Outcome::kNotApplied);
      if (IsOtherCluster(status)) {
        errors[i] = Explain(endpoints[i], status);
        ++unsuitable;
        continue;
      }
      const bool timed_out = ReasonOf(status) == Reason::kDeadlineExceeded;
      if (bootstraps) first_server_ = timed_out || WasNotReached(status) ? (i + 1) % endpoints.size() : i;
      if (status.ok()) return status;
      // A frozen server could apply an abandoned change when it wakes up, and so undo a later change. A repetition that
      // succeeds would hide that from the caller.
      if (effect != Effect::kNone && HasServerFrozen(status) && MayHaveApplied(status)) return status;
      if (!MayRepeat(status, effect) || (timed_out && SystemClock()->Now() >= deadline.at)) {
        return timed_out ? Explain(endpoints[i], status) : status;
      }
      if (const std::optional<StatusDetail> detail = DetailOf(status); detail.has_value()) {
        delay = std::clamp(detail->retry_after, delay, kSuggestedBackoffMax);
      }
      // The server may have been merely slow, so give the next one more time.
      if (WasNotReached(status) && SystemClock()->Now() - began >= patience) patience *= 2;
      errors[i] = Explain(endpoints[i], status);
      failed_before = true;
    }
    const bool all_had_their_try = any_responded || !any_cut_short;
    if ((!route.retries && all_had_their_try) || unsuitable == endpoints.size()) return GiveUp(errors, deadline, false);
    if (!all_had_their_try) probe_timeout *= 2;
    // Every server has failed, so back off before trying them all again.
    SleepUntil(std::min(SystemClock()->Now() + delay, deadline.at));
  }
}

template <typename Key, typename Locate>
absl::StatusOr<ClusterClient::Statuses<Key>> ClusterClient::Scatter(const std::vector<Key>& keys, Effect effect,
                                                                    Locate locate, SendBatch<Key> send) {
  const Deadline deadline = NewDeadline();
  const Instant leader_deadline = SystemClock()->Now() + kLeaderWaitMax;
  const bool is_change = effect != Effect::kNone;
  // Treat a read as an idempotent change, so that MayRepeat retries it after a timeout.
  if (effect == Effect::kNone) effect = Effect::kIdempotent;
  Statuses<Key> statuses;
  std::set<Key> pending(keys.begin(), keys.end());
  std::set<Key> may_have_applied;
  const auto send_batch = [&](Server server, const std::vector<Key>& batch) {
    // Give each broker at most a third of the timeout, so that a hung broker leaves time for the other brokers.
    if (effect != Effect::kOnce) server.deadline = std::min(deadline.at, SystemClock()->Now() + deadline.timeout / 3);
    if (effect != Effect::kOnce) server.patience = kChangePatience;
    absl::StatusOr<Statuses<Key>> outcomes = send(server, batch);
    for (const Key& key : batch) {
      const absl::Status status = !outcomes.ok()            ? outcomes.status()
                                  : outcomes->contains(key) ? outcomes->at(key)
                                                            : MismatchedResponse();
      // Retry after UNKNOWN_TOPIC_OR_PARTITION too. The partition exists, because the bootstrap server has just named
      // its leader. The error only means that the leader's metadata lags.
      const bool is_new = KafkaErrorOf(status) == wire::kUnknownTopicOrPartition;
      if (status.ok() || !(is_new || MayRepeat(status, effect))) pending.erase(key);
      if (is_change && !status.ok() && MayHaveApplied(status)) may_have_applied.insert(key);
      statuses[key] = status;
    }
  };
  const auto attempt = [&](const Server& bootstrap) -> absl::Status {
    const absl::StatusOr<Locations<Key>> locations =
        locate(bootstrap, std::vector<Key>(pending.begin(), pending.end()));
    if (!locations.ok()) return locations.status();
    std::map<NodeId, std::pair<Server, std::vector<Key>>> batches;
    for (const auto& [key, server] : *locations) {
      if (!server.ok()) {
        const bool is_offline =
            KafkaErrorOf(server.status()) == wire::kLeaderNotAvailable && SystemClock()->Now() >= leader_deadline;
        if (is_offline || !MayRepeat(server.status(), effect)) pending.erase(key);
        statuses[key] = server.status();
        continue;
      }
      auto& [target, batch] = batches.try_emplace(server->id, *server, std::vector<Key>()).first->second;
      batch.push_back(key);
      if (batch.size() == kKeysPerBatchMax) send_batch(target, std::exchange(batch, {}));
    }
    for (const auto& [id, batch] : batches) {
      if (!batch.second.empty()) send_batch(batch.first, batch.second);
    }
    // If keys remain, return an arbitrary retriable error, so that Retry() runs another attempt. Each key's real status
    // is in `statuses`.
    return pending.empty() ? absl::OkStatus() : KafkaStatus(wire::kLeaderNotAvailable);
  };
  if (pending.empty()) return statuses;
  const absl::Status status = Retry(Route::AnyBroker(), Effect::kNone, deadline, attempt);
  if (!status.ok() && statuses.empty()) return status;
  for (const Key& key : may_have_applied) {
    if (!statuses[key].ok()) statuses[key] = WithOutcome(statuses[key], Outcome::kUnknown);
  }
  return statuses;
}

absl::StatusOr<ClusterClient::Statuses<TopicPartition>> ClusterClient::SendToLeaders(
    const std::vector<TopicPartition>& partitions, Effect effect, SendBatch<TopicPartition> send) {
  return Scatter(
      partitions, effect, [this](const Server& server, const auto& pending) { return FindLeaders(server, pending); },
      send);
}

absl::StatusOr<ClusterClient::Statuses<TopicPartition>> ClusterClient::SendToBroker(
    NodeId broker, const std::vector<TopicPartition>& partitions, Effect effect, SendBatch<TopicPartition> send) {
  const auto locate = [&](const Server& bootstrap, const auto& pending) -> absl::StatusOr<Locations<TopicPartition>> {
    const absl::StatusOr<Server> server = Resolve(Route::Broker(broker), bootstrap);
    if (!server.ok()) return server.status();
    Locations<TopicPartition> locations;
    for (const TopicPartition& partition : pending) locations.emplace(partition, server);
    return locations;
  };
  return Scatter(partitions, effect, locate, send);
}

absl::StatusOr<ClusterClient::Statuses<std::string>> ClusterClient::SendToCoordinators(
    CoordinatorType type, const std::vector<std::string>& keys, Effect effect, SendBatch<std::string> send) {
  return Scatter(
      keys, effect, [&](const Server& server, const auto& pending) { return FindCoordinators(server, type, pending); },
      send);
}

absl::Status ClusterClient::ForEachCoordinator(const Server& bootstrap, CoordinatorType type,
                                               absl::FunctionRef<absl::Status(const Server&)> list) {
  const std::vector<std::string> topic = {type == CoordinatorType::kGroup ? "__consumer_offsets"
                                                                          : "__transaction_state"};
  const absl::StatusOr<wire::MetadataResponse> before = FetchMetadata(bootstrap, topic);
  if (!before.ok()) return before.status();
  const auto check_unmoved = [&] {
    const absl::StatusOr<wire::MetadataResponse> after = FetchMetadata(bootstrap, topic);
    if (!after.ok()) return after.status();
    if (LeadersOf(*before) == LeadersOf(*after)) return absl::OkStatus();
    return KafkaStatus(wire::kNotCoordinator, "a coordinator moved during the listing");
  };
  for (const auto& [id, broker] : BrokersOf(*before, bootstrap.deadline)) {
    // Query every broker, even if it seems to lead no partition of `topic`, because the bootstrap server's metadata may
    // be out of date.
    //
    // Give each broker only a part of the timeout. If a broker hangs, its partitions soon get new leaders, but the
    // broker stays in the metadata until the controller fences it. Waiting for that broker could use up the whole
    // timeout.
    const bool may_lead = MayLead(*before, id);
    Server limited = broker;
    const absl::Duration share = may_lead ? timeout_ / 3 : std::min(timeout_ / 3, kFirstProbeMax);
    limited.deadline = std::min(broker.deadline, SystemClock()->Now() + share);
    absl::Status status = list(limited);
    const bool timed_out = ReasonOf(status) == Reason::kDeadlineExceeded;
    if (!may_lead && (timed_out || WasNotReached(status)) && limited.deadline < broker.deadline) continue;
    if (timed_out && limited.deadline < broker.deadline) {
      status = check_unmoved();
      if (status.ok()) status = list(broker);  // no coordinator has moved, so the broker may just be slow
    }
    if (!status.ok()) return status;
  }
  return check_unmoved();
}

// ---- Routes --------------------------------------------------------------------------------------------

absl::StatusOr<Server> ClusterClient::Resolve(const Route& route, const Server& bootstrap) {
  switch (route.kind) {
    case Route::Kind::kAnyNode:
    case Route::Kind::kAnyBroker:
      break;
    case Route::Kind::kController:
      // Every quorate node and every Kafka broker forwards requests to the active controller.
      if (bootstrap.is_quorate || bootstrap.is_broker) break;
      return FindActiveController(bootstrap);
    case Route::Kind::kBroker: {
      const absl::StatusOr<std::map<NodeId, Server>> brokers = FetchBrokers(bootstrap);
      if (!brokers.ok()) return brokers.status();
      if (brokers->contains(route.broker)) return brokers->at(route.broker);
      return MakeKafkaError(wire::kInvalidRequest, absl::StrCat("there is no unfenced broker ", route.broker.value()));
    }
    case Route::Kind::kLeader:
      return OnlyLocation(FindLeaders(bootstrap, {route.partition}));
    case Route::Kind::kCoordinator:
      return OnlyLocation(FindCoordinators(bootstrap, route.key_type, {route.key}));
  }
  return bootstrap;
}

absl::StatusOr<Server> ClusterClient::FindActiveController(const Server& controller) {
  const auto cluster = connections_.Exchange<wire::DescribeClusterResponse>(
      controller, wire::DescribeClusterRequest{.endpoint_type = kControllerEndpoints}, {.oldest = 1});
  if (!cluster.ok()) return cluster.status();
  for (const auto& node : cluster->brokers) {
    if (node.broker_id != cluster->controller_id) continue;
    return ServerAt(node.broker_id, node.host, node.port, controller.deadline);
  }
  return MakeError(Reason::kNoLeader, Outcome::kNotApplied, "no active controller is known");
}

absl::StatusOr<wire::MetadataResponse> ClusterClient::FetchMetadata(
    const Server& server, const std::optional<std::vector<std::string>>& topics) {
  constexpr int16_t kVersionWithoutAutoCreation = 4;
  wire::MetadataRequest request;
  request.allow_auto_topic_creation = false;
  if (topics.has_value()) {
    request.topics.emplace();
    for (const std::string& name : *topics) request.topics->push_back({Uuid(), name});
  }
  const Versions versions{.oldest = kVersionWithoutAutoCreation};
  if (topics.has_value() && !topics->empty())
    return AskWhoLeads<wire::MetadataResponse>(*this, server, request, versions);
  return connections_.Exchange<wire::MetadataResponse>(server, std::move(request), versions);
}

absl::StatusOr<std::map<NodeId, Server>> ClusterClient::FetchBrokers(const Server& server) {
  const absl::StatusOr<wire::MetadataResponse> metadata = FetchMetadata(server, std::vector<std::string>());
  if (!metadata.ok()) return metadata.status();
  return BrokersOf(*metadata, server.deadline);
}

absl::StatusOr<ClusterClient::Locations<TopicPartition>> ClusterClient::FindLeaders(
    const Server& server, const std::vector<TopicPartition>& partitions) {
  Locations<TopicPartition> leaders;
  std::set<std::string> names;
  const absl::Status unknown = KafkaStatus(wire::kUnknownTopicOrPartition);
  for (const TopicPartition& partition : partitions) {
    leaders.emplace(partition, unknown);
    names.insert(partition.topic);
  }
  const auto metadata = FetchMetadata(server, std::vector<std::string>(names.begin(), names.end()));
  if (!metadata.ok()) return metadata.status();
  const std::map<NodeId, Server> brokers = BrokersOf(*metadata, server.deadline);
  for (const wire::MetadataResponse::Topic& topic : metadata->topics) {
    const std::string name = topic.name.value_or("");
    if (topic.error_code != wire::kNone) {
      for (auto it = leaders.lower_bound({name, INT32_MIN}); it != leaders.end() && it->first.topic == name; ++it) {
        it->second = StatusOf(topic);
      }
    }
    for (const wire::MetadataResponse::Partition& partition : topic.partitions) {
      const auto wanted = leaders.find({name, partition.partition_index});
      if (wanted == leaders.end()) continue;
      const auto leader = brokers.find(NodeId(partition.leader_id));
      if (leader == brokers.end()) {
        wanted->second = KafkaStatus(wire::kLeaderNotAvailable);
      } else {
        wanted->second = leader->second;
      }
    }
  }
  return leaders;
}

absl::StatusOr<ClusterClient::Locations<std::string>> ClusterClient::FindCoordinators(
    const Server& server, CoordinatorType type, const std::vector<std::string>& keys) {
  constexpr int16_t kVersionWithBatches = 4;
  Locations<std::string> coordinators;
  const absl::Status missing = MismatchedResponse();
  for (size_t begin = 0; begin < keys.size(); begin += kKeysPerBatchMax) {
    wire::FindCoordinatorRequest request;
    request.key_type = static_cast<int8_t>(type);
    for (size_t i = begin; i < std::min(keys.size(), begin + kKeysPerBatchMax); ++i) {
      if (keys[i].size() > INT16_MAX) {
        coordinators.emplace(keys[i], MakeKafkaError(wire::kInvalidRequest,
                                                     "a group id or transactional id must have at most 32767 bytes"));
        continue;
      }
      coordinators.emplace(keys[i], missing);
      request.coordinator_keys.push_back(keys[i]);
    }
    const auto response =
        AskWhoLeads<wire::FindCoordinatorResponse>(*this, server, request, {.oldest = kVersionWithBatches});
    if (!response.ok()) return response.status();
    for (const wire::FindCoordinatorResponse::Coordinator& found : response->coordinators) {
      const auto wanted = coordinators.find(found.key);
      if (wanted == coordinators.end()) continue;
      if (found.error_code != wire::kNone) {
        wanted->second = StatusOf(found);
      } else {
        wanted->second = ServerAt(found.node_id, found.host, found.port, server.deadline);
      }
    }
  }
  return coordinators;
}

}  // namespace quorate::client
