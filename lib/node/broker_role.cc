#include "node/broker_role.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/awaited.h"
#include "cluster/health/monitor/member_parts.h"
#include "cluster/reports/disk_probe.h"
#include "cluster/requests/shared_retention.h"
#include "cluster/sharded_state/plane.h"
#include "config/option_fields.h"
#include "config/property_defaults.h"
#include "metadata/default_replicas.h"
#include "metadata/deleted_topics_section.h"
#include "metadata/expired_certificate.h"
#include "metadata/former_epoch.h"
#include "metadata/hosting.h"
#include "metadata/min_isr.h"
#include "metadata/records.h"
#include "metadata/shard_feature.h"
#include "metadata/version_gate.h"
#include "node/broker_settings.h"
#include "quorate/status.h"
#include "storage/layout.h"
#include "wire/errors.h"

namespace quorate::node {
namespace {

// A missing or damaged file only costs the wait for the former session.
std::optional<BrokerEpoch> ReadBrokerEpoch(FileSystem* files, const std::string& directory) {
  constexpr uint64_t kBytesMax = 32;
  const absl::StatusOr<std::string> text =
      storage::ReadFile(files, storage::JoinPath(directory, kBrokerEpochName), kBytesMax);
  int64_t epoch = 0;
  if (!text.ok() || !absl::SimpleAtoi(*text, &epoch)) return std::nullopt;
  return BrokerEpoch(epoch);
}

}  // namespace

BrokerRole::BrokerRole(const NodeOptions& options, const NodeDependencies& dependencies, Parts parts)
    : options_(options), dependencies_(dependencies), parts_(std::move(parts)) {
  broker::LifecycleOptions broker;
  broker.id = options_.id;
  broker.cluster_id = parts_.cluster_id;
  broker.endpoints = parts_.endpoints;
  broker.features = parts_.features;
  if (records_ != nullptr) {
    records_->AddToRegistration(&broker);
    log_reporters_.push_back(records_->MakeLogReporter(parts_.executor));
  } else {
    // The broker keeps its places. The controller compares an application's logs before it uses them.
    broker.log_dirs = {parts_.metadata_directory};
    broker.previous_epoch = BrokerEpoch(INT64_MAX);
  }
  if (const auto former = HasDisk() ? ReadBrokerEpoch(dependencies_.files, options_.metadata_dir()) : std::nullopt)
    broker.features.push_back(metadata::FeatureOfFormerEpoch(*former));
  if (parts_.shards != nullptr || raft_ != nullptr) {
    broker.features.push_back(
        metadata::FeatureOf(options_.hosts_kafka_topics ? metadata::Hosting::kBoth : metadata::Hosting::kApplication));
  }
  if (raft_ != nullptr) broker.features.push_back(metadata::FeatureOfRaftDisk(raft_->disk()));
  if (parts_.shards != nullptr) {
    log_reporters_.push_back(std::make_shared<LogReporter>(options_.id, dependencies_.clock, parts_.executor,
                                                           parts_.requests, parts_.shards));
    parts_.shards->SetReporter(log_reporters_.back());
    broker.features.push_back(
        {std::string(metadata::kAcknowledgementFeature), 0, metadata::kAcknowledgementVersionMax});
  }
  if (options_.hosts_kafka_topics && options_.default_replication_factor > 0)
    broker.features.push_back(
        metadata::FeatureOfDefault(metadata::kNamedFactorFeature, options_.default_replication_factor));
  if (options_.properties.contains(metadata::kMinIsrKey)) {
    broker.features.push_back(metadata::FeatureOfDefault(
        metadata::kDefaultMinIsrFeature, config::BrokerNumber(options_.properties, metadata::kMinIsrKey)));
  }
  if (records_ != nullptr)
    std::ranges::move(requests::FeaturesOfRetention(options_.properties), std::back_inserter(broker.features));
  if (const MemberParts* member = dependencies_.member.get(); member != nullptr) {
    broker.features.insert(broker.features.end(), member->features.begin(), member->features.end());
  }
  if (const std::optional<Endpoint>& own = options_.data_plane_endpoint; own.has_value())
    broker.endpoints.push_back({{std::string(kDataPlaneListener), own->host, own->port}});
  if (!options_.rack.empty()) broker.rack = options_.rack;
  broker.heartbeat_interval = options_.broker_heartbeat_interval;
  broker.session_timeout = options_.broker_session_timeout;
  broker.initial_registration_timeout = options_.initial_registration_timeout;
  // A property that repeats the key's default doesn't contradict the field, and must not be ignored.
  if (broker.initial_registration_timeout == absl::InfiniteDuration() &&
      options_.properties.contains("initial.broker.registration.timeout.ms"))
    broker.initial_registration_timeout = config::defaults::kInitialRegistrationTimeout;
  broker.must_stay_fenced = [records = records_, shards = parts_.shards] {
    return (records != nullptr && records->is_ahead_of_metadata()) || (shards != nullptr && shards->IsStuck());
  };
  broker::LifecycleListener listener;
  listener.on_change = [this](const broker::LifecycleStatus& now) { OnBrokerStatus(now); };
  listener.on_failed = [this](absl::Status why) { parts_.halt(std::move(why)); };
  lifecycle_ = broker::Lifecycle::Make(std::move(broker), dependencies_.clock, dependencies_.random, parts_.executor,
                                       parts_.controller, dependencies_.log_sink, std::move(listener));
  probes_ = std::make_shared<BrokerProbes>(
      BrokerProbes::Parts{options_.id, SilenceBoundsOf(options_), options_.broker.replica_lag_time_max,
                          dependencies_.clock, parts_.executor, parts_.data->channel(), parts_.requests,
                          parts_.data->contact(), dependencies_.log_sink, parts_.write_age});
}

RoomReporter::Parts BrokerRole::PartsForRoomReporter() const {
  const auto measure = [this] {
    if (records_ != nullptr) return records_->MeasureUse();
    return DiskUse{RoomOn(ProbeDisk(options_.id, dependencies_.files, options_.metadata_dir(), /*has_journal=*/false))};
  };
  return {ControllerConfigOf(options_), dependencies_.clock, dependencies_.executors, parts_.requests, measure};
}

void BrokerRole::Start() {
  lifecycle_->Start();
  lifecycle_->SetReady();
  if (raft_ == nullptr) return;
  // Raft groups need the port without a controller. It stays closed for a moment, because a refused connection is what
  // proves to a controller that the previous process is dead.
  constexpr absl::Duration kClosedMax = absl::Seconds(1);
  parts_.executor->PostAt(dependencies_.clock->Now() + kClosedMax, [this] { parts_.data->ListenUnregistered(); });
}

void BrokerRole::Stop() {
  lifecycle_->Stop();
  for (const auto& reporter : log_reporters_) reporter->Stop();
  room_reporter_.Stop();
  probes_->Stop();
  if (parts_.shards != nullptr) parts_.shards->Stop();
  if (raft_ != nullptr) raft_->Stop();
}

void BrokerRole::StopClients(absl::Duration timeout) {
  if (records_ == nullptr || timeout <= absl::ZeroDuration()) return;
  Awaited<bool> stopped;
  records_->StopClients(/*finishes_writes=*/true, timeout, [done = stopped.Callback()] { done(true); });
  stopped.WaitFor(std::min(timeout / 2, absl::Hours(24)));
}

// The hand-over ends with this broker fenced, and the coordinators then refuse its consumers' commits.
void BrokerRole::BeginControlledShutdown(absl::Duration timeout, absl::AnyInvocable<void(absl::Status) &&> done) {
  if (records_ == nullptr) return HandOver(timeout, std::move(done));
  const Instant began = dependencies_.clock->Now();
  records_->StopClients(/*finishes_writes=*/false, timeout, [this, began, timeout, done = std::move(done)]() mutable {
    HandOver(std::max(timeout - (dependencies_.clock->Now() - began), timeout / 2), std::move(done));
  });
}

void BrokerRole::HandOver(absl::Duration timeout, absl::AnyInvocable<void(absl::Status) &&> done) {
  if (raft_ == nullptr) return HandOverPartitions(timeout, std::move(done));
  // Raft groups go first. They need no controller, and their new leaders are then recorded in one step.
  const Instant now = dependencies_.clock->Now();
  raft_->Drain(now + timeout / 2, [this, now, timeout, done = std::move(done)](const absl::Status& drained) mutable {
    HandOverPartitions(std::max(timeout - (dependencies_.clock->Now() - now), timeout / 4),
                       [drained, done = std::move(done)](const absl::Status& moved) mutable {
                         std::move(done)(drained.ok() ? moved : drained);
                       });
  });
}

void BrokerRole::HandOverPartitions(absl::Duration timeout, absl::AnyInvocable<void(absl::Status) &&> done) {
  lifecycle_->BeginControlledShutdown(timeout, [shards = parts_.shards, deadline = dependencies_.clock->Now() + timeout,
                                                done = std::move(done)](absl::Status moved) mutable {
    if (!moved.ok() || shards == nullptr) return std::move(done)(std::move(moved));
    shards->AwaitHandOvers(deadline, std::move(done));
  });
}

// The first image at kQuorateVersionMin arrives like a snapshot. It names the earlier deletions, so that those topics'
// logs are removed instead of becoming strays.
void BrokerRole::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) {
  const bool is_withheld = metadata::IsBelowMinVersion(*image);
  if (!is_withheld && !withheld_.has_value()) return Show(image, delta);
  if (!withheld_.has_value()) withheld_.emplace().base = delta.base;
  withheld_->everything = true;
  std::ranges::copy(delta.topics_transient, std::back_inserter(withheld_->topics_transient));
  for (const MetadataDelta::Topic& topic : delta.topics_deleted) withheld_->topics_transient.push_back(topic.id);
  if (!is_withheld) Show(image, *std::exchange(withheld_, std::nullopt));
}

void BrokerRole::Show(const MetadataImagePtr& image, const MetadataDelta& delta) {
  if (records_ != nullptr) records_->OnMetadata(image, delta);
  parts_.data->OnMetadata(image, delta);
  if (parts_.shards != nullptr) parts_.shards->OnMetadata(image, delta);
  if (raft_ != nullptr) raft_->OnMetadata(image, delta);
  for (const auto& reporter : log_reporters_) reporter->OnMetadata(image, delta);
  room_reporter_.OnMetadata(image, delta);
  lifecycle_->OnMetadata(image->provenance().end, metadata::LastRecovery(*image).broker_epoch_base);
  // When another broker begins a controlled shutdown, the controller writes a metadata record. The departing broker may
  // stop only after all remaining brokers have seen that record (KIP-500). The controller learns from heartbeats how
  // much metadata each broker has seen. So send a heartbeat as soon as the record arrives. Kafka waits for the next
  // regular heartbeat, which can delay each graceful shutdown by a whole heartbeat interval.
  const auto others_wait = [this](const BrokerInfo& broker) {
    return broker.id != options_.id && broker.in_controlled_shutdown && !broker.fenced;
  };
  bool report = std::any_of(delta.brokers.begin(), delta.brokers.end(), [&](NodeId changed) {
    const BrokerInfo* broker = image->FindBroker(changed);
    return broker != nullptr && others_wait(*broker);
  });
  if (delta.everything) image->ForEachBroker([&](const BrokerInfo& broker) { return !(report = others_wait(broker)); });
  // Likewise, a deleted topic's name stays taken until this node's heartbeat.
  report = report || std::ranges::any_of(delta.topics_deleted, [&image](const MetadataDelta::Topic& topic) {
             return metadata::FindDeletedTopic(*image, topic.name) != nullptr;
           });
  if (report) lifecycle_->ReportMetadata();
}

void BrokerRole::OnControllerChanged(NodeId leader) {
  if (leader == kNoNode) return lifecycle_->OnControllerLost();
  lifecycle_->OnControllerChanged();
  if (records_ != nullptr) records_->OnControllerChanged();
  if (parts_.shards != nullptr) parts_.shards->OnControllerChanged();
}

void BrokerRole::SetCertificateExpired(const std::string& listener, bool expired) {
  if (expired && !options_.IsControllerListener(listener)) expired_listeners_.insert(listener);
  if (!expired) expired_listeners_.erase(listener);
  std::vector<FeatureRange> features;
  if (!expired_listeners_.empty() && parts_.requests->Image()->quorate_version() >= kQuorateVersionSafeDefaults)
    features.push_back({std::string(metadata::kExpiredCertificateFeature), 0, 1});
  lifecycle_->SetPassingFeatures(std::move(features));
}

void BrokerRole::OnBrokerStatus(const broker::LifecycleStatus& now) {
  const bool leads = now.state == BrokerState::kRecovery || now.state == BrokerState::kRunning;
  if (now.epoch != kNoBrokerEpoch) parts_.data->OnRegistered(now.epoch);
  StoreBrokerEpoch(now.epoch);
  if (KafkaErrorOf(now.problem) == wire::kDuplicateBrokerRegistration) parts_.data->OnDuplicateRegistration();
  if (now.state == BrokerState::kRunning) parts_.data->OnInService();
  const BrokerEpoch leading_epoch = leads ? now.epoch : kNoBrokerEpoch;
  if (parts_.shards != nullptr) parts_.shards->SetBrokerEpoch(now.epoch, leading_epoch);
  if (raft_ != nullptr) raft_->SetBrokerEpoch(now.epoch);
  for (const auto& reporter : log_reporters_) reporter->SetBrokerEpoch(now.epoch);
  // A worker stores nothing.
  if (dependencies_.member == nullptr || !dependencies_.member->is_worker) room_reporter_.SetBrokerEpoch(now.epoch);
  probes_->SetBrokerEpoch(leading_epoch);
  if (records_ != nullptr) records_->SetLeadingEpoch(leading_epoch);
  parts_.status->Update([&](NodeStatus& status) {
    status.broker = now.state;
    status.broker_epoch = now.epoch;
    status.broker_problem = leaves_because_.ok() ? now.problem : leaves_because_;
  });
}

// A worker's directory, or one that the application supplies, may lie in memory.
bool BrokerRole::HasDisk() const {
  if (dependencies_.member != nullptr && dependencies_.member->is_worker) return false;
  return dependencies_.files->Exists(storage::JoinPath(options_.metadata_dir(), storage::kMetaPropertiesName))
      .value_or(false);
}

void BrokerRole::StoreBrokerEpoch(BrokerEpoch epoch) {
  if (epoch == kNoBrokerEpoch || std::exchange(stored_epoch_, epoch) == epoch || !HasDisk()) return;
  storage::ReplaceFile(dependencies_.files, options_.metadata_dir(), kBrokerEpochName,
                       absl::StrCat(epoch.value(), "\n"))
      .IgnoreError();
}

// A Kafka broker exits at once when its last log directory fails. This broker hands over its leaderships first, so that
// clients don't have to search for new leaders.
void BrokerRole::LeaveBecause(absl::Status cause) {
  leaves_because_ = cause;
  if (dependencies_.log_sink != nullptr) {
    dependencies_.log_sink->Write(
        LogLevel::kError, "broker",
        absl::StrCat("event=broker_leaves broker=", options_.id.value(), " cause=\"", cause.message(), "\""));
  }
  if (!options_.controlled_shutdown) return parts_.halt(std::move(cause));
  // The consumers' commits might wait for the failed disk, and so delay the new leaders.
  HandOver(options_.broker_session_timeout,
           [this, cause = std::move(cause)](const absl::Status& /*result*/) mutable { parts_.halt(std::move(cause)); });
}

}  // namespace quorate::node
