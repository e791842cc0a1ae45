#include "node/kafka_plane.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/awaited.h"
#include "base/metrics_builder.h"
#include "base/problem_kinds.h"
#include "base/recent_problems.h"
#include "broker/groups/coordinator.h"
#include "broker/journal/journal.h"
#include "broker/replicas/replicas.h"
#include "broker/reports/journal_logs.h"
#include "cluster/server/handlers/backend.h"
#include "config/keys.h"
#include "controller/election.h"
#include "controller/recovery.h"
#include "metadata/log_doubt.h"
#include "node/broker_settings.h"
#include "node/log_dirs.h"
#include "node/record_settings.h"
#include "quorate/broker_options.h"
#include "wire/messages/fetch.h"

namespace quorate::node {
namespace {

// Calls `begin` with a completion callback, and waits at most `limit` for that callback.
template <typename Begin>
void WaitFor(absl::Duration limit, Begin begin) {
  Awaited<bool> ended;
  begin([done = ended.Callback()] { done(true); });
  ended.WaitFor(std::min(limit, absl::Hours(24)));
}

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

}  // namespace

void KafkaPlane::OnDirectoryFailed(absl::Status why) {
  // A journal can fail while Open is still running, so `directories_` may not be read here.
  if (++failed_directories_ >= given_.options->log_dirs.size()) return Fail(std::move(why));
  if (caught_up_) ReportFailedDirectories();  // otherwise OnCaughtUp does
}

void KafkaPlane::ReportFailedDirectories() {
  if (const std::shared_ptr<LogReporter> reporter = log_reporter_.lock()) reporter->OnDirectoryFailed();
}

absl::Status KafkaPlane::Open() {
  const auto fail = [this](absl::Status why) { OnDirectoryFailed(std::move(why)); };
  damage_ = std::make_shared<broker::DamageRelay>();
  const auto on_damage = [damage = damage_](journal::PartitionKey key) { damage->Report(key); };
  absl::StatusOr<RecordsDirectory> records =
      OpenRecords(*given_.options, given_.cluster_id, given_.metadata_directory,
                  {given_.files, given_.executors, given_.clock, given_.log_sink, fail, on_damage,
                   &metrics_->journal_flush, /*allows_offline=*/true, /*guards_former_directories=*/true,
                   std::bind_front(&broker::ExpiryClock::Stamp, expiry_clock_), /*writes_directly=*/true});
  if (!records.ok()) return records.status();
  directories_ = std::move(records->directories);
  const size_t failed = failed_directories_ += records->offline;
  if (records->offline > 0 && failed >= directories_.size()) {
    Fail(MakeError(Reason::kStorage, Outcome::kNotApplied, "every directory in log.dirs is offline"));
  }
  unlisted_ = std::move(records->unlisted);
  locks_ = std::move(records->locks);
  journal_ = std::move(records->journal);
  const std::string& home = given_.options->metadata_dir();
  absl::Status suspected = SuspectReplicasOfUnnamed(*journal_, records->emptied.size(), given_.files, home);
  if (!suspected.ok()) return suspected;
  std::set<std::string> ids;
  for (const LogDirs::Directory& directory : directories_) ids.insert(directory.id.ToString());
  absl::StatusOr<std::string> lost = ReadLostReplicas(given_.files, home);
  if (!lost.ok()) return lost.status();
  const absl::StatusOr<std::string> partial = ReadPartialCopies(given_.files, home);
  if (!partial.ok()) return partial.status();
  lost_ = std::make_shared<LostReplicas>(given_.files, home, *std::move(lost), records->is_blank, *journal_, ids);
  partial_ = std::make_shared<PartialCopies>(given_.options->id, given_.files, home, *partial, ids);
  lost_metadata_ = std::make_unique<LostMetadata>(given_.files, home,
                                                  HasUnusedMetadataLog(*given_.options, given_.files), *journal_);
  broker::FormerDirectories former{.emptied = std::move(records->emptied)};
  if (lost_->holds_any()) former.has_lost = std::bind_front(&LostReplicas::Holds, lost_);
  doubts_ = std::make_shared<broker::LogDoubts>(given_.options->id, journal_.get(), std::move(former));
  return absl::OkStatus();
}

void KafkaPlane::Start() {
  const NodeOptions& options = *given_.options;
  broker::ReplicasOptions replicas = ReplicasOptionsOf(options, properties_);
  replicas.response_budget = server_->response_budget();
  broker::ReplicasDependencies dependencies;
  dependencies.clock = given_.clock;
  dependencies.random = given_.random;
  dependencies.executors = given_.executors;
  dependencies.journal = journal_.get();
  dependencies.damage = damage_;
  dependencies.expiry_clock = expiry_clock_;
  dependencies.contact = server_->contact();
  dependencies.metrics = metrics_;
  dependencies.problems = server_->recent_problems();
  dependencies.controller = given_.controller;
  dependencies.producer_ids = server_->producer_ids();
  dependencies.channel = server_->channel();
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
  clients_->Open(replicas_.get(), server_->channel(), server_->consumers());
}

kafka::ApiTable KafkaPlane::MakeTable(kafka::Backend backend, kafka::GuardParts guard) const {
  backend.replicas = replicas_.get();
  backend.groups = replicas_->groups();
  backend.transactions = replicas_->transactions();
  backend.shares = replicas_->shares();
  backend.log_dirs = [this] { return disk_report().DescribeLogDirs(*given_.requests->Image()); };
  guard.close_fetch_session = [replicas = replicas_.get()](const kafka::Call& call, int32_t session_id) {
    wire::FetchRequest close;
    close.session_id = session_id;
    replicas->Fetch(call.context, call.version(), std::move(close), [](const wire::FetchResponse&) {});
  };
  kafka::ApiTable table(std::move(guard));
  kafka::ServeBrokerApis(backend, &table);
  return table;
}

DiskReport KafkaPlane::disk_report() const {
  std::vector<std::string> paths;
  paths.reserve(directories_.size());
  for (const LogDirs::Directory& directory : directories_) paths.push_back(directory.path);
  return {given_.options, given_.files, journal_.get(), std::move(paths)};
}

void KafkaPlane::CollectMetrics(MetricsBuilder* out) const {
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

void KafkaPlane::AddToRegistration(broker::LifecycleOptions* registration) const {
  for (const LogDirs::Directory& directory : directories_) registration->log_dirs.push_back(directory.id);
  registration->previous_epoch = doubts_->proven_epoch();
  if (doubts_->worst() != metadata::LogDoubt::kNone)
    registration->features.push_back(metadata::FeatureOf(doubts_->worst()));
}

std::shared_ptr<LogReporter> KafkaPlane::MakeLogReporter(Executor* executor) {
  controller::ControllerConfig own;
  own.unclean_leader_election_enable = given_.options->unclean_leader_election;
  auto loss_of = [lost = lost_, partial = partial_, requests = given_.requests, own, self = given_.options->id](
                     const PartitionId& id, const PartitionInfo& partition) {
    using enum JournalLogs::Loss;
    const MetadataImagePtr image = requests->Image();
    const bool has_place = metadata::HasClaim(partition, self);  // LogDoubts judges those
    if (!lost->Holds(*image, id, partition))
      return !has_place && (lost->IsEmptied(*image, id, partition) || partial->MayBeElsewhere(id)) ? kSuspected : kNone;
    // The controller's own unclean elections wait for this report.
    if (controller::UncleanElections(own, *image).ModeOf(id.topic) != controller::ElectionMode::kUnclean)
      return kUnaccepted;
    return has_place ? kAccepted : kNone;
  };
  // A replica with a place has been in sync, even if the broker stopped before it could note that.
  auto is_partial = [partial = partial_, self = given_.options->id](const PartitionId& id,
                                                                    const PartitionInfo& partition) {
    return !metadata::HasClaim(partition, self) && partial->Contains(id);
  };
  auto logs =
      std::make_shared<JournalLogs>(journal_.get(), doubts_, std::move(loss_of), executor, std::move(is_partial));
  auto reporter =
      std::make_shared<LogReporter>(given_.options->id, given_.clock, executor, given_.requests, std::move(logs));
  log_reporter_ = reporter;
  if (failed_directories_ > 0) reporter->OnDirectoryFailed();
  return reporter;
}

void KafkaPlane::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) {
  if (refuses_directories_) return;
  if (absl::Status status = CheckUnlisted(unlisted_, *image); !status.ok()) {
    refuses_directories_ = true;
    return Fail(std::move(status));
  }
  if (server_->is_listening()) unlisted_.clear();
  if (!caught_up_ || delta.everything || !delta.broker_configs.empty())
    journal_->SetDirectoryPolicy(DirectoryPolicyOf(*image, given_.options->id, properties_));
  doubts_->OnMetadata(image, delta);
  partial_->OnMetadata(*image, delta);
  replicas_->OnMetadata(image, delta);
  if (MayChangeTopicSettings(*image, delta, given_.options->id)) replicas_->OnSettingsChanged();
}

void KafkaPlane::CheckStoredLogs() {
  const std::vector<journal::KnownPartition> stored = journal_->Partitions();
  absl::Status ahead = CheckLeaderEpochs(given_.options->id, stored, *given_.requests->Image());
  is_ahead_of_metadata_ = !ahead.ok();
  if (!ahead.ok()) return Fail(std::move(ahead));
  // On a full disk the list holds until the next start, which is better than not starting.
  partial_->Add(*given_.requests->Image(), stored, std::bind_front(&LostReplicas::BeganEmpty, lost_)).IgnoreError();
  lost_->Judge(given_.options->id, *given_.requests->Image(), stored);
  lost_metadata_->Judge(*given_.requests->Image(), stored);
}

bool KafkaPlane::OnCaughtUp() {
  if (is_ahead_of_metadata_ || refuses_directories_) return false;
  // A concurrent caller waits for the result, because it would open the port next.
  std::call_once(stored_logs_checked_, [this] { CheckStoredLogs(); });
  if (is_ahead_of_metadata_) return false;
  const bool was_caught_up = caught_up_.exchange(true);
  if (!was_caught_up && failed_directories_ > 0) ReportFailedDirectories();
  return true;
}

std::vector<HealthProblem> KafkaPlane::Problems() const {
  std::vector<HealthProblem> problems = journal_->Problems();
  AppendProblems(lost_->Problems(), &problems);
  AppendProblems(lost_metadata_->Problems(), &problems);
  if (given_.requests->Image()->FeatureLevel(kUnconfirmedRecoveryFeature) >= controller::kRecoveryEndedImport) {
    problems.push_back(MakeProblem("import_interrupted",
                                   "a quorum recovery has ended the wait of partitions whose import was pending, so "
                                   "their leaders may lack Kafka's records"));
  }
  return problems;
}

void KafkaPlane::StopServing(absl::Duration limit) {
  if (replicas_ != nullptr) WaitFor(limit, [this](auto done) { replicas_->Stop(std::move(done)); });
}

void KafkaPlane::Flush(absl::Duration limit) {
  const bool is_graceful = limit > absl::ZeroDuration();
  doubts_->Stop(is_graceful);
  if (is_graceful) WaitFor(limit, [&](auto done) { journal_->Settle(limit, [done](const absl::Status&) { done(); }); });
}

}  // namespace quorate::node
