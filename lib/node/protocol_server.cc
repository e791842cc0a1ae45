#include "node/protocol_server.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/log_levels.h"
#include "base/memory_budget.h"
#include "base/metrics_builder.h"
#include "base/response_budget.h"
#include "cluster/replication/replicas_options.h"
#include "cluster/reports/disk_probe.h"
#include "config/listener_security.h"
#include "config/option_fields.h"
#include "config/security_keys.h"
#include "metadata/version_gate.h"
#include "net/descriptor_budget.h"
#include "node/api_hook.h"
#include "quorate/cluster_name.h"
#include "quorate/storage_adapters.h"

namespace quorate::node {
namespace {

// ProtocolServer::Stop waits in this many steps, and each gets an equal share of the time limit.
constexpr int kSteps = 3;

// Producer ids come from the active controller, in blocks.
class ControllerProducerIds final : public broker::ProducerIdSource {
 public:
  ControllerProducerIds(requests::Requests* requests, Clock* clock) : requests_(requests), clock_(clock) {}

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

// The node's static configuration, plus its cluster's name.
config::Values PropertiesOf(const ServerDependencies& given) {
  config::Values properties = config::FileValues(*given.options);
  if (!IsMadeFromText(given.cluster_id)) return properties;
  const absl::StatusOr<std::string> name =
      given.cluster_name.empty() ? ReadClusterName(given.files, given.options->metadata_dir()) : given.cluster_name;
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

kafka::NodeFacts FactsForApiVersions(const ServerDependencies& given) {
  return {.cluster_id = given.cluster_id,
          .node_id = given.options->id,
          .supported_features = given.features,
          .image = [requests = given.requests] { return requests->Image(); },
          .identity = given.identity};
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

ProtocolServer::ProtocolServer(ServerDependencies dependencies)
    : given_(std::move(dependencies)),
      properties_(PropertiesOf(given_)),
      response_budget_(std::make_shared<ResponseBudget>(ResponseBytesMax(properties_),
                                                        net::DescriptorBudget::OfProcess().response_files())),
      producer_ids_(std::make_unique<ControllerProducerIds>(given_.requests, given_.clock)) {}

ProtocolServer::~ProtocolServer() {
  Stop(absl::ZeroDuration());
  rpc_table_.reset();
  server_.reset();
  if (records_ != nullptr) records_->Detach();
}

absl::StatusOr<std::unique_ptr<ProtocolServer>> ProtocolServer::Open(ServerDependencies dependencies) {
  std::unique_ptr<ProtocolServer> server(new ProtocolServer(std::move(dependencies)));
  const NodeOptions& options = *server->given_.options;
  if (!options.is_broker) return server;
  if (options.hosts_kafka_topics) {
    std::unique_ptr<RecordPlane> records = server->given_.layer->MakePlane(server.get());
    if (absl::Status opened = records->Open(); !opened.ok()) return opened;
    server->records_ = std::move(records);
  } else {
    server->own_producer_ids_ = std::make_shared<broker::ProducerIdPool>(server->producer_ids(), options.id,
                                                                         broker::ReplicasOptions().request_timeout);
  }
  if (server->given_.has_sockets) {
    if (absl::Status started = server->StartThreads(); !started.ok()) return started;
  }
  server->MakeChannel();
  if (server->records_ != nullptr) server->records_->Start();
  return server;
}

void ProtocolServer::Fail(absl::Status why) {
  if (!failed_.exchange(true) && given_.on_disk_failed) given_.on_disk_failed(std::move(why));
}

absl::Status ProtocolServer::StartThreads() {
  if (threads_ != nullptr) return absl::OkStatus();
  absl::StatusOr<std::unique_ptr<net::IoThreads>> threads =
      net::IoThreads::Start(given_.options->broker.network_threads);
  if (!threads.ok()) return threads.status();
  threads_ = *std::move(threads);
  return absl::OkStatus();
}

void ProtocolServer::MakeChannel() {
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

absl::Status ProtocolServer::Serve(NodeListener* listener, const std::string& name, bool is_controller) {
  if (!listener->SupportsKafka()) {
    if (!given_.options->is_broker || is_controller) return absl::OkStatus();
    if (rpc_table_ == nullptr) rpc_table_ = std::make_shared<const kafka::ApiTable>(MakeTable());
    kafka::ServeKafkaCalls(listener->server(), rpc_table_, FactsForApiVersions(given_), name, given_.clock,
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

kafka::ApiTable ProtocolServer::MakeTable() const {
  const NodeOptions& options = *given_.options;
  kafka::Backend backend;
  backend.cluster_id = given_.cluster_id;
  backend.self = options.id;
  backend.requests = given_.requests;
  backend.clock = given_.clock;
  backend.auto_create_topics = options.broker.auto_create_topics;
  backend.auto_create_topics_max =
      static_cast<size_t>(config::BrokerNumber(properties_, "quorate.auto.create.topics.max"));
  backend.properties = &properties_;
  backend.log_sink = given_.log_sink;
  backend.problems = recent_problems_;
  // Node::Create has wrapped the sink.
  backend.log_levels = {given_.log_sink, LogLevels::Recognize(given_.log_sink.get())};
  backend.own_configs = given_.own_configs;
  backend.redirects_clients = [contact = contact_] { return contact->redirects_clients(); };
  backend.shard_messages = given_.shard_messages;
  backend.raft_replicas = given_.raft_replicas;
  backend.producer_ids = own_producer_ids_;
  if (records_ == nullptr) backend.record_hosts = replica_client_.get();
  if (options.is_broker) backend.log_dirs = [] { return std::vector<kafka::LogDir>(); };
  const kafka::GuardParts guard{.authorizer = given_.access->authorizer(),
                                .quotas = given_.access->quotas(),
                                .image = [requests = given_.requests] { return requests->Image(); },
                                .clock = given_.clock,
                                .auto_create_topics = options.broker.auto_create_topics,
                                .inter_broker_listener = config::InterBrokerListener(options)};
  kafka::ApiTable table = records_ != nullptr ? records_->MakeTable(backend, guard) : kafka::ApiTable(guard);
  if (records_ == nullptr) kafka::ServeClusterApis(backend, &table);
  if (given_.faults != nullptr) given_.faults->Install(options.id, &table);
  return table;
}

void ProtocolServer::MakeServer() {
  const NodeOptions& options = *given_.options;
  kafka::ServerOptions server;
  server.facts = FactsForApiVersions(given_);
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
  server.problems = recent_problems_;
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

std::vector<http::DiskFacts> ProtocolServer::DescribeDisks() const {
  if (records_ != nullptr) return records_->DescribeDisks();
  return {ProbeDisk(given_.options->id, given_.files, given_.options->metadata_dir(), /*has_journal=*/false)};
}

std::vector<HealthProblem> ProtocolServer::Problems() const {
  std::vector<HealthProblem> problems;
  if (records_ != nullptr) AppendProblems(records_->Problems(), &problems);
  AppendProblems(recent_problems_->List(given_.clock->Now()), &problems);
  AppendProblems(given_.access->Problems(), &problems);
  return problems;
}

void ProtocolServer::CollectMetrics(MetricsBuilder* out) const {
  out->Gauge("quorate_memory_limit_bytes", MemoryBudget::OfProcess().limit());
  if (server_ != nullptr) server_->CollectMetrics(out);
  if (records_ != nullptr) records_->CollectMetrics(out);
}

broker::ConsumerChannel* ProtocolServer::consumers() {
  if (replica_client_ != nullptr) return replica_client_.get();
  return rpc_channel_.get();
}

void ProtocolServer::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) {
  if (server_ != nullptr && (delta.everything || !delta.broker_configs.empty()))
    server_->SetLimits(ConnectionLimitsOf(*given_.options, *image));
  ListenIfCaughtUp(*image);
  if (watch_ != nullptr) watch_->OnMetadata(image, delta);
}

void ProtocolServer::OnRegistered(BrokerEpoch epoch) {
  if (epoch_.exchange(epoch.value()) == epoch.value()) return;
  ListenIfCaughtUp(*given_.requests->Image());
  if (watch_ != nullptr) watch_->SetBrokerEpoch(epoch);
  if (records_ != nullptr) records_->OnRegistered(epoch);
  if (own_producer_ids_ != nullptr) own_producer_ids_->SetBrokerEpoch(epoch);
}

// Starts listening once this broker has replayed its own registration. The controller unfences the broker soon
// afterwards, and the port must be open by then. If an unfenced broker refuses a connection, the other brokers report
// it as dead.
void ProtocolServer::ListenIfCaughtUp(const MetadataImage& image) {
  if (listening_ || metadata::IsBelowMinVersion(image)) return;
  const BrokerInfo* self = image.FindBroker(given_.options->id);
  if (self == nullptr || self->epoch.value() != epoch_) return;
  if (records_ == nullptr || records_->OnCaughtUp()) Listen();
}

void ProtocolServer::Listen() {
  if (server_ == nullptr) return;
  if (absl::Status status = server_->Listen(); !status.ok()) Fail(std::move(status));
  listening_ = true;
}

void ProtocolServer::ListenUnregistered() {
  const std::unique_lock<std::mutex> unless_stopping(stop_, std::try_to_lock);
  if (unless_stopping.owns_lock() && !stopped_) Listen();
}

void ProtocolServer::OnInService() {
  given_.access->OnCaughtUp();  // This broker has applied its own registration, so its ACLs are current.
  Listen();
  if (server_ != nullptr) server_->Open();
}

void ProtocolServer::Stop(absl::Duration limit) {
  const std::lock_guard<std::mutex> one_at_a_time(stop_);
  if (stopped_.exchange(true)) return;
  if (records_ != nullptr) records_->StopServing(limit / kSteps);
  if (own_producer_ids_ != nullptr) own_producer_ids_->Stop();
  if (server_ != nullptr) server_->Stop(limit / kSteps);
  if (watch_ != nullptr) watch_->SetClient(nullptr);
  if (replica_client_ != nullptr) replica_client_->Stop();
  if (rpc_channel_ != nullptr) rpc_channel_->Stop();
  if (records_ != nullptr) records_->Flush(limit / kSteps);
}

}  // namespace quorate::node
