#include "cluster/requests/active_controller.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/restated.h"
#include "base/text.h"
#include "cluster/requests/change_log.h"
#include "metadata/record_codec.h"
#include "quorate/kafka_errors.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::requests {
namespace {

// A proposal that was taken must not be given up by a timer: later decisions rest on it. It ends with its
// commit or with the leadership; callers have deadlines of their own.
constexpr absl::Duration kProposalTimeout = absl::Hours(24);
constexpr absl::Duration kReclaimInterval = absl::Milliseconds(10);

constexpr absl::Duration kTickRetryInterval = absl::Milliseconds(100);
constexpr absl::Duration kVersionInterval = absl::Seconds(1);

// Records of slices that nobody waits for, decided and not committed yet.
constexpr int64_t kAheadMax = 20'000;
constexpr size_t kContactsMax = 10'000;  // between two turns; any id may be named

// Fencing, elections, deletions, settings and access rules keep a cluster safe or free space, so they can't wait.
bool CanWaitForDiskRoom(const metadata::Record& record) {
  return std::holds_alternative<metadata::TopicRecord>(record) ||
         std::holds_alternative<metadata::PartitionRecord>(record) ||
         std::holds_alternative<metadata::NoOpRecord>(record);
}

}  // namespace

ActiveController::ActiveController(NodeId self, controller::ControllerConfig config, absl::Duration idle_interval,
                                   Clock* clock, Random* random, std::shared_ptr<LogSink> log_sink)
    : self_(self),
      idle_interval_(idle_interval),
      clock_(clock),
      log_sink_(std::move(log_sink)),
      controller_(std::move(config), *random) {}

void ActiveController::OnLeadership(const Leadership& leadership, const MetadataImagePtr& committed) {
  leadership_ = leadership;
  committed_ = committed;
  if (controller_.active() && (!leadership.is_self || leadership.epoch != claimed_epoch_)) Renounce(NotActive());
  reclaim_ = false;
  if (leadership.is_self && !controller_.active()) Claim(leadership.epoch, committed);
}

void ActiveController::Claim(Epoch epoch, const MetadataImagePtr& committed) {
  claimed_epoch_ = epoch;
  ++term_;
  {
    const std::lock_guard<std::mutex> lock(contacts_mutex_);
    contacts_.clear();  // everybody gets a whole session from now on
  }
  last_write_ = engine_->Now();
  tick_not_before_ = Instant();
  version_due_ = last_write_ + kVersionInterval;  // its peers introduce themselves meanwhile
  controller_.Claim(committed, epoch, engine_->Now());
  Log(LogLevel::kInfo, absl::StrCat("event=controller_claimed node=", self_.value(), " epoch=", epoch.value(),
                                    " metadata_end=", committed->provenance().end.value(),
                                    " quorate_version=", committed->quorate_version()));
  const int16_t known = engine_->FindLeastVersion().version;  // 0 while a voter hasn't connected
  absl::StatusOr<controller::Decision<controller::BootstrapResponse>> first =
      controller_.Bootstrap(Context(), recovery_due_, known > 0 ? known : kQuorateVersionMax);
  if (!first.ok() && recovery_due_) {
    Renounce(first.status());
    return engine_->Halt(first.status());
  }
  if (!first.ok()) {
    HaltIfCorrupt(first.status());
    return;
  }
  if (!first->records.empty()) {
    Carry(std::move(first->records), first->number, [this, epoch](const absl::Status& carried) {
      // No other decision may overtake the record of a recovery.
      if (!carried.ok() && recovery_due_) OnProposalFailed(epoch, carried);
    });
  }
  ArmTimer();
}

void ActiveController::Renounce(const absl::Status& why) {
  if (!controller_.active()) return;
  controller_.Renounce();
  decided_.Clear();
  Log(LogLevel::kInfo, absl::StrCat("event=controller_renounced node=", self_.value(),
                                    " epoch=", claimed_epoch_.value(), " cause=\"", ShownStatus(why), "\""));
  std::deque<Deferred> deferred = std::exchange(deferred_, {});
  for (Deferred& waiting : deferred) std::move(waiting.done)(why);
  std::deque<Task> turns = std::exchange(turns_, {});
  for (Task& turn : turns) std::move(turn)();  // they find that the term is over
}

void ActiveController::OnCommitted(const MetadataImagePtr& committed) {
  committed_ = committed;
  while (!deferred_.empty() && deferred_.front().after <= committed->provenance().end) {
    Completion done = std::move(deferred_.front().done);
    deferred_.pop_front();
    std::move(done)(absl::OkStatus());
  }
  if (controller_.has_sweeps()) ArmTimer();
}

void ActiveController::OnLoaded(const MetadataImagePtr& committed) {
  reclaim_ = false;
  Renounce(NotActive());
  committed_ = committed;
}

void ActiveController::OnHalted() {
  leadership_.is_self = false;
  Renounce(MakeError(Reason::kHalted, Outcome::kNotApplied, "this node stopped itself"));
}

void ActiveController::Submit(DecisionStep step, const void* decider, AnyRequest request, Done<AnyResponse>&& done,
                              LateAudit late_audit) {
  engine_->RunOnStrand([this, job = Job{step, decider, std::move(request), std::move(done),
                                        std::move(late_audit)}]() mutable { Decide(std::move(job)); });
}

void ActiveController::Abandon(Job& job, const absl::Status& why) {
  if (job.from == 0) return std::move(job.done)(why);
  if (job.late_audit && job.response != nullptr) job.late_audit(job.response.get(), /*committed=*/false);
  std::move(job.done)(Partly(why));
}

void ActiveController::Decide(Job job) {
  const bool goes_on = job.from > 0;
  if (!controller_.active() || (goes_on && job.term != term_)) return Abandon(job, NotActive());
  TakeContacts();
  controller::RequestContext context = Context();
  context.from = job.from;
  std::vector<std::string> warnings;
  absl::StatusOr<AnyDecision> decision =
      job.step(job.decider, job.request.get(), {controller_, context, job.response.get(), warnings});
  if (!decision.ok()) {
    HaltIfCorrupt(decision.status());
    Abandon(job, decision.status());
    ArmTimer();
    return;
  }
  for (const std::string& line : warnings) Log(LogLevel::kWarning, line);
  if (decision->next.has_value()) {
    const absl::Status refused = decision->records.empty()
                                     ? absl::OkStatus()
                                     : Propose(decision->records, decision->number, [](absl::Status) {});
    job.response = std::move(decision->response);
    if (!refused.ok()) return Abandon(job, refused);
    job.from = *decision->next;
    job.term = term_;
    InAnotherTurn([this, job = std::move(job)]() mutable { Decide(std::move(job)); });
    return;
  }
  // The last part answers for all: they commit in order, and what breaks one breaks the later ones.
  const Offset end = engine_->NextOffset() + std::ssize(decision->records);
  const bool writes = goes_on || !decision->records.empty();
  Carry(std::move(decision->records), decision->number,
        [this, goes_on, writes, epoch = claimed_epoch_, end, response = std::move(decision->response),
         done = std::move(job.done), audit = std::move(job.late_audit)](absl::Status status) mutable {
          if (status.ok()) return std::move(done)(std::move(response));
          const bool may_commit = OutcomeOf(status) != Outcome::kNotApplied;
          if (audit && writes && (goes_on || may_commit)) {
            audit(response.get(), /*committed=*/false);
            if (may_commit) doubted_.Add(epoch, end, [audit, response] { audit(response.get(), /*committed=*/true); });
          }
          std::move(done)(goes_on ? Partly(status) : std::move(status));
        });
  ArmTimer();
}

void ActiveController::Carry(std::vector<metadata::Record> records, uint64_t number, Completion done) {
  if (records.empty()) {
    const Offset after = controller_.uncommitted()->provenance().end;
    if (after <= committed_->provenance().end) {
      std::move(done)(absl::OkStatus());
    } else if (deferred_.size() < limits::kPendingReadsMax) {
      deferred_.push_back({after, std::move(done)});
    } else {
      std::move(done)(MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                                absl::StrCat(deferred_.size(), " answers wait for a commit already; no more can")));
    }
    return;
  }
  auto shared = std::make_shared<Completion>(std::move(done));
  const absl::Status refused =
      Propose(records, number, [shared](absl::Status status) { std::move (*shared)(std::move(status)); });
  if (!refused.ok()) std::move (*shared)(refused);
}

// Hands records to the log and replays them. An error: the log didn't take them, nothing happened.
absl::Status ActiveController::Propose(absl::Span<const metadata::Record> records, uint64_t number, Completion done) {
  if (std::ranges::any_of(records, CanWaitForDiskRoom)) {
    if (absl::Status room = engine_->CheckRoomOutsideReserve(); !room.ok()) return room;
  }
  if (records.size() >= kLongWorkRecords) engine_->AnnounceLongWork();  // its commit and further slices follow
  std::vector<std::string> encoded;
  encoded.reserve(records.size());
  for (const metadata::Record& record : records) encoded.push_back(metadata::EncodeRecord(record));
  const Epoch epoch = claimed_epoch_;
  std::vector<DecisionLine> lines;
  if (log_sink_->Enabled(LogLevel::kWarning)) lines = DescribeDecision(*controller_.uncommitted(), records);
  absl::StatusOr<Offset> base = engine_->ProposeOnStrand(
      std::move(encoded), kProposalTimeout,
      [this, epoch, lines = std::move(lines), done = std::move(done)](absl::StatusOr<Proposed> proposed) mutable {
        if (!proposed.ok()) OnProposalFailed(epoch, proposed.status());
        for (const DecisionLine& line : lines) {
          if (proposed.ok()) Log(line.level, line.text);
        }
        std::move(done)(proposed.status());
      });
  if (!base.ok()) return base.status();
  last_write_ = engine_->Now();
  if (absl::Status replayed = controller_.Replay(records, *base, epoch, number); !replayed.ok()) {
    // The controller decided something that no node can apply; it is in the log all the same.
    engine_->Halt(MakeError(Reason::kCorruption, Outcome::kUnknown,
                            absl::StrCat("the controller can't replay its own decision: ", replayed.message())));
  } else {
    decided_.Add(records, controller_.uncommitted());
    LogLossyElections(records);
  }
  return absl::OkStatus();
}

void ActiveController::LogLossyElections(absl::Span<const metadata::Record> records) {
  const metadata::PartitionChangeRecord* first = nullptr;
  size_t count = 0;
  for (const metadata::Record& record : records) {
    const auto* change = std::get_if<metadata::PartitionChangeRecord>(&record);
    if (change != nullptr && change->lossy_leader_epoch.has_value() && change->leader.has_value() && count++ == 0)
      first = change;
  }
  if (first == nullptr) return;
  Log(LogLevel::kWarning, absl::StrCat("event=lossy_election partitions=", count, " first=",
                                       controller_.uncommitted()->FindTopic(first->id.topic).value_or(TopicInfo()).name,
                                       "-", first->id.partition, " leader=", first->leader.value_or(kNoNode).value(),
                                       " cause=\"the leader can't prove that it has every committed record\""));
}

void ActiveController::OnProposalFailed(Epoch epoch, const absl::Status& why) {
  if (!controller_.active() || epoch != claimed_epoch_) return;
  Renounce(why);
  reclaim_ = true;
  ReclaimWhenSettled();
}

// Leadership stays, but images rest on a lost proposal: start over from what is committed, once all that was proposed
// has either been committed or been given up.
void ActiveController::ReclaimWhenSettled() {
  engine_->ScheduleOnStrand(engine_->Now() + kReclaimInterval, [this] {
    if (!reclaim_ || !engine_->IsActiveLeader() || !engine_->fault().ok()) return;
    if (engine_->NextOffset() != committed_->provenance().end) {
      ReclaimWhenSettled();
      return;
    }
    reclaim_ = false;
    Claim(engine_->epoch(), committed_);
  });
}

void ActiveController::ArmTimer() {
  if (!controller_.active()) return;
  Instant next = std::max(NextTick(), tick_not_before_);
  if (idle_interval_ > absl::ZeroDuration()) next = std::min(next, last_write_ + idle_interval_);
  if (controller_.MayRaiseVersion()) next = std::min(next, version_due_);
  // A timer that is early enough stays: deadlines move with every heartbeat, and a needless look is cheap.
  if (next.is_infinite() || timer_armed_for_ <= next) return;
  if (timer_ != Executor::kNoTimer) engine_->CancelScheduled(timer_);
  timer_armed_for_ = next;
  timer_ = engine_->ScheduleOnStrand(next, [this, next] {
    if (timer_armed_for_ != next) return;
    timer_armed_for_ = Instant::Infinite();
    timer_ = Executor::kNoTimer;
    OnTimer();
  });
}

void ActiveController::OnTimer() {
  if (!controller_.active()) return;
  TakeContacts();
  if (std::max(NextTick(), tick_not_before_) <= engine_->Now()) {
    absl::StatusOr<controller::Decision<controller::TickResponse>> decision = controller_.Tick(Context());
    if (!decision.ok()) {
      tick_not_before_ = engine_->Now() + kTickRetryInterval;
      HaltIfCorrupt(decision.status());
      Log(LogLevel::kError,
          absl::StrCat("event=controller_tick_failed cause=\"", ShownStatus(decision.status()), "\""));
    } else {
      for (const NodeId fenced : decision->response.fenced) {
        Log(LogLevel::kWarning, absl::StrCat("event=broker_session_expired broker=", fenced.value()));
      }
      const auto carried = [this](const absl::Status& status) {
        if (!status.ok()) tick_not_before_ = engine_->Now() + kTickRetryInterval;
      };
      if (!decision->records.empty()) Carry(std::move(decision->records), decision->number, carried);
    }
  }
  LookAtVersion();
  // What waits for its commit moves the log by itself.
  const bool is_idle =
      controller_.active() && idle_interval_ > absl::ZeroDuration() && engine_->Now() - last_write_ >= idle_interval_;
  if (is_idle && controller_.uncommitted()->provenance().end <= committed_->provenance().end) {
    Carry({metadata::NoOpRecord{}}, 0, [](absl::Status) {});
  }
  if (is_idle) last_write_ = engine_->Now();
  ArmTimer();
}

Instant ActiveController::NextTick() const {
  const bool is_ahead = engine_->NextOffset() - committed_->provenance().end > kAheadMax;
  return is_ahead ? controller_.NextSessionEnd() : controller_.NextDeadline();
}

void ActiveController::InAnotherTurn(Task task) {
  turns_.push_back(std::move(task));
  if (turns_.size() == 1) engine_->ScheduleOnStrand(engine_->Now(), [this] { RunTurn(); });
}

void ActiveController::RunTurn() {
  if (turns_.empty()) return;
  Task task = std::move(turns_.front());
  turns_.pop_front();
  if (!turns_.empty()) engine_->ScheduleOnStrand(engine_->Now(), [this] { RunTurn(); });
  std::move(task)();
}

void ActiveController::NoteContact(const controller::BrokerHeartbeatRequest& heartbeat) {
  const Instant now = clock_->Now();
  const std::lock_guard<std::mutex> lock(contacts_mutex_);
  if (contacts_.size() < kContactsMax || contacts_.contains(heartbeat.broker)) {
    contacts_[heartbeat.broker] = {heartbeat.epoch, now};
  }
}

void ActiveController::TakeContacts() {
  absl::btree_map<NodeId, Contact> contacts;
  {
    const std::lock_guard<std::mutex> lock(contacts_mutex_);
    contacts.swap(contacts_);
  }
  for (const auto& [broker, contact] : contacts) controller_.Hear(broker, contact.epoch, contact.when);
}

absl::Status ActiveController::Partly(const absl::Status& refused) {
  return Restated(refused, Outcome::kUnknown, "only a part of the change was taken: ");
}

void ActiveController::LookAtVersion() {
  if (!controller_.MayRaiseVersion() || engine_->Now() < version_due_) return;
  version_due_ = engine_->Now() + kVersionInterval;
  const quorum::LeastVersion least = engine_->FindLeastVersion();
  auto decision = controller_.RaiseVersion({least.node, least.version}, Context());
  if (!decision.ok()) {
    HaltIfCorrupt(decision.status());
    return;
  }
  const controller::RaiseVersionResponse& response = decision->response;
  if (decision->records.empty()) {
    // Once for each reason: it may last for as long as an update does.
    if (response.waits_for != version_waits_for_) {
      Log(LogLevel::kInfo,
          absl::StrCat("event=quorate_version_waits level=", response.level, " cause=\"", response.waits_for, "\""));
    }
    version_waits_for_ = response.waits_for;
    return;
  }
  Carry(std::move(decision->records), decision->number, [](const absl::Status& /*carried*/) {});
}

void ActiveController::HaltIfCorrupt(const absl::Status& status) {
  if (ReasonOf(status) == Reason::kCorruption) engine_->Halt(status);
}

controller::RequestContext ActiveController::Context() const {
  return {engine_->Now(), engine_->NextOffset(), clock_->WallNow()};
}

absl::Status ActiveController::NotActive() const {
  StatusDetail detail;
  detail.outcome = Outcome::kNotApplied;
  if (!engine_->fault().ok()) {
    detail.reason = Reason::kHalted;
    return MakeError(detail, absl::StrCat("this node stopped itself: ", engine_->fault().message()));
  }
  if (leadership_.leader == kNoNode || leadership_.leader == self_) {
    detail.reason = Reason::kNoLeader;
    detail.kafka_error = kafka_errors::kNotController;
    return MakeError(detail, leadership_.leader == self_
                                 ? absl::StrCat("node ", self_.value(), " is about to become the active controller")
                                 : engine_->NoLeaderText());
  }
  detail.reason = Reason::kNotLeader;
  detail.kafka_error = kafka_errors::kNotController;
  detail.leader = LeaderHint{leadership_.leader, leadership_.epoch, leadership_.endpoint};
  return MakeError(detail, absl::StrCat("node ", self_.value(), " isn't the active controller; node ",
                                        leadership_.leader.value(), " appears to be"));
}

}  // namespace quorate::requests
