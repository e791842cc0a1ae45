#include "node/data_plane.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <future>
#include <initializer_list>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/file_errors.h"
#include "base/memory_budget.h"
#include "base/metrics_builder.h"
#include "base/response_budget.h"
#include "broker/replicas.h"
#include "config/keys.h"
#include "config/listener_security.h"
#include "config/option_fields.h"
#include "config/options_check.h"
#include "config/topic_settings.h"
#include "controller/configs.h"
#include "groups/coordinator.h"
#include "journal/journal.h"
#include "kafka/handlers/backend.h"
#include "kafka/rpc_replica_channel.h"
#include "metadata/version_gate.h"
#include "net/descriptor_budget.h"
#include "node/api_hook.h"
#include "node/log_dirs.h"
#include "quorate/broker_options.h"
#include "quorate/cluster_name.h"
#include "quorate/kafka_errors.h"
#include "quorate/storage_adapters.h"
#include "reports/broker_probes.h"

namespace quorate::node {
namespace {

groups::Options GroupOptionsOf(const BrokerOptions& broker, const config::Values& properties) {
  groups::Options options;
  options.initial_rebalance_delay = broker.group_initial_rebalance_delay;
  options.session_timeout_min = broker.group_session_timeout_min;
  options.session_timeout_max = broker.group_session_timeout_max;
  options.members_max = broker.group_size_max;
  options.metadata_bytes_max = broker.offset_metadata_bytes_max;
  options.offsets_retention = broker.offsets_retention;
  options.offsets_check_interval = broker.offsets_retention_check_interval;
  const auto time = [&](absl::string_view name) { return absl::Milliseconds(config::BrokerNumber(properties, name)); };
  options.consumer_session_timeout = time("group.consumer.session.timeout.ms");
  options.consumer_heartbeat_interval = time("group.consumer.heartbeat.interval.ms");
  options.consumer_assignment_interval = time("group.consumer.assignment.interval.ms");
  options.consumer_members_max = static_cast<int32_t>(config::BrokerNumber(properties, "group.consumer.max.size"));
  const auto count = [&](absl::string_view name) {
    return static_cast<size_t>(config::BrokerNumber(properties, name));
  };
  options.total_groups_max = count("quorate.coordinator.groups.max");
  options.total_members_max = count("quorate.coordinator.members.max");
  options.total_offsets_max = count("quorate.coordinator.offsets.max");
  return options;
}

// Returns the dynamic value of a config that holds a duration. The value may be set for this broker or for all brokers.
// Returns nullopt if there is no dynamic value. The broker then uses the static value in ReplicasOptions.
std::optional<absl::Duration> DynamicDuration(absl::string_view key,
                                              std::initializer_list<const config::Values*> layers) {
  for (const config::Values* values : layers) {
    const auto set = values->find(key);
    if (set == values->end()) continue;
    const absl::StatusOr<int64_t> number =
        config::ParseNumber(*config::FindKey(config::Resource::kBroker, key), set->second);
    if (number.ok()) return absl::Milliseconds(*number);
  }
  return std::nullopt;
}

// Returns a broker config's value from the first of `layers` that sets it. Returns the default if none does.
int64_t BrokerNumber(absl::string_view name, std::initializer_list<const config::Values*> layers) {
  const config::Key& key = *config::FindKey(config::Resource::kBroker, name);
  for (const config::Values* values : layers) {
    const auto set = values->find(name);
    if (set == values->end()) continue;
    const absl::StatusOr<int64_t> number = config::ParseNumber(key, set->second);
    if (number.ok()) return *number;
  }
  return config::ParseNumber(key, key.value.value_or("")).value_or(0);
}

// `replicas` holds "*", or entries like "0:1" for partition 0 on broker 1.
partition::ThrottleSettings ThrottleOf(const std::vector<std::string>& replicas, NodeId broker, int64_t rate) {
  partition::ThrottleSettings throttle;
  if (replicas.empty()) return throttle;
  throttle.rate = std::max<int64_t>(rate, 1);
  for (const std::string& replica : replicas) {
    const std::pair<absl::string_view, absl::string_view> parts = absl::StrSplit(replica, ':');
    int32_t partition = 0;
    int32_t id = 0;
    if (absl::SimpleAtoi(parts.first, &partition) && absl::SimpleAtoi(parts.second, &id) && id == broker.value())
      throttle.partitions.push_back(partition);
    throttle.all_partitions = throttle.all_partitions || replica == "*";
  }
  std::sort(throttle.partitions.begin(), throttle.partitions.end());
  return throttle;
}

// Computes a topic's effective settings for its replicas. Each value comes from the first source that sets it: the
// topic's configs, this broker's dynamic configs, the cluster-wide defaults, or this node's properties file
// (config/topic_settings.h). `file` holds the configs of that file (NodeOptions::properties).
partition::Settings TopicSettingsOf(const MetadataImage& image, const TopicInfo& topic, NodeId broker,
                                    const config::Values& file) {
  const config::TopicSettings now =
      config::Resolve({&image.TopicConfigs(topic.id), &image.BrokerConfigs(broker), &image.ClusterConfigs(), &file});
  partition::Settings settings;
  settings.min_insync_replicas = now.min_insync_replicas;
  if (image.quorate_version() >= kQuorateVersionElr) {
    // Use at least the min ISR that the controller uses. With a lower value, the high watermark could advance past the
    // log end of an eligible leader replica (ELR). Electing that replica would then lose committed records.
    settings.min_insync_replicas =
        std::max(now.min_insync_replicas, static_cast<int32_t>(controller::MinIsrOf(image, topic.id)));
  }
  settings.max_message_bytes = now.max_message_bytes;
  settings.max_decompressed_message_bytes = now.max_decompressed_message_bytes;
  if (now.compression != config::CompressionType::kProducer)
    settings.compression = static_cast<int8_t>(now.compression);
  settings.gzip_level = now.compression_gzip_level;
  settings.lz4_level = now.compression_lz4_level;
  settings.zstd_level = now.compression_zstd_level;
  settings.log_append_time = now.log_append_time;
  settings.timestamp_before_max = config::Millis(now.message_timestamp_before_max_ms);
  settings.timestamp_after_max = config::Millis(now.message_timestamp_after_max_ms);
  settings.delete_old = now.cleanup_delete;
  settings.compact = now.cleanup_compact;
  settings.retention = config::Millis(now.retention_ms);
  settings.retention_bytes = now.retention_bytes;
  settings.segment_bytes = now.segment_bytes;
  settings.segment_age = config::Millis(now.segment_ms);
  settings.segment_jitter = config::Millis(now.segment_jitter_ms);
  settings.index_interval_bytes = now.index_interval_bytes;
  settings.delete_retention = config::Millis(now.delete_retention_ms);
  settings.min_compaction_lag = config::Millis(now.min_compaction_lag_ms);
  settings.max_compaction_lag = config::Millis(now.max_compaction_lag_ms);
  settings.min_cleanable_dirty_ratio = now.min_cleanable_dirty_ratio;
  const auto dynamic_duration = [&](absl::string_view key) {
    return DynamicDuration(key, {&image.BrokerConfigs(broker), &image.ClusterConfigs()});
  };
  settings.producer_id_expiration = dynamic_duration("producer.id.expiration.ms");
  settings.compaction_interval = dynamic_duration("log.cleaner.backoff.ms");
  const auto broker_number = [&](absl::string_view key) {
    return BrokerNumber(key, {&image.BrokerConfigs(broker), &image.ClusterConfigs(), &file});
  };
  const auto broker_int = [&](absl::string_view key) { return static_cast<int32_t>(broker_number(key)); };
  settings.leader_throttle =
      ThrottleOf(now.leader_throttled_replicas, broker, broker_number("leader.replication.throttled.rate"));
  settings.follower_throttle =
      ThrottleOf(now.follower_throttled_replicas, broker, broker_number("follower.replication.throttled.rate"));
  settings.producers_max = broker_int("quorate.partition.producers.max");
  if (image.quorate_version() < broker::kQuorateVersionProducerBudget)
    settings.producers_max = std::min<int32_t>(settings.producers_max, partition::Producers::kProducersMax);
  settings.decompression_ratio_max = broker_int("quorate.decompression.ratio.max");
  return settings;
}

// DataPlane::Stop waits in this many steps, and each gets an equal share of the time limit.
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
class DataPlane::ProducerIds final : public broker::ProducerIdSource {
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
config::Values PropertiesOf(const DataPlaneDependencies& given) {
  config::Values properties = config::FileValues(*given.options);
  if (!IsMadeFromText(given.cluster_id)) return properties;
  const absl::StatusOr<std::string> name = ReadClusterName(given.files, given.options->metadata_dir());
  if (name.ok()) properties[kafka::kClusterIdProperty] = *name;
  return properties;
}

uint64_t ResponseBytesMax(const config::Values& properties) {
  constexpr char kKey[] = "quorate.queued.max.response.bytes";
  return properties.contains(kKey) ? static_cast<uint64_t>(config::BrokerNumber(properties, kKey))
                                   : MemoryBudget::OfProcess().responses();
}

}  // namespace

DataPlane::DataPlane(DataPlaneDependencies dependencies)
    : given_(std::move(dependencies)),
      properties_(PropertiesOf(given_)),
      response_budget_(std::make_shared<ResponseBudget>(ResponseBytesMax(properties_),
                                                        net::DescriptorBudget::OfProcess().response_files())) {}

DataPlane::~DataPlane() { Stop(absl::ZeroDuration()); }

absl::StatusOr<std::unique_ptr<DataPlane>> DataPlane::Open(DataPlaneDependencies dependencies) {
  std::unique_ptr<DataPlane> plane(new DataPlane(std::move(dependencies)));
  if (!plane->given_.options->is_broker) return plane;
  if (absl::Status opened = plane->OpenJournal(); !opened.ok()) return opened;
  if (plane->given_.has_sockets) {
    if (absl::Status started = plane->StartThreads(); !started.ok()) return started;
  }
  plane->MakeReplicas();
  return plane;
}

void DataPlane::Fail(absl::Status why) {
  if (!failed_.exchange(true) && given_.on_disk_failed) given_.on_disk_failed(std::move(why));
}

// While quorate.version is below kQuorateVersionOfflineReplicas, one failed directory fails the whole broker. At those
// versions, a broker can't report a failed directory to the controller. If the broker kept running, a lost replica
// would leave the ISR only by falling behind, which never happens on an idle partition. A reassignment could then count
// the lost replica as a good copy.
void DataPlane::OnDirectoryFailed(absl::Status why) {
  // A journal can fail while OpenJournal is still running, so `directories_` may not be read here.
  if (++failed_directories_ >= given_.options->log_dirs.size()) return Fail(std::move(why));
  if (!caught_up_) return;  // the cluster's version is still unknown, so ListenIfCaughtUp decides
  if (quorate_version_ < metadata::kQuorateVersionOfflineReplicas) return Fail(std::move(why));
  ReportFailedDirectories();
}

void DataPlane::ReportFailedDirectories() {
  if (const std::shared_ptr<LogReporter> reporter = log_reporter_.lock()) reporter->OnDirectoryFailed();
}

absl::Status DataPlane::OpenJournal() {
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

absl::Status DataPlane::StartThreads() {
  if (threads_ != nullptr) return absl::OkStatus();
  absl::StatusOr<std::unique_ptr<net::IoThreads>> threads =
      net::IoThreads::Start(given_.options->broker.network_threads);
  if (!threads.ok()) return threads.status();
  threads_ = *std::move(threads);
  return absl::OkStatus();
}

broker::ReplicaChannel* DataPlane::MakeChannel() {
  std::string listener = config::InterBrokerListener(*given_.options);
  const auto image = [requests = given_.requests] { return requests->Image(); };
  if (!given_.has_sockets) {
    rpc_channel_ =
        std::make_unique<kafka::RpcReplicaChannel>(given_.client, given_.cluster_id, std::move(listener), image);
    return rpc_channel_.get();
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
  return replica_client_.get();
}

void DataPlane::MakeReplicas() {
  const NodeOptions& options = *given_.options;
  producer_ids_ = std::make_unique<ProducerIds>(given_.requests, given_.clock);
  broker::ReplicasOptions replicas;
  replicas.self = options.id;
  // Any non-empty value means the rack-aware selector, because config validation rejects every other selector class.
  const auto selector = properties_.find("replica.selector.class");
  replicas.rack_aware_reads = selector != properties_.end() && !selector->second.empty();
  replicas.response_budget = response_budget_;
  replicas.replica_lag_time_max = options.broker.replica_lag_time_max;
  replicas.silence = SilenceBoundsOf(options);
  // Enforce a minimum wait and size. Otherwise the leader responds at once, and an idle follower spins.
  replicas.fetch_wait_max = std::max(options.broker.replica_fetch_wait_max, absl::Milliseconds(10));
  replicas.fetch_backoff = options.broker.replica_fetch_backoff;
  replicas.fetch_min_bytes = std::max<int32_t>(options.broker.replica_fetch_bytes_min, 1);
  replicas.fetch_response_max_bytes = std::max<int32_t>(options.broker.replica_fetch_response_bytes_max, 1);
  replicas.fetch_partition_max_bytes = options.broker.replica_fetch_bytes_max;
  replicas.client_fetch_max_bytes = options.broker.fetch_bytes_max;
  replicas.producer_id_expiration = options.broker.producer_id_expiration;
  replicas.producer_state_bytes =
      static_cast<uint64_t>(config::BrokerNumber(properties_, "quorate.producer.state.bytes"));
  if (replicas.producer_state_bytes == 0) replicas.producer_state_bytes = MemoryBudget::OfProcess().producers();
  replicas.coordinator_state_bytes = MemoryBudget::OfProcess().coordinators();
  replicas.producer_retry_window =
      absl::Milliseconds(config::BrokerNumber(properties_, "quorate.producer.retry.window.ms"));
  replicas.fetch_sessions_max = static_cast<size_t>(options.broker.fetch_sessions_max);
  replicas.fetch_sessions_bytes_max = MemoryBudget::OfProcess().one_message();  // a session keeps its request
  replicas.retention_check_interval = options.broker.retention_check_interval;
  replicas.compaction_check_interval = options.broker.compaction_check_interval;
  replicas.groups_commit_timeout = options.broker.offsets_commit_timeout;
  replicas.transaction_timeout_max = options.broker.transaction_timeout_max;
  replicas.transactional_id_expiration = options.broker.transactional_id_expiration;
  const int64_t stray_delay_ms = config::BrokerNumber(properties_, "quorate.stray.delete.delay.ms");
  replicas.stray_delete_delay = stray_delay_ms < 0 ? absl::InfiniteDuration() : absl::Milliseconds(stray_delay_ms);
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
  dependencies.channel = MakeChannel();
  dependencies.log_sink = given_.log_sink;
  dependencies.settings = [this](const MetadataImage& image, const TopicInfo& topic) {
    return TopicSettingsOf(image, topic, given_.options->id, properties_);
  };
  dependencies.make_coordinator = [groups = GroupOptionsOf(options.broker, properties_), random = given_.random] {
    return groups::Coordinator::Make(groups, random);
  };
  dependencies.metadata_barrier = [requests = given_.requests](broker::ChannelDone<Offset> done) {
    requests->FreshImage(CallContext(), [done = std::move(done)](absl::StatusOr<requests::FreshImage> fresh) mutable {
      if (!fresh.ok()) return std::move(done)(fresh.status());
      if (fresh->stale)
        return std::move(done)(
            absl::UnavailableError("the quorum didn't confirm in time that this node's metadata is current"));
      std::move(done)(fresh->image->provenance().end);
    });
  };
  dependencies.controller_clock = std::bind_front(&ReadControllerClock, given_.requests, given_.clock);
  dependencies.on_broken = [this](absl::Status why) { Fail(std::move(why)); };
  replicas_ = broker::Replicas::Make(replicas, std::move(dependencies));
}

absl::Status DataPlane::Serve(NodeListener* listener, const std::string& name, bool is_controller) {
  if (!listener->SupportsKafka()) {
    if (replicas_ == nullptr || is_controller) return absl::OkStatus();
    kafka::ServeReplicas(listener->server(), replicas_.get(), given_.access->authorizer());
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

kafka::ApiTable DataPlane::MakeTable() const {
  const NodeOptions& options = *given_.options;
  kafka::Backend backend;
  backend.cluster_id = given_.cluster_id;
  backend.self = options.id;
  backend.requests = given_.requests;
  backend.clock = given_.clock;
  backend.replicas = replicas_.get();
  if (replicas_ != nullptr) backend.groups = replicas_->groups();
  if (replicas_ != nullptr) backend.transactions = replicas_->transactions();
  backend.auto_create_topics = options.broker.auto_create_topics;
  backend.auto_create_topics_max =
      static_cast<size_t>(config::BrokerNumber(properties_, "quorate.auto.create.topics.max"));
  backend.properties = &properties_;
  backend.log_sink = given_.log_sink;
  backend.own_configs = given_.own_configs;
  backend.redirects_clients = [contact = contact_] { return contact->redirects_clients(); };
  if (journal_ != nullptr) {
    backend.log_dirs = [this] { return DescribeDirectories(); };
  }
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

void DataPlane::MakeServer() {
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
  server.login_frame_bytes_max = static_cast<size_t>(options.security.login_frame_bytes_max);
  server.may_be_node = [this](const CallContext& context) { return MayBeNode(context); };
  server_ = kafka::Server::Make(threads_.get(), MakeTable(), std::move(server));
}

// Returns whether the request could come from another node of the cluster. With an authorizer, the sender needs the
// CLUSTER_ACTION permission. Without an authorizer, the request must have arrived on a controller listener, the
// inter-broker listener, or a PLAINTEXT listener.
bool DataPlane::MayBeNode(const CallContext& context) const {
  if (const std::shared_ptr<security::Authorizer>& authorizer = given_.access->authorizer(); authorizer != nullptr) {
    return authorizer->AccessOf(context, "Connect").Allows(AclOperation::kClusterAction, security::Resource::Cluster());
  }
  const NodeOptions& options = *given_.options;
  return options.security.Of(context.listener).protocol() == SecurityProtocol::kPlaintext ||
         options.IsControllerListener(context.listener) || context.listener == config::InterBrokerListener(options);
}

http::DiskFacts DataPlane::DescribeDisk(const std::string& path) const {
  const auto known = [](const absl::StatusOr<uint64_t>& bytes) {
    return bytes.ok() ? static_cast<int64_t>(*bytes) : -1;
  };
  http::DiskFacts disk{.node = given_.options->id,
                       .path = path,
                       .free_bytes = known(given_.files->FreeBytes(path)),
                       .total_bytes = known(given_.files->TotalBytes(path))};
  // Probe the disk by reading the directory's identity file. The journal notices a failure only when it uses the disk.
  const absl::StatusOr<std::optional<DirectoryIdentity>> read = ReadDirectoryIdentity(given_.files, path);
  if (ErrnoOf(read.status()) == EIO) disk.status = read.status();
  // A missing directory is an error only if it is one of log.dirs. The metadata directory needn't exist, because an
  // application may keep the metadata log in memory.
  const bool has_journal = std::ranges::count(directories_, path, &LogDirs::Directory::path) > 0;
  if (has_journal && read.ok() && !read->has_value()) {
    disk.status =
        MakeError(Reason::kStorage, Outcome::kNotApplied, "the directory is missing, or its disk isn't mounted");
  }
  // Report no sizes for a failed disk. If the disk is unmounted, the sizes would describe the parent file system.
  if (!disk.status.ok()) disk.free_bytes = disk.total_bytes = -1;
  return disk;
}

std::vector<http::DiskFacts> DataPlane::DescribeDisks() const {
  std::vector<http::DiskFacts> disks;
  const std::string& metadata = given_.options->metadata_dir();
  // Directories() reports failed and hung directories, but is costly because it lists all partitions. A node with a
  // single directory halts when that directory fails, so it needs the call only while a write hangs.
  std::vector<journal::DirectoryState> states;
  if (directories_.size() > 1 || JournalWriteAge() > journal::kHungAfter) states = journal_->Directories();
  for (const LogDirs::Directory& directory : directories_) {
    http::DiskFacts& disk = disks.emplace_back(DescribeDisk(directory.path));
    disk.reserve_bytes = static_cast<int64_t>(std::max(given_.options->broker.reserve_bytes, config::kReserveBytesMin));
    for (const journal::DirectoryState& state : states) {
      if (state.path == directory.path) disk.status.Update(state.status);
    }
  }
  if (std::none_of(disks.begin(), disks.end(), [&](const http::DiskFacts& disk) { return disk.path == metadata; })) {
    disks.push_back(DescribeDisk(metadata));
  }
  return disks;
}

void DataPlane::CollectMetrics(MetricsBuilder* out) const {
  out->Gauge("quorate_memory_limit_bytes", MemoryBudget::OfProcess().limit());
  if (server_ != nullptr) server_->CollectMetrics(out);
  if (journal_ == nullptr) return;
  metrics_->Collect(absl::ToUnixMillis(given_.clock->WallNow()), out);
  uint64_t bytes = 0;
  uint64_t damaged = 0;
  for (const journal::KnownPartition& known : journal_->Partitions()) {
    bytes += known.bytes;
    if (known.damaged) ++damaged;
  }
  out->Gauge("quorate_log_bytes", bytes);
  out->Gauge("quorate_replicas_damaged", damaged);
}

absl::Duration DataPlane::JournalWriteAge() const {
  return journal_ == nullptr ? absl::ZeroDuration() : journal_->WriteAge();
}

std::vector<DirectoryId> DataPlane::directory_ids() const {
  std::vector<DirectoryId> ids;
  ids.reserve(directories_.size());
  for (const LogDirs::Directory& directory : directories_) ids.push_back(directory.id);
  return ids;
}

std::vector<kafka::LogDir> DataPlane::DescribeDirectories() const {
  std::vector<kafka::LogDir> all;
  std::set<PartitionId> listed;
  for (const journal::DirectoryState& state : journal_->Directories()) {
    kafka::LogDir& directory = all.emplace_back();
    directory.path = state.path;
    for (const journal::KnownPartition& known : state.partitions) {
      listed.insert({TopicId(known.key.topic), known.key.partition});
      if (!state.status.ok()) continue;  // as in Kafka, a directory that is offline lists nothing
      // For a damaged replica, the reported lag is the number of offsets from the first corrupt record to the log end.
      // The health check finds damaged leaders by this lag.
      int64_t lag = known.damaged ? std::max<int64_t>(known.end - known.undamaged_end, 0) : 0;
      if (known.unmounted) lag = std::max<int64_t>(known.end - known.start, 1);
      directory.partitions.push_back({known.topic, known.key.partition, static_cast<int64_t>(known.bytes), lag});
    }
    if (!state.status.ok()) {
      directory.status = MakeKafkaError(kafka_errors::kKafkaStorageError, state.status.message());
    } else {
      const http::DiskFacts disk = DescribeDisk(state.path);
      directory.usable_bytes = disk.free_bytes;
      directory.total_bytes = disk.total_bytes;
      if (!disk.status.ok()) directory.status = MakeKafkaError(kafka_errors::kKafkaStorageError, disk.status.message());
    }
  }
  const auto online = std::find_if(all.begin(), all.end(), [](const kafka::LogDir& one) { return one.status.ok(); });
  if (online == all.end()) return all;
  // Add the partitions that are assigned to this broker but still empty. The journal doesn't list a partition until its
  // first record is written.
  const MetadataImagePtr image = given_.requests->Image();
  image->ForEachReplicaOf(given_.options->id, [&](const PartitionId& id, const PartitionInfo&) {
    const std::optional<TopicInfo> topic = image->FindTopic(id.topic);
    if (topic.has_value() && !listed.contains(id)) {
      online->partitions.push_back({std::string(topic->name), id.partition, 0, 0});
    }
    return true;
  });
  return all;
}

std::shared_ptr<LogReporter> DataPlane::MakeLogReporter(Executor* executor) {
  auto reporter = std::make_shared<LogReporter>(given_.options->id, given_.clock, executor, journal_.get(),
                                                given_.requests, doubts_);
  log_reporter_ = reporter;
  if (failed_directories_ > 0) reporter->OnDirectoryFailed();
  return reporter;
}

broker::ConsumerChannel* DataPlane::consumers() {
  if (replica_client_ != nullptr) return replica_client_.get();
  return rpc_channel_.get();
}

void DataPlane::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) {
  if (replicas_ == nullptr || refuses_directories_) return;
  if (absl::Status status = CheckUnlisted(unlisted_, *image); !status.ok()) {
    refuses_directories_ = true;
    return Fail(std::move(status));
  }
  if (listening_) unlisted_.clear();
  quorate_version_ = image->quorate_version();
  journal_->SetQuorateVersion(image->quorate_version());
  doubts_->OnMetadata(image, delta);
  replicas_->OnMetadata(image, delta);
  ListenIfCaughtUp(*image);
  if (watch_ != nullptr) watch_->OnMetadata(image, delta);
  if (delta.everything || delta.features_changed || !delta.topic_configs.empty() || !delta.broker_configs.empty())
    replicas_->OnSettingsChanged();
}

void DataPlane::OnRegistered(BrokerEpoch epoch) {
  if (journal_ == nullptr || epoch_.exchange(epoch.value()) == epoch.value()) return;
  ListenIfCaughtUp(*given_.requests->Image());
  if (watch_ != nullptr) watch_->SetBrokerEpoch(epoch);
  doubts_->OnRegistered(epoch);
}

void DataPlane::SetLeadingEpoch(BrokerEpoch epoch) {
  if (replicas_ != nullptr) replicas_->SetBrokerEpoch(epoch);
}

// Starts listening once this broker has replayed its own registration. The controller unfences the broker soon
// afterwards, and the port must be open by then. If an unfenced broker refuses a connection, the other brokers report
// it as dead.
void DataPlane::ListenIfCaughtUp(const MetadataImage& image) {
  if (listening_) return;
  const BrokerInfo* self = image.FindBroker(given_.options->id);
  if (self == nullptr || self->epoch.value() != epoch_) return;
  if (is_ahead_of_metadata_) return;
  if (absl::Status ahead = caught_up_ ? absl::OkStatus() : CheckLeaderEpochs(); !ahead.ok()) {
    is_ahead_of_metadata_ = true;
    return Fail(std::move(ahead));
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

// A log can have a later leader epoch than current metadata only if the metadata has gone back in time. Such a replica
// can't lead. Once elections had caught up with its epoch, it would take other records of that epoch for its own.
absl::Status DataPlane::CheckLeaderEpochs() const {
  const std::vector<journal::KnownPartition> stored = journal_->Partitions();
  const MetadataImagePtr image = given_.requests->Image();  // read second, so that it is no older than the logs
  for (const journal::KnownPartition& log : stored) {
    const std::optional<PartitionInfo> info = image->FindPartition(TopicId(log.key.topic), log.key.partition);
    if (!info.has_value() || !info->HasReplica(given_.options->id) || log.newest_epoch.value() <= info->leader_epoch)
      continue;
    return MakeError(Reason::kRefused, Outcome::kNotApplied,
                     absl::StrCat("the log of ", log.topic, "-", log.key.partition, " has leader epoch ",
                                  log.newest_epoch.value(), ", but the metadata is only at epoch ", info->leader_epoch,
                                  ", so it is older than the records. Stop all nodes and run quorate storage "
                                  "recover-quorum, or give this broker an empty disk"));
  }
  return absl::OkStatus();
}

void DataPlane::Listen() {
  if (server_ == nullptr) return;
  if (absl::Status status = server_->Listen(); !status.ok()) Fail(std::move(status));
  listening_ = true;
}

void DataPlane::OnInService() {
  given_.access->OnCaughtUp();  // This broker has applied its own registration, so its ACLs are current.
  Listen();
  if (server_ != nullptr) server_->Open();
}

void DataPlane::OnControllerChanged() {
  if (replicas_ != nullptr) replicas_->OnControllerChanged();
}

void DataPlane::Stop(absl::Duration limit) {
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
