// ClusterMember: a node with a TopicRouter as its data plane, with DeclaredTopics and a KeyService.
#include "quorate/cluster_member.h"

#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/awaited.h"
#include "base/problem_kinds.h"
#include "base/problem_list.h"
#include "base/text.h"
#include "base/threads.h"
#include "base/voter_check.h"
#include "cluster/data_plane/shard_table.h"
#include "cluster/health/cluster_facts.h"
#include "cluster/health/monitor/member_parts.h"
#include "cluster/health/monitor/node_health.h"
#include "cluster/sharded_state/plane_health.h"
#include "config/listener_security.h"
#include "config/option_fields.h"
#include "metadata/default_replicas.h"
#include "metadata/hosting.h"
#include "multiraft/queued_log_sink.h"
#include "net/local_address.h"
#include "node/declared_topics.h"
#include "node/key_service.h"
#include "node/member_start.h"
#include "node/open_node.h"
#include "node/topic_router.h"
#include "quorate/blocking.h"
#include "quorate/cluster_name.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "service/member/run_until_signalled.h"

namespace quorate {
namespace node {
namespace {

constexpr absl::Duration kMemberPoll = absl::Milliseconds(25);

// A worker's copy of the metadata log. The node destroys the stores first.
class WorkerDirectory final : public DataDirectory {
 public:
  explicit WorkerDirectory(const MemberPlan& plan)
      : identity_{plan.cluster, plan.node.id, NewDirectoryId(*plan.dependencies.random)},
        executor_(plan.dependencies.executors->MakeSerial("quorate-memory")) {}

  [[nodiscard]] const DirectoryIdentity& identity() const override { return identity_; }
  std::unique_ptr<LogStore> MakeLogStore() override { return NewMemoryLogStore(executor_.get()); }
  std::unique_ptr<ElectionStateStore> MakeElectionStateStore() override {
    return NewMemoryElectionStateStore(executor_.get());
  }
  std::unique_ptr<SnapshotStore> MakeSnapshotStore() override { return NewMemorySnapshotStore(); }

 private:
  const DirectoryIdentity identity_;
  const std::unique_ptr<Executor> executor_;
};

// Two running brokers with one loopback address are on separate machines, where each dials itself for the other.
std::vector<HealthProblem> FindSharedLoopback(const MetadataImage& image, NodeId id, const std::string& listener) {
  std::vector<HealthProblem> problems;
  const BrokerInfo* const self = image.FindBroker(id);
  if (self == nullptr) return problems;
  for (const BrokerEndpoint& own : self->endpoints) {
    if (own.address.listener != listener || !IsOwnMachine(own.address.host)) continue;
    image.ForEachBroker([&](const BrokerInfo& other) {
      if (other.id == id || !other.active() || std::ranges::count(other.endpoints, own) == 0) return true;
      problems.push_back(MakeProblem(
          "not_serving", absl::StrCat("broker ", other.id.value(), " also advertises ", own.address.Address()),
          "Give each KafkaBroker an address that the other machines reach"));
      return false;
    });
  }
  return problems;
}

// The brokers that a new Kafka topic needs, or 0 without `kafka`.
size_t BrokersNeeded(const MemberPlan& plan) {
  if (plan.make_layer == nullptr) return 0;
  const int16_t named = plan.node.default_replication_factor;
  return named > 0 ? static_cast<size_t>(named) : ListedMembersOf(plan.node);
}

class RunningMember final : public ClusterMember {
 public:
  explicit RunningMember(const MemberPlan& plan)
      : id_(plan.node.id),
        clock_(plan.dependencies.clock),
        brokers_needed_(BrokersNeeded(plan)),
        topics_(std::make_shared<DeclaredTopics>(id_, plan.topics, ListedMembersOf(plan.node))),
        creator_(plan.dependencies.executors->MakeSerial("quorate-member")) {}

  absl::Status Start(MemberPlan plan) {
    const std::string listener = config::InterBrokerListener(plan.node);
    parts_ = MakeParts(plan, listener);
    for (const DeclaredTopic& topic : plan.topics) topic_names_.push_back(topic.name);
    if ((parts_->raft != nullptr || plan.make_layer != nullptr) && clock_ == SystemClock()) {
      // M-173. The groups go on while the sink blocks, so the node's ports and dialers, which they need, must too.
      // A broker logs so much at an election that a slow sink would cause the next one.
      const auto queue = std::make_shared<multiraft::QueuedLogSink>(plan.dependencies.log_sink);
      plan.dependencies.log_sink = queue;
      parts_->flush_log = [queue] { queue->Flush(); };
    }
    plan.dependencies.member = parts_;
    plan.dependencies.data_plane = router_.get();
    if (plan.is_worker) plan.dependencies.directory = std::make_unique<WorkerDirectory>(plan);
    absl::StatusOr<std::unique_ptr<Node>> opened = OpenNode(std::move(plan.node), std::move(plan.dependencies),
                                                            plan.make_layer == nullptr ? nullptr : plan.make_layer());
    if (!opened.ok()) return opened.status();
    node_ = *std::move(opened);
    if (host_list_ != nullptr) node_->AddPublisher(host_list_);
    if (absl::Status started = node_->Start(); !started.ok()) return started;
    for (const Endpoint& endpoint : node_->advertised_endpoints()) {
      if (endpoint.listener == listener) address_ = endpoint;
    }
    CreateTopicsSoon(creator_.get());
    return absl::OkStatus();
  }

  [[nodiscard]] NodeId id() const override { return id_; }
  [[nodiscard]] Node* node() override { return node_.get(); }
  [[nodiscard]] Endpoint address() const override { return address_; }
  [[nodiscard]] ShardPtr ShardFor(absl::string_view topic, absl::string_view key) const override {
    return router_->ShardFor(topic, key);
  }
  [[nodiscard]] std::vector<HealthProblem> Problems() const override {
    std::vector<HealthProblem> problems = health().Problems();
    // A node's list lacks these, because the cluster's report derives them from the certificates' dates.
    AppendProblems(http::FindProblems({.certificates = health().certificates(), .now = clock_->WallNow()}), &problems);
    SortProblems(&problems);
    const absl::Status closed = has_overrun_ ? parts_->raft->AwaitClosed(clock_->Now()) : absl::OkStatus();
    if (!closed.ok()) {
      problems.push_back(MakeProblem("data_plane_hangs/stopped", std::string(closed.message())));
    }
    return problems;
  }

  absl::Status WaitUntilReady(absl::Duration timeout) override {
    const Instant began = SystemClock()->Now();
    const auto left = [&] { return std::max(timeout - (SystemClock()->Now() - began), absl::ZeroDuration()); };
    while (parts_->raft != nullptr && LacksControllers()) {
      if (ServesStoredTopics()) return absl::OkStatus();
      if (left() <= absl::ZeroDuration()) {
        if (node_->status().leadership.leader != kNoNode) break;
        return MakeError(Reason::kNoLeader, Outcome::kNotApplied,
                         absl::StrCat(node_->DescribeQuorum().not_ready, "; waited ", ShownDuration(timeout)));
      }
      absl::SleepFor(kMemberPoll);
    }
    if (absl::Status usable = node_->WaitUntilQuorumUsable(parts_->raft == nullptr ? timeout : left()); !usable.ok())
      return usable;
    while (true) {
      if (absl::Status running = node_->WaitUntilBrokerRunning(left()); !running.ok()) return running;
      std::string awaited = node_->status().quorum_problem;
      if (awaited.empty()) awaited = topics_->DescribeAbsent(*node_->image());
      if (awaited.empty()) awaited = DescribeMissingBrokers();
      if (awaited.empty()) return absl::OkStatus();
      if (left() <= absl::ZeroDuration()) {
        return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                         absl::StrCat(awaited, "; waited ", ShownDuration(timeout)));
      }
      absl::SleepFor(kMemberPoll);
    }
  }

  absl::Status Shutdown(absl::Duration deadline) override {
    absl::Status stopped = node_->Shutdown(deadline);
    if (parts_->raft != nullptr && ReasonOf(stopped) == Reason::kDeadlineExceeded) has_overrun_ = true;
    return stopped;
  }

  void Write(absl::string_view topic, absl::string_view key, std::string record, const WriteOptions& options,
             KeyedDone done) override {
    keys_->Write(topic, key, std::move(record), options, std::move(done));
  }
  void WriteAll(absl::string_view topic, absl::string_view key, std::vector<std::string> records,
                const WriteOptions& options, WriteAllDone done) override {
    keys_->WriteAll(topic, key, std::move(records), options, std::move(done));
  }
  void Query(absl::string_view topic, absl::string_view key, std::string question, absl::Duration timeout,
             KeyedDone done) override {
    keys_->Query(topic, key, std::move(question), timeout, std::move(done));
  }
  void QueryAllPartitions(absl::string_view topic, std::string question, absl::Duration timeout,
                          PartitionAnswersDone done) override {
    keys_->QueryAllPartitions(topic, std::move(question), timeout, std::move(done));
  }
  [[nodiscard]] const NodeHealth& health() const { return *parts_->health; }
  [[nodiscard]] raft_topics::Plane* raft_plane() const { return parts_->raft.get(); }

 private:
  [[nodiscard]] bool LacksControllers() const {
    const NodeStatus status = node_->status();
    const bool is_registered = status.leadership.leader != kNoNode && status.broker == BrokerState::kRunning;
    return status.running && status.fault.ok() && !is_registered;
  }

  // Instances without `kafka` count too, so that a rolling update can add that option.
  [[nodiscard]] std::string DescribeMissingBrokers() const {
    const size_t registered = node_->image()->broker_count();
    if (registered >= brokers_needed_) return "";
    return absl::StrCat("a new Kafka topic needs ", brokers_needed_, " brokers, and the cluster has ", registered,
                        ": start the other instances");
  }

  // False if the instance also has Kafka topics or a data plane's topic, because those do need the controllers.
  [[nodiscard]] bool ServesStoredTopics() const {
    const auto is_stored = [this](const std::string& name) { return parts_->raft->FindTopic(name).has_value(); };
    return brokers_needed_ == 0 && node_->status().leadership.leader == kNoNode &&
           std::ranges::all_of(topic_names_, is_stored) && health().plane().has_replicas() && health().Readiness().ok();
  }

  std::shared_ptr<MemberParts> MakeParts(const MemberPlan& plan, const std::string& listener) {
    auto parts = std::make_shared<MemberParts>();
    parts->cluster_name = plan.cluster_name;
    parts->is_worker = plan.is_worker;
    parts->adapters = plan.adapters;
    parts->has_data_planes =
        plan.make_layer != nullptr ||
        std::ranges::any_of(plan.topics, [](const DeclaredTopic& topic) { return topic.data_plane != nullptr; });
    if (plan.is_worker) parts->features.push_back({std::string(metadata::kWorkerFeature)});
    const bool has_kafka = plan.make_layer != nullptr;
    const auto add_default = [&parts](absl::string_view name, size_t value) {
      parts->features.push_back(metadata::FeatureOfDefault(name, static_cast<int64_t>(value)));
    };
    if (has_kafka) add_default(metadata::kDefaultReplicasFeature, brokers_needed_);
    if (!plan.is_worker) add_default(metadata::kListedMembersFeature, ListedMembersOf(plan.node));
    DeclareTopics(plan.topics, plan.configure_host, parts.get());
    if (!plan.is_worker && parts->raft == nullptr)
      host_list_ =
          std::make_shared<raft_topics::HostList>(plan.dependencies.files, plan.node.metadata_dir(), id_, listener);
    keys_ = KeyService::Attach({.self = id_,
                                .cluster = plan.cluster,
                                .controllers = plan.Controllers(),
                                .clock = clock_,
                                .executors = plan.dependencies.executors,
                                .member = parts.get(),
                                .host_list = host_list_});
    router_ = std::make_shared<TopicRouter>(plan.topics, [owner = parts.get()] { return owner->image(); });
    parts->plane = router_;
    parts->topic_problems = [topics = topics_, has_kafka, id = id_, listener](const MetadataImage& image) {
      std::vector<HealthProblem> problems = topics->Problems(image);
      if (has_kafka) AppendProblems(FindSharedLoopback(image, id, listener), &problems);
      return problems;
    };
    return parts;
  }

  // Takes the executor as an argument, because a task may run while `creator_` is being destroyed.
  void CreateTopicsSoon(Executor* executor) {
    executor->PostAt(clock_->Now() + kMemberPoll, [this, executor] {
      if (topics_->CreateMissing(*node_, parts_->raft.get(), clock_->Now())) CreateTopicsSoon(executor);
    });
  }

  const NodeId id_;
  Clock* const clock_;
  const size_t brokers_needed_;  // for a new Kafka topic; 0 without `kafka`
  const std::shared_ptr<DeclaredTopics> topics_;
  std::shared_ptr<TopicRouter> router_;
  std::shared_ptr<MemberParts> parts_;
  std::shared_ptr<raft_topics::HostList> host_list_;  // as in KeyService::Parts
  std::shared_ptr<KeyService> keys_;
  std::vector<std::string> topic_names_;
  std::atomic<bool> has_overrun_ = false;  // the deadline of a Shutdown with state machines
  Endpoint address_;
  std::unique_ptr<Node> node_;
  const std::unique_ptr<Executor> creator_;  // ends before the node
};

// A Node would advertise its host name, but nobody can resolve that of a container.
absl::Status CompleteMemberAddress(MemberPlan* plan) {
  std::vector<Endpoint>& advertised = plan->node.advertised_listeners;
  if (advertised.empty() || !advertised.front().host.empty()) return absl::OkStatus();
  std::string& host = advertised.front().host;
  std::string& bound = std::ranges::find(plan->node.listeners, advertised.front().listener, &Endpoint::listener)->host;
  if (!IsAnyAddress(bound)) host = bound;
  for (const int family : {AF_INET, AF_INET6}) {
    for (const Endpoint& controller : plan->Controllers()) {
      if (host.empty()) host = net::LocalAddressToward(controller, family);
    }
  }
  if (bound.empty() && plan->make_layer == nullptr) bound = host;  // a KafkaBroker has chosen all interfaces
  if (!host.empty()) return absl::OkStatus();
  return MakeError(Reason::kUnreachable, Outcome::kNotApplied,
                   "this machine has no route to any of members, so its own address is unknown: set address.host");
}

absl::StatusOr<NodeId> AwaitWorkerId(const MemberPlan& plan) {
  Awaited<absl::StatusOr<NodeId>> id;
  const auto request = RequestWorkerId(plan, id.Callback());
  if (!request.ok()) return request.status();
  return id.Take();
}

}  // namespace

absl::StatusOr<std::unique_ptr<ClusterMember>> StartMember(MemberPlan plan) {
  auto member = std::make_unique<RunningMember>(plan);
  if (absl::Status started = member->Start(std::move(plan)); !started.ok()) return started;
  return member;
}

raft_topics::Plane* RaftPlaneOf(ClusterMember& member) { return static_cast<RunningMember&>(member).raft_plane(); }

const NodeHealth& HealthOfMember(ClusterMember& member) { return static_cast<RunningMember&>(member).health(); }

}  // namespace node

absl::StatusOr<std::unique_ptr<ClusterMember>> ClusterMember::Open(ClusterMemberOptions options) {
  try {
    absl::StatusOr<node::MemberPlan> plan = node::PlanMember(std::move(options));
    if (!plan.ok()) return plan.status();
    if (plan->is_worker) {
      const absl::StatusOr<NodeId> id = node::AwaitWorkerId(*plan);
      if (!id.ok()) return id.status();
      plan->node.id = *id;
    }
    if (absl::Status completed = node::CompleteMemberAddress(&*plan); !completed.ok()) return completed;
    return node::StartMember(*std::move(plan));
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
}

absl::Status ClusterMember::WaitUntilInSync(absl::Duration timeout) { return node()->WaitUntilInSync(timeout); }

absl::Status ClusterMember::RunUntilSignalled(absl::Duration shutdown_deadline) {
  service::AwaitStopSignal([this] {
    const NodeStatus status = node()->status();
    return !status.running || !status.fault.ok();
  });
  absl::Status fault = node()->status().fault;
  const absl::Status stopped = Shutdown(shutdown_deadline);
  // The leases cover a hand-over that fails, but a call that hangs would block the destructor.
  if (std::ranges::count(Problems(), std::string(shards::kPlaneHangs), &HealthProblem::kind) > 0) fault.Update(stopped);
  return fault;
}

absl::StatusOr<std::string> ClusterMember::Write(absl::string_view topic, absl::string_view key, std::string record,
                                                 const WriteOptions& options) {
  return node::KeyService::Wait(
      [&](KeyedDone done) { Write(topic, key, std::move(record), options, std::move(done)); });
}

absl::StatusOr<std::string> ClusterMember::Query(absl::string_view topic, absl::string_view key, std::string question,
                                                 absl::Duration timeout) {
  return node::KeyService::Wait(
      [&](KeyedDone done) { Query(topic, key, std::move(question), timeout, std::move(done)); });
}

absl::StatusOr<ClusterMember::PartitionAnswers> ClusterMember::QueryAllPartitions(absl::string_view topic,
                                                                                  std::string question,
                                                                                  absl::Duration timeout) {
  if (absl::Status refusal = node::KeyService::CheckMayWait(); !refusal.ok()) return refusal;
  return Await<absl::StatusOr<PartitionAnswers>>(
      [&](PartitionAnswersDone done) { QueryAllPartitions(topic, std::move(question), timeout, std::move(done)); });
}

absl::StatusOr<WriteResults> ClusterMember::WriteAll(absl::string_view topic, absl::string_view key,
                                                     std::vector<std::string> records, const WriteOptions& options) {
  if (absl::Status refusal = node::KeyService::CheckMayWait(); !refusal.ok()) return refusal;
  return Await<absl::StatusOr<WriteResults>>(
      [&](WriteAllDone done) { WriteAll(topic, key, std::move(records), options, std::move(done)); });
}

}  // namespace quorate
