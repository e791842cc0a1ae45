#include "simulator/cluster/instance.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "simulator/cluster/settings.h"

namespace quorate::cluster_simulator {

namespace {
constexpr absl::Duration kDrainDeadline = absl::Seconds(4);
constexpr absl::Duration kShutdownDeadline = absl::Seconds(12);
constexpr absl::Duration kSupervisorDelay = absl::Seconds(2);
// An instance never gives up on the controllers, so each halt is a violation.
constexpr absl::Duration kJoinTimeout = absl::Hours(1);
}  // namespace

class Instance::Sink final : public LogSink {
 public:
  explicit Sink(Instance* instance) : instance_(instance) {}
  [[nodiscard]] bool Enabled(LogLevel level) const override { return level != LogLevel::kDebug; }
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override {
    if (Enabled(level) && !instance_->is_dying_) instance_->Trace(absl::StrCat(component, " ", line));
  }

 private:
  Instance* const instance_;
};

Instance::Instance(int host, std::vector<DeclaredTopic> topics, Cluster* cluster, const Conduct* conduct,
                   KeyLedger* ledger)
    : host_(host),
      topics_(std::move(topics)),
      cluster_(cluster),
      conduct_(conduct),
      ledger_(ledger),
      random_(cluster->scheduler().random().Next()),
      disk_(random_.Next()),
      clock_rate_{Pick(random_, {100, 100, 104, 110, 110})},
      calls_(&cluster->scheduler(), &gate_),
      level_(cluster->plan().options.quorate_version_max) {
  DirectoryIdentity identity;
  identity.cluster_id = SimulatedClusterId();
  identity.node_id = NodeId(host);
  identity.directory_id = DirectoryId(Uuid(6, static_cast<uint64_t>(host)));
  if (!is_worker()) Check("starts", FormatDirectory(&disk_, kMetadataPath, identity));
}

void Instance::Trace(absl::string_view what) { cluster_->report().Trace(absl::StrCat("  host ", host_, " ", what)); }

bool Instance::Check(const std::string& property, const absl::Status& status) {
  if (!status.ok() && !is_dying_)
    cluster_->report().Violate(property, absl::StrCat("host ", host_, ": ", status.message()));
  return status.ok();
}

std::unique_ptr<Executor> Instance::MakeSerial(absl::string_view name) {
  if (absl::StartsWith(name, "quorate-plane")) return calls_.MakeLane(clock_rate_);
  return std::make_unique<Lane>(&cluster_->scheduler(), &gate_, clock_rate_);
}

ClusterMemberOptions Instance::MakeOptions() {
  ClusterMemberOptions options;
  options.cluster_name = SimulatedClusterId().ToString();
  for (int id = 1; id <= kLastControllerHost; ++id)
    absl::StrAppend(&options.members, id == 1 ? "" : ",", id, "@", ControllerEndpointOf(id).Address());
  if (!is_worker()) {
    options.id = NodeId(host_);
    options.storage.path = kMetadataPath;
  }
  options.topics = topics_;
  for (DeclaredTopic& topic : options.topics) topic.data_plane = application_.get();
  options.address = BrokerEndpointOf(host_);
  options.join_timeout = kJoinTimeout;
  options.on_fault = [this](const absl::Status& cause) { has_halted_ = !Check("keeps-running", cause); };
  options.configure = [this](NodeOptions& node) {
    const NodeOptions& shared = cluster_->plan().options;
    ApplySettings(shared.properties, &node);
    node.broker_session_timeout = shared.broker_session_timeout;
    node.broker_heartbeat_interval = shared.broker_heartbeat_interval;
    node.metadata_idle_interval = shared.metadata_idle_interval;
    node.data_plane_stall = shared.data_plane_stall;
    node.data_plane_drain = kDrainDeadline;
    node.initial_registration_timeout = kJoinTimeout;
    node.quorate_version_max = level_;
  };
  return options;
}

void Instance::Start() {
  if (runs()) return;
  Trace("starts");
  cluster_->report().Count(is_worker() ? "starts of workers" : "starts of members with ids");
  changed_at_ = cluster_->scheduler().Now();
  cluster_->network().SetHostState(host_, HostState::kRunning);
  application_ = std::make_unique<FlawedApplication>(FlawedApplication::Parts{
      host_, clock_rate_, conduct_, &calls_, &cluster_->scheduler(), ledger_, &cluster_->report()});
  NodeDependencies dependencies;
  dependencies.clock = this;
  dependencies.random = &random_;
  dependencies.files = &disk_;
  dependencies.executors = this;
  dependencies.log_sink = std::make_shared<Sink>(this);
  dependencies.network = cluster_->network().Attach(host_, &gate_);
  if (!is_worker()) {
    auto directory = DataDirectory::Open({.path = kMetadataPath,
                                          .segment_bytes = kMetadataSegmentBytes,
                                          .files = &disk_,
                                          .executors = this,
                                          .clock = this});
    if (!Check("starts", directory.status())) return;
    dependencies.directory = *std::move(directory);
  }
  absl::StatusOr<node::MemberPlan> plan = node::PlanMember(MakeOptions(), std::move(dependencies));
  if (!Check("starts", plan.status())) return;
  plan_.emplace(*std::move(plan));
  if (!is_worker()) return StartMember(NodeId(host_));
  auto request = node::RequestWorkerId(*plan_, [this](const absl::StatusOr<NodeId>& id) {
    if (Check("starts", id.status())) worker_id_ = *id;
  });
  if (Check("starts", request.status())) id_request_ = *std::move(request);
}

void Instance::StartMember(NodeId id) {
  id_request_.reset();
  Trace(absl::StrCat("is node ", id.value()));
  if (is_worker() && !cluster_->network().AddWorker(id, host_))
    cluster_->report().Violate("fresh-ids", absl::StrCat("two workers get the id ", id.value()));
  plan_->node.id = id;
  auto member = node::StartMember(*std::exchange(plan_, std::nullopt));
  if (Check("starts", member.status())) member_ = *std::move(member);
}

void Instance::Leave() {
  if (member_ == nullptr) return Kill();
  if (std::exchange(leaves_, true)) return;
  Trace("leaves");
  node()->BeginControlledShutdown(kShutdownDeadline, [this](const absl::Status& result) {
    has_left_ = true;
    if (conduct_->orderly_drain.has_value()) Check("hands-over", result);
  });
}

void Instance::End(HostState state) {
  if (runs()) {
    Trace("ends");
    application_->Die();
  }
  is_dying_ = true;
  changed_at_ = cluster_->scheduler().Now();
  cluster_->network().SetHostState(host_, state);
  disk_.Freeze();
  calls_.set_may_hang(false);
  calls_.ResumeAll();
  member_.reset();
  id_request_.reset();
  worker_id_.reset();
  plan_.reset();
  application_.reset();
  disk_.Thaw(state == HostState::kPoweredOff ? testing::Survival::kNone : testing::Survival::kAll);
  is_dying_ = leaves_ = has_left_ = has_halted_ = gate_.closed = false;
}

void Instance::Tick() {
  if (gate_.closed) return;
  const absl::Duration age = cluster_->scheduler().Now() - changed_at_;
  if (!runs()) return life_.has_value() && age >= kSupervisorDelay ? Start() : void();
  if (has_left_ || has_halted_) return Kill();
  const bool may_hang = std::ranges::any_of(conduct_->flaws, [this](const Flaw& flaw) {
    return flaw.act == Flaw::Act::kHangs && (flaw.host == 0 || flaw.host == host_);
  });
  calls_.set_may_hang(may_hang);
  may_hang ? calls_.ResumeDue() : calls_.ResumeAll();
  if (worker_id_.has_value()) StartMember(*std::exchange(worker_id_, std::nullopt));
  if (member_ != nullptr) application_->Work(*member_);
  if (!life_.has_value() || (age < *life_ && !application_->has_shards())) return;
  cluster_->report().Count("application crashes");
  Kill();
}

}  // namespace quorate::cluster_simulator
