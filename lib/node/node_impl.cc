#include "node/node_impl.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "base/voter_check.h"
#include "config/fields.h"
#include "config/listener_security.h"
#include "kafka/handlers/groups_topic.h"
#include "quorate/status.h"
#include "requests/admin_types.h"
#include "wire/errors.h"

namespace quorate::node {
namespace {

constexpr absl::Duration kCatchUpMax = absl::Minutes(1);  // then it asks again how far it has to go
constexpr absl::Duration kCatchUpAgain = absl::Milliseconds(100);
constexpr absl::Duration kCreateTopicMax = absl::Seconds(10);  // one that a producer in this process names

controller::ControllerConfig MakeControllerConfig(const NodeOptions& options, const ClusterId& cluster_id) {
  controller::ControllerConfig config;
  config.cluster_id = cluster_id;
  config.broker_session_timeout = options.broker_session_timeout;
  config.default_partitions = options.num_partitions;
  config.default_replication_factor = options.default_replication_factor;
  config.delete_topic_enable = options.delete_topics;
  config.unclean_leader_election_enable = options.unclean_leader_election;
  config.quorate_version_max = options.quorate_version_max;
  const auto number = [&](absl::string_view key) { return config::BrokerNumber(options.properties, key); };
  config.leader_balance_interval = number("auto.leader.rebalance.enable") == 0
                                       ? absl::InfiniteDuration()
                                       : absl::Seconds(number("leader.imbalance.check.interval.seconds"));
  return config;
}

std::vector<FeatureRange> SupportedFeatures() {
  return {{std::string(kMetadataVersionFeature), kMetadataVersionMin, kMetadataVersionMax},
          {std::string(kQuorateVersionFeature), kQuorateVersionMin, kQuorateVersionMax}};
}

const Endpoint* Find(const std::vector<Endpoint>& endpoints, const std::string& listener) {
  for (const Endpoint& endpoint : endpoints) {
    if (endpoint.listener == listener) return &endpoint;
  }
  return nullptr;
}

}  // namespace

NodeImpl::NodeImpl(NodeOptions options, NodeDependencies dependencies, QuorumOptions quorum)
    : options_(std::move(options)),
      dependencies_(std::move(dependencies)),
      quorum_options_(std::move(quorum)),
      records_(options_.is_broker ? std::make_shared<RecordAccess>(PartsForRecords()) : nullptr),
      apply_(dependencies_.executors->MakeSerial("quorate-apply")),
      executor_(dependencies_.executors->MakeSerial("quorate-node")),
      hub_(apply_.get(), [this](absl::Status why) { HaltBecause(std::move(why)); }),
      active_controller_(options_.id, MakeControllerConfig(options_, quorum_options_.cluster_id),
                         options_.metadata_idle_interval, dependencies_.clock, dependencies_.random,
                         dependencies_.log_sink),
      applier_(&slot_,
               ApplierEvents{
                   [this](const MetadataImagePtr& image, MetadataDelta delta) { OnImage(image, std::move(delta)); },
                   [this](const Leadership& leadership) { OnLeadership(leadership); },
                   [this](const absl::Status& cause) { OnHalted(cause); }},
               dependencies_.executors->MakeSerial("quorate-image")) {
  state_.id = options_.id;
  state_.unclean_starts = dependencies_.directory->unclean_starts();
  state_.cluster_id = quorum_options_.cluster_id;
  last_quorum_.cluster_id = quorum_options_.cluster_id;
  last_quorum_.self = quorum_options_.self;
}

NodeImpl::~NodeImpl() { Dismantle(absl::ZeroDuration()); }

absl::Duration NodeImpl::start_backoff() const {
  return std::min(dependencies_.directory->start_backoff(), options_.start_backoff_max);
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
  if (absl::Status started = StartParts(); !started.ok()) {
    Dismantle(absl::ZeroDuration());
    return started;
  }
  return absl::OkStatus();
}

absl::Status NodeImpl::StartParts() {
  if (absl::Status bound = Bind(); !bound.ok()) return bound;
  rpc_client_ = dependencies_.network->MakeRpcClient();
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
  auto requests = std::make_shared<requests::Service>(std::move(parts));
  {
    const std::lock_guard<std::mutex> lock(life_);  // calls may come before the node is started
    requests_ = std::move(requests);
  }
  channel_ = std::make_unique<ForwardingChannel>(requests_.get());
  if (absl::Status opened = OpenDataPlane(); !opened.ok()) return opened;
  MakeEngine();
  if (options_.is_broker) MakeBroker();
  if (absl::Status served = Serve(); !served.ok()) return served;
  {
    const std::lock_guard<std::mutex> lock(life_);
    if (!early_fault_.ok()) return early_fault_;
    alive_ = true;
  }
  if (absl::Status started = engine_->Start(); !started.ok()) return started;
  for (BoundListener& bound : listeners_) {
    if (absl::Status started = bound.listener->Start(); !started.ok()) return started;
  }
  {
    const std::lock_guard<std::mutex> lock(state_mutex_);
    state_.running = true;
  }
  if (lifecycle_ != nullptr) {
    lifecycle_->Start();
    lifecycle_->SetReady();
  }
  return absl::OkStatus();
}

// Takes every port before anything else is begun, so that a port in use costs nothing.
absl::Status NodeImpl::Bind() {
  std::vector<BoundListener> bound;
  std::vector<Endpoint> advertised;
  for (const Endpoint& wanted : options_.listeners) {
    absl::StatusOr<std::unique_ptr<NodeListener>> listener = dependencies_.network->Listen(wanted, options_);
    if (!listener.ok()) return listener.status();
    Endpoint endpoint = wanted;
    endpoint.port = (*listener)->port();
    bound.push_back({endpoint, *std::move(listener)});
    const Endpoint* given = Find(options_.advertised_listeners, wanted.listener);
    Endpoint told = given == nullptr ? endpoint : *given;
    if (told.port == 0) told.port = endpoint.port;
    if (told.host.empty() || IsAnyAddress(told.host)) told.host = dependencies_.network->HostName();
    advertised.push_back(std::move(told));
  }
  const std::lock_guard<std::mutex> lock(life_);
  listeners_ = std::move(bound);
  advertised_ = std::move(advertised);
  return absl::OkStatus();
}

void NodeImpl::MakeEngine() {
  // The quorum lives on the first controller listener; a node without one only calls out.
  NodeListener* peers = nullptr;
  Endpoint self = advertised_.front();
  for (const std::string& name : options_.controller_listener_names) {
    for (size_t i = 0; i < listeners_.size() && peers == nullptr; ++i) {
      if (listeners_[i].bound.listener != name) continue;
      peers = listeners_[i].listener.get();
      self = advertised_[i];
    }
  }
  QuorumOptions options = quorum_options_;
  if (options_.is_controller) options.advertised_endpoints = ControllerEndpoints();
  QuorumDependencies quorum;
  quorum.log = dependencies_.directory->MakeLogStore();
  quorum.election_state = dependencies_.directory->MakeElectionStateStore();
  quorum.snapshots = dependencies_.directory->MakeSnapshotStore();
  quorum.transport = dependencies_.network->MakeTransport(peers, self);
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
  applier_.Attach(engine.get(), active_controller_.decided());
  engine->versions().set_own(kQuorateVersionMax);
  // A bound that somebody chose is kept to the letter.
  if (options_.snapshots.log_bytes == SnapshotPolicy().log_bytes) engine->ScaleSnapshotsWithState();
  active_controller_.Attach(engine.get());
  requests_->Attach(engine.get());
  const std::lock_guard<std::mutex> lock(life_);
  engine_ = std::move(engine);
}

// Where other members reach this one, the quorum's own listener first.
std::vector<Endpoint> NodeImpl::ControllerEndpoints() const {
  std::vector<Endpoint> endpoints;
  for (const std::string& name : options_.controller_listener_names) {
    if (const Endpoint* endpoint = Find(advertised_, name)) endpoints.push_back(*endpoint);
  }
  return endpoints;
}

std::vector<BrokerEndpoint> NodeImpl::BrokerEndpoints() const {
  std::vector<BrokerEndpoint> endpoints;
  for (const Endpoint& endpoint : advertised_) {
    if (options_.IsControllerListener(endpoint.listener)) continue;
    BrokerEndpoint told;
    told.address = endpoint;
    config::FindSecurityProtocol(options_, endpoint.listener, &told.security);
    endpoints.push_back(std::move(told));
  }
  return endpoints;
}

absl::Status NodeImpl::OpenDataPlane() {
  DataPlaneDependencies parts;
  parts.options = &options_;
  parts.cluster_id = quorum_options_.cluster_id;
  parts.metadata_directory = quorum_options_.self.directory;
  parts.clock = dependencies_.clock;
  parts.random = dependencies_.random;
  parts.files = dependencies_.files;
  parts.executors = dependencies_.executors;
  parts.log_sink = dependencies_.log_sink;
  parts.requests = requests_.get();
  parts.controller = channel_.get();
  parts.client = rpc_client_.get();
  parts.features = SupportedFeatures();
  parts.on_disk_failed = [this](const absl::Status& why) { OnDiskFailed(why); };
  for (const BoundListener& bound : listeners_) parts.has_sockets |= bound.listener->ServeKafka(nullptr);
  absl::StatusOr<std::unique_ptr<DataPlane>> data = DataPlane::Open(std::move(parts));
  if (!data.ok()) return data.status();
  data_ = *std::move(data);
  if (records_ != nullptr) records_->Open(data_->replicas(), data_->channel(), data_->consumers());
  return absl::OkStatus();
}

// What producers and consumers in this process need. It is used while the node runs only, and before that not at all.
RecordAccess::Parts NodeImpl::PartsForRecords() {
  RecordAccess::Parts parts;
  parts.self = options_.id;
  parts.listener = config::InterBrokerListener(options_);
  parts.clock = dependencies_.clock;
  parts.random = dependencies_.random;
  parts.executors = dependencies_.executors;
  parts.image = [this] { return slot_.Load(); };
  parts.run_on_apply = [this](Task task) { RunOnApply(std::move(task)); };
  parts.is_in_host = [this] { return IsCalling(); };
  parts.on_exception = [this](absl::Status why) { HaltBecause(std::move(why)); };
  parts.create_groups_topic = [this](Task done) {
    requests_->CallWithin(kCreateTopicMax, kafka::GroupsTopic(config::FileValues(options_), *slot_.Load()),
                          [done = std::move(done)](const absl::StatusOr<controller::CreateTopicsResponse>&) mutable {
                            std::move(done)();
                          });
  };
  if (!options_.broker.auto_create_topics) return parts;
  parts.create_topic = [this](std::string name, absl::AnyInvocable<void(absl::Status) &&> done) {
    NewTopic topic;
    topic.name = std::move(name);
    requests_->CallWithin(
        kCreateTopicMax, requests::ToRequest({topic}, false),
        [done = std::move(done)](absl::StatusOr<controller::CreateTopicsResponse> answer) mutable {
          std::move(done)(answer.ok() ? requests::ToResults(*answer).front().status : answer.status());
        });
  };
  return parts;
}

void NodeImpl::MakeBroker() {
  broker::LifecycleOptions broker;
  broker.id = options_.id;
  broker.cluster_id = quorum_options_.cluster_id;
  broker.endpoints = BrokerEndpoints();
  broker.features = SupportedFeatures();
  broker.log_dirs = {data_->directory()};
  broker.previous_epoch = data_->proven_epoch();
  if (!options_.rack.empty()) broker.rack = options_.rack;
  broker.heartbeat_interval = options_.broker_heartbeat_interval;
  broker.session_timeout = options_.broker_session_timeout;
  broker.initial_registration_timeout = options_.initial_registration_timeout;
  broker::LifecycleListener listener;
  listener.on_change = [this](const broker::LifecycleStatus& now) { OnBrokerStatus(now); };
  listener.on_failed = [this](absl::Status why) { HaltBecause(std::move(why)); };
  isr_keeper_ = broker::IsrKeeper::Make(options_.id, dependencies_.clock, executor_.get(), channel_.get(),
                                        options_.broker_heartbeat_interval, dependencies_.log_sink);
  lifecycle_ = broker::Lifecycle::Make(std::move(broker), dependencies_.clock, dependencies_.random, executor_.get(),
                                       channel_.get(), dependencies_.log_sink, std::move(listener));
}

absl::Status NodeImpl::Serve() {
  for (BoundListener& bound : listeners_) {
    const bool is_controller = options_.IsControllerListener(bound.bound.listener);
    requests_->ServeAdmin(bound.listener->server());
    if (is_controller) requests_->ServeBrokers(bound.listener->server());
    const std::string& name = bound.bound.listener;
    if (absl::Status served = data_->Serve(bound.listener.get(), name, is_controller); !served.ok()) return served;
  }
  return absl::OkStatus();
}

// ---- On the strand -------------------------------------------------------------------------------------

void NodeImpl::OnImage(const MetadataImagePtr& image, MetadataDelta delta) {
  engine_->versions().Require(image->quorate_version());
  if (delta.everything) {
    active_controller_.OnLoaded(image);
  } else {
    active_controller_.OnCommitted(image);
  }
  if (lifecycle_ != nullptr) {
    isr_keeper_->OnMetadata(image, delta);
    data_->OnMetadata(image, delta);
    lifecycle_->OnMetadata(image->provenance().end);
    if (std::exchange(noted_version_, image->quorate_version()) != image->quorate_version()) {
      executor_->Post([this] { TellWhoKeepsIsrs(); });
    }
    // The controller lets a broker go when all others have seen it leave (KIP-500). Waiting for their next
    // heartbeats, as Kafka does, would cost every orderly stop up to one interval.
    const auto others_wait = [this](const BrokerInfo& broker) {
      return broker.id != options_.id && broker.in_controlled_shutdown && !broker.fenced;
    };
    bool report = std::any_of(delta.brokers.begin(), delta.brokers.end(), [&](NodeId changed) {
      const BrokerInfo* broker = image->FindBroker(changed);
      return broker != nullptr && others_wait(*broker);
    });
    if (delta.everything)
      image->ForEachBroker([&](const BrokerInfo& broker) { return !(report = others_wait(broker)); });
    if (report) lifecycle_->ReportMetadata();
  }
  hub_.Publish(image, std::move(delta));
  if (image->provenance().epoch != noted_epoch_) {
    noted_epoch_ = image->provenance().epoch;
    const std::lock_guard<std::mutex> lock(state_mutex_);
    metadata_epoch_ = noted_epoch_;
    state_changed_.notify_all();
  }
}

// Publishers are shown the present: all that was committed when this node came back, or later.
void NodeImpl::AwaitPresent() {
  engine_->ReadBarrier(kCatchUpMax, [this](const absl::StatusOr<Offset>& reached) {
    if (reached.ok()) return hub_.Open();
    if (engine_->fault().ok()) engine_->ScheduleOnStrand(engine_->Now() + kCatchUpAgain, [this] { AwaitPresent(); });
  });
}

void NodeImpl::OnLeadership(const Leadership& leadership) {
  if (leadership.leader != kNoNode && !leadership.is_self && !std::exchange(awaits_present_, true)) AwaitPresent();
  active_controller_.OnLeadership(leadership, slot_.Load());
  const bool active = active_controller_.active();
  requests_->OnLeadership(leadership, active);
  hub_.SetLeadership(leadership);
  const bool is_news = leadership.leader != noted_leadership_.leader || leadership.epoch != noted_leadership_.epoch ||
                       leadership.is_self != noted_leadership_.is_self;
  noted_leadership_ = leadership;
  if (lifecycle_ != nullptr && is_news && leadership.leader != kNoNode) {
    lifecycle_->OnControllerChanged();
    isr_keeper_->OnControllerChanged();
    data_->OnControllerChanged();
  }
  const std::lock_guard<std::mutex> lock(state_mutex_);
  state_.leadership = leadership;
  state_.active_controller = active;
  state_changed_.notify_all();
}

void NodeImpl::OnHalted(const absl::Status& cause) {
  active_controller_.OnHalted();
  requests_->Stop(Reason::kHalted, absl::StrCat("this node stopped itself: ", cause.message()));
  // Its image is of yesterday: as a broker it is as good as dead, and the controller will notice.
  if (lifecycle_ != nullptr) {
    lifecycle_->Stop();
    isr_keeper_->Stop();
    executor_->Post([this, cause] {
      data_->Stop(absl::ZeroDuration());
      records_->Close(cause);
    });
  }
  const std::lock_guard<std::mutex> lock(state_mutex_);
  state_.fault = cause;
  state_.active_controller = false;
  state_changed_.notify_all();
}

// ---- Elsewhere -----------------------------------------------------------------------------------------

void NodeImpl::OnBrokerStatus(const broker::LifecycleStatus& now) {
  const bool leads = now.state == BrokerState::kRecovery || now.state == BrokerState::kRunning;
  if (now.epoch != kNoBrokerEpoch) data_->OnRegistered(now.epoch);
  if (KafkaErrorOf(now.problem) == wire::kDuplicateBrokerRegistration) data_->OnFormerLifeInTheWay();
  if (now.state == BrokerState::kRunning) data_->OnInService();
  leading_epoch_ = leads ? now.epoch : kNoBrokerEpoch;
  TellWhoKeepsIsrs();
  const std::lock_guard<std::mutex> lock(state_mutex_);
  state_.broker = now.state;
  state_.broker_epoch = now.epoch;
  state_.broker_problem = leaves_because_.ok() ? now.problem : leaves_because_;
  state_changed_.notify_all();
}

void NodeImpl::OnDiskFailed(const absl::Status& why) {
  absl::Status cause = MakeError(Reason::kStorage, Outcome::kUnknown,
                                 absl::StrCat("this broker can't keep records any more: ", why.message()));
  {
    const std::lock_guard<std::mutex> lock(life_);
    if (alive_) return executor_->Post([this, cause = std::move(cause)]() mutable { LeaveBecause(std::move(cause)); });
  }
  HaltBecause(std::move(cause));
}

// Kafka's broker ends at once when its last log directory has failed. Who hands over first spares its clients the
// search for new leaders.
void NodeImpl::LeaveBecause(absl::Status cause) {
  leaves_because_ = cause;
  if (dependencies_.log_sink != nullptr) {
    dependencies_.log_sink->Write(
        LogLevel::kError, "broker",
        absl::StrCat("event=broker_leaves broker=", options_.id.value(), " cause=\"", cause.message(), "\""));
  }
  if (!options_.controlled_shutdown) return HaltBecause(std::move(cause));
  lifecycle_->BeginControlledShutdown(
      options_.broker_session_timeout,
      [this, cause = std::move(cause)](const absl::Status& /*result*/) mutable { HaltBecause(std::move(cause)); });
}

// Before level 1 some brokers may be of a release without records: their replicas follow nobody, and whoever lives is
// in sync. From then on it is who has the records.
void NodeImpl::TellWhoKeepsIsrs() {
  const bool has_records = slot_.Load()->quorate_version() >= 1;
  isr_keeper_->SetBrokerEpoch(has_records ? kNoBrokerEpoch : leading_epoch_);
  data_->SetLeadingEpoch(has_records ? leading_epoch_ : kNoBrokerEpoch);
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

void NodeImpl::RunOnApply(Task task) {
  Task call = [this, task = std::move(task)]() mutable {
    hub_.CallHost("a call's completion", [&] { std::move(task)(); });
  };
  {
    const std::lock_guard<std::mutex> lock(life_);
    if (apply_ != nullptr) {
      apply_->Post(std::move(call));
      return;
    }
  }
  std::move(call)();
}

}  // namespace quorate::node
