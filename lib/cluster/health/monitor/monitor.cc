#include "cluster/health/monitor/monitor.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/endpoint_text.h"
#include "base/metrics_builder.h"
#include "base/probes.h"
#include "base/problem_kinds.h"
#include "base/recent_problems.h"
#include "base/utf8.h"
#include "cluster/auth/node_tls.h"
#include "cluster/client/cluster_client.h"
#include "cluster/health/monitor/member_parts.h"
#include "cluster/health/monitor/node_problems.h"
#include "cluster/health/routes.h"
#include "cluster/health/topic_queries.h"
#include "config/dual_stack.h"
#include "config/option_fields.h"
#include "metadata/hosting.h"
#include "net/certificate_end.h"
#include "net/tls_context.h"
#include "quorate/cluster_name.h"
#include "quorate/health.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate::node {
namespace {

constexpr absl::Duration kWatchInterval = absl::Seconds(2);
// A problem is logged once this many checks in a row have found it, so that a normal start or failover logs nothing.
constexpr int kChecksBeforeLogging = 2;
constexpr absl::Duration kProblemLogInterval = absl::Minutes(1);
// A survey is a round of admin requests that gathers facts about the cluster. TakeSnapshot waits this long for a new
// survey. The same duration is also the minimum time between two surveys.
constexpr absl::Duration kSurveyWait = absl::Seconds(1);
constexpr absl::Duration kSurveyTimeout = absl::Seconds(2);  // the timeout of each request in a survey
constexpr absl::Duration kSurveyAgeMax = absl::Seconds(10);
// If there is still no recent survey after kSurveyWait, an HTTP request waits up to this much longer. A survey can
// finish in this time even if a broker hangs. The total wait must stay below ten seconds, because Prometheus and the
// status page give up after ten seconds.
constexpr absl::Duration kScrapeWaitMax = absl::Seconds(6);
// A survey of many groups may outlast the snapshot that started it. Its result then serves the next scrape.
constexpr absl::Duration kLagAgeMax = absl::Seconds(90);

std::vector<http::BrokerFacts> BrokersOf(const MetadataImage& image) {
  std::vector<http::BrokerFacts> brokers;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    brokers.push_back(
        {broker.id, broker.fenced, broker.in_controlled_shutdown, {}, metadata::CanHost(broker, TopicKind::kRecords)});
    return true;
  });
  return brokers;
}

void AddSurveyedFacts(const http::ClusterFacts& survey, const QuorumDescription& own, http::ClusterFacts& facts) {
  facts.topic_bytes = survey.topic_bytes;
  facts.long_transactions = survey.long_transactions;
  facts.damaged_leaders = survey.damaged_leaders;
  facts.refusing_leaders = survey.refusing_leaders;
  facts.held_partitions = survey.held_partitions;
  for (const http::NodeProblem& reported : survey.node_problems) {
    if (reported.node != own.self.id) facts.node_problems.push_back(reported);
  }
  if (!facts.quorum.has_value() && survey.quorum.has_value() && survey.quorum->epoch == own.epoch) {
    facts.quorum = survey.quorum;
  }
  for (http::BrokerFacts& broker : facts.brokers) {
    if (broker.id == own.self.id || broker.fenced) continue;
    for (const http::BrokerFacts& surveyed : survey.brokers) {
      if (surveyed.id != broker.id) continue;
      broker.reached = surveyed.reached;
      broker.is_controller = surveyed.is_controller;
    }
    for (const http::DiskFacts& disk : survey.disks) {
      if (disk.node == broker.id) facts.disks.push_back(disk);
    }
    for (const http::CertificateFacts& certificate : survey.certificates) {
      if (certificate.node == broker.id) facts.certificates.push_back(certificate);
    }
  }
}

}  // namespace

absl::Status Monitor::Start(bool has_sockets) {
  const bool has_tls = !sources_.health->certificates().empty();
  {
    const MutexLock lock(mutex_);
    has_sockets_ = has_sockets;
    const ClusterId cluster = sources_.node->status().cluster_id;
    cluster_ = IsMadeFromText(cluster) ? ReadClusterName(dependencies_.files, options_.metadata_dir()).value_or("")
                                       : cluster.ToString();
    if (dependencies_.member != nullptr) cluster_ = dependencies_.member->cluster_name;
    const bool is_member = dependencies_.member != nullptr;
    if (has_sockets &&
        (!options_.is_broker || is_member || has_tls || dependencies_.log_sink->Enabled(LogLevel::kWarning)))
      watcher_ = dependencies_.executors->MakeSerial("quorate-monitor");
  }
  WatchAfter(kWatchInterval);
  if (options_.http_listener.empty()) return absl::OkStatus();
  absl::StatusOr<Endpoint> bind = ParseAddress(options_.http_listener, true);
  if (!bind.ok()) return bind.status();
  absl::StatusOr<std::unique_ptr<http::Listener>> listener =
      config::ListenDualStack(*bind, options_, [&](const Endpoint& address) {
        return http::Listener::Start(
            {.bind = address,
             .tls = net::TlsContext::Of(options_.security.http_tls),
             .log_sink = dependencies_.log_sink},
            [this](const http::Request& request) { return Respond(request); }, dependencies_.executors);
      });
  if (!listener.ok()) {
    return MakeError(ReasonOf(listener.status()), Outcome::kNotApplied,
                     absl::StrCat("quorate.http.listener: ", listener.status().message()));
  }
  const MutexLock lock(mutex_);
  http_endpoint_ = Endpoint{"HTTP", bind->host, (*listener)->port()};
  listener_ = *std::move(listener);
  return absl::OkStatus();
}

http::Response Monitor::Respond(const http::Request& request) {
  const Audience reader(sources_.access->authorizer().get(), request.client);
  const auto snapshot = [&](GroupScope scope) {
    http::Snapshot taken = TakeSnapshot(kScrapeWaitMax, scope);
    if (!taken.ready.ok()) taken.ready = sources_.health->Readiness(reader);
    reader.Hide(&taken);
    return taken;
  };
  const http::Sources sources{
      .live = [&] { return sources_.health->Liveness(reader); },
      .ready = [&] { return sources_.health->Readiness(reader); },
      .in_sync = [&](http::SyncScope scope) { return AwaitInSync(scope, absl::ZeroDuration(), reader); },
      .snapshot = [&] { return snapshot(GroupScope::kAll); },
      .metrics = [&] { return snapshot(GroupScope::kOwn).metrics; }};
  return http::Route(sources, request);
}

void Monitor::Stop() {
  sources_.health->NoteStopped();
  // Destroy the executors and the listener without holding mutex_, because their threads take mutex_.
  std::unique_ptr<Executor> surveyor;
  std::unique_ptr<Executor> watcher;
  std::unique_ptr<http::Listener> listener;
  {
    const MutexLock lock(mutex_);
    stopped_ = true;
    surveyed_.NotifyAll();
    health_surveyed_.NotifyAll();
    http_endpoint_.reset();
    surveyor = std::move(surveyor_);
    watcher = std::move(watcher_);
    listener = std::move(listener_);
  }
  listener.reset();
  watcher.reset();
  surveyor.reset();
  admin_.reset();
  groups_client_.reset();
}

std::optional<Endpoint> Monitor::http_endpoint() const {
  const MutexLock lock(mutex_);
  return http_endpoint_;
}

// ---- Reports to others ----

void Monitor::AddOwnConfigs(config::Values* configs) const {
  // Release 1.1 reads these keys beside the list.
  const NodeStatus status = sources_.node->status();
  if (!status.quorum_problem.empty()) configs->emplace(kQuorumProblemKey, status.quorum_problem);
  if (!status.history_conflict.empty()) configs->emplace(kHistoryConflictKey, status.history_conflict);
  if (dependencies_.member != nullptr) {
    for (const HealthProblem& problem : dependencies_.member->topic_problems(*sources_.node->image())) {
      configs->emplace(kDeclarationKeyPrefix + problem.kind, problem.message);
    }
  }
  const std::vector<HealthProblem> problems = sources_.health->Problems();
  if (!problems.empty()) configs->emplace(kNodeProblemsKey, EncodeNodeProblems(options_.id, problems));
}

std::string Monitor::DescribeProblems() const {
  http::ClusterFacts facts;
  if (const MutexLock lock(mutex_); !options_.is_broker) facts = watched_;
  facts.now = dependencies_.clock->WallNow();
  std::vector<HealthProblem> problems = sources_.health->Problems();
  AppendProblems(http::FindProblems(facts), &problems);
  return EncodeNodeProblems(options_.id, problems);
}

// ---- The next stop ----

absl::Status Monitor::AwaitInSync(http::SyncScope scope, absl::Duration timeout, const Audience& reader) {
  const auto own = [&] {
    std::vector<HealthProblem> problems = sources_.health->Problems();
    if (scope == http::SyncScope::kNode) std::erase_if(problems, std::not_fn(FailsOwnSync));
    return problems;
  };
  return AwaitProbe(Blocks::kNextStop, timeout, [&](absl::Duration patience) {
    const std::vector<HealthProblem> problems = CheckInSync(
        own, [&] { return sources_.health->CallRoll(scope, patience); }, patience);
    const bool surveys = scope == http::SyncScope::kCluster && ProbeResult(problems, Blocks::kNextStop).ok();
    return reader.Shown(surveys ? SurveyNow(patience) : problems);
  });
}

// The roll calls reach only the nodes with a voter. The page's survey may be older than the last stop, so this is one
// of its own.
std::vector<HealthProblem> Monitor::SurveyNow(absl::Duration patience) {
  const QuorumDescription quorum = sources_.node->DescribeQuorum();
  const MetadataImagePtr image = sources_.node->image();
  http::ClusterFacts facts = OwnFacts(quorum);
  // A notice may hold up the next stop too.
  const auto find = [&facts] { return http::FindProblems(facts, HealthSeverity::kNotice); };
  facts.brokers = BrokersOf(*image);
  // A worker has no copy, and needn't accept connections.
  std::erase_if(facts.brokers, [&image](const http::BrokerFacts& broker) {
    return metadata::IsWorker(*image->FindBroker(broker.id));
  });
  const auto is_other = [this](const http::BrokerFacts& broker) { return broker.id != options_.id && !broker.fenced; };
  const bool is_alone =
      options_.is_controller && quorum.voters.size() == 1 && std::ranges::none_of(facts.brokers, is_other);
  if (const MutexLock lock(mutex_); !has_sockets_ || is_alone) return find();
  const SurveyTarget target = ChooseSurveyTarget(*image, options_, quorum.leader_endpoint);
  const absl::StatusOr<std::unique_ptr<AdminClient>> admin = AdminClient::CreateTcp(SurveyOptions(target, patience));
  if (!admin.ok()) return find();
  http::ClusterFacts survey{.brokers = facts.brokers};
  if (absl::StatusOr<QuorumDescription> led = (*admin)->DescribeQuorum(); led.ok()) survey.quorum = *std::move(led);
  if (target.problem.empty()) facts.reached = SurveyListedBrokers(**admin, &survey);
  if (survey.quorum.has_value()) facts.reached.Update(SurveyControllers(**admin, &survey));
  AddSurveyedFacts(survey, quorum, facts);
  return find();
}

// ---- Snapshots ----

AdminClientOptions Monitor::SurveyOptions(const SurveyTarget& target, absl::Duration timeout) const {
  return {.servers = target.servers, .timeout = timeout, .security = options_.security.Of(target.listener).outgoing()};
}

http::ClusterFacts Monitor::OwnFacts(const QuorumDescription& quorum) const {
  http::ClusterFacts facts;
  for (HealthProblem& problem : sources_.health->Problems())
    facts.node_problems.push_back({options_.id, std::move(problem)});
  if (quorum.role == ReplicaRole::kLeader) facts.quorum = quorum;
  if (dependencies_.member == nullptr || !dependencies_.member->is_worker) facts.disks = sources_.disks();
  facts.certificates = sources_.health->certificates();
  facts.now = dependencies_.clock->WallNow();
  return facts;
}

http::PartitionFacts Monitor::PartitionsOf(const MetadataImage& image) const {
  return partitions_.Get(image.digest(),
                         [&] { return http::PartitionFacts::Of(image, sources_.health->file_min_isr()); });
}

http::Snapshot Monitor::TakeSnapshot(absl::Duration wait_max, GroupScope scope) {
  const NodeStatus status = sources_.node->status();
  http::Snapshot snapshot;
  snapshot.self = options_.id;
  snapshot.ready = sources_.health->Readiness();
  snapshot.image = sources_.node->image();
  snapshot.fallback_min_isr = sources_.health->file_min_isr();
  snapshot.own_quorum = sources_.node->DescribeQuorum();
  snapshot.facts = OwnFacts(snapshot.own_quorum);
  snapshot.is_stale = snapshot.own_quorum.leader == kNoNode;
  snapshot.facts.brokers = BrokersOf(*snapshot.image);
  snapshot.facts.lists_all_brokers = !snapshot.is_stale && snapshot.image->provenance().end > Offset(0);
  for (http::BrokerFacts& broker : snapshot.facts.brokers) {
    broker.is_controller = broker.id == options_.id && options_.is_controller;
  }
  snapshot.facts.partitions = PartitionsOf(*snapshot.image);
  snapshot.facts.unconfirmed_recovery = snapshot.image->has_unconfirmed_recovery();
  AddSurvey(wait_max, scope, &snapshot);
  snapshot.problems = http::FindProblems(snapshot.facts, HealthSeverity::kNotice);
  snapshot.time = dependencies_.clock->WallNow();
  MetricsBuilder metrics;
  sources_.collect(&metrics);
  CollectCluster(snapshot, status, &metrics);
  CollectLag(snapshot.groups, options_.id, &metrics);
  snapshot.metrics = metrics.Take();
  sources_.health->plane().AddMetrics(&snapshot.metrics);
  return snapshot;
}

bool Monitor::HasRecentSurvey() const {
  return survey_at_.has_value() && dependencies_.clock->Now() - *survey_at_ <= kSurveyAgeMax;
}

void Monitor::AddSurvey(absl::Duration wait_max, GroupScope scope, http::Snapshot* snapshot) {
  const MetadataImage& image = *snapshot->image;
  const SurveyTarget target = ChooseSurveyTarget(image, options_, snapshot->own_quorum.leader_endpoint);
  const MutexLock lock(mutex_);
  snapshot->cluster = cluster_;
  if (stopped_ || !has_sockets_) return;
  // Skip the survey while the quorum has no leader: every request would wait for its timeout.
  if (snapshot->is_stale) {
    groups_at_.reset();
    snapshot->groups = UnknownGroups(groups_, image, "the quorum has no leader");
    return;
  }
  AwaitSurvey(wait_max, scope, target);
  snapshot->survey_problem = target.problem;
  if (!groups_at_.has_value() || dependencies_.clock->Now() - *groups_at_ > kLagAgeMax) {
    snapshot->groups = UnknownGroups(groups_, image, "the survey hasn't finished");
  } else {
    snapshot->groups = groups_;
    if (groups_scope_ < scope && groups_.problem.empty()) snapshot->groups.problem = "the survey hasn't finished";
  }
  if (HasRecentSurvey()) AddSurveyedFacts(survey_, snapshot->own_quorum, snapshot->facts);
}

void Monitor::AwaitSurvey(absl::Duration wait_max, GroupScope scope, const SurveyTarget& target) {
  const Instant now = dependencies_.clock->Now();
  if (scope == GroupScope::kAll) page_at_ = now;
  if (!surveying_ && (!survey_at_.has_value() || now - *survey_at_ >= kSurveyWait || groups_scope_ < scope)) {
    // While a page is open, a scrape's survey serves it too.
    if (page_at_.has_value() && now - *page_at_ <= kSurveyAgeMax) scope = GroupScope::kAll;
    try {
      if (surveyor_ == nullptr) surveyor_ = dependencies_.executors->MakeSerial("quorate-survey");
    } catch (const std::system_error&) {
      return;  // The system refuses the thread, so this snapshot has no survey. The next one tries again.
    }
    surveying_ = true;
    surveyor_->Post([this, target, scope] { Survey(target, scope); });
    while (surveying_ && !stopped_ && surveyed_.WaitFor(mutex_, kSurveyWait)) {
    }
  }
  while (wait_max > absl::ZeroDuration() && surveying_ && !stopped_ && !HasRecentSurvey() &&
         health_surveyed_.WaitFor(mutex_, wait_max)) {
  }
}

// Publishes the health facts before querying the consumer groups, because those queries may take much longer.
void Monitor::Survey(const SurveyTarget& target, GroupScope scope) {
  if (target != target_ || admin_ == nullptr) {
    target_ = target;
    const auto options = [&] { return SurveyOptions(target, kSurveyTimeout); };
    absl::StatusOr<std::unique_ptr<AdminClient>> admin = AdminClient::CreateTcp(options());
    groups_client_ = admin.ok() ? std::make_shared<client::ClusterClient>(options()) : nullptr;
    admin_ = admin.ok() ? *std::move(admin) : nullptr;
  }
  MetadataImagePtr image = sources_.node->image();
  http::ClusterFacts facts;
  if (admin_ != nullptr && !stopped_) {
    if (absl::StatusOr<QuorumDescription> quorum = admin_->DescribeQuorum(); quorum.ok())
      facts.quorum = *std::move(quorum);
    facts.brokers = BrokersOf(*image);
    facts.partitions = PartitionsOf(*image);
    const auto has_sole_replica = [&image](const std::string& topic) { return http::HasSoleReplica(*image, topic); };
    if (!stopped_ && target.problem.empty()) SurveyBrokers(*admin_, has_sole_replica, &facts).IgnoreError();
    if (!stopped_ && facts.quorum.has_value()) SurveyControllers(*admin_, &facts).IgnoreError();
  }
  {
    const MutexLock lock(mutex_);
    survey_ = std::move(facts);
    survey_at_ = dependencies_.clock->Now();
    health_surveyed_.NotifyAll();
  }
  image = sources_.node->image();
  const bool asks_brokers = admin_ != nullptr && target.problem.empty();
  http::GroupSurvey groups;
  if (asks_brokers) groups = SurveyGroups(*groups_client_, *image, options_.id, scope, stopped_);
  const MutexLock lock(mutex_);
  groups_ = asks_brokers
                ? std::move(groups)
                : UnknownGroups(groups_, *image, target.problem.empty() ? "the survey failed" : target.problem);
  groups_at_ = dependencies_.clock->Now();
  groups_scope_ = scope;
  surveying_ = false;
  surveyed_.NotifyAll();
}

void Monitor::CollectCluster(const http::Snapshot& snapshot, const NodeStatus& status, MetricsBuilder* out) const {
  const MetadataImage& image = *snapshot.image;
  const http::ClusterFacts& facts = snapshot.facts;
  out->Gauge("quorate_node_info", 1, snapshot.cluster, absl::StrCat(options_.id.value()));
  out->Gauge("quorate_node_ready", snapshot.ready.ok());
  // The quorum, and nodes of a later release, report kinds of their own. Alerts must see those too.
  std::map<absl::string_view, std::pair<HealthSeverity, int64_t>> kinds;
  for (const ProblemKind& kind : KindsOfNodes()) kinds.try_emplace(kind.name(), kind.severity, 0);
  for (const HealthProblem& problem : snapshot.problems)
    ++kinds.try_emplace(problem.kind, problem.severity, 0).first->second.second;
  for (const auto& [kind, found] : kinds) {
    const auto [severity, count] = found;
    if (count == 0 && snapshot.is_stale) continue;  // unknown
    if (severity == HealthSeverity::kNotice) {
      out->Gauge("quorate_health_notices", count, kind);
    } else {
      out->Gauge("quorate_health_problems", count, kind);
    }
  }
  out->Gauge("quorate_controller_active", status.active_controller);
  out->Gauge("quorate_build_info", 1, http::Release());
  out->Gauge("quorate_version_level", image.quorate_version());
  out->Gauge("quorate_version_level_max", kQuorateVersionMax);
  const auto fenced = std::ranges::count_if(facts.brokers, &http::BrokerFacts::fenced);
  const auto unfenced = std::ssize(facts.brokers) - fenced;
  out->Gauge("quorate_brokers", snapshot.is_stale ? 0 : unfenced, "running");
  out->Gauge("quorate_brokers", fenced, "fenced");
  out->Gauge("quorate_brokers", snapshot.is_stale ? unfenced : 0, "unknown");
  out->Gauge("quorate_topics", image.topic_count());
  out->Gauge("quorate_partitions", image.partition_count());
  if (!snapshot.is_stale) {
    int64_t offline = facts.partitions.offline.count;
    for (const auto& [topic, tally] : facts.partitions.without_majority) offline += tally.count;
    out->Gauge("quorate_partitions_offline", offline);
    out->Gauge("quorate_partitions_under_replicated", facts.partitions.under_replicated.count);
    out->Gauge("quorate_partitions_under_min_isr", facts.partitions.under_min_isr.count);
  }
  if (options_.is_broker) {
    out->Gauge("quorate_broker_replicas", image.ReplicaCount(options_.id));
    out->Gauge("quorate_broker_leaders", image.LeaderCount(options_.id));
  }
  for (const http::CertificateFacts& certificate : facts.certificates) {
    if (certificate.node != options_.id) continue;
    out->Gauge("quorate_tls_certificate_expiry_seconds", absl::ToUnixSeconds(certificate.not_after),
               certificate.listener, certificate.is_trust_store ? "trust" : "key");
  }
  for (const http::DiskFacts& disk : facts.disks) {
    if (disk.node != options_.id || disk.free_bytes < 0) continue;
    out->Gauge("quorate_disk_free_bytes", disk.free_bytes, disk.path);
    out->Gauge("quorate_disk_reserve_bytes", disk.reserve_bytes, disk.path);
    if (disk.total_bytes > 0) out->Gauge("quorate_disk_size_bytes", disk.total_bytes, disk.path);
  }
}

// ---- The log ----

void Monitor::WatchAfter(absl::Duration delay) {
  const MutexLock lock(mutex_);
  if (watcher_ != nullptr) watcher_->PostAt(dependencies_.clock->Now() + delay, [this] { Watch(); });
}

// Each node reports its own disks. Only the active controller reports brokers and partitions.
void Monitor::Watch() {
  constexpr int kIdleFactor = 20;  // pause for this multiple of the scan's duration, to limit CPU use
  const NodeStatus status = sources_.node->status();
  http::ClusterFacts facts = OwnFacts(sources_.node->DescribeQuorum());
  {
    const MutexLock lock(mutex_);
    watched_.disks = facts.disks;
    watched_.certificates = facts.certificates;
  }
  const Instant began = dependencies_.clock->Now();
  if (status.active_controller) {
    const MetadataImagePtr image = sources_.node->image();
    facts.brokers = BrokersOf(*image);
    facts.lists_all_brokers = true;
    facts.partitions = PartitionsOf(*image);
    facts.unconfirmed_recovery = image->has_unconfirmed_recovery();
  }
  const absl::Duration scan = dependencies_.clock->Now() - began;
  // A long start, a halt and a shutdown have log lines of their own.
  if (status.running && status.fault.ok() && !stopped_)
    LogProblems(http::FindProblems(facts), status.active_controller);
  sources_.health->AskForClocks();
  sources_.access->FlushAudit();
  for (const http::CertificateFacts& certificate : facts.certificates) {
    if (!certificate.is_trust_store)
      sources_.on_certificate(certificate.listener, net::IsAtItsEnd(certificate.not_after, facts.now));
  }
  WatchAfter(std::clamp(scan * kIdleFactor, kWatchInterval, kProblemLogInterval));
}

void Monitor::LogProblems(const std::vector<HealthProblem>& problems, bool is_active) {
  const Instant now = dependencies_.clock->Now();
  // A node that has just stopped being the active controller no longer checks brokers and partitions. Their problems
  // then disappear from `problems`, although they may persist. The node must not log those problems as ended.
  const bool resigned = std::exchange(was_active_, is_active) && !is_active;
  for (const HealthProblem& problem : problems) logged_.try_emplace(problem.kind);
  for (auto& entry : logged_) {
    const std::string& kind = entry.first;
    LoggedProblem& logged = entry.second;
    const auto is_kind = [&kind](const HealthProblem& problem) { return problem.kind == kind; };
    if (std::none_of(problems.begin(), problems.end(), is_kind)) {
      if (std::exchange(logged, {}).checks >= kChecksBeforeLogging && !resigned) {
        dependencies_.log_sink->Write(LogLevel::kInfo, "health", absl::StrCat("event=problem_ended kind=", kind));
      }
      continue;
    }
    logged.checks = std::min(logged.checks + 1, kChecksBeforeLogging);
    if (logged.checks < kChecksBeforeLogging || now < logged.log_again_at) continue;
    logged.log_again_at = now + kProblemLogInterval;
    for (const HealthProblem& problem : problems) {
      if (!is_kind(problem)) continue;
      dependencies_.log_sink->Write(
          LogLevel::kWarning, "health",
          absl::StrCat("event=problem kind=", kind, " cause=", QuotedText(problem.message),
                       " remedy=", QuotedText(problem.remedy), " severity=", ToString(problem.severity)));
    }
  }
}

}  // namespace quorate::node
