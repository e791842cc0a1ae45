// Nodes for a test, in its process.
#include "quorate/test_cluster.h"

#include <algorithm>
#include <condition_variable>
#include <cstdlib>
#include <map>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/unsynced_files.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate {
namespace {

constexpr char kHost[] = "127.0.0.1";
constexpr char kClients[] = "PLAINTEXT";
constexpr char kControllers[] = "CONTROLLER";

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

// A node's ports are bound before it exists, because the other nodes need their numbers. Each is handed out once; after
// a crash the node binds the same port again.
class HeldPorts final : public NodeNetwork {
 public:
  explicit HeldPorts(std::shared_ptr<NodeNetwork> network) : network_(std::move(network)) {}

  absl::StatusOr<uint16_t> Hold(const std::string& listener) {
    absl::StatusOr<std::unique_ptr<NodeListener>> held = network_->Listen({listener, kHost, 0}, NodeOptions());
    if (!held.ok()) return held.status();
    const uint16_t port = (*held)->port();
    held_[listener] = *std::move(held);
    return port;
  }

  absl::StatusOr<std::unique_ptr<NodeListener>> Listen(const Endpoint& bind, const NodeOptions& options) override {
    const auto found = held_.find(bind.listener);
    if (found == held_.end()) return network_->Listen(bind, options);
    std::unique_ptr<NodeListener> listener = std::move(found->second);
    held_.erase(found);
    return listener;
  }
  std::unique_ptr<Transport> MakeTransport(NodeListener* listener, const Endpoint& self) override {
    return network_->MakeTransport(listener, self);
  }
  std::unique_ptr<RpcClient> MakeRpcClient() override { return network_->MakeRpcClient(); }
  std::string HostName() override { return network_->HostName(); }

 private:
  const std::shared_ptr<NodeNetwork> network_;
  std::map<std::string, std::unique_ptr<NodeListener>> held_;
};

// Waits until a node's metadata are as wanted.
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

class Cluster final : public TestCluster {
 public:
  explicit Cluster(TestClusterOptions options) : given_(std::move(options)), files_(PosixFileSystem()) {}
  ~Cluster() override {
    // Stop all at once, so that none of them reacts to the others leaving.
    for (Member& member : members_) member.node.reset();
    if (!directory_.empty()) RemoveAll(&files_, directory_);
  }

  absl::Status Prepare();
  absl::Status StartAll();

  [[nodiscard]] const std::string& bootstrap_servers() const override { return bootstrap_servers_; }
  [[nodiscard]] Node* node(int id) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    return IsMember(id) ? MemberOf(id).node.get() : nullptr;
  }
  absl::Status CreateTopic(NewTopic topic) override;
  void Kill(int id) override;
  absl::Status Start(int id) override;

 private:
  struct Member {
    NodeOptions options;
    std::shared_ptr<HeldPorts> network;
    std::unique_ptr<Node> node;  // guarded by mutex_
  };

  [[nodiscard]] bool IsMember(int id) const { return id >= 1 && id <= given_.nodes; }
  Member& MemberOf(int id) { return members_[static_cast<size_t>(id) - 1]; }
  absl::Status Launch(int id);
  absl::Status AwaitService(int id);

  const TestClusterOptions given_;
  node::UnsyncedFiles files_;
  std::string directory_;
  std::string bootstrap_servers_;
  std::vector<Member> members_;
  std::mutex mutex_;
};

absl::Status Cluster::Prepare() {
  const char* parent = std::getenv("TMPDIR");
  directory_ = absl::StrCat(parent == nullptr || *parent == '\0' ? "/tmp" : parent, "/quorate-test-",
                            absl::Hex(SystemRandom()->Next()));
  const ClusterId cluster(DrawUuid());
  std::vector<Voter> voters;
  for (int id = 1; id <= given_.nodes; ++id) {
    Member& member = members_.emplace_back();
    member.network = std::make_shared<HeldPorts>(NewGrpcNodeNetwork(given_.log_sink));
    NodeOptions& options = member.options;
    options.id = NodeId(id);
    options.is_broker = options.is_controller = true;
    options.controller_listener_names = {kControllers};
    options.log_dirs = {absl::StrCat(directory_, "/", id)};
    for (const char* listener : {kClients, kControllers}) {
      const absl::StatusOr<uint16_t> port = member.network->Hold(listener);
      if (!port.ok()) return port.status();
      options.listeners.push_back({listener, kHost, *port});
    }
    voters.push_back({{options.id, DirectoryId(DrawUuid())}, {options.listeners[1]}});
    absl::StrAppend(&bootstrap_servers_, id > 1 ? "," : "", options.listeners[0].Address());
  }
  const auto replicas = static_cast<int16_t>(std::min(given_.nodes, 3));
  for (size_t i = 0; i < members_.size(); ++i) {
    NodeOptions& options = members_[i].options;
    for (const Voter& voter : voters) options.bootstrap_servers.push_back(voter.endpoints[0]);
    options.default_replication_factor = options.broker.offsets_topic_replication_factor = replicas;
    options.broker.transaction_log_replication_factor = replicas;
    options.broker.group_initial_rebalance_delay = absl::ZeroDuration();
    options.metadata_segment_bytes = 8u << 20;
    // A broker that restarts at once is admitted only after the others' next heartbeats.
    options.broker_heartbeat_interval = absl::Milliseconds(100);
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
  if (given_.configure) given_.configure(options);
  NodeDependencies dependencies;
  dependencies.files = &files_;
  dependencies.log_sink = given_.log_sink;
  dependencies.network = member.network;
  absl::StatusOr<std::unique_ptr<Node>> node = Node::Create(std::move(options), std::move(dependencies));
  if (!node.ok()) return node.status();
  if (absl::Status started = (*node)->Start(); !started.ok()) return started;
  const std::lock_guard<std::mutex> lock(mutex_);
  member.node = *std::move(node);
  return absl::OkStatus();
}

absl::Status Cluster::AwaitService(int id) {
  Node* started = node(id);
  if (absl::Status running = started->WaitUntilBrokerRunning(given_.start_timeout); !running.ok()) return running;
  // Records are accepted once all nodes are known to store them.
  const auto takes_records = [](const MetadataImage& image) { return image.quorate_version() >= 1; };
  if (Watcher::Wait(started, takes_records, given_.start_timeout)) return absl::OkStatus();
  return TookTooLong("the cluster doesn't take records", given_.start_timeout);
}

absl::Status Cluster::StartAll() {
  for (int id = 1; id <= given_.nodes; ++id) {
    if (absl::Status launched = Launch(id); !launched.ok()) return launched;
  }
  for (int id = 1; id <= given_.nodes; ++id) {
    if (absl::Status served = AwaitService(id); !served.ok()) return served;
  }
  return absl::OkStatus();
}

absl::Status Cluster::Start(int id) {
  if (!IsMember(id) || node(id) != nullptr) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("node ", id, IsMember(id) ? " is up" : " doesn't exist"));
  }
  if (absl::Status launched = Launch(id); !launched.ok()) return launched;
  return AwaitService(id);
}

void Cluster::Kill(int id) {
  std::unique_ptr<Node> killed;
  const std::lock_guard<std::mutex> lock(mutex_);
  if (IsMember(id)) killed = std::move(MemberOf(id).node);
}

absl::Status Cluster::CreateTopic(NewTopic topic) {
  std::vector<Node*> up;
  for (int id = 1; id <= given_.nodes; ++id) {
    if (Node* each = node(id)) up.push_back(each);
  }
  if (up.empty()) return MakeError(Reason::kNoLeader, Outcome::kNotApplied, "all nodes are down");
  struct Answer {
    std::mutex mutex;
    std::condition_variable came;
    std::optional<absl::Status> status;
  };
  const auto response = std::make_shared<Answer>();
  const std::string name = topic.name;
  up.front()->CreateTopics({std::move(topic)}, false, given_.start_timeout,
                           [response](absl::StatusOr<std::vector<TopicResult>> results) {
                             const std::lock_guard<std::mutex> lock(response->mutex);
                             response->status = results.ok() ? results->front().status : results.status();
                             response->came.notify_all();
                           });
  std::unique_lock<std::mutex> lock(response->mutex);
  response->came.wait(lock, [&] { return response->status.has_value(); });
  if (!response->status->ok()) return *response->status;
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
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a test cluster has 1 to 15 nodes");
  }
  auto cluster = std::make_unique<Cluster>(std::move(options));
  if (absl::Status prepared = cluster->Prepare(); !prepared.ok()) return prepared;
  if (absl::Status started = cluster->StartAll(); !started.ok()) return started;
  return cluster;
}

}  // namespace quorate
