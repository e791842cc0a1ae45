#include "cluster/data_plane/shard_table.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/recent_problems.h"
#include "cluster/data_plane/guards.h"
#include "metadata/hosting.h"
#include "metadata/image_state.h"
#include "metadata/min_isr.h"
#include "quorate/status.h"

namespace quorate::shards {
namespace {

constexpr int kTouchedPerSlice = 500;
constexpr size_t kListedProblemsMax = 10;
constexpr char kPlaneStuck[] = "data_plane_stuck";
// A stop gives each call this long, whatever its deadline.
constexpr absl::Duration kLastCallMax = absl::Seconds(1);
constexpr absl::Duration kHandOverPoll = absl::Milliseconds(2);
constexpr absl::Duration kReleasePatience = absl::Seconds(2);
// After its last renewal, a drain may still use up the default lease.
constexpr absl::Duration kDrainPatience = absl::Seconds(5);

}  // namespace

ShardTable::ShardTable(Parts parts)
    : parts_(std::move(parts)),
      context_([this] {
        auto context = std::make_shared<ShardContext>(parts_.executors, parts_.clock, parts_.threads_max);
        context->options = parts_.options;
        context->clock = parts_.clock;
        context->executor = &context->table_thread;
        context->log_sink = parts_.log_sink;
        context->on_broken = parts_.halt;
        context->guard = parts_.guard;
        context->fails_shards = parts_.fails_shards;
        return context;
      }()),
      proposals_(broker::IsrProposals::Make(context_, parts_.controller)),
      messenger_(std::make_shared<Messenger>(context_, parts_.channel, parts_.random->Next())) {
  context_->proposals = proposals_;
  context_->messenger = messenger_;
}

std::shared_ptr<ShardTable> ShardTable::Make(Parts parts) {
  std::shared_ptr<ShardTable> table(new ShardTable(std::move(parts)));
  table->renewer_ = std::make_shared<LeaseRenewer>(table->context_, table->parts_.barrier, [own = table.get()] {
    if (own->is_stopped_) return;
    own->renewer_->Confirm(own->image_->provenance().end, own->handled_ + own->touched_.size(), own->handled_);
    own->CheckLeases();
  });
  table->context_->touch = [weak = table->weak_from_this()](const PartitionId& id) {
    if (const auto own = weak.lock()) own->Post([id](ShardTable& self) { self.Touch(id); });
  };
  table->context_->on_failure = [weak = table->weak_from_this()](const Shard& shard, std::string cause) {
    const std::shared_ptr<ShardTable> own = weak.lock();
    if (own == nullptr) return;
    own->Post([id = shard.id(), topic = shard.topic(), term = shard.leads() ? shard.token() : ShardFailures::kNoTerm,
               cause = std::move(cause)](ShardTable& self) { self.failures_.OnFailed(id, topic, term, cause); });
  };
  table->keeper_ = std::make_shared<TermKeeper>(table->context_, table->parts_.requests,
                                                std::bind_front(&ShardTable::FindUse, table.get()),
                                                std::bind_front(&ShardTable::IsReliedOn, table.get()));
  return table;
}

void ShardTable::Post(absl::AnyInvocable<void(ShardTable&) &&> task) {
  if (is_stopped_) return;
  context_->table_thread.Post([self = shared_from_this(), task = std::move(task)]() mutable {
    if (!self->is_stopped_) std::move(task)(*self);
  });
}

// ---- Metadata ----

void ShardTable::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) {
  Post([image, delta](ShardTable& self) { self.OnImage(image, delta); });
}

void ShardTable::SetBrokerEpoch(BrokerEpoch registered, BrokerEpoch leading) {
  proposals_->SetBrokerEpoch(leading);
  Post([registered](ShardTable& self) {
    self.wanted_epoch_ = registered;
    self.CheckRegistration();
    self.CheckTerms();
  });
}

void ShardTable::OnImage(MetadataImagePtr image, const MetadataDelta& delta) {
  image_ = std::move(image);
  CheckRegistration();
  CheckTerms();
  if (epoch_ == kNoBrokerEpoch) return;
  // The cluster's min.insync.replicas, and the end of an unconfirmed recovery, concern all topics.
  if (delta.everything || delta.features_changed || std::ranges::count(delta.broker_configs, kNoNode) > 0) {
    ReadAllTopics();
    TouchAll();
  }
  for (const MetadataDelta::Topic& deleted : delta.topics_deleted) ReadTopic(deleted.id);
  for (const TopicId& topic : delta.topic_configs) ReadTopic(topic);
  if (!delta.topics_deleted.empty() || !delta.topic_configs.empty()) NoteShortestLease();
  for (const PartitionId& id : delta.partitions) {
    const auto topic = topics_.find(id.topic);
    if (topic == topics_.end()) continue;
    if (id.partition >= topic->second.settings->partition_count) ReadTopic(id.topic);
    Touch(id);
  }
  if (!delta.brokers.empty()) {
    for (const auto& [id, entry] : entries_) {
      if (entry.claim.has_value() && entry.topic->kind == TopicKind::kReplicated) Touch(id);
    }
  }
  if (renewer_->Confirm(image_->provenance().end, handled_ + touched_.size(), handled_)) CheckLeases();
}

void ShardTable::CheckRegistration() {
  const BrokerInfo* const self = image_->FindBroker(parts_.options.self);
  const BrokerEpoch epoch = self != nullptr && self->epoch == wanted_epoch_ ? wanted_epoch_ : kNoBrokerEpoch;
  const bool is_new = std::exchange(epoch_, epoch) != epoch;
  const bool may_lead = epoch != kNoBrokerEpoch && (!self->fenced || (may_lead_ && !is_new));
  if (std::exchange(may_lead_, may_lead) == may_lead && !is_new) return;
  if (is_new) {
    // These metadata may be of another history, so the absence of a topic proves nothing.
    for (auto& [id, entry] : entries_) entry.has_log = false;
    ReadAllTopics();
    if (epoch != kNoBrokerEpoch) FindStrays();
  }
  TouchAll();
}

void ShardTable::CheckTerms() {
  const TermKeeper::Freed freed = keeper_->OnImage(image_, epoch_);
  for (const PartitionId& id : freed.partitions) {
    if (entries_.contains(id)) Touch(id);
  }
  for (const TopicId& topic : freed.topics) TouchTopic(topic);
}

void ShardTable::ReadTopic(const TopicId& id) {
  const TopicKind kind = image_->KindOf(id);
  if (!metadata::HasShards(kind)) {
    if (topics_.erase(id) > 0) TouchTopic(id);
    return;
  }
  ShardTopic now{std::string(image_->FindTopic(id)->name), kind,
                 absl::Milliseconds(metadata::LeaseMsIn(image_->TopicConfigs(id))),
                 metadata::MinIsrOfLeader(*image_, id, parts_.options.self), image_->FindTopic(id)->partition_count};
  std::shared_ptr<const ShardTopic>& known = topics_[id].settings;
  if (known != nullptr && *known == now) return;
  known = std::make_shared<const ShardTopic>(std::move(now));
  TouchTopic(id);
}

void ShardTable::ReadAllTopics() {
  topics_.clear();
  image_->ForEachTopic([this](const TopicInfo& topic) {
    if (epoch_ != kNoBrokerEpoch) ReadTopic(topic.id);
    return epoch_ != kNoBrokerEpoch;
  });
  NoteShortestLease();
}

void ShardTable::FindStrays() {
  context_->CallApplication({.what = "the data plane's ListLogs"}, [self = shared_from_this(), epoch = epoch_] {
    if (self->is_abandoned_ || self->is_stopped_) return;
    self->Post([stored = self->parts_.plane->ListLogs(), epoch](ShardTable& table) {
      for (const PartitionId& id : stored) {
        if (table.epoch_ != epoch || table.entries_.contains(id)) continue;
        const std::optional<PartitionInfo> info = table.image_->FindPartition(id.topic, id.partition);
        if (info.has_value() && info->HasReplica(table.parts_.options.self)) continue;
        table.context_->CallApplication({id, "the data plane's OnStray"}, [own = table.shared_from_this(), id] {
          if (!own->is_abandoned_) own->parts_.plane->OnStray(id);
        });
      }
    });
  });
}

// ---- Leases ----

void ShardTable::NoteShortestLease() {
  absl::Duration shortest = absl::InfiniteDuration();
  for (const auto& [id, topic] : topics_) {
    if (topic.settings->lease > absl::ZeroDuration()) shortest = std::min(shortest, topic.settings->lease);
  }
  renewer_->SetShortestLease(shortest);
  CheckLeases();
}

// Touches the topics whose leases have begun or ended.
void ShardTable::CheckLeases() {
  const Moment confirmed = context_->confirmed.Load();
  Instant next_end = Instant::Infinite();
  for (auto& [id, topic] : topics_) {
    if (topic.settings->lease == absl::ZeroDuration()) continue;
    const bool has_lease = confirmed.IsWithin(topic.settings->lease, *parts_.clock);
    if (std::exchange(topic.has_lease, has_lease) != has_lease) TouchTopic(id);
    if (has_lease) next_end = std::min(next_end, Instant::FromNanos(confirmed.monotonic) + topic.settings->lease);
  }
  context_->table_thread.Cancel(std::exchange(lease_timer_, Executor::kNoTimer));
  if (next_end.is_infinite()) return;
  lease_timer_ = context_->table_thread.PostAt(next_end, [self = shared_from_this()] {
    if (!self->is_stopped_) self->CheckLeases();
  });
}

// ---- The queue ----

void ShardTable::Touch(const PartitionId& id) {
  if (is_touched_.insert(id).second) touched_.push_back(id);
  if (!std::exchange(is_working_, true)) Post([](ShardTable& self) { self.Work(); });
}

void ShardTable::TouchAt(Instant when, const PartitionId& id) {
  context_->table_thread.PostAt(when, [self = shared_from_this(), id] {
    if (!self->is_stopped_) self->Touch(id);
  });
}

void ShardTable::TouchTopic(const TopicId& topic) {
  for (auto at = entries_.lower_bound({topic, 0}); at != entries_.end() && at->first.topic == topic; ++at)
    Touch(at->first);
}

void ShardTable::TouchAll() {
  for (const auto& [id, entry] : entries_) Touch(id);
  for (const auto& [topic, known] : topics_) {
    image_->ForEachPartition(topic, [this](const PartitionId& id, const PartitionInfo& info) {
      if (info.HasReplica(parts_.options.self)) Touch(id);
      return true;
    });
  }
}

void ShardTable::Work() {
  for (int left = kTouchedPerSlice; left > 0 && !touched_.empty(); --left) {
    const PartitionId id = touched_.front();
    touched_.pop_front();
    is_touched_.erase(id);
    Reconcile(id);
    ++handled_;
  }
  if (renewer_->Confirm(image_->provenance().end, handled_ + touched_.size(), handled_)) CheckLeases();
  is_working_ = !touched_.empty();
  if (is_working_) Post([](ShardTable& self) { self.Work(); });
}

// ---- Peers and the controller ----

void ShardTable::Receive(wire::ShardMessagesRequest request, Verdicts respond) {
  Post([request = std::move(request), respond = std::move(respond)](ShardTable& self) mutable {
    wire::ShardMessagesResponse response;
    for (ShardMessage& message : request.messages)
      response.verdicts.push_back(self.Take(NodeId(request.broker_id), std::move(message)));
    std::move(respond)(std::move(response));
  });
}

Verdict ShardTable::Take(NodeId from, ShardMessage message) {
  if (message.kind == kReplyMessage) {
    messenger_->OnReply(from, std::move(message));
    return kTaken;
  }
  const PartitionId id{TopicId(message.topic_id), message.partition};
  const std::optional<PartitionInfo> info = image_->FindPartition(id.topic, id.partition);
  if (epoch_ == kNoBrokerEpoch || !info.has_value() || info->leader_epoch < message.token) return kNotYet;
  if (is_touched_.contains(id)) Reconcile(id);
  const bool is_notice = message.kind == kNoticeMessage && from == info->leader;
  if ((message.kind != kCallMessage && !is_notice) || info->leader_epoch > message.token) return kOutdated;
  const auto found = entries_.find(id);
  if (found == entries_.end() || found->second.topic->kind != TopicKind::kReplicated) return kNotYet;
  Entry& entry = found->second;
  const bool has_shard = entry.shard != nullptr && entry.shard->is_current();
  if (is_notice) {
    if (has_shard) entry.shard->OnNotice(message.payload);
    return kTaken;
  }
  Shard::Reply reply = has_shard || entry.claim.has_value() ? messenger_->Admit(from, message) : nullptr;
  if (reply == nullptr) return kNotYet;
  Delivery delivery{from, std::move(message.payload), std::move(reply)};
  has_shard ? Deliver(entry.shard, std::move(delivery)) : entry.early.push_back(std::move(delivery));
  return kTaken;
}

void ShardTable::Read(const PartitionId& id, const PartitionInfo& /*partition*/, Done done) {
  Post([id, done = std::move(done)](ShardTable& self) mutable {
    if (self.is_touched_.contains(id)) self.Reconcile(id);
    const auto found = self.entries_.find(id);
    if (found == self.entries_.end()) return std::move(done)(std::nullopt);
    found->second.reads.push_back(std::move(done));
    self.Touch(id);
  });
}

// ---- The node ----

bool ShardTable::IsStuck() {
  const PlaneThreads::Overdue overdue = context_->plane_threads.FindOverdue(parts_.stall_max);
  const bool is_stuck = parts_.fails_shards ? overdue.take_all_threads : !overdue.calls.empty();
  for (const PlaneCall& call : overdue.calls) {
    const std::string cause =
        absl::StrCat(call.what, " hasn't returned within ", absl::FormatDuration(parts_.stall_max + call.extra_time));
    if (is_stuck) {
      problems_.Raise(
          MakeProblem(kPlaneStuck, absl::StrCat("node ", parts_.options.self.value(), " is fenced because ", cause)));
    } else {
      Post([id = call.id, cause](ShardTable& self) { self.FailPartition(id, absl::DeadlineExceededError(cause)); });
    }
  }
  if (is_stuck_.exchange(is_stuck) == is_stuck) return is_stuck;
  if (!is_stuck) problems_.Clear(kPlaneStuck);
  parts_.log_sink->Write(is_stuck ? LogLevel::kError : LogLevel::kInfo, "shards",
                         is_stuck ? "event=data_plane_stuck effect=\"this broker is fenced until the call returns\""
                                  : "event=data_plane_returned");
  return is_stuck;
}

std::string ShardTable::DescribeHang() const {
  const bool stops = is_stopped_;
  const std::vector<PlaneCall> calls =
      context_->plane_threads.FindOverdue(stops ? kLastCallMax : parts_.stall_max, stops).calls;
  if (calls.empty()) return "";
  const PlaneCall& call = calls.front();
  const MetadataImagePtr image = parts_.image();
  const std::optional<TopicInfo> topic = image->FindTopic(call.id.topic);
  return absl::StrCat(call.what, topic.has_value() ? absl::StrCat(" for ", topic->name, "-", call.id.partition) : "",
                      " hasn't returned on node ", parts_.options.self.value(),
                      calls.size() > 1 ? absl::StrCat(" (and ", calls.size() - 1, " more)") : "");
}

std::vector<HealthProblem> ShardTable::Problems() const {
  std::vector<HealthProblem> observed;
  if (std::string hang = DescribeHang(); !hang.empty()) observed.push_back(MakeProblem(kPlaneHangs, std::move(hang)));
  std::vector<HealthProblem> problems = problems_.List(std::move(observed));
  problems.resize(std::min(problems.size(), kListedProblemsMax));
  return problems;
}

std::vector<HealthProblem> ShardTable::Waits() const {
  if (is_stopped_) return {};
  std::vector<HealthProblem> problems = waits_.Problems(parts_.clock->Now());
  AppendProblems(context_->silent_followers.Problems(parts_.clock->Now()), &problems);
  return problems;
}

void ShardTable::CollectMetrics(MetricsBuilder* out) const {
  out->Gauge("quorate_shards_led", led_.load());
  out->Gauge("quorate_shards_waiting", std::max<int64_t>(claimed_ - led_, 0));
  out->Gauge("quorate_shards_followed", followed_.load());
  out->Counter("quorate_lease_renewals_total", context_->renewals.load());
  out->Gauge("quorate_data_plane_stuck", is_stuck_ ? 1 : 0);
}

void ShardTable::AwaitHandOvers(Instant deadline, absl::AnyInvocable<void(absl::Status) &&> done) {
  // Unlike Post, this reaches a stopped table too.
  context_->table_thread.Post([self = shared_from_this(), deadline, done = std::move(done)]() mutable {
    if (self->is_stopped_)
      return std::move(done)(MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the node has stopped"));
    self->shutdown_waits_.push_back({deadline, std::move(done)});
    if (self->shutdown_waits_.size() == 1) self->CheckShutdownWaits();
  });
}

void ShardTable::CheckShutdownWaits() {
  const bool is_over = touched_.empty() && led_ == 0 &&
                       !image_->state().terms().AwaitsReleaseBy(parts_.options.self, epoch_) &&
                       std::ranges::none_of(entries_, [](const auto& one) { return one.second.claim.has_value(); });
  const Instant now = parts_.clock->Now();
  for (ShutdownWait& wait : std::exchange(shutdown_waits_, {})) {
    if (is_over) {
      std::move(wait.done)(absl::OkStatus());
    } else if (now >= wait.deadline) {
      std::move(wait.done)(
          MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                    "the data plane hasn't handed its partitions over; successors wait for the leases"));
    } else {
      shutdown_waits_.push_back(std::move(wait));
    }
  }
  if (shutdown_waits_.empty()) return;
  context_->table_thread.PostAt(now + kHandOverPoll, [self = shared_from_this()] {
    if (!self->is_stopped_) self->CheckShutdownWaits();
  });
}

void ShardTable::Stop() {
  proposals_->Stop();
  if (!is_stopped_.exchange(true)) context_->table_thread.Post([self = shared_from_this()] { self->Close(); });
}

absl::Status ShardTable::AwaitPlane(Instant deadline) {
  deadline = std::max(deadline, parts_.clock->Now() + kLastCallMax);
  while (!context_->plane_threads.AwaitIdle()) {
    const std::string hang = parts_.clock->Now() < deadline ? "" : DescribeHang();
    if (!hang.empty())
      return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "the node has stopped, but " + hang);
  }
  return absl::OkStatus();
}

void ShardTable::EndPlane() {
  if (const std::string hang = DescribeHang(); !hang.empty())
    parts_.log_sink->Write(LogLevel::kWarning, "shards", absl::StrCat("event=shutdown_waits for=\"", hang, "\""));
  context_->plane_threads.End();
}

void ShardTable::Close() {
  keeper_->OnImage(image_, kNoBrokerEpoch);
  renewer_->SetShortestLease(absl::InfiniteDuration());
  for (auto& [id, entry] : entries_) {
    if (entry.shard == nullptr) continue;
    entry.shard->Supersede();
    entry.shard->EndLease();
  }
  messenger_->Stop();
  for (auto& [id, entry] : std::exchange(entries_, {})) {
    if (entry.shard == nullptr) continue;
    context_->CallApplication({id, "the data plane's OnLost"},
                              [self = shared_from_this(), shard = entry.shard] { self->SayLost(shard); });
  }
  claimed_ = led_ = followed_ = 0;
  for (ShutdownWait& wait : std::exchange(shutdown_waits_, {}))
    std::move(wait.done)(MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the node has stopped"));
}

// ---- One partition's steps ----
// Throughout, `info` is null if this node has no replica of the partition, or no registration.

void ShardTable::Reconcile(const PartitionId& id) {
  const auto topic = topics_.find(id.topic);
  const std::optional<PartitionInfo> known =
      topic == topics_.end() ? std::nullopt : image_->FindPartition(id.topic, id.partition);
  const NodeId self = parts_.options.self;
  const PartitionInfo* const info = known.has_value() && known->HasReplica(self) ? &*known : nullptr;
  const bool is_replicated = info != nullptr && topic->second.settings->kind == TopicKind::kReplicated;
  const bool is_needed = is_replicated || (info != nullptr && info->leader == self);
  failures_.Update(id, is_needed ? info : nullptr, is_replicated);
  const auto found = is_needed ? entries_.try_emplace(id).first : entries_.find(id);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  if (topic != topics_.end()) entry.topic = topic->second.settings;
  entry.has_log = entry.has_log || is_replicated;
  if (is_replicated && entry.memory == nullptr) entry.memory = std::make_shared<LogMemory>();
  if (entry.memory != nullptr && known.has_value()) entry.memory->OnMetadata(*known, self, may_lead_);

  UpdateClaim(entry, info);
  if (entry.shard != nullptr && entry.shard->is_current()) UpdateShard(entry, info);
  if (entry.memory != nullptr) UpdateResignation(id, entry, info);
  if (info == nullptr || info->leader != kNoNode) {
    for (Done& read : std::exchange(entry.reads, {}))
      std::move(read)(entry.resigns ? entry.memory->ReportResignation() : std::nullopt);
  }
  if (!entry.is_calling) TakeStep(id, entry, info);
  const bool is_empty = entry.shard == nullptr && !entry.is_calling && !entry.has_log;
  const bool is_over = !is_needed && is_empty && entry.promised_until <= parts_.clock->Now();
  is_over || !known.has_value() ? waits_.End(id) : UpdateWait(id, entry);
  if (is_over) entries_.erase(found);
}

// The former owner knows when it has stopped serving. Its successor must allow for a drain.
void ShardTable::UpdateWait(const PartitionId& id, const Entry& entry) {
  const bool withholds = entry.led_term.has_value() &&
                         image_->state().terms().ending().Contains(metadata::TermId{id, *entry.led_term}) &&
                         (entry.shard == nullptr || !entry.shard->HoldsLease(absl::ZeroDuration()));
  const bool awaits = entry.claim.has_value() && entry.claim->epoch != entry.led_term && !IsFree(id, entry);
  if (!withholds && !awaits) return waits_.End(id);
  const absl::Duration patience = withholds ? kReleasePatience : parts_.drain_max + kDrainPatience;
  waits_.Note(id, entry.topic->name, parts_.clock->Now() + patience);
}

void ShardTable::UpdateClaim(Entry& entry, const PartitionInfo* info) {
  const bool leads = may_lead_ && info != nullptr && info->leader == parts_.options.self;
  const absl::Duration lease = entry.topic->lease;
  if (entry.claim.has_value() && !(leads && entry.claim->epoch == info->leader_epoch)) {
    entry.claim.reset();
    --claimed_;
    entry.early.clear();
  }
  if (!leads || entry.claim.has_value()) return;
  const bool has_predecessor = info->leader_epoch > 0 && lease > absl::ZeroDuration();
  const Instant free_at = has_predecessor ? parts_.clock->Now() + WaitForPredecessor(lease) : Instant();
  entry.claim = Claim{info->leader_epoch, free_at};
  ++claimed_;
}

// Whether the entry has a claim, and no earlier owner of its keys can hold a lease.
bool ShardTable::IsFree(const PartitionId& id, const Entry& entry) const {
  return entry.claim.has_value() && !image_->state().terms().Blocks(entry.topic->name, id);
}

// The partition may still be in the queue. But image_ lists the term as ending, so no shard of it begins any more.
TermKeeper::Use ShardTable::FindUse(const metadata::TermRecord& term) const {
  const auto found = entries_.find(term.id.partition);
  if (found == entries_.end()) return {term.inherited ? Instant::Infinite() : Instant()};
  const Entry& entry = found->second;
  if (term.inherited) {
    if (entry.claim.has_value() && entry.claim->epoch - 1 == term.id.epoch) return {entry.claim->free_at};
    return {};
  }
  if (entry.shard == nullptr || entry.shard->token() != term.id.epoch) return {entry.promised_until};
  const bool drains =
      entry.hands_over && parts_.clock->Now() < entry.drain_end && entry.shard->HoldsLease(absl::ZeroDuration());
  return {.draining = drains ? entry.shard : nullptr};
}

bool ShardTable::IsReliedOn(const metadata::TermId& term) const {
  const auto found = entries_.find(term.partition);
  const HostedShard* const shard = found == entries_.end() ? nullptr : found->second.shard.get();
  return shard != nullptr && shard->token() == term.epoch &&
         (shard->HoldsLease(absl::ZeroDuration()) || shard->promised_until() > parts_.clock->Now());
}

void ShardTable::UpdateShard(Entry& entry, const PartitionInfo* info) {
  HostedShard& shard = *entry.shard;
  const bool is_assigned = info != nullptr && info->leader_epoch == shard.token() && shard.broker_epoch() == epoch_;
  // A replicated leader needs no lease to commit.
  const bool has_lapsed = is_assigned && !shard.is_replicated() && !HasLease(shard.id().topic);
  if (!is_assigned || has_lapsed) return shard.Supersede();
  std::vector<partition::Peer> peers;
  for (const NodeId replica : info->replicas) {
    const bool is_peer = shard.is_replicated() && shard.leads() && replica != parts_.options.self;
    const BrokerInfo* const broker = is_peer ? image_->FindBroker(replica) : nullptr;
    if (broker != nullptr) peers.push_back({replica, broker->epoch, broker->active()});
  }
  shard.Update(*entry.topic, *info, std::move(peers));
  if (!shard.leads() && info->InIsr(parts_.options.self)) WatchSilence(entry);
}

// An idle partition's leader can't tell whether a silent follower still has its log. Only a log without a shard can be
// described, so the follower gets a new one. If its log is intact, it keeps its place.
void ShardTable::WatchSilence(Entry& entry) {
  const Instant now = parts_.clock->Now();
  const Instant due = entry.shard->silent_since() + std::max(parts_.options.replica_lag_time_max, kFollowerSilenceMin);
  if (due <= now) {
    entry.was_silent = true;
    entry.shard->Supersede();
  } else if (entry.silence_timer <= now) {
    entry.silence_timer = due;
    TouchAt(due, entry.shard->id());
  }
}

void ShardTable::UpdateResignation(const PartitionId& id, Entry& entry, const PartitionInfo* info) {
  const absl::string_view cause = info != nullptr ? entry.memory->resignation() : absl::string_view();
  if (entry.resigns == !cause.empty()) return;
  entry.resigns = !cause.empty();
  if (const auto reporter = reporter_.lock()) reporter->SetResigning(id, entry.resigns);
  if (!entry.resigns) return;
  parts_.log_sink->Write(LogLevel::kWarning, "shards",
                         absl::StrCat("event=replica_resigns topic=", entry.topic->name, " partition=", id.partition,
                                      " cause=\"", cause, "\""));
}

// True for a topic without leases.
bool ShardTable::HasLease(const TopicId& topic) {
  Topic& known = topics_.at(topic);
  const absl::Duration lease = known.settings->lease;
  if (lease == absl::ZeroDuration() || context_->confirmed.Load().IsWithin(lease, *parts_.clock)) return true;
  // CheckLeases must see the lease return, even if it didn't see it end.
  known.has_lease = false;
  return false;
}

void ShardTable::TakeStep(const PartitionId& id, Entry& entry, const PartitionInfo* info) {
  if (entry.shard != nullptr) return entry.shard->is_current() ? void() : EndShard(id, entry);
  if (info == nullptr) {
    // After a recovery, the restored metadata may lack what was assigned later.
    if (!entry.has_log || image_->has_unconfirmed_recovery()) return;
    if (!GuardRemoval(*context_, *image_, epoch_, id)) return;
    entry.has_log = false;
    return CallPlane({id, "the data plane's OnRemoved"}, entry, [this, id] { parts_.plane->OnRemoved(id); });
  }
  if (!entry.reads.empty()) return ReadLog(id, entry, *info);
  // A follower would begin a new log, which a restart couldn't tell from the one that has earned the place.
  if (entry.resigns || !failures_.MayBegin(id)) return;
  const bool acquires = IsFree(id, entry) && HasLease(id.topic);
  const bool follows =
      entry.topic->kind == TopicKind::kReplicated && info->leader != kNoNode && info->leader != parts_.options.self;
  if (acquires || follows) BeginShard(id, entry, *info);
}

void ShardTable::CallPlane(const PlaneCall& call, Entry& entry, Task task, AfterCall then) {
  entry.is_calling = true;
  Task guarded = [self = shared_from_this(), task = std::move(task)]() mutable {
    if (!self->is_abandoned_) std::move(task)();
  };
  auto returned = [self = shared_from_this(), id = call.id, shard = entry.shard,
                   then = std::move(then)](const absl::Status& thrown) mutable {
    // The shard fails here, before the next of its messages is delivered.
    if (!thrown.ok() && shard != nullptr) shard->Fail(thrown).IgnoreError();
    self->Post([id, thrown, then = std::move(then)](ShardTable& table) mutable {
      Entry& called = table.entries_.at(id);
      called.is_calling = false;
      if (!thrown.ok() && called.shard == nullptr) table.FailPartition(id, thrown);
      if (then) std::move(then)(called, !thrown.ok());
      table.Reconcile(id);
    });
  };
  context_->CallApplication(call, std::move(guarded), std::move(returned));
}

// A call about the partition hangs, or has failed. Its shard may be over, and the node may have been elected again.
void ShardTable::FailPartition(const PartitionId& id, const absl::Status& why) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  if (entry.shard != nullptr) entry.shard->Fail(why).IgnoreError();
  if (entry.claim.has_value() && entry.memory != nullptr) entry.memory->Resign("its shard can't begin");
  failures_.OnFailed(id, entry.topic->name, entry.claim.has_value() ? entry.claim->epoch : ShardFailures::kNoTerm,
                     why.message());
  // The reporter asks about the partition again only after an answer.
  for (Done& read : std::exchange(entry.reads, {})) std::move(read)(std::nullopt);
  for (Done& read : std::exchange(entry.begun_reads, {})) std::move(read)(std::nullopt);
  Touch(id);
}

// ---- Beginning ----

std::optional<std::optional<EpochEnds>> ShardTable::DescribeLog(const PartitionId& id, const std::string& topic,
                                                                int64_t epoch_end) {
  std::optional<EpochEnds> log = parts_.plane->DescribeLog(id);
  const absl::Status valid = log.has_value() ? CheckEpochEnds(*log, epoch_end) : absl::OkStatus();
  if (valid.ok()) return std::make_optional(std::move(log));
  const absl::Status why =
      MakeError(Reason::kCorruption, Outcome::kNotApplied,
                absl::StrCat("the data plane's log of ", topic, "-", id.partition, " is invalid: ", valid.message()));
  parts_.fails_shards ? Post([id, why](ShardTable& self) { self.FailPartition(id, why); }) : parts_.halt(why);
  return std::nullopt;
}

bool ShardTable::OpenLog(const std::shared_ptr<HostedShard>& shard, LogMemory& memory, bool was_silent) {
  const bool is_relied_on = shard->leads() || !shard->info().removing_replicas.empty();
  if (!is_relied_on && !was_silent && !memory.has_inherited_place()) return true;
  const auto log = DescribeLog(shard->id(), shard->topic(), int64_t{shard->token()} + (shard->leads() ? 0 : 1));
  if (!log.has_value()) return false;
  if (memory.MayBegin(shard->token(), *log)) {
    if (shard->leads()) shard->Open(log->value_or(EpochEnds()));
    return true;
  }
  shard->Supersede();
  shard->EndLease();
  return false;
}

void ShardTable::BeginShard(const PartitionId& id, Entry& entry, const PartitionInfo& info) {
  if (info.leader == parts_.options.self && !GuardAcquisition(*context_, *image_, epoch_, id, info.leader_epoch))
    return;
  const auto shard = entry.shard = std::make_shared<HostedShard>(context_, id, entry.topic, epoch_, info, entry.memory);
  entry.hands_over = false;
  if (shard->leads()) entry.led_term = shard->token();
  ++(shard->leads() ? led_ : followed_);
  UpdateShard(entry, &info);
  Task begin = [this, shard, memory = entry.memory, was_silent = std::exchange(entry.was_silent, false)] {
    if (!shard->is_current() || (memory != nullptr && !OpenLog(shard, *memory, was_silent))) return;
    shard->is_shown = true;
    shard->leads() ? parts_.plane->OnAcquired(shard) : parts_.plane->OnFollow(shard);
  };
  CallPlane({id, shard->leads() ? "the data plane's OnAcquired" : "the data plane's OnFollow"}, entry, std::move(begin),
            [this](Entry& begun, bool /*has_thrown*/) {
              if (begun.shard->is_current()) failures_.OnBegun(*begun.shard);
            });
  for (Delivery& delivery : std::exchange(entry.early, {})) Deliver(shard, std::move(delivery));
}

void ShardTable::Deliver(const std::shared_ptr<HostedShard>& shard, Delivery delivery) {
  context_->CallForShard(shard, "the data plane's OnMessage",
                         [self = shared_from_this(), shard, delivery = std::move(delivery)]() mutable {
                           if (self->is_abandoned_ || !shard->is_shown || !shard->is_current()) return;
                           self->parts_.plane->OnMessage(shard, delivery.from, delivery.message,
                                                         std::move(delivery.reply));
                         });
}

void ShardTable::ReadLog(const PartitionId& id, Entry& entry, const PartitionInfo& info) {
  entry.begun_reads = std::exchange(entry.reads, {});
  const auto reading = std::make_shared<std::optional<Reading>>();
  Task describe = [this, id, topic = entry.topic, epoch = info.leader_epoch, memory = entry.memory, reading] {
    const auto described = DescribeLog(id, topic->name, int64_t{epoch} + 1);
    if (described.has_value()) *reading = memory->Report(epoch, *described);
  };
  CallPlane({id, "the data plane's DescribeLog"}, entry, std::move(describe),
            [reading](Entry& own, bool /*has_thrown*/) {
              for (Done& read : std::exchange(own.begun_reads, {})) std::move(read)(*reading);
            });
}

// ---- Ending ----

void ShardTable::SayLost(const std::shared_ptr<HostedShard>& shard) {
  if (std::exchange(shard->is_shown, false) && !is_abandoned_) parts_.plane->OnLost(shard);
}

void ShardTable::HandOver(const PartitionId& id, Entry& entry) {
  const std::shared_ptr<HostedShard> shard = entry.shard;
  if (const Instant end = shard->lease_end(); std::exchange(entry.lease_timer, end) != end) TouchAt(end, id);
  if (std::exchange(entry.hands_over, true)) return;
  entry.drain_end = parts_.clock->Now() + parts_.drain_max;
  keeper_->Wake();
  Task release = [weak = weak_from_this(), shard] {
    shard->Release();
    const std::shared_ptr<ShardTable> self = weak.lock();
    if (self == nullptr) return;
    self->Post([shard](ShardTable& table) {
      if (table.entries_.contains(shard->id())) table.Reconcile(shard->id());
    });
  };
  CallPlane({id, "the data plane's OnHandOver", parts_.drain_max}, entry,
            [this, shard, release = std::move(release)]() mutable {
              if (!shard->is_shown) return std::move(release)();
              // The lease may have run out while this call waited behind a slow one.
              shard->HoldsLease(absl::ZeroDuration()) ? parts_.plane->OnHandOver(shard, std::move(release))
                                                      : shard->EndLease();
            });
}

void ShardTable::EndShard(const PartitionId& id, Entry& entry) {
  const std::shared_ptr<HostedShard> shard = entry.shard;
  if (shard->HoldsLease(absl::ZeroDuration())) return HandOver(id, entry);
  shard->EndLease();
  // The entry keeps the shard until the application has been told, so that no release precedes OnLost.
  AfterCall forget = [this, shard](Entry& ended, bool has_thrown) {
    ended.shard.reset();
    --(shard->leads() ? led_ : followed_);
    // After an exception, the application may not have stopped its work.
    const Instant now = parts_.clock->Now();
    const Instant until = has_thrown ? now + WaitForPredecessor(ended.topic->lease) : shard->promised_until();
    ended.promised_until = std::max(ended.promised_until, until);
    if (until > now) TouchAt(until, shard->id());
    keeper_->Wake();
  };
  CallPlane(
      {id, "the data plane's OnLost"}, entry, [this, shard] { SayLost(shard); }, std::move(forget));
}

}  // namespace quorate::shards
