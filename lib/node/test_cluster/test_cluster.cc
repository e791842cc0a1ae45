// Implements TestCluster: a cluster of nodes inside a test's process.
#include "quorate/test_cluster.h"

#include <algorithm>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/random_uuid.h"
#include "base/test_files.h"
#include "base/voter_check.h"
#include "broker/coordinator/coordinators.h"
#include "metadata/hosting.h"
#include "net/resolver.h"
#include "node/declared_topics.h"
#include "node/key_service.h"
#include "node/member_start.h"
#include "node/test_cluster/cluster_faults.h"
#include "node/test_cluster/leader_mover.h"
#include "node/test_cluster/test_properties.h"
#include "node/test_cluster/test_security.h"
#include "quorate/blocking.h"
#include "quorate/cluster_name.h"
#include "quorate/file_system.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "wire/coordinator_key.h"

namespace quorate {
namespace {

constexpr char kHost[] = "127.0.0.1";
constexpr char kControllers[] = "CONTROLLER";
constexpr char kTransactionStateTopic[] = "__transaction_state";
constexpr absl::Duration kConditionCheckInterval = absl::Milliseconds(5);

Uuid DrawUuid() {
  const uint64_t high = SystemRandom()->Next();
  return {high, SystemRandom()->Next()};
}

void RemoveAll(FileSystem* files, const std::string& path) {
  const absl::StatusOr<bool> is_directory = files->IsDirectory(path);
  if (is_directory.ok() && *is_directory) {
    const absl::StatusOr<std::vector<std::string>> names = files->List(path);
    if (!names.ok()) return;
    for (const std::string& name : *names) RemoveAll(files, absl::StrCat(path, "/", name));
  }
  files->Remove(path).IgnoreError();
}

// Returns the id of the cluster in `directory`, or a new id if the directory holds no cluster. Fails if the existing
// cluster doesn't have exactly `nodes` nodes, because the number of voters can't change between two starts.
absl::StatusOr<std::string> FindKeptCluster(const std::string& directory, int nodes) {
  const auto cluster_of = [&](int id) { return ReadClusterName(PosixFileSystem(), absl::StrCat(directory, "/", id)); };
  int kept = 0;
  while (cluster_of(kept + 1).ok()) ++kept;
  if (kept == 0) return RandomUuid(SystemRandom()).ToString();
  if (kept == nodes) return cluster_of(1);
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat(directory, " holds a cluster of ", kept, kept == 1 ? " node" : " nodes", ", not of ",
                                nodes, ": keep the number of nodes the same, or use another directory"));
}

// Binds a node's ports before the node exists, because the other nodes need the port numbers. The node takes over the
// bound listeners at its first start. After a restart, the node binds the same ports itself.
class HeldPorts final : public NodeNetwork {
 public:
  explicit HeldPorts(std::shared_ptr<NodeNetwork> network) : network_(std::move(network)) {}

  absl::StatusOr<uint16_t> Hold(const Endpoint& wanted) {
    absl::StatusOr<std::unique_ptr<NodeListener>> held = network_->Listen(wanted, NodeOptions());
    if (!held.ok()) return held.status();
    const uint16_t port = (*held)->port();
    held_[wanted.listener] = *std::move(held);
    return port;
  }

  absl::StatusOr<std::unique_ptr<NodeListener>> Listen(const Endpoint& bind, const NodeOptions& options) override {
    const auto found = held_.find(bind.listener);
    if (found == held_.end()) return network_->Listen(bind, options);
    std::unique_ptr<NodeListener> listener = std::move(found->second);
    held_.erase(found);
    if (options.security.Of(bind.listener).protocol() == SecurityProtocol::kPlaintext) return listener;
    listener.reset();  // Bind the port again, this time with the node's security.
    return network_->Listen(bind, options);
  }
  std::unique_ptr<Transport> MakeTransport(NodeListener* listener, const Endpoint& self) override {
    return network_->MakeTransport(listener, self);
  }
  std::unique_ptr<RpcClient> MakeRpcClient() override { return network_->MakeRpcClient(); }
  std::string HostName() override { return network_->HostName(); }
  std::shared_ptr<NodeNetwork> ForNode(const node::NetworkContext& context) override {
    return network_->ForNode(context);
  }

 private:
  const std::shared_ptr<NodeNetwork> network_;
  std::map<std::string, std::unique_ptr<NodeListener>> held_;
};

// Waits until a node's metadata meets a condition.
class Watcher final : public MetadataPublisher {
 public:
  using Wanted = std::function<bool(const MetadataImage&)>;
  explicit Watcher(Wanted wanted) : wanted_(std::move(wanted)) {}

  static bool Wait(Node* node, Wanted wanted, absl::Duration limit) {
    const auto watcher = std::make_shared<Watcher>(std::move(wanted));
    const uint64_t id = node->AddPublisher(watcher);
    std::unique_lock<std::mutex> lock(watcher->mutex_);
    const bool came =
        watcher->changed_.wait_for(lock, absl::ToChronoMilliseconds(limit), [&] { return watcher->is_so_; });
    lock.unlock();
    node->RemovePublisher(id);
    return came;
  }

  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& /*delta*/) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    is_so_ = is_so_ || wanted_(*image);
    changed_.notify_all();
  }

 private:
  const Wanted wanted_;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool is_so_ = false;  // guarded by mutex_
};

bool IsLed(const MetadataImage& image, const std::string& name) {
  const std::optional<TopicInfo> topic = image.FindTopic(name);
  if (!topic.has_value()) return false;
  bool is_led = true;
  image.ForEachPartition(topic->id, [&](const PartitionId&, const PartitionInfo& partition) {
    return is_led = partition.leader != kNoNode;
  });
  return is_led;
}

absl::Status TookTooLong(absl::string_view what, absl::Duration limit) {
  return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                   absl::StrCat(what, " after ", absl::FormatDuration(limit)));
}

// The metadata of the nodes that are running and aren't isolated.
using ReachableImages = std::map<NodeId, MetadataImagePtr>;

// Describes the first node or partition that is still out of sync. Returns an empty string if the reachable nodes are
// in sync.
std::string WhatIsOutOfSync(const ReachableImages& images) {
  if (images.empty()) return "all nodes are down or isolated";
  const MetadataImage& image = *images.begin()->second;
  const auto is_reachable = [&](NodeId id) { return images.contains(id); };
  std::string problem;
  for (const auto& [id, own] : images) {
    const BrokerInfo* const broker = image.FindBroker(id);
    if (broker == nullptr || !broker->active()) return absl::StrCat("node ", id.value(), " is fenced");
    if (own->digest() != image.digest()) return absl::StrCat("node ", id.value(), " has different metadata");
    image.ForEachReplicaOf(id, [&](const PartitionId& partition, const PartitionInfo& info) {
      const auto count = static_cast<size_t>(std::count_if(info.replicas.begin(), info.replicas.end(), is_reachable));
      if (is_reachable(info.leader) && info.isr.size() == count && info.removing_replicas.empty() &&
          std::all_of(info.isr.begin(), info.isr.end(), is_reachable)) {
        return true;
      }
      problem = absl::StrCat(image.FindTopic(partition.topic)->name, "-", partition.partition, " has leader ",
                             info.leader.value(), " and ", info.isr.size(), " in-sync replicas, with ", count,
                             " replicas reachable");
      return false;
    });
    if (!problem.empty()) break;
  }
  return problem;
}

std::optional<PartitionInfo> FindByName(const MetadataImage& image, const TopicPartition& partition) {
  const std::optional<TopicInfo> topic = image.FindTopic(partition.topic);
  return topic.has_value() ? image.FindPartition(topic->id, partition.partition) : std::nullopt;
}

absl::Status BadNode(int id, absl::string_view why) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat("node ", id, " ", why));
}

// Unlike a ClusterMember, the node also takes the topics that it hasn't declared.
std::shared_ptr<node::MemberParts> PartsForMachines(const std::map<std::string, ReplicaFactory>& state_machines) {
  std::vector<DeclaredTopic> topics;
  topics.reserve(state_machines.size());
  for (const auto& [name, factory] : state_machines) topics.push_back({.name = name, .state_machines = factory});
  auto parts = std::make_shared<node::MemberParts>();
  node::DeclareTopics(topics, nullptr, parts.get());
  std::erase(parts->features, FeatureRange{std::string(metadata::kDeclaringFeature)});
  parts->topic_problems = [](const MetadataImage&) { return std::vector<HealthProblem>(); };
  return parts;
}

class Cluster final : public TestCluster {
 public:
  explicit Cluster(TestClusterOptions options) : given_(std::move(options)), files_(PosixFileSystem()) {}
  ~Cluster() override {
    for (int id = 1; id <= given_.nodes; ++id) faults_.SetDelay(NodeId(id), absl::ZeroDuration());
    // Destroy the nodes without a graceful shutdown, so that none of them reacts to the others leaving.
    for (Member& member : members_) member.node.reset();
    if (!directory_.empty() && given_.directory.empty()) RemoveAll(&files_, directory_);
  }

  absl::Status Prepare();
  absl::Status StartAll();

  [[nodiscard]] const std::string& bootstrap_servers() const override { return bootstrap_servers_; }
  [[nodiscard]] Node* node(int id) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    return IsMember(id) ? MemberOf(id).node.get() : nullptr;
  }
  [[nodiscard]] ClusterMember* member(int id) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    return IsMember(id) ? MemberOf(id).instance.lock().get() : nullptr;
  }
  absl::Status CreateTopic(NewTopic topic) override;
  void Kill(int id) override;
  absl::Status Start(int id) override;
  [[nodiscard]] ClientSecurity client_security() const override {
    return security_.has_value() ? security_->admin() : ClientSecurity();
  }
  [[nodiscard]] std::string client_properties_file() const override {
    return security_.has_value() ? security_->client_file() : "";
  }
  [[nodiscard]] std::string librdkafka_properties_file() const override {
    return security_.has_value() ? security_->librdkafka_file() : "";
  }
  absl::StatusOr<ClientSecurity> AddUser(const std::string& name) override;
  absl::Status Stop(int id) override;
  absl::Status WipeDisk(int id) override;
  absl::Status Isolate(int id) override { return SetIsolated(id, true); }
  absl::Status Reconnect(int id) override { return SetIsolated(id, false); }
  absl::Status FailRequests(const RequestFailure& failure) override;
  [[nodiscard]] int PendingFailures() override { return faults_.PendingFailures(); }
  void ClearFailures() override { faults_.ClearFailures(); }
  absl::Status DelayResponses(int id, absl::Duration delay) override;
  absl::Status MoveLeader(const TopicPartition& partition, int id) override;
  absl::Status MoveGroupCoordinator(const std::string& group_id, int id) override {
    return MoveCoordinator(node::LeaderMover::KeyType::kGroup, std::string(broker::kGroupsTopic), group_id, id);
  }
  absl::Status MoveTransactionCoordinator(const std::string& transactional_id, int id) override {
    return MoveCoordinator(node::LeaderMover::KeyType::kTransaction, kTransactionStateTopic, transactional_id, id);
  }
  absl::Status WaitUntilInSync() override;
  absl::StatusOr<std::string> WriteByKey(int id, const std::string& topic, const std::string& key,
                                         const std::string& record) override {
    return CallByKey(
        id, [&](auto& keys, auto done) { keys.Write(topic, key, record, {given_.start_timeout}, std::move(done)); });
  }
  absl::StatusOr<std::string> QueryByKey(int id, const std::string& topic, const std::string& key,
                                         const std::string& question) override {
    return CallByKey(
        id, [&](auto& keys, auto done) { keys.Query(topic, key, question, given_.start_timeout, std::move(done)); });
  }

 private:
  struct Member {
    NodeOptions options;
    Endpoint for_clients;
    std::shared_ptr<HeldPorts> network;
    std::shared_ptr<DataPlane> plane;       // guarded by mutex_; outlives `node`
    std::shared_ptr<Node> node;             // guarded by mutex_
    std::weak_ptr<ClusterMember> instance;  // guarded by mutex_; `node` owns it
    ClusterId cluster;
    bool is_wiped = false;  // guarded by mutex_; true from WipeDisk until the node is a voter again

    std::shared_ptr<node::KeyService> keys;  // guarded by mutex_; of the node's last start
  };

  [[nodiscard]] bool IsMember(int id) const { return id >= 1 && id <= given_.nodes; }
  [[nodiscard]] bool HasStateMachines(const std::string& topic) const {
    const auto declared = std::ranges::find(given_.topics, topic, &DeclaredTopic::name);
    return given_.state_machines.contains(topic) || (declared != given_.topics.end() && declared->state_machines);
  }
  Member& MemberOf(int id) { return members_[static_cast<size_t>(id) - 1]; }
  [[nodiscard]] absl::StatusOr<NodeOptions> SharedOptions() const;
  absl::Status Launch(int id);
  absl::Status LaunchMember(int id, NodeOptions options, NodeDependencies dependencies);
  absl::Status AwaitService(int id);
  // The members are destroyed in reverse order, so the data plane goes after its node.
  struct TakenNode {
    std::shared_ptr<DataPlane> plane;
    std::shared_ptr<Node> node;
  };
  TakenNode TakeNode(int id);
  [[nodiscard]] std::string PlaneDirectory(int id) const { return absl::StrCat(directory_, "/data-plane-", id); }
  absl::Status CheckRunning(int id);
  // `call` gets the node's ClusterMember or KeyService.
  template <typename Call>
  absl::StatusOr<std::string> CallByKey(int id, Call call);
  absl::Status SetIsolated(int id, bool isolated);
  ReachableImages Reachable();
  // Counts the nodes that can still vote, which are those whose disk isn't wiped. The node `except` isn't counted.
  int CountVoters(bool reachable_only, int except);
  // Calls the function `problem` repeatedly until it returns an empty string. Fails after start_timeout.
  absl::Status Await(absl::FunctionRef<std::string()> problem) const;
  absl::StatusOr<std::unique_ptr<node::LeaderMover>> MakeMover(int id);
  absl::Status MoveCoordinator(node::LeaderMover::KeyType type, const std::string& topic, const std::string& key,
                               int id);

  const TestClusterOptions given_;
  UnsyncedFiles files_;
  std::string directory_;
  std::string bootstrap_servers_;
  std::optional<node::TestSecurity> security_;
  node::ClusterFaults faults_;
  std::vector<Member> members_;
  std::mutex mutex_;
};

absl::StatusOr<NodeOptions> Cluster::SharedOptions() const {
  NodeOptions options;
  const auto replicas = static_cast<int16_t>(std::min(given_.nodes, 3));
  options.default_replication_factor = options.broker.offsets_topic_replication_factor = replicas;
  options.broker.transaction_log_replication_factor = replicas;
  options.broker.group_initial_rebalance_delay = absl::ZeroDuration();
  options.metadata_segment_bytes = 8u << 20;
  // Keep the heartbeat interval short, so that restarts are fast. If a broker restarts immediately, the controller
  // admits it only after the other brokers have sent their next heartbeats.
  options.broker_heartbeat_interval = absl::Milliseconds(100);
  std::vector<std::string> warnings;
  if (absl::Status applied = node::ApplyTestProperties(given_.properties, &options, &warnings); !applied.ok()) {
    return applied;
  }
  for (const std::string& warning : warnings) {
    if (given_.log_sink != nullptr) given_.log_sink->Write(LogLevel::kWarning, "config", warning);
  }
  return options;
}

absl::Status Cluster::Prepare() {
  const absl::StatusOr<NodeOptions> shared = SharedOptions();
  if (!shared.ok()) return shared.status();
  const std::string host = IsAnyAddress(given_.host) ? NewGrpcNodeNetwork(given_.log_sink)->HostName() : given_.host;
  const std::string bind = given_.host == "localhost" || net::Names::IsAddress(given_.host) ? given_.host : "";
  directory_ = NewTestDirectoryName();
  std::string kept_cluster;
  if (!given_.directory.empty()) {
    directory_ = given_.directory;
    const absl::StatusOr<std::string> name = FindKeptCluster(directory_, given_.nodes);
    if (!name.ok()) return name.status();
    kept_cluster = *name;
  }
  if (given_.security_protocol != SecurityProtocol::kPlaintext) {
    absl::StatusOr<node::TestSecurity> security =
        node::TestSecurity::Open(given_.security_protocol, directory_ + "/security", host);
    if (!security.ok()) return security.status();
    security_ = *std::move(security);
  }
  const std::string clients(ToString(given_.security_protocol));
  const ClusterId cluster(DrawUuid());
  std::vector<Voter> voters;
  for (int id = 1; id <= given_.nodes; ++id) {
    Member& member = members_.emplace_back();
    member.network = std::make_shared<HeldPorts>(NewGrpcNodeNetwork(given_.log_sink));
    member.cluster = kept_cluster.empty() ? cluster : ParseClusterId(kept_cluster).value_or(cluster);
    NodeOptions& options = member.options = *shared;
    options.id = NodeId(id);
    options.is_broker = options.is_controller = true;
    options.controller_listener_names = {kControllers};
    options.log_dirs = {absl::StrCat(directory_, "/", id)};
    options.listeners = {
        {clients, bind, static_cast<uint16_t>(given_.first_port == 0 ? 0 : given_.first_port + id - 1)},
        {kControllers, kHost, 0}};
    for (Endpoint& listener : options.listeners) {
      const absl::StatusOr<uint16_t> port = member.network->Hold(listener);
      if (!port.ok()) return port.status();
      listener.port = *port;
    }
    member.for_clients = {clients, host, options.listeners[0].port};
    if (host != bind) options.advertised_listeners = {member.for_clients};
    if (security_.has_value()) security_->Apply(&options);
    voters.push_back({{options.id, DirectoryId(DrawUuid())}, {options.listeners[1]}});
    absl::StrAppend(&bootstrap_servers_, id > 1 ? "," : "", member.for_clients.Address());
  }
  for (size_t i = 0; i < members_.size(); ++i) {
    NodeOptions& options = members_[i].options;
    for (const Voter& voter : voters) options.bootstrap_servers.push_back(voter.endpoints[0]);
    if (!kept_cluster.empty() || !given_.topics.empty()) {
      // A cluster in the caller's directory may restart on different ports. Give it a static quorum, because a static
      // quorum stores no addresses on disk. A ClusterMember always has one.
      for (const Voter& voter : voters)
        options.static_voters.push_back({{voter.key.id, DirectoryId()}, voter.endpoints});
      options.format_if_empty = NodeFormat{.cluster_id = kept_cluster.empty() ? cluster.ToString() : kept_cluster};
      continue;
    }
    DirectoryIdentity identity;
    identity.cluster_id = cluster;
    identity.node_id = options.id;
    identity.directory_id = voters[i].key.directory;
    identity.initial_voters = voters;
    if (absl::Status formatted = FormatDirectory(&files_, options.log_dirs[0], identity); !formatted.ok()) {
      return formatted;
    }
  }
  return absl::OkStatus();
}

absl::Status Cluster::Launch(int id) {
  Member& member = MemberOf(id);
  NodeOptions options = member.options;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    // If the quorum is dynamic, a wiped node must join it again. A static quorum needs no such step.
    if (member.is_wiped && options.static_voters.empty()) {
      options.format_if_empty = NodeFormat{member.cluster.ToString(), given_.nodes == 1};
      options.auto_join = given_.nodes > 1;
    }
  }
  if (given_.configure) given_.configure(options);
  NodeDependencies dependencies;
  if (given_.directory.empty()) dependencies.files = &files_;
  dependencies.log_sink = given_.log_sink;
  dependencies.network = faults_.Wrap(NodeId(id), member.network);
  dependencies.faults = &faults_;
  if (!given_.topics.empty()) return LaunchMember(id, std::move(options), std::move(dependencies));
  std::shared_ptr<DataPlane> plane;
  if (given_.data_plane) {
    if (absl::Status made = files_.CreateDirectories(PlaneDirectory(id)); !made.ok()) return made;
    plane = given_.data_plane(id, PlaneDirectory(id));
    dependencies.data_plane = plane.get();
  }
  std::shared_ptr<node::KeyService> keys;
  if (!given_.state_machines.empty()) {
    dependencies.member = PartsForMachines(given_.state_machines);
    dependencies.member->cluster_name = member.cluster.ToString();
    keys = node::KeyService::Attach({options.id, member.cluster, options.bootstrap_servers, SystemClock(),
                                     ThreadExecutorFactory(), dependencies.member.get()});
  }
  absl::StatusOr<std::unique_ptr<Node>> node = Node::Create(std::move(options), std::move(dependencies));
  if (!node.ok()) return node.status();
  if (absl::Status started = (*node)->Start(); !started.ok()) return started;
  const std::lock_guard<std::mutex> lock(mutex_);
  member.plane = std::move(plane);
  member.node = *std::move(node);
  member.keys = std::move(keys);
  return absl::OkStatus();
}

// The plan is that of ClusterMember::Open, with the test cluster's own identity, ports and defaults.
absl::Status Cluster::LaunchMember(int id, NodeOptions options, NodeDependencies dependencies) {
  ClusterMemberOptions wanted{
      .cluster_name = MemberOf(id).cluster.ToString(), .id = options.id, .topics = given_.topics};
  for (const Voter& voter : options.static_voters) {
    absl::StrAppend(&wanted.members, wanted.members.empty() ? "" : ",", voter.key.id.value(), "@",
                    voter.endpoints.front().Address());
  }
  wanted.storage.path = options.log_dirs.front();
  wanted.kafka = KafkaBroker(MemberOf(id).for_clients.Address());
  wanted.configure = [&options](NodeOptions& node) {
    options.bootstrap_servers.clear();
    options.founding = node.founding;
    options.data_plane_threads = node.data_plane_threads;
    options.data_plane_fails_shards = node.data_plane_fails_shards;
    options.separate_client_callbacks = node.separate_client_callbacks;
    node = options;
  };
  absl::StatusOr<node::MemberPlan> plan = node::PlanMember(std::move(wanted), std::move(dependencies));
  if (!plan.ok()) return plan.status();
  absl::StatusOr<std::unique_ptr<ClusterMember>> started = node::StartMember(*std::move(plan));
  if (!started.ok()) return started.status();
  const std::shared_ptr<ClusterMember> instance = *std::move(started);
  const std::lock_guard<std::mutex> lock(mutex_);
  MemberOf(id).instance = instance;
  MemberOf(id).node = {instance, instance->node()};
  return absl::OkStatus();
}

absl::Status Cluster::AwaitService(int id) {
  Node* started = node(id);
  if (started == nullptr) return BadNode(id, "was stopped meanwhile");
  if (absl::Status running = started->WaitUntilBrokerRunning(given_.start_timeout); !running.ok()) return running;
  return Await([&] {
    const std::lock_guard<std::mutex> lock(mutex_);
    Member& member = MemberOf(id);
    if (member.is_wiped && member.node != nullptr) member.is_wiped = !member.node->DescribeQuorum().is_voter;
    return member.is_wiped ? absl::StrCat("node ", id, " still isn't a voter") : std::string();
  });
}

absl::Status Cluster::StartAll() {
  for (int id = 1; id <= given_.nodes; ++id) {
    if (absl::Status launched = Launch(id); !launched.ok()) return launched;
  }
  for (int id = 1; id <= given_.nodes; ++id) {
    if (absl::Status served = AwaitService(id); !served.ok()) return served;
  }
  for (int id = 1; id <= given_.nodes && !given_.topics.empty(); ++id) {
    if (absl::Status ready = member(id)->WaitUntilReady(given_.start_timeout); !ready.ok()) return ready;
  }
  return absl::OkStatus();
}

absl::Status Cluster::Start(int id) {
  if (!IsMember(id) || node(id) != nullptr) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("node ", id, IsMember(id) ? " is already running" : " doesn't exist"));
  }
  if (absl::Status launched = Launch(id); !launched.ok()) return launched;
  if (given_.nodes > 1 && 2 * CountVoters(true, 0) <= given_.nodes) return absl::OkStatus();
  for (const auto& [running, image] : Reachable()) {
    if (absl::Status served = AwaitService(running.value()); !served.ok()) return served;
  }
  return absl::OkStatus();
}

Cluster::TakenNode Cluster::TakeNode(int id) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!IsMember(id)) return {};
  MemberOf(id).instance.reset();
  return {std::move(MemberOf(id).plane), std::move(MemberOf(id).node)};
}

void Cluster::Kill(int id) {
  TakenNode killed = TakeNode(id);
  if (killed.node == nullptr) return;
  // Close the ports first. Destroying a node takes a while, and its ports must already be closed when the other nodes
  // see their connections break.
  faults_.ClosePorts(NodeId(id));
  faults_.SetIsolated(NodeId(id), true);
  faults_.SetDelay(NodeId(id), absl::ZeroDuration());
  killed.node.reset();
  faults_.SetIsolated(NodeId(id), false);
}

absl::Status Cluster::Stop(int id) {
  if (!IsMember(id)) return BadNode(id, "doesn't exist");
  const TakenNode stopped = TakeNode(id);
  if (stopped.node == nullptr) return absl::OkStatus();
  faults_.SetDelay(NodeId(id), absl::ZeroDuration());
  absl::Status status = stopped.node->Shutdown(given_.start_timeout);
  faults_.SetIsolated(NodeId(id), false);
  return status;
}

absl::Status Cluster::WipeDisk(int id) {
  if (!IsMember(id)) return BadNode(id, "doesn't exist");
  if (given_.nodes > 1 && 2 * CountVoters(false, id) <= given_.nodes) {
    return MakeError(Reason::kRefused, Outcome::kNotApplied,
                     absl::StrCat("without node ", id, "'s disk the quorum would never have a majority again"));
  }
  NodeOptions options = MemberOf(id).options;
  if (given_.configure) given_.configure(options);
  // The test's `configure` callback may have chosen other directories. Delete only directories that the cluster
  // created.
  if (options.log_dirs != MemberOf(id).options.log_dirs || options.metadata_dir() != options.log_dirs[0]) {
    return BadNode(id, "uses directories that the test chose, which WipeDisk never deletes");
  }
  Kill(id);
  RemoveAll(&files_, options.log_dirs[0]);
  RemoveAll(&files_, PlaneDirectory(id));
  const std::lock_guard<std::mutex> lock(mutex_);
  MemberOf(id).is_wiped = true;
  return absl::OkStatus();
}

absl::Status Cluster::CheckRunning(int id) {
  return node(id) != nullptr ? absl::OkStatus() : BadNode(id, IsMember(id) ? "is down" : "doesn't exist");
}

template <typename Call>
absl::StatusOr<std::string> Cluster::CallByKey(int id, Call call) {
  if (absl::Status running = CheckRunning(id); !running.ok()) return running;
  std::unique_lock<std::mutex> lock(mutex_);
  const std::shared_ptr<node::KeyService> keys = MemberOf(id).keys;
  ClusterMember* const instance = MemberOf(id).instance.lock().get();
  lock.unlock();
  if (instance != nullptr)
    return node::KeyService::Wait([&](node::KeyService::Done done) { call(*instance, std::move(done)); });
  if (keys == nullptr) return BadNode(id, "has no TestClusterOptions::topics or state_machines");
  return node::KeyService::Wait([&](node::KeyService::Done done) { call(*keys, std::move(done)); });
}

absl::Status Cluster::SetIsolated(int id, bool isolated) {
  if (absl::Status running = CheckRunning(id); !running.ok()) return running;
  faults_.SetIsolated(NodeId(id), isolated);
  return absl::OkStatus();
}

absl::Status Cluster::FailRequests(const RequestFailure& failure) {
  if (failure.node != 0 && !IsMember(failure.node)) return BadNode(failure.node, "doesn't exist");
  if (failure.count < 1 || (failure.error != 0) == failure.lose_response || failure.error < -1) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "a RequestFailure needs a count of at least 1, and must set either error (to a Kafka error code) "
                     "or lose_response");
  }
  faults_.AddFailure(failure);
  return absl::OkStatus();
}

absl::Status Cluster::DelayResponses(int id, absl::Duration delay) {
  if (absl::Status running = CheckRunning(id); !running.ok()) return running;
  faults_.SetDelay(NodeId(id), delay);
  return absl::OkStatus();
}

ReachableImages Cluster::Reachable() {
  ReachableImages images;
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const Member& member : members_) {
    const NodeId id = member.options.id;
    if (member.node != nullptr && !faults_.IsIsolated(id)) images.emplace(id, member.node->image());
  }
  return images;
}

int Cluster::CountVoters(bool reachable_only, int except) {
  const ReachableImages reachable = Reachable();
  const std::lock_guard<std::mutex> lock(mutex_);
  return static_cast<int>(std::count_if(members_.begin(), members_.end(), [&](const Member& member) {
    const NodeId id = member.options.id;
    return !member.is_wiped && id != NodeId(except) && (!reachable_only || reachable.contains(id));
  }));
}

absl::Status Cluster::Await(absl::FunctionRef<std::string()> problem) const {
  const Instant deadline = SystemClock()->Now() + given_.start_timeout;
  for (std::string text = problem(); !text.empty(); text = problem()) {
    if (SystemClock()->Now() >= deadline) return TookTooLong(text, given_.start_timeout);
    absl::SleepFor(kConditionCheckInterval);
  }
  return absl::OkStatus();
}

absl::Status Cluster::WaitUntilInSync() {
  return Await([this] { return WhatIsOutOfSync(Reachable()); });
}

absl::StatusOr<std::unique_ptr<node::LeaderMover>> Cluster::MakeMover(int id) {
  if (absl::Status running = CheckRunning(id); !running.ok()) return running;
  if (faults_.IsIsolated(NodeId(id))) return BadNode(id, "is isolated");
  absl::StatusOr<std::unique_ptr<net::IoThread>> thread = net::IoThread::Start();
  if (!thread.ok()) return thread.status();
  return std::make_unique<node::LeaderMover>(*std::move(thread), MemberOf(id).for_clients, client_security());
}

absl::Status Cluster::MoveLeader(const TopicPartition& partition, int id) {
  const absl::StatusOr<std::unique_ptr<node::LeaderMover>> mover = MakeMover(id);
  if (!mover.ok()) return mover.status();
  const std::string name = absl::StrCat(partition.topic, "-", partition.partition);
  const ReachableImages at_first = Reachable();
  if (std::none_of(at_first.begin(), at_first.end(),
                   [&](const auto& each) { return FindByName(*each.second, partition).has_value(); })) {
    return MakeKafkaError(kafka_errors::kUnknownTopicOrPartition, absl::StrCat("there is no ", name));
  }
  if (HasStateMachines(partition.topic)) {
    return MakeError(
        Reason::kInvalidArgument, Outcome::kNotApplied,
        absl::StrCat(name, " is a Raft group, and elects its own leader: stop or isolate the present one"));
  }
  return Await([&]() -> std::string {
    const ReachableImages images = Reachable();
    const auto has_moved = [&](const ReachableImages::value_type& each) {
      const std::optional<PartitionInfo> info = FindByName(*each.second, partition);
      return info.has_value() && info->leader == NodeId(id) && info->removing_replicas.empty();
    };
    const auto own = images.find(NodeId(id));
    if (own == images.end()) return absl::StrCat("node ", id, " is down or isolated");
    if (std::all_of(images.begin(), images.end(), has_moved)) return "";
    const std::optional<PartitionInfo> info = FindByName(*own->second, partition);
    const absl::Status step = info.has_value() ? (*mover)->Advance(partition, *info, NodeId(id)) : absl::OkStatus();
    return absl::StrCat("node ", id, " doesn't lead ", name, step.ok() ? "" : absl::StrCat(" (", step.message(), ")"));
  });
}

absl::Status Cluster::MoveCoordinator(node::LeaderMover::KeyType type, const std::string& topic, const std::string& key,
                                      int id) {
  const absl::StatusOr<std::unique_ptr<node::LeaderMover>> mover = MakeMover(id);
  if (!mover.ok()) return mover.status();
  int32_t partitions = 0;
  absl::Status created = Await([&]() -> std::string {
    for (const auto& [running, image] : Reachable()) {
      if (const std::optional<TopicInfo> info = image->FindTopic(topic)) partitions = info->partition_count;
    }
    if (partitions > 0) return "";
    return absl::StrCat("there is no ", topic, " (", (*mover)->FindCoordinator(type, key).message(), ")");
  });
  if (!created.ok()) return created;
  return MoveLeader({topic, wire::CoordinatorPartition(key, partitions)}, id);
}

absl::StatusOr<ClientSecurity> Cluster::AddUser(const std::string& name) {
  if (!security_.has_value()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "only a secured cluster has users");
  }
  absl::StatusOr<ClientSecurity> user = security_->NewUser(name);
  if (!user.ok() || !user->sasl.has_value()) return user;
  const auto client_of = [&](NodeId id, const ClientSecurity& security) {
    return AdminClient::Create(
        {.servers = {MemberOf(id.value()).for_clients}, .timeout = given_.start_timeout, .security = security});
  };
  const ReachableImages reachable = Reachable();
  if (reachable.empty()) return MakeError(Reason::kNoLeader, Outcome::kNotApplied, "all nodes are down or isolated");
  const auto admin = client_of(reachable.begin()->first, security_->admin());
  if (!admin.ok()) return admin.status();
  const auto results = (*admin)->AlterScramUsers({{.name = name, .password = user->sasl->password}});
  if (!results.ok() || !results->front().ok()) return results.ok() ? results->front() : results.status();
  const absl::Status known = Await([&]() -> std::string {
    for (const auto& [id, image] : reachable) {
      const auto client = client_of(id, *user);
      const absl::Status status = client.ok() ? (*client)->DescribeCluster().status() : client.status();
      if (!status.ok()) return std::string(status.message());
    }
    return "";
  });
  if (!known.ok()) return known;
  return user;
}

absl::Status Cluster::CreateTopic(NewTopic topic) {
  std::vector<Node*> up;
  for (int id = 1; id <= given_.nodes; ++id) {
    if (Node* each = node(id); each != nullptr && !faults_.IsIsolated(NodeId(id))) up.push_back(each);
  }
  if (up.empty()) return MakeError(Reason::kNoLeader, Outcome::kNotApplied, "all nodes are down or isolated");
  const std::string name = topic.name;
  if (HasStateMachines(name)) topic.configs.emplace(kDataPlaneKey, "raft");
  const auto results = quorate::Await<absl::StatusOr<std::vector<TopicResult>>>(
      [&](auto done) { up.front()->CreateTopics({std::move(topic)}, false, given_.start_timeout, std::move(done)); });
  if (!results.ok()) return results.status();
  if (!results->front().status.ok()) return results->front().status;
  for (Node* each : up) {
    const auto is_led = [&name](const MetadataImage& image) { return IsLed(image, name); };
    if (!Watcher::Wait(each, is_led, given_.start_timeout)) {
      return TookTooLong(absl::StrCat("the partitions of ", name, " have no leaders"), given_.start_timeout);
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::unique_ptr<TestCluster>> TestCluster::Create(TestClusterOptions options) {
  if (options.nodes < 1 || options.nodes > 15) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a test cluster must have 1 to 15 nodes");
  }
  if (!options.topics.empty() && (options.data_plane || !options.state_machines.empty())) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "topics takes the place of data_plane and state_machines");
  }
  if (options.host.empty()) return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the host is empty");
  if (!net::Names::IsAddress(options.host) && options.host.find_first_of(":/ ") != std::string::npos) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "the host must be a name or an address, without a port");
  }
  options.start_timeout = std::min(options.start_timeout, absl::Hours(24));  // every wait is finite
  auto cluster = std::make_unique<Cluster>(std::move(options));
  if (absl::Status prepared = cluster->Prepare(); !prepared.ok()) return prepared;
  if (absl::Status started = cluster->StartAll(); !started.ok()) return started;
  return cluster;
}

}  // namespace quorate
