#include "node/node_impl.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <system_error>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/final_error.h"
#include "base/recent_problems.h"
#include "base/threads.h"
#include "cluster/auth/listed_users.h"
#include "cluster/health/monitor/member_parts.h"
#include "cluster/health/monitor/monitor.h"
#include "cluster/health/monitor/node_problems.h"
#include "cluster/requests/admin_types.h"
#include "cluster/sharded_state/plane.h"
#include "cluster/sharded_state/replica_desk.h"
#include "config/listener_security.h"
#include "config/option_fields.h"
#include "config/options_check.h"
#include "metadata/version_gate.h"
#include "node/advertised_names.h"
#include "node/broker_settings.h"
#include "node/expired_certificates.h"
#include "node/forwarding_channel.h"
#include "node/member_adapters.h"
#include "node/networks.h"
#include "quorate/blocking.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

constexpr absl::Duration kCatchUpMax = absl::Minutes(1);  // then it asks again how far it has to go
constexpr absl::Duration kCatchUpAgain = absl::Milliseconds(100);

absl::Status Done(const requests::Nothing&) { return absl::OkStatus(); }

}  // namespace

NodeImpl::NodeImpl(NodeOptions options, NodeDependencies dependencies, QuorumOptions quorum,
                   std::shared_ptr<ScramUsers> scram_users, bool lacks_metadata, std::unique_ptr<BrokerLayer> layer)
    : options_(std::move(options)),
      dependencies_(std::move(dependencies)),
      quorum_options_(std::move(quorum)),
      start_backoff_(std::min(dependencies_.directory->start_backoff(), options_.start_backoff_max)),
      scram_users_(std::move(scram_users)),
      lacks_metadata_(lacks_metadata),
      layer_(std::move(layer)),
      apply_(dependencies_.executors->MakeSerial("quorate-apply")),
      executor_(dependencies_.executors->MakeSerial("quorate-node")),
      hub_(
          apply_.get(), [this](absl::Status why) { HaltBecause(std::move(why)); }, dependencies_.clock),
      active_controller_(
          options_.id, ControllerConfigOf(options_, quorum_options_.cluster_id, scram_users_->formatted()),
          options_.metadata_idle_interval, dependencies_.clock, dependencies_.random, dependencies_.log_sink),
      applier_(&slot_,
               ApplierEvents{
                   [this](const MetadataImagePtr& image, MetadataDelta delta) { OnImage(image, std::move(delta)); },
                   [this](const Leadership& leadership) { OnLeadership(leadership); },
                   [this](const absl::Status& cause) { OnHalted(cause); },
                   [this](const raft::HistoryStatus& history) { OnHistory(history); }},
               dependencies_.executors->MakeSerial("quorate-image")) {
  status_.Update([&](NodeStatus& status) {
    status.id = options_.id;
    status.unclean_starts = dependencies_.directory->unclean_starts();
    status.cluster_id = quorum_options_.cluster_id;
  });
  last_quorum_.cluster_id = quorum_options_.cluster_id;
  last_quorum_.self = quorum_options_.self;
  if (dependencies_.member != nullptr) dependencies_.member->image = [this] { return slot_.Load(); };
  if (dependencies_.member != nullptr) dependencies_.member->health = &health_;
  if (layer_ != nullptr) {
    layer_->Attach({.options = &options_,
                    .dependencies = &dependencies_,
                    .requests = [this] { return requests_.get(); },
                    .image = [this] { return slot_.Load(); },
                    .run_on_apply = [this](Task task) { RunOnApply(std::move(task), client_callbacks_.get()); },
                    .is_in_application = [this] { return IsCalling(); },
                    .on_exception = [this](absl::Status why) { HaltBecause(std::move(why)); }});
  }
}

NodeImpl::~NodeImpl() { Dismantle(); }

void NodeImpl::Abandon() {
  {
    const std::lock_guard<std::mutex> lock(life_);
    if (shards_ != nullptr) shards_->Abandon();
  }
  hub_.StopAndWait();
}

// ---- Start ---------------------------------------------------------------------------------------------

absl::Status NodeImpl::Start() {
  if (IsCalling()) {
    return MakeError(Reason::kRefused, Outcome::kNotApplied, "a node can't be started by one of its own callbacks");
  }
  const std::lock_guard<std::mutex> one_at_a_time(shutdown_);
  {
    const std::lock_guard<std::mutex> lock(life_);
    if (started_ || shutting_down_) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a node can be started once");
    }
    started_ = true;
  }
  absl::Status started;
  try {
    started = StartParts();
  } catch (const std::system_error& error) {
    started = NoThreadError(error);
  }
  if (!started.ok()) Dismantle();
  return started;
}

absl::Status NodeImpl::StartParts() {
  absl::StatusOr<NodePorts> ports = BindPorts(options_, dependencies_);
  if (!ports.ok()) return ports.status();
  const auto call = [this](auto... arguments) { this->CallFor(std::move(arguments)..., std::identity()); };
  absl::Status followed = FollowListedUsers(this, options_, dependencies_, scram_users_.get(), call);
  if (!followed.ok()) return followed;
  accounts_ = MakeAccounts(
      options_, quorum_options_.cluster_id, scram_users_, [this] { return slot_.Load(); }, &access_);
  // First, so that /health/live responds during a long recovery.
  const auto supports_kafka = [](const BoundListener& bound) { return bound.listener->SupportsKafka(); };
  const bool has_sockets = std::any_of(ports->listeners.begin(), ports->listeners.end(), supports_kafka);
  if (absl::Status watched = monitor_.Start(has_sockets); !watched.ok()) return watched;
  if (has_sockets) WarnOfOpenListeners(options_, *dependencies_.log_sink);
  NetworkContext context{.options = &options_, .accounts = accounts_, .authorize_peer = access_.peer_authorizer()};
  context.instance_listener = InstanceListener(options_, dependencies_);
  absl::StatusOr<std::shared_ptr<NodeNetwork>> network = ports->Configure(std::move(context), dependencies_.network);
  if (!network.ok()) return network.status();
  rpc_client_ = (*network)->MakeRpcClient();
  if (rpc_client_ == nullptr) return absl::ResourceExhaustedError("no thread or descriptor is left for the RPC client");
  requests::ServiceParts parts;
  parts.self = options_.id;
  parts.cluster_id = quorum_options_.cluster_id;
  parts.clock = dependencies_.clock;
  parts.executor = executor_.get();
  parts.client = rpc_client_.get();
  parts.controller = &active_controller_;
  parts.waiting_max = options_.waiting_requests_max;
  parts.image = [this] { return slot_.Load(); };
  parts.leadership = [this] { return hub_.leadership(); };
  parts.file = config::FileValues(options_);
  parts.own_configs = [this] { return DescribeOwnConfigs(); };
  parts.log_sink = dependencies_.log_sink;
  parts.authorizer = access_.authorizer();
  parts.quotas = access_.quotas();
  auto requests = std::make_shared<requests::Service>(std::move(parts));
  {
    const std::lock_guard<std::mutex> lock(life_);  // calls may come before the node is started
    ports_ = std::move(*ports);
    requests_ = std::move(requests);
  }
  channel_ = std::make_unique<ForwardingChannel>(requests_.get());
  if (absl::Status opened = OpenProtocolServer(); !opened.ok()) return opened;
  auto transport = MakeQuorumTransport(options_, dependencies_, ports_, network->get(), access_.peer_authorizer());
  if (!transport.ok()) return transport.status();
  MakeEngine(*std::move(transport));
  ReportListenProblems(options_, quorum_options_, ports_, &engine_->problems());
  InstanceParts instance{&ports_, requests_.get(), std::bind_front(&NodeImpl::HaltBecause, this), {.access = &access_}};
  instance.port.identity = std::bind_front(&StatusBoard::identity, &status_);
  instance.port.feeds = layer_ == nullptr ? nullptr : layer_->MakeFeeds();
  instance.port.run_callback = [this](absl::FunctionRef<void()> run) { hub_.CallHost("a call by key", run); };
  if (absl::Status opened = OpenInstancePort(options_, dependencies_, std::move(instance)); !opened.ok()) return opened;
  if (raft_ != nullptr) desk_ = std::make_shared<raft_topics::ReplicaDesk>(raft_, this, requests_.get(), dependencies_);
  if (options_.is_broker) MakeBroker();
  if (absl::Status served = Serve(); !served.ok()) return served;
  {
    const std::lock_guard<std::mutex> lock(life_);
    if (!early_fault_.ok()) return early_fault_;
    alive_ = true;
  }
  if (absl::Status started = engine_->Start(); !started.ok()) return started;
  for (BoundListener& bound : ports_.listeners) {
    if (absl::Status started = bound.listener->Start(); !started.ok()) return started;
  }
  status_.Update([](NodeStatus& status) { status.running = status.fault.ok(); });
  if (broker_ != nullptr) broker_->Start();
  return absl::OkStatus();
}

void NodeImpl::MakeEngine(std::unique_ptr<Transport> transport) {
  QuorumOptions options = quorum_options_;
  if (options_.is_controller) options.advertised_endpoints = EndpointChoices(options_, ports_, *dependencies_.network);
  options.disk_reserve_bytes = config::kMetadataReserveBytes;
  QuorumDependencies quorum;
  quorum.files = dependencies_.files;
  quorum.log = dependencies_.directory->MakeLogStore();
  quorum.election_state = dependencies_.directory->MakeElectionStateStore();
  quorum.snapshots = dependencies_.directory->MakeSnapshotStore();
  quorum.transport = std::move(transport);
  quorum.clock = dependencies_.clock;
  quorum.random = dependencies_.random;
  quorum.executors = dependencies_.executors;
  quorum.log_sink = dependencies_.log_sink;
  quorum.observer = dependencies_.observer;
  quorum.on_fault = [this](absl::Status cause) {
    if (!dependencies_.on_fault) return;
    hub_.CallHost("the fault callback", [&] { std::exchange(dependencies_.on_fault, nullptr)(std::move(cause)); });
  };
  auto engine = std::make_unique<quorum::Engine>(std::move(options), std::move(quorum), &applier_);
  applier_.Attach(engine.get(), active_controller_.decided(), active_controller_.doubted());
  engine->versions().set_own(kQuorateVersionMax);
  engine->versions().set_floor(kQuorateVersionMin);
  engine->SetOwner(options_.is_broker ? QuorumOwner::kBroker : QuorumOwner::kController);
  if (lacks_metadata_) engine->HearOfHistory();
  if (dependencies_.member != nullptr) engine->HeedObservers();
  // A bound that somebody chose is kept to the letter.
  if (options_.snapshots.log_bytes == SnapshotPolicy().log_bytes) engine->ScaleSnapshotsWithState();
  active_controller_.Attach(engine.get());
  requests_->Attach(engine.get());
  const std::lock_guard<std::mutex> lock(life_);
  engine_ = std::move(engine);
}

absl::Status NodeImpl::OpenProtocolServer() {
  ServerDependencies parts;
  parts.options = &options_;
  parts.cluster_id = quorum_options_.cluster_id;
  if (dependencies_.member != nullptr) parts.cluster_name = dependencies_.member->cluster_name;
  parts.metadata_directory = quorum_options_.self.directory;
  parts.clock = dependencies_.clock;
  parts.random = dependencies_.random;
  parts.files = dependencies_.files;
  parts.executors = dependencies_.executors;
  parts.log_sink = dependencies_.log_sink;
  parts.requests = requests_.get();
  parts.access = &access_;
  parts.identity = std::bind_front(&StatusBoard::identity, &status_);
  parts.controller = channel_.get();
  parts.client = rpc_client_.get();
  parts.faults = dependencies_.faults;
  parts.accounts = accounts_;
  parts.own_configs.alter = std::bind_front(&NodeTls::AlterConfigs, &tls_, requests_.get());
  parts.own_configs.describe = [this] { return DescribeOwnConfigs(); };
  parts.own_configs.ask_controllers = [this, client = rpc_client_.get()](auto done) {
    AskControllers(this, &options_, client, monitor_.DescribeProblems(), std::move(done));
  };
  parts.layer = layer_.get();
  parts.features = SupportedFeatures();
  if (dependencies_.data_plane != nullptr) {
    parts.shard_messages = [this](wire::ShardMessagesRequest request, shards::ShardTable::Verdicts respond) {
      shards_->Receive(std::move(request), std::move(respond));
    };
  }
  if (raft_ != nullptr) parts.raft_replicas = [this](auto... arguments) { desk_->Serve(std::move(arguments)...); };
  parts.on_disk_failed = [this](const absl::Status& why) { OnDiskFailed(why); };
  for (const BoundListener& bound : ports_.listeners) parts.has_sockets |= bound.listener->SupportsKafka();
  absl::StatusOr<std::unique_ptr<ProtocolServer>> data = ProtocolServer::Open(std::move(parts));
  if (!data.ok()) return data.status();
  data_ = *std::move(data);
  return absl::OkStatus();
}

config::Values NodeImpl::DescribeOwnConfigs() const {
  config::Values configs = tls_.DescribeCertificates();
  monitor_.AddOwnConfigs(&configs);
  if (dependencies_.data_plane != nullptr || raft_ != nullptr)
    configs.emplace(kHostedTopicsKey, options_.hosts_kafka_topics ? "kafka,application" : "application");
  const std::string hang = shards_ == nullptr ? "" : shards_->DescribeHang();
  if (!hang.empty()) configs.emplace(kHangingCallKey, hang);
  if (layer_ != nullptr) layer_->DescribeOwnConfigs(&configs);
  return configs;
}

// The protocol server lives as long as the engine may be used.
NodeHealth::Sources NodeImpl::SourcesForHealth() {
  NodeHealth::Sources sources{.node = this, .plane = raft_};
  sources.while_running = [this](auto use) { return UseEngine([&](quorum::Engine& /*engine*/) { use(*requests_); }); };
  sources.call_roll = [this] { return engine_->CallRoll(); };
  sources.ask_for_clocks = [this] { engine_->AskForClocks(); };
  sources.certificates = [this] {
    tls_.ReloadChangedFiles();
    return tls_.Certificates();
  };
  sources.of_servers = [this] {
    std::vector<HealthProblem> problems;
    UseEngine([&](quorum::Engine& /*engine*/) {
      problems = data_->Problems();
      for (const BoundListener& port : ports_.listeners) AppendProblems(ProblemsOfListener(*port.listener), &problems);
      AppendProblems(hub_.Problems(), &problems);
      if (shards_ != nullptr) AppendProblems(shards_->Waits(), &problems);
    });
    const std::lock_guard<std::mutex> lock(life_);
    if (shards_ != nullptr) AppendProblems(shards_->Problems(), &problems);
    return problems;
  };
  return sources;
}

Monitor::Sources NodeImpl::SourcesForMonitor() {
  Monitor::Sources sources{.node = this, .access = &access_, .health = &health_};
  sources.on_certificate = [this](const std::string& listener, bool expired) {
    UseEngine([&](quorum::Engine& engine) {
      YieldIfExpired(options_, dependencies_, engine, listener, expired);
      if (broker_ != nullptr) broker_->SetCertificateExpired(listener, expired);
    });
  };
  sources.disks = [this] {
    std::vector<http::DiskFacts> disks;
    UseEngine([&](quorum::Engine& /*engine*/) { disks = data_->DescribeDisks(); });
    return disks;
  };
  sources.collect = [this](MetricsBuilder* out) {
    UseEngine([&](quorum::Engine& engine) {
      engine.CollectMetrics(out);
      data_->CollectMetrics(out);
      access_.CollectMetrics(out);
      if (shards_ != nullptr) shards_->CollectMetrics(out);
    });
  };
  return sources;
}

void NodeImpl::MakeShards() {
  shards::ShardTable::Parts parts;
  parts.options = ReplicasOptionsOf(options_, config::FileValues(options_));
  parts.stall_max = options_.data_plane_stall;
  parts.drain_max = options_.data_plane_drain;
  parts.threads_max = options_.data_plane_threads;
  parts.fails_shards = options_.data_plane_fails_shards;
  parts.requests = requests_.get();
  parts.plane = dependencies_.data_plane;
  parts.clock = dependencies_.clock;
  parts.random = dependencies_.random;
  parts.executors = dependencies_.executors;
  parts.controller = channel_.get();
  parts.channel = data_->channel();
  parts.log_sink = dependencies_.log_sink;
  parts.image = [this] { return slot_.Load(); };
  parts.barrier = [this](absl::Duration timeout, broker::ChannelDone<Offset> done) {
    MetadataBarrier(requests_.get(), dependencies_.clock->Now() + timeout, std::move(done));
  };
  parts.guard = [this](absl::string_view what, absl::FunctionRef<void()> call) { return hub_.TryHost(what, call); };
  parts.halt = [this](absl::Status why) { HaltBecause(std::move(why)); };
  std::shared_ptr<shards::ShardTable> table = shards::ShardTable::Make(std::move(parts));
  const std::lock_guard<std::mutex> lock(life_);
  shards_ = std::move(table);
}

void NodeImpl::MakeBroker() {
  if (dependencies_.data_plane != nullptr) MakeShards();
  BrokerRole::Parts parts{.cluster_id = quorum_options_.cluster_id,
                          .endpoints = ports_.BrokerEndpoints(options_),
                          .features = SupportedFeatures(),
                          .executor = executor_.get(),
                          .controller = channel_.get(),
                          .data = data_.get(),
                          .status = &status_,
                          .halt = [this](absl::Status why) { HaltBecause(std::move(why)); },
                          .requests = requests_.get(),
                          .metadata_directory = quorum_options_.self.directory,
                          .shards = shards_};
  parts.write_age = [this] {
    absl::Duration age;
    UseEngine([&](quorum::Engine& engine) {
      age = engine.Describe().disk_age;
      if (data_->records() != nullptr) age = std::max(age, data_->records()->WriteAge());
    });
    return age;
  };
  broker_ = std::make_unique<BrokerRole>(options_, dependencies_, std::move(parts));
}

absl::Status NodeImpl::Serve() {
  for (BoundListener& bound : ports_.listeners) {
    const bool is_controller = options_.IsControllerListener(bound.bound.listener);
    requests_->ServeAdmin(bound.listener->server(), is_controller);
    if (is_controller) requests_->ServeBrokers(bound.listener->server());
    if (is_controller && !options_.is_broker) {
      ServeControllerProblems(bound.listener->server(), quorum_options_.cluster_id, access_.authorizer().get(),
                              [this] { return monitor_.DescribeProblems(); });
    }
    const std::string& name = bound.bound.listener;
    if (absl::Status served = data_->Serve(bound.listener.get(), name, is_controller); !served.ok()) return served;
  }
  return absl::OkStatus();
}

// ---- On the strand -------------------------------------------------------------------------------------

void NodeImpl::OnImage(const MetadataImagePtr& image, MetadataDelta delta) {
  engine_->versions().Require(image->quorate_version());
  // Not before, because nodes of release 1.1 expect no level, and a held version must leave their data as they are.
  if (image->quorate_version() >= kQuorateVersionSafeDefaults) engine_->level_gate().Grant(quorum::kQuorumLevelOfNodes);
  access_.OnImage(*image, delta);
  active_controller_.SetRecoveryDue(applier_.recovery_due());
  const bool is_superseded = applier_.PredatesRecovery(*image);
  if (is_superseded && data_->records() != nullptr) data_->records()->AwaitRegistration();
  if (delta.everything) {
    active_controller_.OnLoaded(image);
  } else {
    active_controller_.OnCommitted(image);
  }
  if (broker_ != nullptr) broker_->OnMetadata(image, delta);
  tls_.OnImage(*image);
  hub_.Publish(image, std::move(delta), is_superseded || metadata::IsBelowMinVersion(*image));
  if (scram_users_->BeginsPublishing(*image)) hub_.Add(scram_users_);
  if (image->provenance().epoch != noted_epoch_) {
    noted_epoch_ = image->provenance().epoch;
    status_.SetMetadataEpoch(noted_epoch_);
  }
}

// Publishers are shown the present: all that was committed when this node came back, or later.
void NodeImpl::AwaitPresent() {
  engine_->ReadBarrier(kCatchUpMax, [this](const absl::StatusOr<Offset>& reached) {
    if (reached.ok()) access_.OnCaughtUp();
    if (reached.ok()) tls_.OnCaughtUp();
    if (reached.ok()) return hub_.Open();
    if (engine_->fault().ok()) engine_->ScheduleOnStrand(engine_->Now() + kCatchUpAgain, [this] { AwaitPresent(); });
  });
}

void NodeImpl::OnLeadership(const Leadership& leadership) {
  if (leadership.leader != kNoNode && !leadership.is_self && !std::exchange(awaits_present_, true)) AwaitPresent();
  if (leadership.is_self) access_.OnCaughtUp();
  if (leadership.is_self) tls_.OnCaughtUp();
  active_controller_.OnLeadership(leadership, slot_.Load());
  const bool active = active_controller_.active();
  requests_->OnLeadership(leadership, active);
  hub_.SetLeadership(leadership);
  const bool is_news = leadership.leader != noted_leadership_.leader || leadership.epoch != noted_leadership_.epoch ||
                       leadership.is_self != noted_leadership_.is_self;
  noted_leadership_ = leadership;
  if (broker_ != nullptr && is_news) broker_->OnControllerChanged(leadership.leader);
  status_.Update([&](NodeStatus& status) {
    status.leadership = leadership;
    status.active_controller = active;
  });
}

void NodeImpl::OnHistory(const raft::HistoryStatus& history) {
  scram_users_->SetHistory(history.id);
  status_.SetIdentity(quorum_options_.cluster_id, history);
  status_.Update([&](NodeStatus& status) {
    // A broker serves without its vote. The health rule controller_not_voting reports it.
    status.quorum_problem = history.removed && options_.is_broker ? "" : history.not_ready;
    status.history_conflict = history.conflict;
  });
  // A running broker would go on accepting records without a controller. After a restart it never registers.
  // A worker has nothing to keep, and only a new process can follow another history.
  const bool is_worker = dependencies_.member != nullptr && dependencies_.member->is_worker;
  if (is_worker ? !history.conflict.empty() : history.superseded && status_.Get().broker == BrokerState::kRunning) {
    HaltBecause(MakeError(Reason::kWrongCluster, Outcome::kUnknown, history.conflict));
  }
}

void NodeImpl::OnHalted(const absl::Status& cause) {
  active_controller_.OnHalted();
  requests_->Stop(Reason::kHalted, absl::StrCat("this node stopped itself: ", cause.message()));
  // Its image is of yesterday: as a broker it is as good as dead, and the controller will notice.
  if (broker_ != nullptr) {
    broker_->Stop();
    executor_->Post([this, cause] {
      data_->Stop(absl::ZeroDuration());
      if (layer_ != nullptr) layer_->CloseClients(cause);
    });
  }
  status_.Update([&](NodeStatus& status) {
    status.fault = cause;
    status.running = false;
    status.active_controller = false;
  });
}

// ---- Elsewhere -----------------------------------------------------------------------------------------

void NodeImpl::OnDiskFailed(const absl::Status& why) {
  absl::Status cause = MakeError(Reason::kStorage, Outcome::kUnknown,
                                 absl::StrCat("this broker can't keep records any more: ", why.message()));
  {
    const std::lock_guard<std::mutex> lock(life_);
    if (alive_) return executor_->Post([this, cause] { broker_->LeaveBecause(cause); });
  }
  HaltBecause(std::move(cause));
}

void NodeImpl::HaltBecause(absl::Status cause) {
  {
    const std::lock_guard<std::mutex> lock(life_);
    if (!alive_ && early_fault_.ok()) early_fault_ = cause;
  }
  RunOnEngine([cause = std::move(cause)](quorum::Engine* engine) mutable { engine->Halt(std::move(cause)); });
}

void NodeImpl::RunOnEngine(absl::AnyInvocable<void(quorum::Engine*) &&> task) {
  const std::lock_guard<std::mutex> lock(life_);
  if (!alive_) return;
  quorum::Engine* engine = engine_.get();
  // Posted, because the strand may run it in place, and life_ is not held during anybody's callback.
  executor_->Post([engine, task = std::move(task)]() mutable {
    engine->RunOnStrand([engine, task = std::move(task)]() mutable { std::move(task)(engine); });
  });
}

void NodeImpl::RunOnApply(Task task, Executor* instead) {
  Task call = [this, task = std::move(task)]() mutable {
    // The task is destroyed inside CallHost, because it may hold the last reference to this node.
    hub_.CallHost("a call's completion", [&] { std::exchange(task, nullptr)(); });
  };
  if (instead != nullptr) return instead->Post(std::move(call));
  {
    const std::lock_guard<std::mutex> lock(life_);
    if (apply_ != nullptr) {
      apply_->Post(std::move(call));
      return;
    }
  }
  std::move(call)();
}

// ---- Calls ---------------------------------------------------------------------------------------------

uint64_t NodeImpl::AddPublisher(std::shared_ptr<MetadataPublisher> publisher) {
  const std::lock_guard<std::mutex> lock(life_);
  return hub_.Add(std::move(publisher));
}

uint64_t NodeImpl::WatchLeadership(absl::AnyInvocable<void(const Leadership&)> watcher) {
  const std::lock_guard<std::mutex> lock(life_);
  return hub_.Watch(std::move(watcher));
}

QuorumDescription NodeImpl::DescribeQuorum() const {
  QuorumDescription now;
  if (UseEngine([&now](quorum::Engine& engine) { now = engine.Describe(); })) return now;
  const std::lock_guard<std::mutex> lock(life_);
  return last_quorum_;
}

template <typename Request, typename Answer, typename Translate>
void NodeImpl::CallFor(Request request, absl::Duration timeout, absl::AnyInvocable<void(Answer) &&> done,
                       Translate translate) {
  using Response = requests::ResponseTo<Request>;
  std::shared_ptr<requests::Service> service;
  {
    const std::lock_guard<std::mutex> lock(life_);
    // The service needs the engine to time a call out, and has none while Start reads the journal.
    if (alive_) service = requests_;
  }
  requests::Done<Response> answered = [this, done = std::move(done),
                                       translate](absl::StatusOr<Response> response) mutable {
    RunOnApply([done = std::move(done), translate, response = std::move(response)]() mutable {
      if (!done) return;
      if (response.ok()) {
        std::move(done)(translate(*response));
      } else {
        std::move(done)(response.status());
      }
    });
  };
  if (service == nullptr) return std::move(answered)(NotRunning());
  service->CallWithin(timeout, std::move(request), std::move(answered));
}

void NodeImpl::CreateTopics(std::vector<NewTopic> topics, bool validate_only, absl::Duration timeout,
                            absl::AnyInvocable<void(absl::StatusOr<std::vector<TopicResult>>) &&> done) {
  CallFor(requests::ToRequest(topics, validate_only), timeout, std::move(done),
          [](const controller::CreateTopicsResponse& response) { return requests::ToResults(response); });
}

void NodeImpl::DeleteTopics(std::vector<std::string> names, absl::Duration timeout,
                            absl::AnyInvocable<void(absl::StatusOr<std::vector<TopicResult>>) &&> done) {
  CallFor(requests::ToRequest(names), timeout, std::move(done),
          [](const controller::DeleteTopicsResponse& response) { return requests::ToResults(response); });
}

void NodeImpl::AddController(Voter voter, VoterChangeOptions options, absl::AnyInvocable<void(absl::Status) &&> done) {
  CallFor(requests::AddControllerRequest{std::move(voter), options.dry_run}, options.timeout, std::move(done), &Done);
}

void NodeImpl::RemoveController(ReplicaKey key, VoterChangeOptions options,
                                absl::AnyInvocable<void(absl::Status) &&> done) {
  CallFor(requests::RemoveControllerRequest{key, options.dry_run}, options.timeout, std::move(done), &Done);
}

void NodeImpl::TransferLeadership(std::optional<NodeId> to, absl::Duration timeout,
                                  absl::AnyInvocable<void(absl::Status) &&> done) {
  CallFor(requests::TransferLeadershipRequest{to}, timeout, std::move(done), &Done);
}

void NodeImpl::SuspectLeader(NodeId leader) {
  UseEngine([leader](quorum::Engine& engine) { engine.SuspectLeader(leader); });
}

void NodeImpl::TakeSnapshot(absl::AnyInvocable<void(absl::StatusOr<LogPosition>) &&> done) {
  const auto shared = std::make_shared<absl::AnyInvocable<void(absl::StatusOr<LogPosition>) &&>>(std::move(done));
  const auto answer = [this, shared](absl::StatusOr<LogPosition> position) {
    RunOnApply([shared, position = std::move(position)]() mutable {
      if (*shared) std::exchange(*shared, nullptr)(std::move(position));
    });
  };
  if (!UseEngine([&answer](quorum::Engine& engine) { engine.TakeSnapshot(answer); })) answer(NotRunning());
}

NodeStatus NodeImpl::status() const {
  NodeStatus now = status_.Get();
  now.metadata = slot_.Load()->provenance();
  return now;
}

std::vector<Endpoint> NodeImpl::bound_endpoints() const {
  const std::lock_guard<std::mutex> lock(life_);
  std::vector<Endpoint> bound;
  for (const BoundListener& listener : ports_.listeners) bound.push_back(listener.bound);
  return bound;
}

std::vector<Endpoint> NodeImpl::advertised_endpoints() const {
  const std::lock_guard<std::mutex> lock(life_);
  return ports_.advertised;
}

// ---- Waiting -------------------------------------------------------------------------------------------

absl::Status NodeImpl::WaitUntilBrokerRunning(absl::Duration timeout) {
  if (!options_.is_broker) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("node ", options_.id.value(), " is no broker (process.roles)"));
  }
  return status_.WaitUntilBrokerRunning(timeout);
}

absl::Status NodeImpl::WaitUntilQuorumUsable(absl::Duration timeout) {
  return status_.WaitUntilQuorumUsable(timeout, [this] { return WhyNoLeader(); });
}

std::string NodeImpl::WhyNoLeader() {
  std::string text = "no leader is known: the node isn't running";
  UseEngine([&text](quorum::Engine& engine) { engine.RunOnStrandAndWait([&] { text = engine.NoLeaderText(); }); });
  return text;
}

bool NodeImpl::UseEngine(absl::FunctionRef<void(quorum::Engine&)> use) const {
  quorum::Engine* engine = nullptr;
  {
    const std::lock_guard<std::mutex> lock(life_);
    if (!alive_) return false;
    ++engine_users_;
    engine = engine_.get();
  }
  use(*engine);
  const std::lock_guard<std::mutex> lock(life_);
  if (--engine_users_ == 0) engine_unused_.notify_all();
  return true;
}

// ---- The end -------------------------------------------------------------------------------------------

void NodeImpl::BeginControlledShutdown(absl::Duration timeout, absl::AnyInvocable<void(absl::Status) &&> done) {
  {
    const std::lock_guard<std::mutex> lock(life_);
    if (alive_ && broker_ != nullptr && options_.controlled_shutdown) {
      broker_->BeginControlledShutdown(timeout, [this, done = std::move(done)](absl::Status result) mutable {
        RunOnApply([done = std::move(done), result = std::move(result)]() mutable {
          if (done) std::move(done)(std::move(result));
        });
      });
      return;
    }
  }
  RunOnApply([done = std::move(done)]() mutable {
    if (done) std::move(done)(absl::OkStatus());
  });
}

absl::Status NodeImpl::Shutdown(absl::Duration deadline) {
  if (IsCalling()) {
    return MakeError(Reason::kRefused, Outcome::kNotApplied,
                     "Shutdown was called by a callback of the node, and would wait for that to return; call it on "
                     "another thread");
  }
  const std::lock_guard<std::mutex> one_at_a_time(shutdown_);
  if (is_shut_down_) return shutdown_result_;
  bool alive = false;
  {
    const std::lock_guard<std::mutex> lock(life_);
    shutting_down_ = true;
    alive = alive_;
  }
  status_.EndWaits();
  const Instant until = dependencies_.clock->Now() + deadline;
  const auto left = [&] { return std::max(until - dependencies_.clock->Now(), absl::ZeroDuration()); };
  absl::Status& result = shutdown_result_;
  if (alive && status().fault.ok()) {
    if (broker_ != nullptr) broker_->StopClients(left());
    if (broker_ != nullptr && options_.controlled_shutdown && deadline > absl::ZeroDuration()) {
      // The rest of the time is for the quorum's own hand-over.
      const auto moved =
          Await<absl::Status>([&](auto done) { broker_->BeginControlledShutdown(left() * 0.7, std::move(done)); });
      // Without an active controller there is nobody to hand over to: that is as orderly as it gets.
      if (ReasonOf(moved) != Reason::kNoLeader) result = moved;
    }
    // Followers went on fetching until now. Waiting requests are answered, and written batches synced.
    data_->Stop(left() * 0.5);
    // From here on requests are refused, so that the quorum can come to rest.
    requests_->Stop(Reason::kShuttingDown, "this node is shutting down");
    const auto quorum = Await<absl::Status>([&](auto done) { engine_->ShutdownAsync(left(), std::move(done)); });
    if (result.ok()) result = quorum;
  }
  StopParts(std::min(left(), absl::Seconds(1)));
  absl::Status returned = shards_ == nullptr ? absl::OkStatus() : shards_->AwaitPlane(until);
  if (raft_ != nullptr) returned.Update(raft_->AwaitClosed(until));
  // A member's data planes outlive it. A Node waits on, because its application may destroy the plane after Shutdown.
  if (!returned.ok() && dependencies_.member != nullptr) {
    ShowStopped();
    dependencies_.member->flush_log();
    return returned;
  }
  Dismantle();
  if (dependencies_.member != nullptr) dependencies_.member->flush_log();
  is_shut_down_ = true;
  return result;
}

void NodeImpl::StopParts(absl::Duration grace) {
  if (executor_ == nullptr) return;  // done before, by Shutdown or by a Start that failed
  monitor_.Stop();
  tls_.Stop();
  status_.EndWaits();
  {
    std::unique_lock<std::mutex> lock(life_);
    shutting_down_ = true;
    alive_ = false;
    engine_unused_.wait(lock, [this] { return engine_users_ == 0; });
  }
  if (dependencies_.member != nullptr && dependencies_.member->stop_calls) dependencies_.member->stop_calls();
  if (desk_ != nullptr) desk_->Stop();
  if (raft_ != nullptr) raft_->Disconnect();
  if (broker_ != nullptr) {
    broker_->Stop();
    broker_->Close();
  }
  if (shards_ != nullptr) {
    shards_->Stop();
    shards_->EndTable();
  }
  if (data_ != nullptr) data_->Stop(grace);
  if (layer_ != nullptr) {
    layer_->CloseClients(FinalHere(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the node was shut down")));
  }
  if (requests_ != nullptr) {
    requests_->Stop(Reason::kShuttingDown, "this node was shut down");
    requests_->Drain();  // a host's thread may be in CreateTopics
  }
  if (engine_ != nullptr) {
    QuorumDescription last = engine_->Describe();
    engine_->Close();
    applier_.Close();
    const std::lock_guard<std::mutex> lock(life_);
    last_quorum_ = std::move(last);
  }
  // Nothing comes from the quorum any more. Now who can still call us, then who can still call back.
  for (BoundListener& bound : ports_.listeners) bound.listener->Stop(grace);
  if (layer_ != nullptr) layer_->StopTokens();
  rpc_client_.reset();
  executor_.reset();  // runs what is left in it, which may refer to the engine
  data_.reset();
  engine_.reset();
  hub_.Stop();
  client_callbacks_.reset();
  std::unique_ptr<Executor> apply;
  {
    const std::lock_guard<std::mutex> lock(life_);
    apply = std::move(apply_);
    ports_.listeners.clear();
  }
  apply.reset();
}

void NodeImpl::Dismantle() {
  StopParts(absl::ZeroDuration());
  if (shards_ != nullptr) shards_->EndPlane();
  if (raft_ != nullptr) raft_->End();
  dependencies_.directory.reset();
  ShowStopped();
}

void NodeImpl::ShowStopped() {
  status_.Update([&](NodeStatus& status) {
    status.running = false;
    status.active_controller = false;
    status.broker = BrokerState::kNotRunning;
  });
}

}  // namespace quorate::node
