// OpenNode: everything that can be checked before anything runs.
#include "quorate/node.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/host_handle.h"
#include "base/log_levels.h"
#include "base/threads.h"
#include "base/voter_check.h"
#include "config/server_properties.h"
#include "node/first_format.h"
#include "node/member_adapters.h"
#include "node/networks.h"
#include "node/node_impl.h"
#include "node/open_node.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/engine.h"
#include "quorum/log/directory_role.h"
#include "storage/directory_marks.h"
#include "storage/layout.h"

namespace quorate {
namespace {

// The application's handle to a node. A node that is destroyed in one of its own callbacks stops calling its
// publishers.
class NodeHandle final : public Node {
 public:
  explicit NodeHandle(std::unique_ptr<node::NodeImpl> node) : node_(std::move(node)) {}

  [[nodiscard]] absl::Duration start_backoff() const override { return node_->start_backoff(); }
  absl::Status Start() override { return node_->Start(); }
  absl::Status Shutdown(absl::Duration deadline) override { return node_->Shutdown(deadline); }
  void BeginControlledShutdown(absl::Duration timeout, absl::AnyInvocable<void(absl::Status) &&> done) override {
    node_->BeginControlledShutdown(timeout, std::move(done));
  }
  [[nodiscard]] MetadataImagePtr image() const override { return node_->image(); }
  uint64_t AddPublisher(std::shared_ptr<MetadataPublisher> publisher) override {
    return node_->AddPublisher(std::move(publisher));
  }
  void RemovePublisher(uint64_t id) override { node_->RemovePublisher(id); }
  uint64_t WatchLeadership(absl::AnyInvocable<void(const Leadership&)> watcher) override {
    return node_->WatchLeadership(std::move(watcher));
  }
  void UnwatchLeadership(uint64_t id) override { node_->UnwatchLeadership(id); }
  [[nodiscard]] QuorumDescription DescribeQuorum() const override { return node_->DescribeQuorum(); }
  void CreateTopics(std::vector<NewTopic> topics, bool validate_only, absl::Duration timeout,
                    absl::AnyInvocable<void(absl::StatusOr<std::vector<TopicResult>>) &&> done) override {
    node_->CreateTopics(std::move(topics), validate_only, timeout, std::move(done));
  }
  void DeleteTopics(std::vector<std::string> names, absl::Duration timeout,
                    absl::AnyInvocable<void(absl::StatusOr<std::vector<TopicResult>>) &&> done) override {
    node_->DeleteTopics(std::move(names), timeout, std::move(done));
  }
  void AddController(Voter voter, VoterChangeOptions options, absl::AnyInvocable<void(absl::Status) &&> done) override {
    node_->AddController(std::move(voter), options, std::move(done));
  }
  void RemoveController(ReplicaKey key, VoterChangeOptions options,
                        absl::AnyInvocable<void(absl::Status) &&> done) override {
    node_->RemoveController(key, options, std::move(done));
  }
  void TransferLeadership(std::optional<NodeId> to, absl::Duration timeout,
                          absl::AnyInvocable<void(absl::Status) &&> done) override {
    node_->TransferLeadership(to, timeout, std::move(done));
  }
  void SuspectLeader(NodeId leader) override { node_->SuspectLeader(leader); }
  void TakeSnapshot(absl::AnyInvocable<void(absl::StatusOr<LogPosition>) &&> done) override {
    node_->TakeSnapshot(std::move(done));
  }
  [[nodiscard]] NodeStatus status() const override { return node_->status(); }
  absl::Status WaitUntilBrokerRunning(absl::Duration timeout) override {
    return node_->WaitUntilBrokerRunning(timeout);
  }
  absl::Status WaitUntilQuorumUsable(absl::Duration timeout) override { return node_->WaitUntilQuorumUsable(timeout); }
  [[nodiscard]] std::shared_ptr<node::RecordAccess> record_access() override { return node_->record_access(); }
  absl::Status WaitUntilInSync(absl::Duration timeout) override { return node_->WaitUntilInSync(timeout); }
  [[nodiscard]] Metrics CollectMetrics() override { return node_->CollectMetrics(); }
  [[nodiscard]] std::optional<Endpoint> http_endpoint() const override { return node_->http_endpoint(); }
  [[nodiscard]] std::vector<Endpoint> bound_endpoints() const override { return node_->bound_endpoints(); }
  [[nodiscard]] std::vector<Endpoint> advertised_endpoints() const override { return node_->advertised_endpoints(); }

 private:
  const HostHandle<node::NodeImpl> node_;
};

void FillDefaults(NodeDependencies* dependencies, node::BrokerLayer* layer) {
  node::FillEnvironment(dependencies);
  dependencies->log_sink = NewAdjustableLogSink(std::move(dependencies->log_sink));
  if (dependencies->network != nullptr) return;
  dependencies->network = layer == nullptr ? node::NewTcpNodeNetwork(dependencies->log_sink)
                                           : layer->DefaultNetwork(dependencies->log_sink);
}

absl::Status CheckNeedsNoBrokerLayer(const NodeOptions& options) {
  std::string setting;
  if (options.is_broker && options.hosts_kafka_topics) setting = "hosts_kafka_topics";
  if (!options.peer_tcp) setting = "gRPC between nodes (peer_tcp=false)";
  for (const auto& [name, listener] : options.security.listeners) {
    const bool offers =
        listener.sasl.has_value() && std::ranges::count(listener.sasl->mechanisms, SaslMechanism::kOAuthBearer) > 0;
    const bool logs_in = listener.login.has_value() && listener.login->mechanism == SaslMechanism::kOAuthBearer;
    if (offers || logs_in) setting = absl::StrCat("OAUTHBEARER on the listener ", name);
  }
  if (setting.empty()) return absl::OkStatus();
  return MakeError(
      Reason::kInvalidArgument, Outcome::kNotApplied,
      absl::StrCat(setting, " needs the broker layer: link quorate::node, and set ClusterMemberOptions::kafka"));
}

absl::Status CheckDataPlane(const NodeOptions& options, const NodeDependencies& dependencies) {
  const std::optional<Endpoint>& endpoint = options.data_plane_endpoint;
  std::string problem;
  if (options.replace_absent_replicas_after <= absl::ZeroDuration()) {
    problem = "replace_absent_replicas_after must be positive";
  } else if (dependencies.data_plane == nullptr) {
    if (!options.hosts_kafka_topics) problem = "hosts_kafka_topics=false needs NodeDependencies::data_plane";
    if (endpoint.has_value()) problem = "data_plane_endpoint needs NodeDependencies::data_plane";
  } else if (!options.is_broker) {
    problem = "a data plane needs a node with the broker role";
  } else if (options.data_plane_stall <= absl::ZeroDuration()) {
    problem = "data_plane_stall must be positive";
  } else if (options.data_plane_threads < 1) {
    problem = "data_plane_threads must be positive";
  } else if (options.data_plane_drain < absl::ZeroDuration() || options.data_plane_drain == absl::InfiniteDuration()) {
    problem = "data_plane_drain must be finite, and not negative";
  } else if (const std::string fault = endpoint.has_value() ? FindAddressFault(*endpoint) : ""; !fault.empty()) {
    problem = absl::StrCat("data_plane_endpoint ", fault);
  }
  return problem.empty() ? absl::OkStatus() : MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, problem);
}

absl::Status OpenDirectory(const NodeOptions& options, NodeDependencies* dependencies) {
  if (dependencies->directory == nullptr) {
    FileStorageOptions storage;
    storage.path = options.metadata_dir();
    storage.segment_bytes = options.metadata_segment_bytes;
    storage.files = dependencies->files;
    storage.executors = dependencies->executors;
    storage.clock = dependencies->clock;
    storage.log_sink = dependencies->log_sink;
    absl::StatusOr<std::unique_ptr<DataDirectory>> directory = DataDirectory::Open(std::move(storage));
    if (!directory.ok()) return directory.status();
    dependencies->directory = *std::move(directory);
  }
  const DirectoryIdentity& identity = dependencies->directory->identity();
  if (identity.node_id != options.id) {
    return MakeError(
        Reason::kWrongReplica, Outcome::kNotApplied,
        absl::StrCat("the data directory ", options.metadata_dir(), " belongs to node ", identity.node_id.value(),
                     ", but node.id is ", options.id.value(), ": give each node its own directory"));
  }
  return absl::OkStatus();
}

absl::StatusOr<QuorumOptions> MakeQuorumOptions(const NodeOptions& options, const DirectoryIdentity& identity) {
  QuorumOptions quorum;
  quorum.cluster_id = identity.cluster_id;
  quorum.self = {options.id, identity.directory_id};
  // What the directory was formatted with belongs to the quorum's history; a configuration may be edited.
  quorum.initial_voters = identity.initial_voters.value_or(options.static_voters);
  quorum.bootstrap_servers = options.bootstrap_servers;
  for (const Voter& voter : options.static_voters) {
    if (options.bootstrap_servers.empty() && voter.key.id != options.id) {
      quorum.bootstrap_servers.push_back(voter.endpoints.front());
    }
  }
  quorum.may_vote = options.is_controller;
  quorum.priority = options.leader_priority;
  quorum.snapshots = options.snapshots;
  quorum.founding = options.founding;
  quorum.timeouts = options.timeouts;
  quorum.scrub_interval = options.quorum_scrub_interval;
  if (absl::Status bad = quorum::ValidateOptions(quorum); !bad.ok()) return bad;
  // Needs the endpoints to join with, which are known when the ports are bound (NodeImpl::MakeEngine).
  quorum.auto_join = options.auto_join;
  return quorum;
}

}  // namespace

std::shared_ptr<LogSink> NewAdjustableLogSink(std::shared_ptr<LogSink> sink) {
  if (sink == nullptr) sink = NullLogSink();
  return LogLevels::Recognize(sink.get()) != nullptr ? sink : std::make_shared<LogLevels>(sink);
}

void node::FillEnvironment(NodeDependencies* dependencies) {
  if (dependencies->clock == nullptr) dependencies->clock = SystemClock();
  if (dependencies->random == nullptr) dependencies->random = SystemRandom();
  if (dependencies->files == nullptr) dependencies->files = PosixFileSystem();
  if (dependencies->executors == nullptr) dependencies->executors = ThreadExecutorFactory();
  if (dependencies->log_sink == nullptr) dependencies->log_sink = NullLogSink();
}

absl::StatusOr<std::unique_ptr<Node>> node::OpenNode(NodeOptions options, NodeDependencies dependencies,
                                                     std::unique_ptr<BrokerLayer> layer) {
  config::ApplyProperties({}, &options);
  if (absl::Status bad = layer == nullptr ? CheckNeedsNoBrokerLayer(options) : absl::OkStatus(); !bad.ok()) return bad;
  if (absl::Status bad = ValidateNodeOptions(options); !bad.ok()) return bad;
  if (absl::Status bad = CheckDataPlane(options, dependencies); !bad.ok()) return bad;
  FillDefaults(&dependencies, layer.get());
  for (const config::OptionProblem& ignored : config::IgnoredProperties(options)) {
    dependencies.log_sink->Write(
        LogLevel::kWarning, "node",
        absl::StrCat("event=property_ignored key=", ignored.key, " cause=\"", ignored.message, "\""));
  }
  if (options.quorate_version_max < kQuorateVersionMin) {
    dependencies.log_sink->Write(
        LogLevel::kWarning, "node",
        absl::StrCat("event=quorate_version_max_raised cause=\"quorate.version.max is ", options.quorate_version_max,
                     ", which this release doesn't support\" effect=\"it counts as ", kQuorateVersionMin, "\""));
  }
  const auto find_metadata = [&]() -> absl::StatusOr<std::string> {
    if (layer == nullptr) return options.metadata_dir();
    return layer->FindMetadataDirectory(options, dependencies.files);
  };
  const auto guess_metadata = [&] { return find_metadata().value_or(options.metadata_dir()); };
  if (absl::Status loaded = node::LoadListenerTls(&options, dependencies, guess_metadata); !loaded.ok()) return loaded;
  if (layer != nullptr) {
    if (absl::Status started = layer->StartTokens(&options, dependencies); !started.ok()) return started;
  }
  // The application's own DataDirectory may lie in memory.
  const bool has_files =
      dependencies.directory == nullptr ||
      dependencies.files->Exists(storage::JoinPath(options.metadata_dir(), storage::kMetaPropertiesName))
          .value_or(false);
  constexpr auto kRole = DirectoryRole::kCluster;
  if (has_files) {
    if (absl::Status own = CheckDirectoryRole(dependencies.files, guess_metadata(), kRole); !own.ok()) return own;
  }
  absl::Status has_metadata;
  if (dependencies.directory == nullptr) {
    const absl::StatusOr<std::string> found = find_metadata();
    if (!found.ok()) return found.status();
    if (*found != options.metadata_dir()) options.metadata_log_dir = *found;
    if (options.format_if_empty.has_value()) {
      if (absl::Status announced = AnnounceMemberLog(options, dependencies); !announced.ok()) return announced;
      if (absl::Status formatted = node::FormatIfEmpty(options, dependencies); !formatted.ok()) return formatted;
    }
    if (options.is_controller && layer != nullptr) {
      if (absl::Status left = layer->CheckLeavesNoReplicas(options, dependencies.files); !left.ok()) return left;
      has_metadata = layer->CheckPartitionsHaveMetadata(options, dependencies.files);
    }
  }
  if (!has_metadata.ok()) {
    dependencies.log_sink->Write(LogLevel::kWarning, "node",
                                 absl::StrCat("event=metadata_log_missing cause=\"", has_metadata.message(),
                                              "\" effect=\"this node waits for the other voters' log\""));
  }
  if (absl::Status opened = OpenDirectory(options, &dependencies); !opened.ok()) return opened;
  if (has_files) MarkDirectoryRole(dependencies.files, options.metadata_dir(), kRole);
  // M-206: replicas that have outlived the metadata log beside them may belong to topics that the next one lacks.
  if (has_files && dependencies.member != nullptr &&
      !HasMetadataLog(dependencies.files, options.metadata_dir()).value_or(true)) {
    if (absl::Status marked = storage::MarkRaftPartitions(dependencies.files, options.metadata_dir()); !marked.ok())
      return marked;
  }
  if (absl::Status adopted = AdoptMemberLog(options, &dependencies); !adopted.ok()) return adopted;
  absl::StatusOr<QuorumOptions> quorum = MakeQuorumOptions(options, dependencies.directory->identity());
  if (!quorum.ok()) return quorum.status();
  absl::StatusOr<std::shared_ptr<node::ScramUsers>> users =
      node::ScramUsers::Open(dependencies.files, has_files ? options.metadata_dir() : "", dependencies.log_sink);
  if (!users.ok()) return users.status();
  try {
    return std::make_unique<NodeHandle>(std::make_unique<node::NodeImpl>(std::move(options), std::move(dependencies),
                                                                         *std::move(quorum), *std::move(users),
                                                                         !has_metadata.ok(), std::move(layer)));
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
}

}  // namespace quorate
