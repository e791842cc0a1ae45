#include "simulator/cluster/store_instance.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "multiraft/host.h"
#include "node/member_start.h"
#include "simulator/cluster/settings.h"

namespace quorate::cluster_simulator {

class StoreInstance::Sink final : public LogSink {
 public:
  explicit Sink(StoreInstance* instance) : instance_(instance) {}
  [[nodiscard]] bool Enabled(LogLevel level) const override { return level != LogLevel::kDebug; }
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override {
    if (!Enabled(level) || instance_->is_dying_) return;
    if (absl::StartsWith(line, "event=replica_failed")) instance_->cluster_->report().Count(kReplicasHalted);
    instance_->Trace(absl::StrCat(component, " ", line));
  }

 private:
  StoreInstance* const instance_;
};

StoreInstance::StoreInstance(int host, DeclaredTopic topic, Cluster* cluster)
    : host_(host),
      topic_(std::move(topic)),
      cluster_(cluster),
      random_(cluster->scheduler().random().Next()),
      disk_(random_.Next()) {
  LoseVolume();
}

void StoreInstance::LoseVolume() {
  disk_.RemoveTree(kMetadataPath);
  Check("starts",
        FormatDirectory(&disk_, kMetadataPath, {SimulatedClusterId(), NodeId(host_), NewDirectoryId(random_)}));
}

void StoreInstance::Trace(absl::string_view what) {
  cluster_->report().Trace(absl::StrCat("  host ", host_, " ", what));
}

bool StoreInstance::Check(const std::string& property, const absl::Status& status) {
  if (!status.ok() && !is_dying_)
    cluster_->report().Violate(property, absl::StrCat("host ", host_, ": ", status.message()));
  return status.ok();
}

void StoreInstance::SlowApply(absl::Duration lag) {
  apply_gate_.closed = lag == absl::InfiniteDuration();
  apply_gate_.lag = apply_gate_.closed ? absl::ZeroDuration() : lag;
}

std::unique_ptr<Executor> StoreInstance::MakeSerial(absl::string_view name) {
  if (opens_large_ && (name == "quorate-apply" || name == "quorate-snapshot"))
    return std::make_unique<Lane>(&cluster_->scheduler(), &large_gate_);
  if (name == "quorate-apply") return apply_.Wrap(std::make_unique<Lane>(&cluster_->scheduler(), &apply_gate_));
  return std::make_unique<Lane>(&cluster_->scheduler(), name == "quorate-log" ? &disk_gate_ : &gate_);
}

FileStorageOptions StoreInstance::MetadataStorage() {
  return {.path = kMetadataPath,
          .segment_bytes = kMetadataSegmentBytes,
          .files = &disk_,
          .executors = this,
          .clock = &cluster_->scheduler()};
}

ClusterMemberOptions StoreInstance::MakeOptions() {
  const Plan& plan = cluster_->plan();
  ClusterMemberOptions options;
  options.cluster_name = SimulatedClusterId().ToString();
  for (int id = 1; id <= kLastControllerHost; ++id)
    absl::StrAppend(&options.members, id == 1 ? "" : ",", id, "@", ControllerEndpointOf(id).Address());
  options.id = NodeId(host_);
  options.storage.path = kMetadataPath;
  options.topics = {topic_};
  options.topics[0].state_machines = [this](const ReplicaInfo& replica) {
    opens_large_ = cluster_->plan().has_operator && replica.id.partition == 0;
    return topic_.state_machines(replica);
  };
  options.topics.insert(options.topics.end(), other_topics_.begin(), other_topics_.end());
  options.address = BrokerEndpointOf(host_);
  options.on_fault = [this](const absl::Status& cause) { Check("keeps-running", cause); };
  options.configure = [&plan](NodeOptions& node) {
    ApplySettings(plan.options.properties, &node);
    node.broker_session_timeout = plan.options.broker_session_timeout;
    node.metadata_idle_interval = plan.options.metadata_idle_interval;
    node.replace_absent_replicas_after = plan.options.replace_absent_replicas_after;
  };
  options.configure_host = [&plan](QuorumHostOptions& host) {
    host.storage.segment_bytes = kMetadataSegmentBytes;
    // With the default, most of a run's work is the hosts' heartbeats.
    if (plan.seed % 16 != 0) host.host_timeout = absl::Seconds(3);
  };
  return options;
}

void StoreInstance::Start() {
  if (member_ != nullptr || is_gone_) return;
  Trace("starts");
  cluster_->network().SetHostState(host_, HostState::kRunning);
  NodeDependencies dependencies;
  dependencies.clock = &cluster_->scheduler();
  dependencies.random = &random_;
  dependencies.files = &disk_;
  dependencies.executors = this;
  dependencies.log_sink = std::make_shared<Sink>(this);
  dependencies.network = cluster_->network().Attach(host_, &gate_);
  auto directory = DataDirectory::Open(MetadataStorage());
  if (!Check("starts", directory.status())) return;
  dependencies.directory = *std::move(directory);
  absl::StatusOr<node::MemberPlan> plan = node::PlanMember(MakeOptions(), std::move(dependencies));
  if (!Check("starts", plan.status())) return;
  auto started = node::StartMember(*std::move(plan));
  if (!Check("starts", started.status())) return;
  member_ = *std::move(started);
  groups_path_ = plane()->path();
  groups_disk_ = plane()->disk();
}

void StoreInstance::Leave() {
  if (member_ == nullptr) return;
  Trace("leaves");
  member_->node()->BeginControlledShutdown(absl::Seconds(5), [this](const absl::Status&) { has_left_ = true; });
}

void StoreInstance::End(HostState state) {
  if (member_ != nullptr) Trace("ends");
  is_dying_ = true;
  cluster_->network().SetHostState(host_, state);
  disk_.Freeze();
  member_.reset();
  using enum testing::Survival;
  disk_.Thaw(state == HostState::kPoweredOff ? Pick(random_, {kNone, kRandom}) : kAll);
  is_dying_ = has_left_ = opens_large_ = gate_.closed = false;
}

raft_topics::Plane* StoreInstance::plane() const { return member_ == nullptr ? nullptr : node::RaftPlaneOf(*member_); }

std::optional<DirectoryId> StoreInstance::Stored(const PartitionId& id) const {
  const std::shared_ptr<multiraft::Host> groups = plane()->host();
  const auto stored = groups == nullptr ? std::nullopt : groups->catalog().Find(raft_topics::GroupOf(id));
  if (!stored.has_value() || stored->origin == multiraft::Definition::Origin::kDeleted) return std::nullopt;
  return stored->directory;
}

}  // namespace quorate::cluster_simulator
