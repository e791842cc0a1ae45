#include "node/key_service.h"

#include <algorithm>
#include <map>
#include <optional>
#include <tuple>

#include "absl/container/inlined_vector.h"
#include "absl/strings/str_cat.h"
#include "base/final_error.h"
#include "base/send_scope.h"
#include "base/utf8.h"
#include "cluster/auth/access_control.h"
#include "cluster/sharded_state/message_calls.h"
#include "metadata/hosting.h"
#include "net/io_threads.h"
#include "quorate/blocking.h"
#include "quorate/kafka_errors.h"
#include "quorum/state/refusals.h"
#include "quorum/writes/call_together.h"
#include "quorum/writes/known_leader.h"
#include "service/by_key/all_partitions.h"
#include "service/member/queries.h"
#include "service/proposal_codec.h"

namespace quorate::node {
namespace {

using service::KeyRequest;

absl::Status InstanceStopped() {
  return FinalHere(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the instance has stopped"));
}

absl::StatusOr<QueryAnswer> AskMachine(const ReplicaMachine& machine, absl::string_view question) {
  if (machine.deferrable_query != nullptr)
    return machine.query == nullptr ? machine.deferrable_query(question) : service::TwoQueryFunctions();
  if (machine.query == nullptr) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "the topic answers no queries: its factory must return a pointer to a class that has a public "
                     "method Query(absl::string_view)");
  }
  return machine.query(question);
}

absl::StatusOr<std::string> EncodeKeyResult(const absl::StatusOr<Proposed>& result) {
  if (!result.ok()) return result.status();
  return service::EncodeProposed(*result);
}

absl::StatusOr<ClusterMember::PartitionAnswers> WithoutOffsets(service::AllAnswers all) {
  if (!all.ok()) return all.status();
  ClusterMember::PartitionAnswers answers;
  for (absl::StatusOr<ReadAnswer>& one : *all)
    one.ok() ? answers.emplace_back(std::move(one->answer)) : answers.emplace_back(one.status());
  return answers;
}

// A node without a leader names the remedies of a single quorum, which here would recover the controllers.
absl::Status AsErrorOfPartition(const absl::Status& error) {
  if (ReasonOf(error) != Reason::kNoLeader) return error;
  return MakeError(DetailOf(error).value_or(StatusDetail()), "its replica knows no leader; see quorate health");
}

void CallReplica(const raft_topics::ReplicaPtr& replica, QuorumNode& node, const KeyService::Parts& parts,
                 KeyRequest request, RpcReply reply) {
  Clock* const clock = parts.clock;
  if (request.kind == KeyRequest::Kind::kLeader)
    return std::move(reply)(service::EncodeLeader(quorum::LeaderKnownTo(node).value_or(LeaderHint())));
  replica->CountCalls(request.proposal.records.size() - (request.kind == KeyRequest::Kind::kDelivery ? 1 : 0));
  if (request.kind != KeyRequest::Kind::kQuery) {
    auto done = [reply = std::move(reply)](const absl::StatusOr<Proposed>& result) mutable {
      if (!result.ok()) return std::move(reply)(AsErrorOfPartition(result.status()));
      std::move(reply)(EncodeKeyResult(result));
    };
    if (request.kind == KeyRequest::Kind::kDelivery) {
      return raft_topics::ReceiveDelivery(*replica, node, *parts.member->image(), std::move(request.proposal),
                                          std::move(done));
    }
    // A session may open, so that it is the write which learns the cause.
    const absl::Status room =
        request.proposal.records.empty() ? absl::OkStatus() : replica->messages().CheckTakesWrites();
    if (!room.ok()) return done(raft_topics::AsRefusalOfLeader(room, *replica, node));
    return quorum::ProposeKeepingMarks(node, std::move(request.proposal), std::move(done));
  }
  if (const absl::Status joined = service::CheckHasJoined(node, replica->leader().epoch); !joined.ok())
    return std::move(reply)(AsErrorOfPartition(joined));
  const absl::Duration timeout = request.proposal.timeout;
  const Instant deadline = clock->Now() + timeout;
  const auto is_awaited = [clock, deadline] { return clock->Now() < deadline; };
  auto ask = [replica, question = std::move(request.proposal.records.front())] {
    return AskMachine(replica->machine(), question);
  };
  auto done = [reply = std::move(reply)](Offset applied, absl::StatusOr<std::string> answer) mutable {
    if (!answer.ok()) return std::move(reply)(AsErrorOfPartition(answer.status()));
    Proposed result{.base_offset = applied};
    result.results.push_back(*std::move(answer));
    std::move(reply)(service::EncodeProposed(result));
  };
  const auto use_node = [replica](absl::FunctionRef<void(QuorumNode&)> use) { return replica->Use(use); };
  service::RunQuery(node, {timeout, is_awaited, std::move(ask), std::move(done), {clock, deadline, use_node}});
}

service::KeyCall WriteCallOf(absl::string_view topic, absl::string_view key, std::vector<std::string> records,
                             const WriteOptions& options) {
  return {.topic = std::string(topic),
          .key = std::string(key),
          .records = std::move(records),
          .timeout = options.timeout,
          .frees_space = options.frees_space,
          .host_version = options.host_version};
}

}  // namespace

std::shared_ptr<KeyService> KeyService::Attach(Parts parts) {
  MemberParts* const member = parts.member;
  auto keys = std::make_shared<KeyService>(std::move(parts));
  member->serve_calls = [keys](InstancePort port) { keys->Serve(std::move(port)); };
  member->stop_calls = [keys] { keys->Stop(); };
  return keys;
}

void KeyService::Serve(InstancePort port) {
  port_ = std::move(port);
  for (RpcServer* server : port_.servers) {
    const auto arrivals = std::make_shared<Arrivals>();
    server->Handle(service::kKeyMethod,
                   [self = shared_from_this(), arrivals](const RpcRequest& remote, RpcReply reply) {
                     absl::StatusOr<KeyRequest> request = self->Admit(remote);
                     if (!request.ok()) return std::move(reply)(request.status());
                     if (arrivals->Add({*std::move(request), std::move(reply)}))
                       net::IoThread::AfterInput([self, arrivals] { self->ServeAll(arrivals->Take()); });
                   });
  }
  raft_topics::Plane* const plane = parts_.member->raft.get();
  const auto sends = [](const auto& topic) { return !topic.second.sends_to.empty(); };
  if (plane == nullptr || std::ranges::none_of(plane->options().topics, sends)) return;
  courier_ = raft_topics::Courier::Start(
      {plane, port_.requests, parts_.clock, parts_.executors, [this] { return MakeRouter(); }, port_.feeds});
}

void KeyService::Stop() {
  gate_.CloseAndWait();
  if (courier_ != nullptr) courier_->Stop();
  port_.make_client = nullptr;
  std::unique_ptr<service::KeyRouter> router;  // ends its calls after the lock is released
  const MutexLock lock(mutex_);
  router.swap(router_);
}

// ---- The application's calls ----

void KeyService::Write(absl::string_view topic, absl::string_view key, std::string record, const WriteOptions& options,
                       Done done) {
  Call(WriteCallOf(topic, key, service::OneRecord(std::move(record)), options),
       service::HeedingRefusal(service::WithOneResult(std::move(done))), service::CheckFollowsLeader(options));
}

void KeyService::WriteAll(absl::string_view topic, absl::string_view key, std::vector<std::string> records,
                          const WriteOptions& options, WriteAllDone done) {
  auto end = service::HeedingRefusal(service::WithEachResult(records.size(), std::move(done)));
  Call(WriteCallOf(topic, key, std::move(records), options), std::move(end), service::CheckFollowsLeader(options));
}

void KeyService::Query(absl::string_view topic, absl::string_view key, std::string question, absl::Duration timeout,
                       Done done) {
  service::KeyCall call{.topic = std::string(topic), .key = std::string(key), .is_query = true, .timeout = timeout};
  call.records.push_back(std::move(question));
  Call(std::move(call), service::WithOneResult(std::move(done)));
}

void KeyService::QueryAllPartitions(absl::string_view topic, std::string question, absl::Duration timeout,
                                    ClusterMember::PartitionAnswersDone done) {
  if (!done) done = [](const absl::StatusOr<ClusterMember::PartitionAnswers>&) {};
  if (!gate_.Enter()) return std::move(done)(InstanceStopped());
  service::CallToAll call{std::string(topic), std::move(question), timeout};
  call.done = [this, done = std::move(done)](service::AllAnswers all) mutable {
    port_.run_callback([&] { std::exchange(done, nullptr)(WithoutOffsets(std::move(all))); });
  };
  if (const absl::StatusOr<service::KeyRouter*> router = Router(); router.ok()) {
    service::AskAllPartitions(**router, std::move(call));
  } else {
    std::move(call.done)(router.status());
  }
  gate_.Leave();
}

absl::StatusOr<std::string> KeyService::Wait(absl::FunctionRef<void(Done)> call) {
  if (absl::Status refusal = CheckMayWait(); !refusal.ok()) return refusal;
  return Await<absl::StatusOr<std::string>>(call);
}

absl::Status KeyService::CheckMayWait() {
  if (!service::KeyRouter::RunsHere()) return absl::OkStatus();
  return MakeError(
      Reason::kRefused, Outcome::kNotApplied,
      "a blocking call inside a callback would wait for its own thread; use the form that takes a callback");
}

template <typename End>
void KeyService::Call(service::KeyCall call, End end, const absl::Status& refusal) {
  if (!gate_.Enter()) return end(InstanceStopped());
  call.done = [this, end = std::move(end)](absl::StatusOr<Proposed> result) mutable {
    // The callback is also destroyed in there, because it may hold the last reference to the member.
    port_.run_callback([&] {
      End own = std::move(end);
      own(std::move(result));
    });
  };
  if (const absl::StatusOr<service::KeyRouter*> router = refusal.ok() ? Router() : refusal; router.ok()) {
    (*router)->Call(std::move(call));
  } else {
    std::move(call.done)(router.status());
  }
  gate_.Leave();
}

absl::StatusOr<service::KeyRouter*> KeyService::Router() {
  const MutexLock lock(mutex_);
  if (router_ != nullptr) return router_.get();
  absl::StatusOr<std::unique_ptr<service::KeyRouter>> made = MakeRouter();
  if (!made.ok()) return made.status();
  router_ = *std::move(made);
  return router_.get();
}

absl::StatusOr<std::unique_ptr<service::KeyRouter>> KeyService::MakeRouter() {
  service::KeyRouterParts parts{.clock = parts_.clock,
                                .executors = parts_.executors,
                                .rpc = port_.make_client(),
                                .servers = parts_.controllers,
                                .cluster = parts_.cluster,
                                .self = parts_.self,
                                .listener = port_.listener};
  if (parts.rpc == nullptr) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied, "no thread or descriptor is left for calls by key");
  }
  parts.serve_here = [this, arrivals = std::make_shared<Arrivals>()](KeyRequest request, RpcReply reply) {
    if (arrivals->Add({std::move(request), std::move(reply)}))
      SendScope::Defer([this, arrivals] { ServeAll(arrivals->Take()); });
  };
  parts.known_hosts = [this] {
    if (parts_.member->raft != nullptr) return parts_.member->raft->Hosts();
    return parts_.host_list == nullptr ? std::map<NodeId, Endpoint>() : parts_.host_list->Hosts();
  };
  return service::KeyRouter::Create(std::move(parts));
}

// ---- The routers' requests ----

bool KeyService::Arrivals::Add(Arrival arrival) {
  const MutexLock lock(mutex);
  waiting.push_back(std::move(arrival));
  return waiting.size() == 1;
}

std::vector<KeyService::Arrival> KeyService::Arrivals::Take() {
  const MutexLock lock(mutex);
  return std::exchange(waiting, {});
}

absl::StatusOr<KeyRequest> KeyService::Admit(const RpcRequest& remote) {
  absl::StatusOr<KeyRequest> request = service::DecodeKeyRequest(remote.payload);
  if (!request.ok()) return request;
  // The wire has whole milliseconds, and a node refuses a timeout of 0 as invalid.
  request->proposal.timeout = std::max(std::min(remote.timeout, request->proposal.timeout), absl::Milliseconds(1));
  if (!gate_.Enter()) return InstanceStopped();
  const absl::Status allowed = Authorize(*request, remote);
  gate_.Leave();
  if (!allowed.ok()) return allowed;
  return request;
}

// The requests share one write to the host's log, and one bundle to each other host.
void KeyService::ServeAll(std::vector<Arrival> arrivals) {
  if (!gate_.Enter()) {
    for (Arrival& arrival : arrivals) std::move(arrival.reply)(InstanceStopped());
    return;
  }
  const auto target_of = [](const Arrival* arrival) {
    const KeyRequest& request = arrival->request;
    return std::tuple(request.partition, request.topic_id, request.kind == KeyRequest::Kind::kRoutes,
                      absl::string_view(request.topic));
  };
  absl::InlinedVector<Arrival*, 1> sorted;
  for (Arrival& arrival : arrivals) sorted.push_back(&arrival);
  // Requests with one target keep the order of their addresses, which is that of their arrival.
  std::ranges::sort(sorted, {}, [&](const Arrival* arrival) { return std::pair(target_of(arrival), arrival); });
  {
    const SendScope together;
    for (absl::Span<Arrival* const> left = sorted; !left.empty();) {
      size_t count = 1;
      while (count < left.size() && target_of(left[count]) == target_of(left.front())) ++count;
      if (const absl::Status refusal = Handle(left.first(count)); !refusal.ok()) {
        for (Arrival* const arrival : left.first(count)) std::move(arrival->reply)(refusal);
      }
      left.remove_prefix(count);
    }
  }
  gate_.Leave();
}

absl::Status KeyService::Authorize(const KeyRequest& request, const RpcRequest& remote) const {
  // This comes first, because a router takes a refusal by the ACLs for final.
  if (!request.cluster.is_zero() && request.cluster != parts_.cluster) {
    return MakeError(Reason::kWrongCluster, Outcome::kNotApplied, "the server belongs to another cluster");
  }
  const security::Authorizer* const authorizer = port_.access->authorizer().get();
  if (authorizer == nullptr) return absl::OkStatus();
  CallContext context;
  context.principal = remote.principal;
  context.client_address = remote.peer;
  const security::Access access = authorizer->AccessOf(context, "CallByKey");
  // The ACLs load only with the controllers, and a leader without them locks its partitions' clients out.
  if (!access.readiness().ok() && parts_.member->raft != nullptr) parts_.member->raft->YieldUntilCurrent();
  if (request.from_instance) return access.Check(AclOperation::kClusterAction, security::Resource::Cluster());
  AclOperation operation = AclOperation::kDescribe;
  if (request.kind == KeyRequest::Kind::kWrite) operation = AclOperation::kWrite;
  if (request.kind == KeyRequest::Kind::kQuery) operation = AclOperation::kRead;
  return access.Check(operation, security::Resource::Topic(request.topic));
}

absl::Status KeyService::Handle(absl::Span<Arrival* const> arrivals) const {
  const KeyRequest& request = arrivals.front()->request;
  const absl::StatusOr<raft_topics::KnownTopic> topic = FindTopic(request.topic);
  if (!topic.ok()) return topic.status();
  if (request.kind == KeyRequest::Kind::kRoutes) {
    const std::string routes = service::EncodeKeyRoutes(RoutesOf(*topic));
    for (Arrival* const arrival : arrivals) std::move(arrival->reply)(routes);
    return absl::OkStatus();
  }
  // M-222: the ACLs have judged the name, so the id must be that name's.
  const bool may_be_here = topic->id.value() == request.topic_id && parts_.member->raft != nullptr;
  const PartitionId id{topic->id, request.partition};
  const raft_topics::ReplicaPtr replica = may_be_here ? parts_.member->raft->Find(id) : nullptr;
  const auto call = [&](QuorumNode& node) {
    const auto call_each = [&] {
      for (Arrival* const arrival : arrivals)
        CallReplica(replica, node, parts_, std::move(arrival->request), std::move(arrival->reply));
    };
    arrivals.size() == 1 ? call_each() : quorum::CallTogether(node, call_each);
  };
  if (replica != nullptr && replica->Use(call)) return absl::OkStatus();
  return MakeError(
      Reason::kNotLeader, Outcome::kNotApplied,
      absl::StrCat("node ", parts_.self.value(), " has no open replica of ", topic->name, "-", id.partition));
}

// The plane's answer comes first, because the image is old or empty after a restart without controllers.
absl::StatusOr<raft_topics::KnownTopic> KeyService::FindTopic(const std::string& name) const {
  if (parts_.member->raft != nullptr) {
    if (auto known = parts_.member->raft->FindTopic(name); known.has_value()) return *std::move(known);
  }
  const MetadataImagePtr image = parts_.member->image();
  const std::optional<TopicInfo> topic = image->FindTopic(name);
  if (!topic.has_value() || topic->partition_count == 0) {
    const StatusDetail later{.reason = Reason::kNoLeader,
                             .outcome = Outcome::kNotApplied,
                             .kafka_error = kafka_errors::kUnknownTopicOrPartition};
    return MakeError(later, absl::StrCat("node ", parts_.self.value(), " knows no topic ", QuotedText(name)));
  }
  if (image->KindOf(topic->id) != TopicKind::kRaft) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("the topic ", name, " has no state machines, so it takes no calls by key"));
  }
  return raft_topics::KnownTopic{.id = topic->id, .name = name, .partitions = topic->partition_count};
}

service::KeyRoutes KeyService::RoutesOf(const raft_topics::KnownTopic& topic) const {
  service::KeyRoutes routes{.cluster = parts_.cluster, .topic_id = topic.id.value()};
  routes.identity = port_.identity();
  if (parts_.member->raft != nullptr) routes.hosts = parts_.member->raft->Hosts();
  routes.hosts[parts_.self] = port_.address;
  routes.replicas.resize(static_cast<size_t>(topic.partitions));
  const MetadataImagePtr image = parts_.member->image();
  if (!image->FindTopic(topic.id).has_value()) return routes;
  // A cluster that has lost all disks is founded anew, and then gets its topics back one by one.
  routes.identity.is_restored |= image->TopicConfigs(topic.id).contains(kRaftRestoreKey);
  routes.version = {image->provenance().epoch, image->provenance().end};
  image->ForEachBroker([&](const BrokerInfo& broker) {
    if (!metadata::CanHost(broker, TopicKind::kRaft)) return true;
    for (const BrokerEndpoint& endpoint : broker.endpoints) {
      if (endpoint.address.listener == port_.listener) routes.hosts.emplace(broker.id, endpoint.address);
    }
    return true;
  });
  image->ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& partition) {
    if (id.partition >= topic.partitions) return false;
    std::vector<NodeId>& replicas = routes.replicas[static_cast<size_t>(id.partition)] = partition.replicas;
    std::rotate(replicas.begin(), std::ranges::find(replicas, partition.leader), replicas.end());
    return true;
  });
  return routes;
}

}  // namespace quorate::node
