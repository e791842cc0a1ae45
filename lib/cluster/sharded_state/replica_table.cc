#include "cluster/sharded_state/replica_table.h"

#include <algorithm>
#include <atomic>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/retry.h"
#include "cluster/sharded_state/controller_calls.h"
#include "cluster/sharded_state/guards.h"
#include "cluster/sharded_state/message_calls.h"
#include "metadata/raft_groups.h"
#include "quorate/log_repair.h"
#include "quorum/guarded.h"
#include "quorum/state/database/disk_state_machine_cast.h"
#include "storage/layout.h"

namespace quorate::raft_topics {
namespace {

constexpr absl::string_view kConsentName = "delete-strays";
constexpr absl::Duration kReopenPauseMin = absl::Milliseconds(500);
constexpr absl::Duration kReopenPauseMax = absl::Seconds(30);
// A record that halts its state machine does so again soon after each opening, and the problem must not flicker.
constexpr absl::Duration kProbation = absl::Seconds(3);
constexpr absl::Duration kJobPatience = absl::Minutes(1);
constexpr int kLastingFailures = 3;

std::string NameOf(const ReplicaInfo& info) {
  return info.topic.empty() ? "an unknown topic" : absl::StrCat(info.topic, "-", info.id.partition);
}

bool IsOfHiddenTopic(const Known& known, const ClusterId& group) {
  const KnownTopic* const topic = known.TopicOf(group);
  return topic != nullptr && topic->state == KnownTopic::State::kHidden;
}

// By a report since the last recovery.
bool IsLedElsewhere(const MetadataImage& image, const PartitionId& id, NodeId self) {
  if (!metadata::IsAssignmentInForce(image, id)) return false;
  const NodeId leader = image.FindPartition(id.topic, id.partition)->leader;
  return leader != kNoNode && leader != self;
}

std::string ParentOf(const std::string& path) { return path.substr(0, path.rfind('/')); }

absl::Status TableStopped() { return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the node is stopping"); }

// Writes the log's readable batches to `path`, one after the other. The name isn't synced.
absl::Status ExportBatches(LogStore& log, FileSystem& files, const std::string& path) {
  const absl::StatusOr<std::unique_ptr<File>> file = files.Open(path, OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  uint64_t end = 0;
  const auto write = [&](const Batch& batch) {
    return (*file)->WriteAt(std::exchange(end, end + batch.size()), {batch.bytes().view()});
  };
  absl::Status status = log.repair()->Survey(write).status();
  // A copy that has filled the disk must give the room back to the other groups.
  status.Update((*file)->Truncate(status.ok() ? end : 0));
  return status.ok() ? (*file)->Sync() : status;
}

}  // namespace

ReplicaPtr ReplicaTable::Find(const PartitionId& id) const {
  const MutexLock lock(mutex_);
  const auto found = open_.find(id);
  return found == open_.end() ? nullptr : found->second;
}

std::vector<ReplicaPtr> ReplicaTable::All() const {
  std::vector<ReplicaPtr> all;
  const MutexLock lock(mutex_);
  all.reserve(open_.size());
  for (const auto& [id, replica] : open_) all.push_back(replica);
  return all;
}

std::vector<HealthProblem> ReplicaTable::Problems() const {
  const MutexLock lock(mutex_);
  return problems_;
}

std::string ReplicaTable::LastingFailureOf(const PartitionId& id) const {
  const MutexLock lock(mutex_);
  const auto found = lasting_failures_.find(id);
  return found == lasting_failures_.end() ? "" : found->second;
}

bool ReplicaTable::IsShelved(const ClusterId& group) const {
  const MutexLock lock(mutex_);
  return shelved_.contains(group);
}

void ReplicaTable::WatchOutboxes(std::function<void(const PartitionId&)> watcher) {
  const MutexLock lock(mutex_);
  outbox_watcher_ = std::move(watcher);
}

void ReplicaTable::TellOfOutbox(const PartitionId& id) const {
  const MutexLock lock(mutex_);
  if (outbox_watcher_) outbox_watcher_(id);
}

bool ReplicaTable::Stores(const KnownTopic& topic) {
  return std::ranges::any_of(
      slots_, [&](const auto& slot) { return PartitionOf(slot.first, topic.id, topic.partitions).has_value(); });
}

// ---- Deciding ----

ReplicaTable::Slot& ReplicaTable::SlotOf(const ClusterId& group) {
  Slot& slot = slots_[group];
  if (slot.worker == nullptr) {
    slot.worker = context_.workers->MakeSerial("quorate-replica");
    slot.since = context_.clock->Now();
  }
  return slot;
}

void ReplicaTable::OnEvent(const GroupEvent& event, const DirectoryId& life) {
  if (context_.is_stopped) return;
  Slot& slot = SlotOf(event.group);
  if (event.kind == GroupEvent::Kind::kRemoved) slot.removed = life;
  Review(event.group);
}

Fate ReplicaTable::Judge(const ClusterId& group, Slot& slot, const DirectoryId& life) {
  const KnownTopic* const topic = context_.known.TopicOf(group);
  if (topic != nullptr)
    slot.info = {topic->name, *PartitionOf(group, topic->id, topic->partitions), context_.self, {}, topic->partitions};
  // M-205: the voters that have taken over from a removed replica may have returned as older copies, or not at all.
  const bool may_be_best = marks_.Has(group) && !IsLedElsewhere(*context_.image, slot.info.id, context_.self);
  const Fate fate = FateOf(*context_.image, context_.is_current(),
                           {.node = context_.self,
                            .topic = topic,
                            .id = slot.info.id,
                            .reach = context_.host->catalog().Reach(group),
                            .age = context_.clock->Now() - slot.since,
                            .is_removed = slot.removed == life && !may_be_best,
                            .has_failed = !slot.is_open && !slot.failure.ok() && slot.failures >= kLastingFailures});
  slot.is_given_up = slot.is_given_up && fate == Fate::kStray;
  return slot.is_given_up ? Fate::kDelete : fate;
}

void ReplicaTable::Review(const ClusterId& group) {
  const auto found = slots_.find(group);
  if (context_.is_stopped || found == slots_.end() || found->second.is_busy) return;
  Slot& slot = found->second;
  multiraft::GroupCatalog& catalog = context_.host->catalog();
  if (slot.recovery.has_value() && !slot.is_open) return BeginRecovery(group, slot);
  const std::optional<multiraft::Definition> stored = catalog.Find(group);
  if (!stored.has_value() || stored->origin == multiraft::Definition::Origin::kDeleted) {
    slots_.erase(found);
    return;
  }
  const Fate before = std::exchange(slot.fate, Judge(group, slot, stored->directory));
  if (slot.is_open) {
    const bool must_reopen = slot.has_halted || slot.recovery.has_value() || slot.mark != marks_.Of(group);
    if (slot.fate == Fate::kOpen && !must_reopen) return;
    return Run(group, slot, [this, id = slot.info.id](Done done) {
      Close(id);
      std::move(done)(absl::OkStatus());
    });
  }
  if (slot.fate == Fate::kWait || slot.fate == Fate::kStray) return;
  if (slot.fate == before && context_.clock->Now() < slot.retry_at) return;
  if (slot.fate == Fate::kOpen) {
    const std::string folder = catalog.FolderOf(group, stored->directory);
    slot.has_halted = false;
    slot.mark = marks_.Of(group);
    quorum::Assurances assurances;
    assurances.has_one_life = stored->directory == context_.host->disk() && context_.first_lives.contains(slot.info.id);
    if (slot.mark == Mark::kPassesLogOn) assurances.leads_until = catalog.LogEndOf(group).end + 1;
    return Run(group, slot, [this, info = slot.info, folder, mark = slot.mark, assurances](Done done) {
      std::move(done)(Open(info, folder, mark != Mark::kWaits, assurances));
    });
  }
  const bool keeps = slot.fate == Fate::kSetAside;
  if (!GuardDeletion(context_, {group, slot.removed == stored->directory, slot.is_given_up, keeps})) return;
  context_.Log(keeps ? LogLevel::kWarning : LogLevel::kInfo,
               absl::StrCat("event=", keeps ? "replica_set_aside" : "replica_deleted", " partition=\"",
                            NameOf(slot.info), "\" group=", group.ToString()));
  Run(group, slot, [this, group, keeps](Done done) {
    if (absl::Status kept = keeps ? SetAside(group) : absl::OkStatus(); !kept.ok()) return std::move(done)(kept);
    context_.host->catalog().Delete(group, std::move(done));
  });
}

void ReplicaTable::ReviewAll() {
  for (auto next = slots_.begin(); next != slots_.end();) Review(ClusterId(next++->first));
}

void ReplicaTable::Tick() {
  HeedConsent();
  marks_.Tick();
  const Instant now = context_.clock->Now();
  for (auto next = slots_.begin(); next != slots_.end();) {
    const ClusterId group = next->first;
    Slot& slot = next++->second;
    if (slot.awaits_lead && !slot.is_busy)
      slot.awaits_lead = slot.is_open && Find(slot.info.id)->leader().id == kNoNode;
    if (!slot.is_open) {
      Review(group);
    } else if (!slot.is_busy) {
      if (now - slot.changed_at >= kProbation) slot.failure = absl::OkStatus();
      if (now - slot.changed_at >= kReopenPauseMax) slot.failures = 0;
    }
  }
  for (const ReplicaPtr& replica : All()) replica->MeasureCalls(now);
  RenewProblems();
}

// The file goes first, and also if there is no stray, so that it can't consent to a later one.
void ReplicaTable::HeedConsent() {
  const std::string consent = storage::JoinPath(context_.path, kConsentName);
  if (!context_.is_current() || !context_.files->Exists(consent).value_or(false)) return;
  if (!context_.files->Remove(consent).ok() || !context_.files->SyncDirectory(context_.path).ok()) return;
  for (auto& [group, slot] : slots_) slot.is_given_up = slot.fate == Fate::kStray;
}

void ReplicaTable::RenewProblems() {
  std::map<std::string, std::pair<HealthProblem, size_t>> kinds;
  const auto add = [&kinds](const HealthProblem& problem) {
    auto& [example, count] = kinds.try_emplace(problem.kind, problem, 0).first->second;
    if (problem.blocks > example.blocks) example = problem;
    ++count;
  };
  const Instant now = context_.clock->Now();
  std::set<ClusterId> shelved;
  std::map<PartitionId, std::string> lasting_failures;
  if (marks_.problem().has_value()) add(*marks_.problem());
  for (const ReplicaPtr& replica : All()) std::ranges::for_each(MessageProblems(*replica), add);
  for (const auto& [group, slot] : slots_) {
    if (slot.fate != Fate::kOpen) shelved.insert(group);
    if (!slot.failure.ok() && slot.failures >= kLastingFailures)
      lasting_failures.emplace(slot.info.id, slot.failure.message());
    const auto about = [&info = slot.info](absl::string_view what) {
      return absl::StrCat("the replica of ", NameOf(info), what);
    };
    if (slot.is_busy && now - slot.changed_at >= kJobPatience) {
      add(MakeProblem("raft_replica_hangs", about(" has been opening or closing for over a minute")));
    } else if (slot.fate == Fate::kStray && IsOfHiddenTopic(context_.known, group)) {
      add(MakeProblem(
          "raft_topic_hidden",
          about(" is closed and kept: recovered metadata lack its topic, whose name is taken or isn't declared here"),
          absl::StrCat("To bring it back, declare it, and back up and delete the topic that has its name. If this "
                       "replica is the outdated one, create the file ",
                       storage::JoinPath(context_.path, kConsentName))));
    } else if (slot.fate == Fate::kStray) {
      add(MakeProblem(
          "raft_replica_stray", about(" is closed and kept, because the metadata have no place for it"),
          absl::StrCat("If its data aren't needed, create the file ", storage::JoinPath(context_.path, kConsentName))));
    } else if (slot.fate == Fate::kOpen && !context_.is_current() &&
               !context_.options.topics.contains(slot.info.topic)) {
      // The controllers' refusal takes a moment, in which a supervisor must not see the instance ready.
      add(WithArgument(MakeProblem("raft_replica_failed/undeclared",
                                   about(" is stored here, but this instance no longer declares its topic")),
                       "TOPIC", slot.info.topic));
    } else if (!slot.failure.ok() && slot.fate != Fate::kWait) {
      // A replica that halts at a leader from older copies (M-47) is the good one.
      const bool is_ahead = absl::StrContains(slot.failure.message(), "older copies");
      add(MakeProblem(is_ahead ? "raft_replica_failed/ahead" : "raft_replica_failed",
                      about(absl::StrCat(" has failed: ", slot.failure.message()))));
    }
  }
  const MutexLock lock(mutex_);
  shelved_ = std::move(shelved);
  lasting_failures_ = std::move(lasting_failures);
  problems_.clear();
  for (const auto& [kind, found] : kinds) {
    const auto& [example, count] = found;
    problems_.push_back(count > 1 ? QuoteProblem(absl::StrCat("one of ", count, " alike: "), example) : example);
  }
}

// ---- Jobs ----

void ReplicaTable::PostJob(Slot& slot, Task task) {
  {
    const MutexLock lock(mutex_);
    ++jobs_;
  }
  slot.worker->Post([this, task = std::move(task)]() mutable {
    std::move(task)();
    const MutexLock lock(mutex_);
    if (--jobs_ == 0) idle_.NotifyAll();
  });
}

void ReplicaTable::Run(const ClusterId& group, Slot& slot, Job job) {
  slot.is_busy = true;
  slot.changed_at = context_.clock->Now();
  PostJob(slot, [this, group, job = std::move(job)]() mutable {
    std::move(job)([this, group, lane = context_.lane](const absl::Status& result) {
      lane->Post([this, group, result] { OnJobDone(group, result); });
    });
  });
}

void ReplicaTable::OnJobDone(const ClusterId& group, const absl::Status& result) {
  if (context_.is_stopped) return;
  Slot& slot = slots_.at(group);
  if (ReasonOf(result) == Reason::kChangePending)
    return Run(group, slot, [this](Done done) { context_.host->catalog().Sync(std::move(done)); });
  slot.is_busy = false;
  slot.changed_at = context_.clock->Now();
  slot.is_open = Find(slot.info.id) != nullptr;
  if (!result.ok()) Fail(slot, result);
  on_change_(slot.info.id);
  Review(group);
}

void ReplicaTable::OnHalted(const ClusterId& group, const absl::Status& cause) {
  const auto found = slots_.find(group);
  if (context_.is_stopped || found == slots_.end()) return;
  found->second.has_halted = true;
  Fail(found->second, cause);
  Review(group);
}

void ReplicaTable::Fail(Slot& slot, const absl::Status& cause) {
  slot.retry_at = context_.clock->Now() + ExponentialBackoff(kReopenPauseMin, kReopenPauseMax, slot.failures++);
  if (std::exchange(slot.failure, cause) == cause) return;
  context_.Log(LogLevel::kError, absl::StrCat("event=replica_failed partition=\"", NameOf(slot.info), "\" cause=\"",
                                              cause.message(), "\""));
}

absl::Status ReplicaTable::Open(ReplicaInfo info, const std::string& folder, bool may_campaign,
                                quorum::Assurances assurances) {
  if (const MutexLock lock(mutex_); is_closing_) return TableStopped();
  const auto declared = context_.options.topics.find(info.topic);
  if (declared == context_.options.topics.end())
    return absl::FailedPreconditionError("this instance no longer declares the topic with state machines");
  info.directory = storage::JoinPath(folder, "state");
  if (absl::Status made = context_.files->CreateDirectories(info.directory); !made.ok()) return made;
  ReplicaMachine made;
  QuorumOptions options;
  absl::Status status = quorum::Guarded("the factory of state machines", [&]() -> absl::Status {
    if (declared->second.configure) declared->second.configure(options);
    if (options.existing_state || !options.may_vote)
      return absl::InvalidArgumentError("existing_state and may_vote must keep their defaults");
    absl::StatusOr<ReplicaMachine> result = declared->second.state_machines(info);
    if (!result.ok()) return result.status();
    made = *std::move(result);
    return made.machine == nullptr ? absl::InvalidArgumentError("it returned null") : absl::OkStatus();
  });
  if (!status.ok()) return status;

  options.may_vote = may_campaign;  // it grants votes either way (M-06)
  const ClusterId group = options.cluster_id = GroupOf(info.id);
  GroupDependencies dependencies{.disk_state_machine = DiskStateMachineCast::From(*made.machine)};
  if (dependencies.disk_state_machine == nullptr) {
    dependencies.state_machine = made.machine.get();
  } else {
    // The log is trimmed once the database has synced, so the path to it must be durable.
    status = context_.files->SyncDirectory(folder);
    status.Update(context_.files->SyncDirectory(ParentOf(folder)));
    if (!status.ok()) return status;
  }
  dependencies.on_fault = [this, group](const absl::Status& cause) {
    context_.lane->Post([this, group, cause] { OnHalted(group, cause); });
  };
  const auto leads = std::make_shared<std::atomic<bool>>(false);
  const auto tell_if_leading = [this, leads, id = info.id] {
    if (*leads) TellOfOutbox(id);
  };
  const auto messages = std::make_shared<quorum::MessageState>(quorum::MessageState::Options{
      info.id.topic.value(), declared->second.sends_to, declared->second.send_queue_bytes, tell_if_leading});
  absl::StatusOr<std::unique_ptr<QuorumNode>> node =
      context_.host->OpenGroup(std::move(options), dependencies, assurances,
                               [&messages](QuorumNode& created) { quorum::AttachMessageState(created, messages); });
  if (!node.ok()) return node.status();
  QuorumNode& opened = **node;
  const auto replica = std::make_shared<Replica>(std::move(info), std::move(made), messages, *std::move(node));
  opened.WatchLeadership([this, leads, own = replica.get()](const Leadership& leadership) {
    own->SetLeadership(leadership);
    context_.lane->Post([this, id = own->info().id] { on_change_(id); });
    if (own->messages().sends() && (leads->exchange(leadership.is_self) || leadership.is_self))
      TellOfOutbox(own->info().id);
  });
  {
    const MutexLock lock(mutex_);
    open_[replica->info().id] = replica;
  }
  tell_if_leading();
  return absl::OkStatus();
}

void ReplicaTable::Close(const PartitionId& id) {
  const ReplicaPtr replica = Find(id);
  if (replica == nullptr) return;
  {
    const MutexLock lock(mutex_);
    open_.erase(id);
  }
  replica->Close();
  if (replica->messages().sends()) TellOfOutbox(id);
}

// M-203: the shared log may have the last copy of acknowledged writes, so the folder takes the group's part with it.
absl::Status ReplicaTable::SetAside(const ClusterId& group) const {
  const absl::StatusOr<multiraft::GroupCatalog::Stores> stores = context_.host->catalog().TakeStores(group);
  if (!stores.ok()) return stores.status();
  FileSystem& files = *context_.files;
  const std::string& folder = stores->folder;
  std::string target = folder + ".set-aside";
  // After a crash between the move and the deletion, the replica may have run again.
  while (files.Exists(target).value_or(false)) target += ".set-aside";
  absl::Status status = files.CreateDirectories(folder);
  if (status.ok()) status = ExportBatches(*stores->log, files, storage::JoinPath(folder, "batches"));
  if (status.ok()) status = files.SyncDirectory(folder);
  if (status.ok()) status = files.Rename(folder, target);
  return status.ok() ? files.SyncDirectory(ParentOf(folder)) : status;
}

// ---- Recovery ----

void ReplicaTable::Recover(const PartitionId& id, bool accept_loss, Done done) {
  if (context_.is_stopped) return std::move(done)(TableStopped());
  const ClusterId group = GroupOf(id);
  const metadata::RaftGroupRecord* const record = metadata::FindRaftGroup(*context_.image, id);
  const auto refuse = [&](absl::string_view why) {
    std::move(done)(
        MakeError(Reason::kRefused, Outcome::kNotApplied, absl::StrCat("node ", context_.self.value(), why)));
  };
  if (!context_.is_current()) return refuse(" isn't registered with the controllers yet");
  if (record == nullptr || context_.known.TopicOf(group) == nullptr)
    return refuse(" doesn't serve that partition's topic");
  if (!accept_loss && !slots_.contains(group)) return refuse(" has no replica of that partition");
  if (IsRecovering(id)) return refuse(" is recovering that partition already");
  claims_.emplace(id, Recovery{accept_loss, Epoch(), std::move(done)});
  ClaimRecovery(context_, id, [this, id](const absl::StatusOr<Epoch>& reached) { OnClaimed(id, reached); });
}

bool ReplicaTable::IsRecovering(const PartitionId& id) const {
  const auto slot = slots_.find(GroupOf(id));
  return claims_.contains(id) ||
         (slot != slots_.end() && (slot->second.recovery.has_value() || slot->second.awaits_lead));
}

void ReplicaTable::OnClaimed(const PartitionId& id, const absl::StatusOr<Epoch>& reached) {
  Recovery recovery = std::move(claims_.extract(id).mapped());
  if (!reached.ok()) return std::move(recovery.done)(reached.status());
  recovery.reached = *reached;
  SlotOf(GroupOf(id)).recovery = std::move(recovery);
  Review(GroupOf(id));
}

void ReplicaTable::BeginRecovery(const ClusterId& group, Slot& slot) {
  slot.is_busy = true;
  slot.changed_at = context_.clock->Now();
  // This keeps an existing replica, and waits until its last changes are durable. A replica needs one contact.
  const multiraft::Definition blank{.origin = multiraft::Definition::Origin::kObserver,
                                    .voters = {{{context_.self}, {context_.host->links().own_address()}}}};
  context_.host->catalog().Create({group}, blank, [this, group, lane = context_.lane](const absl::Status& /*result*/) {
    lane->Post([this, group] { FinishRecovery(group); });
  });
}

void ReplicaTable::FinishRecovery(const ClusterId& group) {
  if (context_.is_stopped) return;
  Slot& slot = slots_.at(group);
  slot.retry_at = {};
  slot.failures = 0;
  slot.removed = {};
  slot.awaits_lead = true;
  Run(group, slot, [this, group, recovery = *std::exchange(slot.recovery, std::nullopt)](Done done) mutable {
    auto answer = [this, group, lane = context_.lane, caller = std::move(recovery.done),
                   done = std::move(done)](const absl::Status& result) mutable {
      lane->Post([this, group, ok = result.ok()] {
        if (context_.is_stopped) return;
        slots_.at(group).awaits_lead = ok;
        if (ok) marks_.Clear(group);
      });
      std::move(done)(absl::OkStatus());
      std::move(caller)(result);
    };
    context_.host->catalog().Recover(group, recovery.accept_loss, std::move(answer), recovery.reached);
  });
}

// ---- The end ----

void ReplicaTable::CloseAll() {
  {
    const MutexLock lock(mutex_);
    is_closing_ = true;
  }
  marks_.Close();
  for (auto& [id, claim] : claims_) std::move(claim.done)(TableStopped());
  for (auto& [group, slot] : slots_) {
    if (slot.recovery.has_value()) std::move(slot.recovery->done)(TableStopped());
    PostJob(slot, [this, id = slot.info.id] { Close(id); });
  }
}

bool ReplicaTable::AwaitJobs(Instant deadline) const {
  const MutexLock lock(mutex_);
  while (jobs_ > 0) {
    // Thousands of databases take their time to close, and that is no hang.
    const size_t before = jobs_;
    if (!idle_.WaitFor(mutex_, absl::Seconds(2)) && jobs_ == before && context_.clock->Now() >= deadline) return false;
  }
  return true;
}

}  // namespace quorate::raft_topics
