#include "cluster/sharded_state/plane.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <future>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/send_scope.h"
#include "cluster/sharded_state/context.h"
#include "cluster/sharded_state/controller_calls.h"
#include "cluster/sharded_state/decisions.h"
#include "cluster/sharded_state/guards.h"
#include "cluster/sharded_state/plane_health.h"
#include "cluster/sharded_state/reconciler.h"
#include "cluster/sharded_state/replica_table.h"
#include "metadata/raft_founders.h"
#include "multiraft/host_threads.h"
#include "multiraft/queued_log_sink.h"
#include "quorate/system.h"
#include "quorum/guarded.h"
#include "storage/directory_marks.h"
#include "storage/layout.h"

namespace quorate::raft_topics {
namespace {

constexpr size_t kWorkerThreads = 2;
constexpr absl::Duration kPlaneTick = absl::Milliseconds(100);
constexpr uint64_t kTicksPerUpkeep = 5;
constexpr size_t kBeginningsPerReport = 500;
// A group that no other voter can lead must not hold a shutdown up.
constexpr absl::Duration kDrainStallMax = absl::Seconds(2);
constexpr std::chrono::seconds kLastWriteMax{30};

class HostedPlane final : public Plane {
 public:
  explicit HostedPlane(PlaneOptions options) : context_{.options = std::move(options)} {}
  ~HostedPlane() override { End(); }

  [[nodiscard]] ReplicaPtr Find(const PartitionId& id) const override { return replicas_.Find(id); }
  [[nodiscard]] std::vector<ReplicaPtr> Replicas() const override { return replicas_.All(); }
  [[nodiscard]] std::vector<HealthProblem> Problems() const override { return replicas_.Problems(); }
  [[nodiscard]] std::string LastingFailureOf(const PartitionId& id) const override {
    return replicas_.LastingFailureOf(id);
  }
  [[nodiscard]] std::string path() const override { return context_.path; }
  [[nodiscard]] DirectoryId disk() const override { return disk_; }

  [[nodiscard]] std::optional<KnownTopic> FindTopic(absl::string_view name) const override {
    const MutexLock lock(mutex_);
    for (const KnownTopic& topic : shown_.topics) {
      if (topic.name == name && topic.serves()) return topic;
    }
    return std::nullopt;
  }
  [[nodiscard]] std::optional<PartitionId> FindPartition(const ClusterId& group) const override {
    const MutexLock lock(mutex_);
    const KnownTopic* const topic = shown_.TopicOf(group);
    return topic == nullptr ? std::nullopt : PartitionOf(group, topic->id, topic->partitions);
  }
  [[nodiscard]] bool ServesTopicOf(const ClusterId& group) const override {
    const MutexLock lock(mutex_);
    const KnownTopic* const topic = shown_.TopicOf(group);
    return topic != nullptr && topic->serves();
  }
  [[nodiscard]] std::map<NodeId, Endpoint> Hosts() const override {
    const MutexLock lock(mutex_);
    return shown_.hosts;
  }
  [[nodiscard]] std::shared_ptr<multiraft::Host> host() const override {
    const MutexLock lock(mutex_);
    return is_running_ ? host_ : nullptr;
  }

  [[nodiscard]] std::optional<std::vector<KnownTopic>> ForgottenTopics() const override {
    const MutexLock lock(mutex_);
    if (!has_learned_) return std::nullopt;
    std::vector<KnownTopic> topics = shown_.topics;
    std::erase_if(topics, [](const KnownTopic& topic) {
      return topic.state != KnownTopic::State::kForgotten && topic.state != KnownTopic::State::kHidden;
    });
    return topics;
  }
  [[nodiscard]] bool IsMarked(const PartitionId& id) const override { return replicas_.marks().Has(GroupOf(id)); }

  void Recover(const PartitionId& id, bool accept_loss, Done done) override {
    PostCall(std::move(done),
             [this, id, accept_loss](Done own) { replicas_.Recover(id, accept_loss, std::move(own)); });
  }

  [[nodiscard]] const PlaneOptions& options() const override { return context_.options; }
  void WatchOutboxes(std::function<void(const PartitionId&)> watcher) override {
    replicas_.WatchOutboxes(std::move(watcher));
  }
  void YieldUntilCurrent() override {
    Post([this] {
      if (!context_.is_current() && !std::exchange(yields_, true)) host_->SetDraining(true);
    });
  }

  absl::Status Open(Parts parts) override;

  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) override {
    Post([this, image, delta] { Apply(image, delta); });
  }
  void SetBrokerEpoch(BrokerEpoch epoch) override {
    Post([this, epoch] {
      if (std::exchange(context_.epoch, epoch) != epoch) ReadAll();
    });
  }

  void Drain(Instant deadline, Done done) override {
    PostCall(std::move(done), [this, deadline](Done own) {
      host_->survey().NoteStopping();
      host_->SetDraining(true);
      drains_.push_back({deadline, host_->leaders(), context_.clock->Now(), std::move(own)});
      CheckDrains();
    });
  }

  void Stop() override {
    const MutexLock lock(mutex_);
    if (!std::exchange(is_running_, false)) return;
    context_.lane->Post([this] {
      context_.is_stopped = true;
      CheckDrains();
      std::promise<void> flushed;
      flushed_ = flushed.get_future();
      host_->StopGroups(
          [flushed = std::move(flushed)](const absl::Status& /*result*/) mutable { flushed.set_value(); });
      replicas_.CloseAll();
    });
  }

  void Disconnect() override {
    Stop();
    if (context_.lane != nullptr) context_.lane->Stop();
  }

  absl::Status AwaitClosed(Instant deadline) override {
    if (context_.clock != SystemClock() || replicas_.AwaitJobs(deadline)) return absl::OkStatus();
    return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                     "the node has stopped, but a state machine or its factory hasn't returned");
  }

  void End() override {
    Disconnect();
    replicas_.End();
    if (host_ == nullptr) return;
    if (workers_ != nullptr && flushed_.valid()) flushed_.wait_for(kLastWriteMax);
    host_->Stop();
    host_.reset();
    workers_.reset();
    context_.log_sink.reset();
  }

 private:
  struct Draining {
    Instant deadline;
    int64_t leaders;
    Instant progressed;
    Done done;
  };

  void Post(Task task) {
    const MutexLock lock(mutex_);
    if (is_running_) context_.lane->Post(std::move(task));
  }
  void PostCall(Done done, std::function<void(Done)> call) {
    if (const MutexLock lock(mutex_); is_running_)
      return context_.lane->Post([done = std::move(done), call = std::move(call)]() mutable { call(std::move(done)); });
    std::move(done)(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the node isn't running"));
  }
  absl::Status PrepareHost(const Parts& parts, multiraft::Host::Parts* host);

  multiraft::GroupsOwner AsOwner() const;
  // On the lane.
  void Tick(uint64_t number);
  void Apply(const MetadataImagePtr& image, const MetadataDelta& delta);
  void ReadAll();
  bool Learn();
  void Adopt(Known known);
  void Save();
  void Found(const PartitionId& id);
  [[nodiscard]] bool HasYetToBegin(const PartitionId& id) const;
  void ReportBeginnings();
  void AddAddresses(std::vector<Voter>* founders) const;
  void CheckDrains();

  std::unique_ptr<ExecutorFactory> workers_;  // null in simulated time, where nothing may wait
  std::shared_ptr<multiraft::Host> host_;
  DirectoryId disk_;
  Context context_;
  ReplicaTable replicas_{&context_, [this](const PartitionId& id) { reconciler_.Touch(id); }};
  Reconciler reconciler_{&context_, &replicas_};

  Known saved_;
  std::set<TopicId> deleted_;        // known topics whose deletion this process has applied
  std::set<PartitionId> unfounded_;  // these wait for their backups, the controller, or room in the host
  std::set<PartitionId> beginning_;  // the controller has yet to hear of these
  bool is_reporting_ = false;
  std::vector<Draining> drains_;
  bool yields_ = false;
  std::future<void> flushed_;

  mutable Mutex mutex_;
  bool is_running_ QUORATE_GUARDED_BY(mutex_) = false;
  bool has_learned_ QUORATE_GUARDED_BY(mutex_) = false;
  Known shown_ QUORATE_GUARDED_BY(mutex_);
  MetadataImagePtr shown_image_ QUORATE_GUARDED_BY(mutex_) = MetadataImage::Empty();
  std::atomic<bool> knows_hosts_ = false;  // from current metadata
};

// ---- The start ----

absl::Status HostedPlane::PrepareHost(const Parts& parts, multiraft::Host::Parts* host) {
  QuorumHostOptions& options = host->options;
  const auto configure = [&] {
    if (context_.options.configure_host) context_.options.configure_host(options);
    std::vector<std::string> faults = multiraft::FindLimitFaults(options);
    if (!options.cluster_name.empty() || !options.members.empty() || options.id != kNoNode ||
        !options.storage.path.empty() || options.listener.bind != Endpoint() || options.listener.tls || options.tls ||
        options.authorize_peer || options.attach_rpc || options.http) {
      faults.emplace_back("the host's identity, directory, port, security and status server are the instance's");
    }
    return faults.empty() ? absl::OkStatus() : absl::InvalidArgumentError(absl::StrJoin(faults, "; "));
  };
  if (absl::Status bad = quorum::Guarded("configure_host", configure, Reason::kInvalidArgument); !bad.ok()) return bad;
  const absl::StatusOr<std::string> path =
      parts.storage.files->AbsolutePath(storage::JoinPath(parts.storage.path, storage::kRaftFolderName));
  if (!path.ok()) return path.status();
  options.cluster_name = parts.cluster_name;
  options.id = parts.self;
  options.voters_min = 1;  // the assignment says how many a group needs
  if (options.log_sink == nullptr) options.log_sink = parts.storage.log_sink;
  options.storage.path = *path;
  options.storage.files = parts.storage.files;
  options.storage.clock = parts.storage.clock;
  options.storage.executors = parts.storage.executors;
  if (parts.storage.clock == SystemClock()) {
    const auto threads = std::make_shared<multiraft::HostThreads>();
    if (absl::Status started = threads->Start(options); !started.ok()) return started;
    absl::StatusOr<std::unique_ptr<ExecutorFactory>> workers = NewThreadPool("quorate-replica", kWorkerThreads);
    if (!workers.ok()) return workers.status();
    workers_ = *std::move(workers);
    host->keep = threads;
    options.storage.executors = threads.get();
    // The instance's own sink has a queue already.
    if (options.log_sink != parts.storage.log_sink)
      options.log_sink = std::make_shared<multiraft::QueuedLogSink>(options.log_sink);
  }
  options.storage.log_sink = options.log_sink;
  return absl::OkStatus();
}

multiraft::GroupsOwner HostedPlane::AsOwner() const {
  const auto purpose_of = [this](const ClusterId& group) {
    multiraft::GroupPurpose purpose;
    if (const MutexLock lock(mutex_); const KnownTopic* const topic = shown_.TopicOf(group))
      purpose = PurposeOf(*shown_image_, *topic, group);
    purpose.is_shelved = replicas_.IsShelved(group);
    return purpose;
  };
  return {QuorumOwner::kTopic, purpose_of, [this] { return knows_hosts_.load(); }};
}

absl::Status HostedPlane::Open(Parts parts) {
  multiraft::Host::Parts host{.cluster = parts.cluster,
                              .members = {{{parts.self}, {parts.address}}},
                              .transport = std::move(parts.transport),
                              .random = parts.random,
                              .owner = AsOwner()};
  if (absl::Status prepared = PrepareHost(parts, &host); !prepared.ok()) return prepared;
  context_.self = parts.self;
  context_.path = host.options.storage.path;
  context_.clock = parts.storage.clock;
  context_.files = parts.storage.files;
  context_.workers = workers_ == nullptr ? parts.storage.executors : workers_.get();
  context_.log_sink = host.options.log_sink;
  context_.requests = parts.requests;
  context_.halt = parts.halt;
  context_.lane = std::make_shared<StoppableExecutor>(parts.storage.executors, "quorate-topics");
  host.on_disk_failed = [lane = context_.lane, halt = parts.halt](const absl::Status& cause) {
    lane->Post([halt, cause] { halt(cause); });
  };
  absl::Status made = context_.files->CreateDirectories(context_.path);
  if (made.ok()) made = context_.files->SyncDirectory(parts.storage.path);
  if (!made.ok()) return made;
  absl::StatusOr<std::shared_ptr<multiraft::Host>> opened = multiraft::Host::Open(std::move(host));
  if (!opened.ok()) return opened.status();
  host_ = *std::move(opened);
  context_.host = host_.get();
  disk_ = host_->disk();
  replicas_.marks().Open(parts.cluster, std::move(parts.make_client));

  const absl::StatusOr<Known> stored = ReadKnown(context_.files, context_.path);
  if (!stored.ok()) {
    context_.Log(LogLevel::kWarning,
                 absl::StrCat("event=replicas_await_metadata cause=\"", stored.status().message(), "\""));
  }
  Known known = saved_ = stored.value_or(Known());
  known.port = parts.address.port;
  Adopt(std::move(known));
  const MutexLock lock(mutex_);
  is_running_ = true;
  context_.lane->Post([this] {
    // Learn forgets a topic without replicas, so the table must have them before any metadata arrive.
    for (const ClusterId& group : host_->catalog().Groups()) replicas_.OnEvent({GroupEvent::Kind::kAdded, group}, {});
    host_->catalog().Watch([this](const GroupEvent& event) {
      Post([this, event, life = context_.host->catalog().ToldOf(event.group)] { replicas_.OnEvent(event, life); });
    });
    Tick(0);
  });
  return absl::OkStatus();
}

void HostedPlane::Tick(uint64_t number) {
  if (context_.is_stopped) return;
  context_.lane->PostAt(context_.clock->Now() + kPlaneTick, [this, number] { Tick(number + 1); });
  CheckDrains();
  reconciler_.Tick();
  if (number % kTicksPerUpkeep != 0) return;
  Save();
  replicas_.Tick();
  const auto is_given_up = [this](const KnownTopic& topic) {
    return topic.state == KnownTopic::State::kHidden && !replicas_.Stores(topic);
  };
  if (context_.is_current() && std::ranges::any_of(context_.known.topics, is_given_up)) Learn();
  for (const PartitionId& id : std::exchange(unfounded_, {})) Found(id);
  ReportBeginnings();
}

// ---- The metadata ----

void HostedPlane::Apply(const MetadataImagePtr& image, const MetadataDelta& delta) {
  const bool was_current = context_.is_current();
  const MetadataImagePtr before = std::exchange(context_.image, image);
  {
    const MutexLock lock(mutex_);
    shown_image_ = image;
  }
  // A snapshot lists no deletions. But two images with the same registration are of one history.
  const bool continues = delta.everything && was_current && context_.is_current();
  for (const KnownTopic& topic : context_.known.topics) {
    if ((continues && before->FindTopic(topic.id).has_value() && !image->FindTopic(topic.id).has_value()) ||
        std::ranges::count(delta.topics_deleted, topic.id, &MetadataDelta::Topic::id) > 0 ||
        std::ranges::count(delta.topics_transient, topic.id) > 0) {
      deleted_.insert(topic.id);
    }
  }
  if (!context_.is_current()) return;
  const bool may_teach = !delta.topics_created.empty() || !delta.topics_deleted.empty() || !delta.brokers.empty();
  if (!was_current || delta.everything || delta.features_changed || (may_teach && Learn())) return ReadAll();
  if (!delta.brokers.empty()) reconciler_.TouchAll();
  for (const PartitionId& id : delta.partitions) {
    if (context_.known.TopicOf(GroupOf(id)) == nullptr) continue;
    Found(id);
    replicas_.Review(GroupOf(id));
    reconciler_.Touch(id);
  }
  ReportBeginnings();
}

void HostedPlane::ReadAll() {
  if (!context_.is_current()) return;
  if (std::exchange(yields_, false)) host_->SetDraining(host_->survey().is_stopping());
  Learn();
  for (const KnownTopic& topic : context_.known.topics) {
    const SendScope one_write;
    for (int32_t partition = 0; partition < topic.partitions; ++partition) {
      Found({topic.id, partition});
      reconciler_.Touch({topic.id, partition});
    }
  }
  replicas_.ReviewAll();
  ReportBeginnings();
}

// Returns true if the topics have changed.
bool HostedPlane::Learn() {
  const MetadataImage& image = *context_.image;
  Known next{.port = context_.known.port};
  for (const auto& [name, declared] : context_.options.topics) {
    const std::optional<TopicInfo> topic = image.FindTopic(name);
    if (topic.has_value() && image.KindOf(topic->id) == TopicKind::kRaft)
      next.topics.push_back({topic->id, name, topic->partition_count});
  }
  for (KnownTopic topic : context_.known.topics) {
    topic.state = StateOf(image, topic, deleted_.erase(topic.id) > 0, replicas_.marks().covers_all());
    if (topic.state == KnownTopic::State::kForgotten && !context_.options.topics.contains(topic.name))
      topic.state = KnownTopic::State::kHidden;
    if (std::ranges::count(next.topics, topic.id, &KnownTopic::id) == 0 && replicas_.Stores(topic))
      next.topics.push_back(std::move(topic));
  }
  next.hosts = HostsIn(image, context_.self, host_->links().own_address().listener);
  std::erase_if(context_.first_lives, [&](const PartitionId& id) { return !image.FindTopic(id.topic).has_value(); });
  const bool has_news = next.topics != context_.known.topics;
  Adopt(std::move(next));
  knows_hosts_ = true;
  return has_news;
}

void HostedPlane::Adopt(Known known) {
  multiraft::HostLinks& links = host_->links();
  const std::map<NodeId, Endpoint>& before = context_.known.hosts;
  for (const auto& [id, address] : known.hosts) {
    links.Hold(id, address);
    if (!before.contains(id) || before.at(id) != address) links.Redirect(id, address);
  }
  for (const auto& [id, address] : before) links.Release(id);
  context_.known = std::move(known);
  {
    const MutexLock lock(mutex_);
    shown_ = context_.known;
    has_learned_ = context_.is_current();
  }
  Save();
}

// No deletion and no founding relies on the file, so a full disk only postpones it.
void HostedPlane::Save() {
  if (saved_ != context_.known && WriteKnown(context_.files, context_.path, context_.known).ok())
    saved_ = context_.known;
}

// ---- Founding ----

void HostedPlane::Found(const PartitionId& id) {
  if (!context_.is_current() || replicas_.IsRecovering(id)) return;
  const ClusterId group = GroupOf(id);
  multiraft::GroupCatalog& catalog = host_->catalog();
  std::optional<multiraft::Definition> first =
      FirstReplica(*context_.image, id, {context_.self, disk_}, catalog.Find(group).has_value());
  // Recovered metadata may have forgotten that this founder has begun.
  if (HasYetToBegin(id) && catalog.Find(group).has_value()) {
    unfounded_.insert(id);
    beginning_.insert(id);
  }
  if (!first.has_value()) return;
  unfounded_.insert(id);
  const ConfigMap& configs = context_.image->TopicConfigs(id.topic);
  const auto restore = configs.find(kRaftRestoreKey);
  if (!first->voters.empty() && restore != configs.end() && !restore->second.empty() && !catalog.HasRestore(group))
    return;
  // M-206: an empty namesake must not serve in the place of replicas that this node has.
  const auto is_hidden = [&](const KnownTopic& topic) {
    return topic.state == KnownTopic::State::kHidden && topic.name == context_.image->FindTopic(id.topic)->name &&
           replicas_.Stores(topic);
  };
  if (!first->voters.empty() && std::ranges::any_of(context_.known.topics, is_hidden)) return;
  // M-204: no earlier process has had this replica, and no later one will think so.
  if (HasYetToBegin(id)) {
    context_.first_lives.insert(id);
    beginning_.insert(id);
    return;
  }
  AddAddresses(&first->voters);
  if (!GuardFounding(context_, id, *first)) return;
  // The watcher hears of the replica once it is durable.
  catalog.Create({group}, *first, [](const absl::Status& /*result*/) {});
}

bool HostedPlane::HasYetToBegin(const PartitionId& id) const {
  const metadata::RaftGroupRecord* const record = metadata::FindRaftGroup(*context_.image, id);
  return record != nullptr && metadata::HasYetToBegin(*record, context_.self);
}

// The upkeep repeats what has had no effect.
void HostedPlane::ReportBeginnings() {
  if (is_reporting_ || context_.is_stopped || !context_.is_current()) return;
  std::vector<metadata::GroupReport> reports;
  while (!beginning_.empty() && reports.size() < kBeginningsPerReport) {
    const PartitionId id = beginning_.extract(beginning_.begin()).value();
    if (HasYetToBegin(id)) reports.push_back({.id = id, .in_sync = {context_.self}});
  }
  if (reports.empty()) return;
  is_reporting_ = true;
  SendReports(context_, *context_.image, reports, [this](bool ok) {
    is_reporting_ = false;
    if (ok) ReportBeginnings();
  });
}

// A founder may have left the cluster, and another may have its address. It still counts toward the majority.
void HostedPlane::AddAddresses(std::vector<Voter>* founders) const {
  const Endpoint& own = host_->links().own_address();
  std::set<Endpoint> taken = {own};
  for (Voter& founder : *founders) {
    const auto known = context_.known.hosts.find(founder.key.id);
    if (founder.key.id == context_.self) {
      founder.endpoints = {own};
    } else if (known != context_.known.hosts.end() && taken.insert(known->second).second) {
      founder.endpoints = {known->second};
    } else {
      founder.endpoints = {{own.listener, absl::StrCat("node-", founder.key.id.value(), ".invalid"), own.port}};
    }
  }
}

// ---- The orderly stop ----

void HostedPlane::CheckDrains() {
  const Instant now = context_.clock->Now();
  const int64_t leaders = host_->leaders();
  for (Draining& drain : std::exchange(drains_, {})) {
    if (leaders < drain.leaders) drain.progressed = now;
    drain.leaders = std::min(drain.leaders, leaders);
    if (context_.is_stopped || leaders == 0 || !host_->has_successor() || now - drain.progressed >= kDrainStallMax) {
      std::move(drain.done)(absl::OkStatus());
    } else if (now >= drain.deadline) {
      std::move(drain.done)(MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                                      absl::StrCat("this node still leads ", leaders, " Raft groups")));
    } else {
      drains_.push_back(std::move(drain));
    }
  }
}

}  // namespace

std::shared_ptr<Plane> Plane::Make(PlaneOptions options) { return std::make_shared<HostedPlane>(std::move(options)); }

uint16_t Plane::LastPort(FileSystem* files, const std::string& directory) {
  return ReadKnown(files, storage::JoinPath(directory, storage::kRaftFolderName)).value_or(Known()).port;
}

}  // namespace quorate::raft_topics
