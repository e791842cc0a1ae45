#include "node/kafka_plane.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/log_levels.h"
#include "base/memory_budget.h"
#include "base/metrics_builder.h"
#include "base/response_budget.h"
#include "broker/replicas.h"
#include "config/keys.h"
#include "config/listener_security.h"
#include "config/option_fields.h"
#include "config/security_keys.h"
#include "groups/coordinator.h"
#include "journal/journal.h"
#include "kafka/handlers/backend.h"
#include "kafka/rpc_replica_channel.h"
#include "metadata/version_gate.h"
#include "net/descriptor_budget.h"
#include "node/api_hook.h"
#include "node/broker_settings.h"
#include "node/log_dirs.h"
#include "quorate/broker_options.h"
#include "quorate/cluster_name.h"
#include "quorate/storage_adapters.h"
#include "reports/journal_logs.h"

namespace quorate::node {
namespace {

// KafkaPlane::Stop waits in this many steps, and each gets an equal share of the time limit.
constexpr int kSteps = 3;

// Calls `begin` with a completion callback, and waits at most `limit` for that callback.
template <typename Begin>
void WaitFor(absl::Duration limit, Begin begin) {
  auto done = std::make_shared<std::promise<void>>();
  std::future<void> future = done->get_future();
  begin([done] { done->set_value(); });
  // Cap the wait, because an application may pass an infinite timeout, which would overflow std::chrono's clock.
  future.wait_for(absl::ToChronoMilliseconds(std::min(limit, absl::Hours(24))));
}

}  // namespace

// Producer ids come from the active controller, in blocks.
class KafkaPlane::ProducerIds final : public broker::ProducerIdSource {
 public:
  ProducerIds(requests::Requests* requests, Clock* clock) : requests_(requests), clock_(clock) {}

  void NextBlock(NodeId broker, BrokerEpoch epoch, absl::Duration timeout,
                 broker::ChannelDone<broker::ProducerIdBlock> done) override {
    CallContext context;
    context.as_node = true;
    context.deadline = clock_->Now() + timeout;
    requests_->Call(controller::AllocateProducerIdsRequest{broker, epoch}, context,
                    [done = std::move(done)](absl::StatusOr<controller::AllocateProducerIdsResponse> response) mutable {
                      if (!response.ok()) return std::move(done)(response.status());
                      std::move(done)(broker::ProducerIdBlock{response->first, response->count});
                    });
  }

 private:
  requests::Requests* const requests_;
  Clock* const clock_;
};

namespace {

// The leader's own row in the quorum's description carries its current time.
void ReadControllerClock(requests::Requests* service, Clock* clock, absl::Duration timeout,
                         broker::ChannelDone<broker::NodeTime> done) {
  CallContext context;
  context.as_node = true;
  context.deadline = clock->Now() + timeout;
  service->Call(requests::DescribeQuorumRequest{}, context,
                [done = std::move(done)](absl::StatusOr<QuorumDescription> quorum) mutable {
                  if (!quorum.ok()) return std::move(done)(quorum.status());
                  for (const ReplicaStatus& voter : quorum->voters) {
                    if (voter.key.id == quorum->leader && voter.last_fetch != absl::InfinitePast())
                      return std::move(done)(broker::NodeTime{quorum->leader, absl::ToUnixMillis(voter.last_fetch)});
                  }
                  std::move(done)(absl::UnavailableError("the quorum's description lacks the leader's time"));
                });
}

// The node's static configuration, plus its cluster's name.
config::Values PropertiesOf(const KafkaPlaneDependencies& given) {
  config::Values properties = config::FileValues(*given.options);
  if (!IsMadeFromText(given.cluster_id)) return properties;
  const absl::StatusOr<std::string> name = ReadClusterName(given.files, given.options->metadata_dir());
  if (name.ok()) properties[kafka::kClusterIdProperty] = *name;
  return properties;
}

// The limits that were set at run time, or else those of the node's options.
kafka::ConnectionLimits ConnectionLimitsOf(const NodeOptions& options, const MetadataImage& image) {
  const auto dynamic = [&](absl::string_view key) {
    return config::DynamicNumber(key, image.BrokerConfigs(options.id), image.ClusterConfigs());
  };
  kafka::ConnectionLimits limits{.listener_connections_max = options.listener_connections_max};
  const int64_t total = dynamic("max.connections").value_or(options.connections_max);
  if (total > 0) limits.connections_max = static_cast<int>(total);
  limits.connections_per_address_max =
      static_cast<int>(dynamic("max.connections.per.ip").value_or(options.connections_per_address_max));
  for (const Endpoint& endpoint : options.listeners) {
    const std::optional<int64_t> own = dynamic(config::ListenerKey(endpoint.listener, "max.connections"));
    if (own.has_value()) limits.listener_connections_max[endpoint.listener] = static_cast<int>(*own);
  }
  return limits;
}

uint64_t ResponseBytesMax(const config::Values& properties) {
  constexpr char kKey[] = "quorate.queued.max.response.bytes";
  return properties.contains(kKey) ? static_cast<uint64_t>(config::BrokerNumber(properties, kKey))
                                   : MemoryBudget::OfProcess().responses();
}

}  // namespace

void MetadataBarrier(requests::Requests* service, Instant deadline, broker::ChannelDone<Offset> done) {
  CallContext context;
  context.deadline = deadline;
  service->FreshImage(context, [done = std::move(done)](absl::StatusOr<requests::FreshImage> fresh) mutable {
    if (!fresh.ok()) return std::move(done)(fresh.status());
    if (fresh->stale)
      return std::move(done)(
          absl::UnavailableError("the quorum didn't confirm in time that this node's metadata is current"));
    std::move(done)(fresh->image->provenance().end);
  });
}

KafkaPlane::KafkaPlane(KafkaPlaneDependencies dependencies)
    : given_(std::move(dependencies)),
      properties_(PropertiesOf(given_)),
      response_budget_(std::make_shared<ResponseBudget>(ResponseBytesMax(properties_),
                                                        net::DescriptorBudget::OfProcess().response_files())) {}

KafkaPlane::~KafkaPlane() { Stop(absl::ZeroDuration()); }

absl::StatusOr<std::unique_ptr<KafkaPlane>> KafkaPlane::Open(KafkaPlaneDependencies dependencies) {
  std::unique_ptr<KafkaPlane> plane(new KafkaPlane(std::move(dependencies)));
  if (!plane->given_.options->is_broker) return plane;
  const bool has_records = plane->given_.options->hosts_kafka_topics;
  if (absl::Status opened = has_records ? plane->OpenJournal() : absl::OkStatus(); !opened.ok()) return opened;
  if (plane->given_.has_sockets) {
    if (absl::Status started = plane->StartThreads(); !started.ok()) return started;
  }
  plane->MakeChannel();
  if (has_records) plane->MakeReplicas();
  return plane;
}

void KafkaPlane::Fail(absl::Status why) {
  if (!failed_.exchange(true) && given_.on_disk_failed) given_.on_disk_failed(std::move(why));
}

// While quorate.version is below kQuorateVersionOfflineReplicas, one failed directory fails the whole broker. At those
// versions, a broker can't report a failed directory to the controller. If the broker kept running, a lost replica
// would leave the ISR only by falling behind, which never happens on an idle partition. A reassignment could then count
// the lost replica as a good copy.
void KafkaPlane::OnDirectoryFailed(absl::Status why) {
  // A journal can fail while OpenJournal is still running, so `directories_` may not be read here.
  if (++failed_directories_ >= given_.options->log_dirs.size()) return Fail(std::move(why));
  if (!caught_up_) return;  // the cluster's version is still unknown, so ListenIfCaughtUp decides
  if (quorate_version_ < metadata::kQuorateVersionOfflineReplicas) return Fail(std::move(why));
  ReportFailedDirectories();
}

void KafkaPlane::ReportFailedDirectories() {
  if (const std::shared_ptr<LogReporter> reporter = log_reporter_.lock()) reporter->OnDirectoryFailed();
}

absl::Status KafkaPlane::OpenJournal() {
  const auto fail = [this](absl::Status why) { OnDirectoryFailed(std::move(why)); };
  damage_ = std::make_shared<broker::DamageRelay>();
  const auto on_damage = [damage = damage_](journal::PartitionKey key) { damage->Report(key); };
  absl::StatusOr<RecordsDirectory> records =
      OpenRecords(*given_.options, given_.cluster_id, given_.metadata_directory,
                  {given_.files, given_.executors, given_.clock, given_.log_sink, fail, on_damage,
                   &metrics_->journal_flush, /*allows_offline=*/true});
  if (!records.ok()) return records.status();
  directories_ = std::move(records->directories);
  const size_t failed = failed_directories_ += records->offline;
  if (records->offline > 0 && failed >= directories_.size()) {
    Fail(MakeError(Reason::kStorage, Outcome::kNotApplied, "every directory in log.dirs is offline"));
  }
  unlisted_ = std::move(records->unlisted);
  locks_ = std::move(records->locks);
  journal_ = std::move(records->journal);
  doubts_ = std::make_shared<broker::LogDoubts>(given_.options->id, journal_.get());
  return absl::OkStatus();
}

absl::Status KafkaPlane::StartThreads() {
  if (threads_ != nullptr) return absl::OkStatus();
  absl::StatusOr<std::unique_ptr<net::IoThreads>> threads =
      net::IoThreads::Start(given_.options->broker.network_threads);
  if (!threads.ok()) return threads.status();
  threads_ = *std::move(threads);
  return absl::OkStatus();
}

void KafkaPlane::MakeChannel() {
  std::string listener = config::InterBrokerListener(*given_.options);
  const auto image = [requests = given_.requests] { return requests->Image(); };
  if (!given_.has_sockets) {
    rpc_channel_ =
        std::make_unique<kafka::RpcReplicaChannel>(given_.client, given_.cluster_id, std::move(listener), image);
    return;
  }
  kafka::ReplicaClientOptions client;
  client.self = given_.options->id;
  client.cluster = given_.cluster_id;
  client.security = given_.options->security.Of(listener).outgoing();
  client.listener = std::move(listener);
  client.image = image;
  watch_ = BrokerWatch::Make(given_.options->id, given_.options->broker_session_timeout, given_.clock, given_.requests);
  client.on_broker_gone = [watch = watch_](NodeId broker) { watch->OnGone(broker); };
  replica_client_ = kafka::ReplicaClient::Make(threads_.get(), std::move(client));
  watch_->SetClient(replica_client_.get());
}

void KafkaPlane::MakeReplicas() {
  const NodeOptions& options = *given_.options;
  producer_ids_ = std::make_unique<ProducerIds>(given_.requests, given_.clock);
  broker::ReplicasOptions replicas = ReplicasOptionsOf(options, properties_);
  replicas.response_budget = response_budget_;
  broker::ReplicasDependencies dependencies;
  dependencies.clock = given_.clock;
  dependencies.random = given_.random;
  dependencies.executors = given_.executors;
  dependencies.journal = journal_.get();
  dependencies.damage = damage_;
  dependencies.contact = contact_;
  dependencies.metrics = metrics_;
  dependencies.controller = given_.controller;
  dependencies.producer_ids = producer_ids_.get();
  dependencies.channel = channel();
  dependencies.log_sink = given_.log_sink;
  dependencies.settings = [this](const MetadataImage& image, const TopicInfo& topic) {
    return TopicSettingsOf(image, topic, given_.options->id, properties_);
  };
  dependencies.make_coordinator = [groups = GroupOptionsOf(options.broker, properties_), random = given_.random] {
    return groups::Coordinator::Make(groups, random);
  };
  dependencies.metadata_barrier = std::bind_front(&MetadataBarrier, given_.requests, Instant::Infinite());
  dependencies.controller_clock = std::bind_front(&ReadControllerClock, given_.requests, given_.clock);
  dependencies.on_broken = [this](absl::Status why) { Fail(std::move(why)); };
  replicas_ = broker::Replicas::Make(replicas, std::move(dependencies));
  if (doubts_->proven_epoch() == kNoBrokerEpoch || doubts_->worst() > metadata::LogDoubt::kCrashed)
    replicas_->AwaitRegistration();
}

absl::Status KafkaPlane::Serve(NodeListener* listener, const std::string& name, bool is_controller) {
  if (!listener->SupportsKafka()) {
    if (!given_.options->is_broker || is_controller) return absl::OkStatus();
    if (replicas_ != nullptr) kafka::ServeReplicas(listener->server(), replicas_.get(), given_.access->authorizer());
    if (rpc_table_ == nullptr) rpc_table_ = std::make_shared<const kafka::ApiTable>(MakeTable());
    kafka::ServeKafkaCalls(listener->server(), rpc_table_, given_.cluster_id, given_.options->id, name, given_.clock,
                           [this] { return stopped_.load(); });
    return absl::OkStatus();
  }
  if (server_ == nullptr) {
    if (absl::Status started = StartThreads(); !started.ok()) return started;
    MakeServer();
  }
  listener->ServeKafka(server_->Listener(name, is_controller ? kafka::kControllerListeners : kafka::kBrokerListeners));
  return absl::OkStatus();
}

kafka::ApiTable KafkaPlane::MakeTable() const {
  const NodeOptions& options = *given_.options;
  kafka::Backend backend;
  backend.cluster_id = given_.cluster_id;
  backend.self = options.id;
  backend.requests = given_.requests;
  backend.clock = given_.clock;
  backend.replicas = replicas_.get();
  if (replicas_ != nullptr) backend.groups = replicas_->groups();
  if (replicas_ != nullptr) backend.transactions = replicas_->transactions();
  if (replicas_ != nullptr) backend.shares = replicas_->shares();
  backend.auto_create_topics = options.broker.auto_create_topics;
  backend.auto_create_topics_max =
      static_cast<size_t>(config::BrokerNumber(properties_, "quorate.auto.create.topics.max"));
  backend.properties = &properties_;
  backend.log_sink = given_.log_sink;
  backend.log_levels = std::dynamic_pointer_cast<LogLevels>(given_.log_sink);  // Node::Create has wrapped the sink
  backend.own_configs = given_.own_configs;
  backend.redirects_clients = [contact = contact_] { return contact->redirects_clients(); };
  if (journal_ != nullptr) {
    backend.log_dirs = [this] { return disk_report().DescribeLogDirs(*given_.requests->Image()); };
  }
  backend.shard_messages = given_.shard_messages;
  backend.hosts_only_shards = options.is_broker && !options.hosts_kafka_topics;
  if (backend.hosts_only_shards) backend.log_dirs = [] { return std::vector<kafka::LogDir>(); };
  kafka::ApiTable table({.authorizer = given_.access->authorizer(),
                         .quotas = given_.access->quotas(),
                         .image = [requests = given_.requests] { return requests->Image(); },
                         .clock = given_.clock,
                         .replicas = replicas_.get(),
                         .auto_create_topics = options.broker.auto_create_topics,
                         .inter_broker_listener = config::InterBrokerListener(options)});
  kafka::ServeBrokerApis(backend, &table);
  if (given_.faults != nullptr) given_.faults->Install(options.id, &table);
  return table;
}

void KafkaPlane::MakeServer() {
  const NodeOptions& options = *given_.options;
  kafka::ServerOptions server;
  server.facts = {.cluster_id = given_.cluster_id,
                  .node_id = options.id,
                  .supported_features = given_.features,
                  .image = [requests = given_.requests] { return requests->Image(); }};
  server.request_bytes_max = static_cast<size_t>(options.broker.request_bytes_max);
  server.queued_request_bytes_max = MemoryBudget::OfProcess().requests();
  // Allow an idle time of at least a second. A client needs time to send its first request, and a connection is silent
  // while its fetch waits for records.
  server.idle_max = std::max(options.broker.connection_idle_max, absl::Seconds(1));
  if (options.connections_max > 0) server.connections_max = options.connections_max;
  server.listener_connections_max = options.listener_connections_max;
  server.connections_per_address_max = options.connections_per_address_max;
  server.clock = given_.clock;
  server.log_sink = given_.log_sink;
  server.response_budget = response_budget_;
  server.waits_for_open = true;
  server.admit = std::bind_front(&AccessControl::AdmitConnection, given_.access);
  server.accounts = given_.accounts;
  server.login_timeout = options.security.login_timeout;
  server.failed_login_delay = options.security.failed_login_delay;
  server.failed_logins = given_.access->failed_logins();
  server.login_frame_bytes_max = static_cast<size_t>(options.security.login_frame_bytes_max);
  server.may_be_node = [this](const CallContext& context) {
    return given_.access->MayBeNode(*given_.options, context);
  };
  server_ = kafka::Server::Make(threads_.get(), MakeTable(), std::move(server));
}

DiskReport KafkaPlane::disk_report() const {
  std::vector<std::string> paths;
  paths.reserve(directories_.size());
  for (const LogDirs::Directory& directory : directories_) paths.push_back(directory.path);
  return {given_.options, given_.files, journal_.get(), std::move(paths)};
}

void KafkaPlane::CollectMetrics(MetricsBuilder* out) const {
  out->Gauge("quorate_memory_limit_bytes", MemoryBudget::OfProcess().limit());
  if (server_ != nullptr) server_->CollectMetrics(out);
  if (journal_ == nullptr) return;
  metrics_->Collect(absl::ToUnixMillis(given_.clock->WallNow()), out);
  uint64_t bytes = 0;
  uint64_t damaged = 0;
  std::map<std::string, uint64_t> topic_bytes;
  for (const journal::KnownPartition& known : journal_->Partitions()) {
    bytes += known.bytes;
    topic_bytes[known.topic] += known.bytes;
    if (known.damaged) ++damaged;
  }
  out->Gauge("quorate_log_bytes", bytes);
  out->Gauge("quorate_replicas_damaged", damaged);
  metrics_->CollectTopics(topic_bytes, out);
}

absl::Duration KafkaPlane::JournalWriteAge() const {
  return journal_ == nullptr ? absl::ZeroDuration() : journal_->WriteAge();
}

std::vector<DirectoryId> KafkaPlane::directory_ids() const {
  std::vector<DirectoryId> ids;
  ids.reserve(directories_.size());
  for (const LogDirs::Directory& directory : directories_) ids.push_back(directory.id);
  return ids;
}

std::shared_ptr<LogReporter> KafkaPlane::MakeLogReporter(Executor* executor) {
  auto reporter = std::make_shared<LogReporter>(given_.options->id, given_.clock, executor, given_.requests,
                                                std::make_shared<JournalLogs>(journal_.get(), doubts_, executor));
  log_reporter_ = reporter;
  if (failed_directories_ > 0) reporter->OnDirectoryFailed();
  return reporter;
}

broker::ConsumerChannel* KafkaPlane::consumers() {
  if (replica_client_ != nullptr) return replica_client_.get();
  return rpc_channel_.get();
}

void KafkaPlane::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) {
  if (server_ != nullptr && (delta.everything || !delta.broker_configs.empty()))
    server_->SetLimits(ConnectionLimitsOf(*given_.options, *image));
  if (replicas_ == nullptr) {
    ListenIfCaughtUp(*image);
    if (watch_ != nullptr) watch_->OnMetadata(image, delta);
    return;
  }
  if (refuses_directories_) return;
  if (absl::Status status = CheckUnlisted(unlisted_, *image); !status.ok()) {
    refuses_directories_ = true;
    return Fail(std::move(status));
  }
  if (listening_) unlisted_.clear();
  quorate_version_ = image->quorate_version();
  journal_->SetQuorateVersion(image->quorate_version());
  if (!caught_up_ || delta.everything || !delta.broker_configs.empty())
    journal_->SetDirectoryPolicy(DirectoryPolicyOf(*image, given_.options->id, properties_));
  doubts_->OnMetadata(image, delta);
  replicas_->OnMetadata(image, delta);
  ListenIfCaughtUp(*image);
  if (watch_ != nullptr) watch_->OnMetadata(image, delta);
  if (delta.everything || delta.features_changed || !delta.topic_configs.empty() || !delta.broker_configs.empty())
    replicas_->OnSettingsChanged();
}

void KafkaPlane::OnRegistered(BrokerEpoch epoch) {
  if (epoch_.exchange(epoch.value()) == epoch.value()) return;
  ListenIfCaughtUp(*given_.requests->Image());
  if (watch_ != nullptr) watch_->SetBrokerEpoch(epoch);
  if (doubts_ != nullptr) doubts_->OnRegistered(epoch);
}

void KafkaPlane::SetLeadingEpoch(BrokerEpoch epoch) {
  if (replicas_ != nullptr) replicas_->SetBrokerEpoch(epoch);
}

// Starts listening once this broker has replayed its own registration. The controller unfences the broker soon
// afterwards, and the port must be open by then. If an unfenced broker refuses a connection, the other brokers report
// it as dead.
void KafkaPlane::ListenIfCaughtUp(const MetadataImage& image) {
  if (listening_) return;
  const BrokerInfo* self = image.FindBroker(given_.options->id);
  if (self == nullptr || self->epoch.value() != epoch_) return;
  if (is_ahead_of_metadata_) return;
  if (!caught_up_ && journal_ != nullptr) {
    const std::vector<journal::KnownPartition> stored = journal_->Partitions();
    absl::Status ahead = CheckLeaderEpochs(given_.options->id, stored, *given_.requests->Image());
    is_ahead_of_metadata_ = !ahead.ok();
    if (!ahead.ok()) return Fail(std::move(ahead));
  }
  const bool was_caught_up = caught_up_.exchange(true);
  // Running with an offline directory needs a minimum quorate.version. The cluster's version is unknown at startup, so
  // check it here.
  if (failed_directories_ > 0 && image.quorate_version() < metadata::kQuorateVersionOfflineReplicas) {
    return Fail(
        MakeError(Reason::kStorage, Outcome::kNotApplied,
                  absl::StrCat("a directory in log.dirs is offline, and running without that directory needs level ",
                               metadata::kQuorateVersionOfflineReplicas, " of quorate.version")));
  }
  if (!was_caught_up && failed_directories_ > 0) ReportFailedDirectories();
  Listen();
}

void KafkaPlane::Listen() {
  if (server_ == nullptr) return;
  if (absl::Status status = server_->Listen(); !status.ok()) Fail(std::move(status));
  listening_ = true;
}

void KafkaPlane::OnInService() {
  given_.access->OnCaughtUp();  // This broker has applied its own registration, so its ACLs are current.
  Listen();
  if (server_ != nullptr) server_->Open();
}

void KafkaPlane::OnControllerChanged() {
  if (replicas_ != nullptr) replicas_->OnControllerChanged();
}

void KafkaPlane::Stop(absl::Duration limit) {
  const std::lock_guard<std::mutex> one_at_a_time(stop_);
  if (stopped_.exchange(true)) return;
  const bool is_graceful = limit > absl::ZeroDuration();
  if (replicas_ != nullptr) {
    WaitFor(limit / kSteps, [this](auto done) { replicas_->Stop(std::move(done)); });
  }
  if (server_ != nullptr) server_->Stop(limit / kSteps);
  if (watch_ != nullptr) watch_->SetClient(nullptr);
  if (replica_client_ != nullptr) replica_client_->Stop();
  if (rpc_channel_ != nullptr) rpc_channel_->Stop();
  if (doubts_ != nullptr) doubts_->Stop(is_graceful);
  if (journal_ != nullptr && is_graceful) {
    WaitFor(limit / kSteps,
            [&](auto done) { journal_->Settle(limit / kSteps, [done](const absl::Status&) { done(); }); });
  }
}

}  // namespace quorate::node
