// All calls of a partition go to one target. A change of the target begins a new *turn*, in which every open call is
// sent again. A failure from an earlier turn changes nothing, so a thousand refusals at once redirect only once.
//
// A write that has found its partition goes into that partition's WriteSession, whose proposals are then the calls.
#include "service/by_key/key_router.h"

#include <algorithm>
#include <atomic>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/final_error.h"
#include "base/mutex.h"
#include "base/retry.h"
#include "base/send_scope.h"
#include "base/threads.h"
#include "quorate/record.h"
#include "quorum/flow/latency.h"
#include "quorum/writes/write_session.h"
#include "service/by_key/call_window.h"
#include "service/by_key/router_inbox.h"
#include "service/by_key/router_state.h"
#include "service/client/call_errors.h"
#include "service/client/server_watch.h"
#include "service/proposal_codec.h"

namespace quorate::service {
namespace {

constexpr absl::Duration kKeySweep = absl::Milliseconds(20);
// A pause is a fixed part of the time that the trouble has lasted, so it adds only that part to a failover.
constexpr int kTroublePerPause = 8;
constexpr absl::Duration kKeyPauseMin = absl::Milliseconds(5);
constexpr absl::Duration kKeyPauseMax = absl::Milliseconds(250);
// Trouble that outlasts an election suggests outdated routes, or a replica that is stuck on a healthy host.
constexpr absl::Duration kLongTrouble = absl::Seconds(2);
constexpr absl::Duration kFirstRoutesInterval = absl::Milliseconds(50);
constexpr absl::Duration kRoutesInterval = absl::Milliseconds(500);
constexpr absl::Duration kLookupTimeout = absl::Seconds(5);
// An RPC outlasts its call, so that the leader's verdict at the deadline can arrive.
constexpr absl::Duration kKeyRpcGrace = absl::Milliseconds(40);

// A server may be the wrong one, or no ClusterMember at all. An RPC's timeout is capped, so it can pass before the
// call's.
bool MayPassByKey(const absl::Status& error) {
  const Reason reason = ReasonOf(error);
  return reason == Reason::kWrongCluster || reason == Reason::kUnsupportedVersion ||
         reason == Reason::kDeadlineExceeded || quorum::MayPass(error, /*repeatable=*/true);
}

absl::Status CallerStopped() {
  return MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the caller stopped before the result");
}

absl::Status TopicWasReplaced() {
  return MakeKafkaError(kafka_errors::kUnknownTopicOrPartition,
                        "the topic was deleted and created again during the call");
}

class KeyRouterImpl final : public KeyRouter {
 public:
  explicit KeyRouterImpl(KeyRouterParts parts)
      : parts_(std::move(parts)),
        executor_(parts_.executors->MakeSerial("quorate-keys")),
        inbox_(std::make_shared<RouterInbox>(executor_.get())) {}
  ~KeyRouterImpl() override { Close(); }

  void Call(KeyCall call) override;
  void RunAt(Instant when, Task task) override {
    inbox_->Post([task = std::move(task)]() mutable { std::move(task)(); }, when);
  }
  void Close() override;
  [[nodiscard]] const KeyRouterParts& parts() const override { return parts_; }
  [[nodiscard]] ProposalClient::Counters counters() const override {
    return {.sent = sent_.load(), .retries = retries_.load(), .redirects = redirects_.load()};
  }

 private:
  using Response = absl::StatusOr<std::string>;
  using KeyDone = decltype(KeyCall::done);
  using Topic = RoutedTopic;
  using Partition = RoutedPartition;
  using PartitionPtr = std::shared_ptr<Partition>;
  using Arrival = ArrivedCall;
  using Open = OpenCall;

  [[nodiscard]] Instant Now() const { return parts_.clock->Now(); }
  absl::Status Admit(KeyCall* call);
  void RouteSoon() QUORATE_REQUIRES(mutex_);
  void RouteArrivals();
  uint64_t Enlist(Open call);
  Open Delist(uint64_t number);
  void SweepLater();
  void Route(Arrival&& call);
  void Reroute(uint64_t number);
  void RouteHeld(Topic& topic, const std::string& key);
  void EndHeld(Instant overdue_at);
  void MarkDue(const PartitionPtr& partition);
  void SendWrites();
  void CompleteWrites(Partition& partition);
  void Complete(KeyDone& done, size_t bytes, absl::StatusOr<Proposed> result);
  void Send(uint64_t number);
  void SendAll(Partition& partition);
  void Probe(const PartitionPtr& partition);
  void WatchQuery(uint64_t number, Instant now);
  void OnResponse(uint64_t number, int attempt, const Response& response);
  void OnFailure(uint64_t number, const absl::Status& error);
  void Finish(uint64_t number, absl::StatusOr<Proposed> result);
  void Expire(uint64_t number);
  void Sweep();
  void ShedStuckCalls(Instant now);

  static KeyRequest RequestTo(const Partition& partition, KeyRequest::Kind kind);
  template <typename Then>
  void Ask(const LeaderHint& server, KeyRequest request, absl::Duration timeout, Then then);
  static std::optional<LeaderHint> Located(const Partition& partition, std::optional<LeaderHint> hint);
  static LeaderHint Guess(Partition* partition, absl::Duration trouble);
  void Redirect(Partition* partition, LeaderHint target);
  void Pause(const PartitionPtr& partition, absl::Duration pause);
  void PollIfSilent(const PartitionPtr& partition, Instant now);
  void LookUp(Topic* topic);
  void OnRoutes(Topic* topic, absl::StatusOr<KeyRoutes> routes);

  KeyRouterParts parts_;
  std::unique_ptr<Executor> executor_;
  const std::shared_ptr<RouterInbox> inbox_;
  std::atomic<uint64_t> sent_ = 0;
  std::atomic<uint64_t> retries_ = 0;
  std::atomic<uint64_t> redirects_ = 0;
  CallWindow window_{{parts_.window, parts_.window_bytes}};

  Mutex closing_;  // held by Close
  Mutex mutex_;
  std::atomic<bool> is_closed_ = false;  // changes with mutex_ held
  bool is_routing_due_ QUORATE_GUARDED_BY(mutex_) = false;
  std::vector<Arrival> arrivals_ QUORATE_GUARDED_BY(mutex_);

  // Only the executor uses the rest.
  ClusterPin pin_;
  std::map<std::string, Topic> topics_;
  std::map<uint64_t, Open> open_;
  std::map<NodeId, Instant> heard_at_;
  std::map<NodeId, quorum::Latency> latencies_;  // of the proposals
  std::vector<PartitionPtr> writing_;            // their sessions may have writes
  std::vector<PartitionPtr> due_;                // their sessions may have proposals to send
  Instant sends_at_ = Instant::Infinite();
  uint64_t last_number_ = 0;
  bool is_sweeping_ = false;
};

// ---- Calls ----

void KeyRouterImpl::Call(KeyCall call) {
  if (absl::Status refusal = Admit(&call); !refusal.ok()) CallBack(call.done, std::move(refusal));
}

// Takes the call unless it returns an error.
absl::Status KeyRouterImpl::Admit(KeyCall* call) {
  size_t bytes = 0;
  for (const std::string& record : call->records) bytes += record.size();
  if (absl::Status bad = CheckCall(call->records.size(), bytes, call->timeout); !bad.ok()) return bad;
  if (call->topic.empty() || call->topic.size() > limits::kTopicNameBytesMax) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("a topic's name has 1 to ", limits::kTopicNameBytesMax, " bytes"));
  }
  bytes += call->key.size();
  const Instant now = Now();
  const Instant deadline = now + call->timeout;
  const MutexLock lock(mutex_);
  if (is_closed_) return FinalHere(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the client was closed"));
  if (absl::Status full = window_.Admit(now, bytes); !full.ok()) return full;
  RouteSoon();
  arrivals_.push_back({std::move(*call), bytes, deadline});
  return absl::OkStatus();
}

void KeyRouterImpl::RouteSoon() {
  if (!std::exchange(is_routing_due_, true)) inbox_->Post([this] { RouteArrivals(); });
}

// Calls that arrive together share one write to the host's log, and one bundle to each other host.
void KeyRouterImpl::RouteArrivals() {
  std::vector<Arrival> calls;
  {
    const MutexLock lock(mutex_);
    calls.swap(arrivals_);
    is_routing_due_ = false;
  }
  const SendScope together;
  for (Arrival& call : calls) Route(std::move(call));
  SendWrites();
}

uint64_t KeyRouterImpl::Enlist(Open call) {
  std::set<uint64_t>& numbers = call.partition == nullptr ? topics_[call.given.topic].unrouted : call.partition->calls;
  numbers.insert(numbers.end(), ++last_number_);
  open_.emplace_hint(open_.end(), last_number_, std::move(call));
  SweepLater();
  return last_number_;
}

KeyRouterImpl::Open KeyRouterImpl::Delist(uint64_t number) {
  Open call = std::move(open_.extract(number).mapped());
  (call.partition == nullptr ? topics_[call.given.topic].unrouted : call.partition->calls).erase(number);
  if (call.partition != nullptr && call.given.is_query) window_.Refund(&call.partition->share, call.bytes);
  return call;
}

void KeyRouterImpl::SweepLater() {
  if (!std::exchange(is_sweeping_, true)) inbox_->Post([this] { Sweep(); }, Now() + kKeySweep);
}

void KeyRouterImpl::Route(Arrival&& call) {
  KeyCall& given = call.given;
  Topic& topic = topics_[given.topic];
  if (!topic.routes.has_value()) {
    topic.name = given.topic;
    Enlist({std::move(given), call.bytes, call.deadline});
    return LookUp(&topic);
  }
  const int32_t index = given.choose_partition
                            ? given.choose_partition(*topic.routes)
                            : PartitionOfKey(given.key, static_cast<int32_t>(topic.routes->replicas.size()));
  PartitionPtr& partition = topic.partitions[index];
  if (partition == nullptr) {
    partition = std::make_shared<Partition>();
    partition->topic = &topic;
    partition->index = index;
    partition->target = Guess(partition.get(), absl::ZeroDuration());
  }
  // A question to all partitions needs each one, and takes only one place in it.
  const bool is_new = !given.choose_partition && !call.has_turn;
  if (is_new && !window_.IsModest(partition->share) && window_.IsCrowded(Now())) {
    window_.StayCrowded(Now());
    return Complete(given.done, call.bytes,
                    MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                              absl::StrCat(topic.name, "-", index, " must leave room for other partitions: its ",
                                           window_.Describe(partition->share))));
  }
  window_.Charge(&partition->share, call.bytes);
  call.partition = partition;
  if (is_new && !topic.order.Enter(call, topic.HasWriteBefore(given))) return;
  if (given.is_query) return Send(Enlist({std::move(given), call.bytes, call.deadline, partition}));
  partition->session.Add({.records = std::move(given.records),
                          .bytes = call.bytes,
                          .terms = {given.host_version, given.frees_space},
                          .timeout = given.timeout,
                          .deadline = call.deadline,
                          .done = std::move(given.done),
                          .key = std::move(given.key)});
  if (!std::exchange(partition->is_writing, true)) writing_.push_back(partition);
  SweepLater();
  MarkDue(partition);
}

void KeyRouterImpl::Reroute(uint64_t number) {
  Open call = Delist(number);
  Route({std::move(call.given), call.bytes, call.deadline, /*has_turn=*/call.partition != nullptr});
}

void KeyRouterImpl::RouteHeld(Topic& topic, const std::string& key) {
  const auto has_write_before = [&topic](const KeyCall& call) { return topic.HasWriteBefore(call); };
  while (std::optional<Arrival> call = topic.order.TakeNext(key, has_write_before)) {
    window_.Refund(&call->partition->share, call->bytes);
    call->has_turn = true;
    Route(*std::move(call));
  }
}

void KeyRouterImpl::EndHeld(Instant overdue_at) {
  for (auto& [name, topic] : topics_) {
    for (Arrival& call : topic.order.TakeOverdue(overdue_at)) {
      window_.Refund(&call.partition->share, call.bytes);
      const absl::Status why = overdue_at.is_infinite() ? CallerStopped() : call.partition->Late(call.given.timeout);
      Complete(call.given.done, call.bytes, WithOutcome(why, Outcome::kNotApplied));
      RouteHeld(topic, call.given.key);
    }
  }
}

void KeyRouterImpl::MarkDue(const PartitionPtr& partition) {
  if (!std::exchange(partition->is_due, true)) due_.push_back(partition);
}

void KeyRouterImpl::SendWrites() {
  const Instant now = Now();
  Instant next = Instant::Infinite();
  for (const PartitionPtr& partition : std::exchange(due_, {})) {
    quorum::WriteSession& session = partition->session;
    const Instant busy_until = session.BusyUntil(latencies_[partition->target.id].queueing());
    while (std::optional<quorum::SessionProposal> proposal = session.Next(now, now < busy_until)) {
      const Instant deadline = proposal->deadline;
      KeyCall given{.timeout = proposal->timeout};
      Send(Enlist(
          {.given = std::move(given), .deadline = deadline, .partition = partition, .proposal = std::move(proposal)}));
    }
    partition->is_due = false;
    if (!session.IsGathering()) continue;
    MarkDue(partition);
    next = std::min(next, busy_until);
  }
  if (next >= sends_at_) return;
  sends_at_ = next;
  const auto send = [this, next] {
    if (sends_at_ != next) return;
    sends_at_ = Instant::Infinite();
    RouteArrivals();
  };
  inbox_->Post(send, next);
}

void KeyRouterImpl::CompleteWrites(Partition& partition) {
  if (partition.is_gone) partition.session.FailUncarried(TopicWasReplaced());
  std::vector<quorum::EndedWrite> ended = partition.session.TakeEnded();
  for (auto& [write, result] : ended) {
    window_.Refund(&partition.share, write.bytes);
    // M-221: the successor of a deleted topic gets no write that the deleted one may have applied.
    if (partition.is_gone && !is_closed_ && result.status() == TopicWasReplaced()) {
      Route({{.topic = partition.topic->name,
              .key = write.key,
              .records = std::move(write.records),
              .timeout = write.timeout,
              .frees_space = write.terms.frees_space,
              .host_version = write.terms.host_version,
              .done = std::move(write.done)},
             write.bytes,
             write.deadline,
             /*has_turn=*/true});
    } else {
      Complete(write.done, write.bytes, std::move(result));
    }
  }
  for (const quorum::EndedWrite& each : ended) RouteHeld(*partition.topic, each.write.key);
}

void KeyRouterImpl::Complete(KeyDone& done, size_t bytes, absl::StatusOr<Proposed> result) {
  window_.Release(bytes);
  if (!result.ok() && is_closed_) result = FinalHere(result.status());
  CallBack(done, std::move(result));
}

void KeyRouterImpl::Send(uint64_t number) {
  Open& call = open_.at(number);
  Partition& partition = *call.partition;
  const bool is_query = call.given.is_query;
  if (call.turn == partition.turn) return;
  // A refusal that is on its way lets a write go on to the topic's successor.
  if (partition.is_gone && !is_query && call.doubts > 0 && call.doubts == call.unanswered) return;
  if (partition.is_gone) return is_query ? Reroute(number) : Finish(number, TopicWasReplaced());
  if (is_query && call.turn != 0) return;  // WatchQuery decides
  const Instant now = Now();
  if (partition.is_paused || partition.is_probing) return;
  if (now >= call.deadline || now < call.repeat_at.value_or(now)) return;

  KeyRequest request = RequestTo(partition, is_query ? KeyRequest::Kind::kQuery : KeyRequest::Kind::kWrite);
  if (is_query) {
    if (call.given.is_delivery) request.kind = KeyRequest::Kind::kDelivery;
    request.proposal.records = call.given.records;
    call.query = {.server = partition.target, .ask_at = now};
  } else {
    request.proposal.records = std::vector<std::string>(call.proposal->records.begin(), call.proposal->records.end());
    request.proposal.frees_space = call.proposal->terms.frees_space;
    request.proposal.host_version = call.proposal->terms.host_version;
    request.proposal.id = call.proposal->id;
  }
  call.repeat_at.reset();
  call.turn = partition.turn;
  call.sent_at = now;
  ++call.unanswered;
  ++call.doubts;
  ++sent_;
  if (++call.attempts > 1) ++retries_;
  if (!partition.silent_since.has_value()) partition.silent_since = now;
  Ask(partition.target, std::move(request), call.deadline - now,
      [this, number, attempt = call.attempts](const Response& response) { OnResponse(number, attempt, response); });
}

void KeyRouterImpl::SendAll(Partition& partition) {
  partition.is_probing = false;
  const std::vector<uint64_t> numbers(partition.calls.begin(), partition.calls.end());
  for (const uint64_t number : numbers) {
    if (partition.calls.contains(number)) Send(number);
  }
}

// A query may be why its replica has handed over, and would hold up the successor too. So it stays behind for as long
// as that replica answers and knows the present leader.
void KeyRouterImpl::WatchQuery(uint64_t number, Instant now) {
  Open& call = open_.at(number);
  if (now >= call.query.leave_at || call.partition->is_gone) {
    call.turn = 0;
    return Send(number);
  }
  if (now < call.query.ask_at) return;
  call.query.ask_at = now + kSilenceBeforePoll;
  if (call.query.leave_at.is_infinite()) call.query.leave_at = now + kLifeSignPatience;
  Ask(call.query.server, RequestTo(*call.partition, KeyRequest::Kind::kLeader), kLookupTimeout,
      [this, number, attempt = call.attempts](const Response& response) {
        const auto found = open_.find(number);
        if (found == open_.end() || found->second.attempts != attempt || !response.ok()) return;
        const LeaderHint leader = DecodeLeader(*response).value_or(LeaderHint());
        if (leader.id == kNoNode || leader.epoch < found->second.partition->target.epoch) return;
        found->second.query.ask_at = Now() + kLifeSignInterval;
        found->second.query.leave_at = Now() + kReplacedLeaderGrace;
      });
}

void KeyRouterImpl::OnResponse(uint64_t number, int attempt, const Response& response) {
  const auto found = open_.find(number);
  if (found == open_.end()) return;
  Open& call = found->second;
  Partition& partition = *call.partition;
  absl::StatusOr<Proposed> result = response.ok() ? DecodeProposed(*response) : response.status();
  if (result.ok() && call.given.is_query && result->results.size() != 1) {
    result = MakeError(Reason::kCorruption, Outcome::kUnknown, "the server sent the wrong number of results");
  }
  --call.unanswered;
  if (!response.ok() && OutcomeOf(response.status()) == Outcome::kNotApplied) --call.doubts;
  const bool is_latest = attempt == call.attempts && call.turn == partition.turn;
  if (is_latest && ReasonOf(result.status()) != Reason::kDeadlineExceeded) {
    const Instant now = heard_at_[partition.target.id] = Now();
    partition.silent_since = partition.calls.size() > 1 ? std::optional(now) : std::nullopt;
  }
  if (is_latest && result.ok()) {
    if (!call.given.is_query) latencies_[partition.target.id].Note(call.sent_at, Now());
    partition.target.epoch = std::max(partition.target.epoch, result->epoch);
    partition.failing_since.reset();
    partition.last_error = absl::OkStatus();
    if (partition.is_probing) SendAll(partition);
  }
  // An earlier attempt's success counts too, because the session keeps the later attempts from applying.
  if (result.ok()) return Finish(number, std::move(result));
  if (is_latest) return OnFailure(number, result.status());
  if (!call.given.is_query && partition.is_gone) return Send(number);
  if (!call.given.is_query || attempt != call.attempts) return;
  if (!quorum::MayPass(result.status(), /*repeatable=*/true)) return Finish(number, std::move(result));
  call.turn = 0;
  Send(number);
}

void KeyRouterImpl::OnFailure(uint64_t number, const absl::Status& error) {
  Open& call = open_.at(number);
  const PartitionPtr partition = call.partition;
  call.turn = 0;
  const bool is_too_new = ReasonOf(error) == Reason::kUnsupportedVersion && call.proposal.has_value() &&
                          call.proposal->terms.host_version > 0;
  if (is_too_new || !MayPassByKey(error)) return Finish(number, error);
  if (partition->is_gone) return Send(number);
  // The last attempt of a call often just runs out of time, and the refusal before it says more.
  const bool is_late = ReasonOf(error) == Reason::kDeadlineExceeded;
  if (!is_late || partition->last_error.ok()) partition->last_error = error;
  if (is_late && Now() + kKeyPauseMin >= call.deadline) return;

  const bool is_first = !partition->failing_since.has_value();
  if (is_first) partition->failing_since = Now();
  const absl::Duration trouble = Now() - *partition->failing_since;
  const absl::Duration pause = std::clamp(trouble / kTroublePerPause, kKeyPauseMin, kKeyPauseMax);
  if (ReasonOf(error) == Reason::kOverloaded) {
    call.repeat_at = call.backoff.Next(Now(), call.deadline, call.given.timeout, call.opens_session());
    return;
  }
  if (is_late || RetryConditionOf(error) == RetryCondition::kPendingOperation) return Pause(partition, pause);
  const std::optional<LeaderHint> hint = Located(*partition, LeaderHintFrom(error));
  // Only a newer epoch is followed at once, so two replicas that name each other can't keep the router busy.
  const bool is_news = hint.has_value() && hint->epoch > partition->target.epoch;
  Redirect(partition.get(), hint.has_value() ? *hint : Guess(partition.get(), trouble));
  // A hint that is no news may come from another instance, which has taken over the leader's address.
  if (!is_news) LookUp(partition->topic);
  is_first || is_news ? SendAll(*partition) : Pause(partition, pause);
}

void KeyRouterImpl::Finish(uint64_t number, absl::StatusOr<Proposed> result) {
  Open call = Delist(number);
  // M-220: the session gives the writes new ids only if this says kNotApplied.
  const Outcome outcome = call.may_have_applied() ? Outcome::kUnknown : Outcome::kNotApplied;
  if (!result.ok()) result = WithOutcome(result.status(), outcome);
  if (call.proposal.has_value()) {
    if (ReasonOf(result.status()) == Reason::kSessionExpired && outcome == Outcome::kNotApplied) ++retries_;
    call.partition->session.OnResult(Now(), call.proposal->ticket, std::move(result));
    CompleteWrites(*call.partition);
    if (call.partition->session.IsGathering()) MarkDue(call.partition);
  } else {
    Complete(call.given.done, call.bytes, std::move(result));
    if (call.partition == nullptr || call.given.choose_partition) return;
    call.partition->topic->order.EndQuery(call.given.key);
    RouteHeld(*call.partition->topic, call.given.key);
  }
  if (due_.empty()) return;
  const MutexLock lock(mutex_);
  RouteSoon();
}

void KeyRouterImpl::Expire(uint64_t number) {
  const Open& call = open_.at(number);
  if (call.partition != nullptr) return Finish(number, call.partition->Late(call.given.timeout));
  Finish(number, NoResultInTime(absl::StrCat("the topic ", call.given.topic, " wasn't found"), call.given.timeout,
                                topics_[call.given.topic].last_error));
}

void KeyRouterImpl::Sweep() {
  const Instant now = Now();
  EndHeld(now);
  // A step ends no other call than its own.
  for (auto next = open_.begin(); next != open_.end();) {
    const uint64_t number = next->first;
    const Open& call = next++->second;
    if (call.partition != nullptr && *call.partition->calls.begin() == number) PollIfSilent(call.partition, now);
    if (call.deadline <= now) {
      if (call.turn == 0 || call.deadline + quorum::kVerdictGrace <= now) Expire(number);
    } else if (call.repeat_at.has_value() && *call.repeat_at <= now) {
      Send(number);
    } else if (call.given.is_query && call.turn != 0 && call.turn != call.partition->turn) {
      WatchQuery(number, now);
    }
  }
  for (const PartitionPtr& partition : std::exchange(writing_, {})) {
    partition->session.Expire(now, [&](absl::Duration timeout) { return partition->Late(timeout); });
    CompleteWrites(*partition);
    if (partition->session.IsGathering()) MarkDue(partition);
    partition->is_writing = !partition->session.empty();
    if (partition->is_writing) writing_.push_back(partition);
  }
  SendWrites();
  if (window_.IsCrowded(now)) ShedStuckCalls(now);
  for (auto& [name, topic] : topics_) {
    if (!topic.unrouted.empty()) LookUp(&topic);
    std::erase_if(topic.replaced, [](const PartitionPtr& partition) { return partition->session.empty(); });
  }
  std::erase_if(topics_, [now](const auto& entry) {
    return !entry.second.routes.has_value() && *entry.second.asked_at + kLookupTimeout < now;
  });
  is_sweeping_ = false;
  if (!open_.empty() || !writing_.empty()) SweepLater();
}

// A partition without a majority ends no calls, so refusing its new ones frees no room for the others.
void KeyRouterImpl::ShedStuckCalls(Instant now) {
  const auto is_long = [now](std::optional<Instant> since) { return now - since.value_or(now) >= kLongTrouble; };
  std::vector<uint64_t> stuck;
  for (const auto& [number, call] : open_) {
    if (call.partition == nullptr) continue;
    // An overloaded host is silent about a partition for seconds, but not about all of them.
    const auto heard = heard_at_.find(call.partition->target.id);
    const bool is_silent =
        is_long(call.partition->silent_since) && (heard == heard_at_.end() || is_long(heard->second));
    if (!is_silent && !is_long(call.partition->failing_since)) continue;
    window_.StayCrowded(now);
    // A refusal that is on its way gives the write a known outcome.
    if (is_silent || call.opens_session() || !call.may_have_applied()) stuck.push_back(number);
  }
  for (; !stuck.empty() && !window_.IsHalfFree(); stuck.pop_back()) {
    const Partition& partition = *open_.at(stuck.back()).partition;
    Finish(stuck.back(), MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                                   absl::StrCat(partition.topic->name, "-", partition.index,
                                                " gives no results, and too many calls are open")));
  }
}

void KeyRouterImpl::Close() {
  const MutexLock one_at_a_time(closing_);
  {
    const MutexLock lock(mutex_);
    is_closed_ = true;
  }
  inbox_->Close();
  executor_.reset();
  parts_.rpc.reset();
  const absl::Status why = CallerStopped();
  EndHeld(Instant::Infinite());
  while (!open_.empty()) Finish(open_.begin()->first, why);
  for (const PartitionPtr& partition : std::exchange(writing_, {})) {
    partition->session.FailUncarried(why);
    CompleteWrites(*partition);
  }
}

// ---- Whom to ask ----

KeyRequest KeyRouterImpl::RequestTo(const Partition& partition, KeyRequest::Kind kind) {
  const Topic& topic = *partition.topic;
  return {.kind = kind, .topic = topic.name, .topic_id = topic.routes->topic_id, .partition = partition.index};
}

// `then` runs on the executor, never inside this call.
template <typename Then>
void KeyRouterImpl::Ask(const LeaderHint& server, KeyRequest request, absl::Duration timeout, Then then) {
  request.cluster = parts_.cluster;
  request.from_instance = parts_.serve_here != nullptr;
  request.proposal.timeout = timeout;
  RpcReply reply = [inbox = inbox_, then = std::move(then)](Response response) mutable {
    if (absl::IsUnimplemented(response.status()) && !DetailOf(response.status()).has_value()) {
      response = MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                           absl::StrCat("the server is no ClusterMember: ", response.status().message()));
    }
    inbox->Post([then = std::move(then), response = std::move(response)] { then(response); });
  };
  if (request.from_instance && server.id == parts_.self) return parts_.serve_here(std::move(request), std::move(reply));
  Endpoint to = server.endpoint;
  if (server.id != kNoNode) to.listener = parts_.listener;
  parts_.rpc->Call(to, kKeyMethod, EncodeKeyRequest(request), timeout + kKeyRpcGrace, std::move(reply));
}

// Gives the hint the address from the routes, which follow a restart sooner than a group's voter set does.
std::optional<LeaderHint> KeyRouterImpl::Located(const Partition& partition, std::optional<LeaderHint> hint) {
  if (!hint.has_value() || hint->id == kNoNode) return std::nullopt;
  const std::map<NodeId, Endpoint>& hosts = partition.topic->routes->hosts;
  if (const auto host = hosts.find(hint->id); host != hosts.end()) hint->endpoint = host->second;
  return hint->endpoint.host.empty() ? std::nullopt : hint;
}

// Returns the replicas in turn, except the target. In long trouble one of all hosts joins each round, because nobody's
// metadata may know where the group has moved.
LeaderHint KeyRouterImpl::Guess(Partition* partition, absl::Duration trouble) {
  const KeyRoutes& routes = *partition->topic->routes;
  const std::vector<NodeId>& replicas = routes.replicas[static_cast<size_t>(partition->index)];
  const size_t round = replicas.size() + 1;
  for (size_t tried = 0;; ++tried) {
    const size_t guess = partition->guesses++;
    if (guess % round < replicas.size()) {
      const auto host = routes.hosts.find(replicas[guess % round]);
      if (host == routes.hosts.end() || (host->first == partition->target.id && replicas.size() > 1)) continue;
      return {.id = host->first, .endpoint = host->second};
    }
    if (trouble < kLongTrouble && tried < replicas.size()) continue;
    const auto host = std::next(routes.hosts.begin(), static_cast<ptrdiff_t>(guess / round % routes.hosts.size()));
    return {.id = host->first, .endpoint = host->second};
  }
}

void KeyRouterImpl::Redirect(Partition* partition, LeaderHint target) {
  if (target.id != partition->target.id) ++redirects_;
  partition->target = std::move(target);
  partition->silent_since.reset();
  ++partition->turn;
}

void KeyRouterImpl::Pause(const PartitionPtr& partition, absl::Duration pause) {
  if (std::exchange(partition->is_paused, true)) return;
  const auto resume = [this, partition] {
    partition->is_paused = false;
    const bool knows_leader = RetryConditionOf(partition->last_error) == RetryCondition::kPendingOperation;
    knows_leader ? SendAll(*partition) : Probe(partition);
  };
  inbox_->Post(resume, Now() + pause);
}

// A search for the leader would multiply the load if every call took part in it.
void KeyRouterImpl::Probe(const PartitionPtr& partition) {
  if (partition->calls.size() < 2 || partition->is_gone) return SendAll(*partition);
  partition->is_probing = false;
  // After an overload, the oldest calls may be backing off, and would try nothing.
  for (const uint64_t number : partition->calls) {
    Send(number);
    partition->is_probing = open_.at(number).turn == partition->turn;
    if (partition->is_probing) break;
  }
  const auto send_others = [this, partition, turn = partition->turn] {
    if (partition->turn == turn) SendAll(*partition);
  };
  // A success sends them at once. This wait outlasts a round trip, or they would all go to each wrong guess.
  inbox_->Post(send_others, Now() + kKeyPauseMax);
}

// M-80: silence proves nothing, so the calls leave a target only when another replica names another leader.
void KeyRouterImpl::PollIfSilent(const PartitionPtr& partition, Instant now) {
  if (partition->is_gone || !partition->silent_since.has_value() || now < partition->poll_at) return;
  const absl::Duration silence = now - *partition->silent_since;
  // A host that answers for other partitions is probably just busy, and a poll for each partition would add to that.
  const auto heard = heard_at_.find(partition->target.id);
  const bool host_lives = heard != heard_at_.end() && now - heard->second < kSilenceBeforePoll;
  if (silence < (host_lives ? kLongTrouble : kSilenceBeforePoll)) return;
  partition->poll_at = now + std::clamp(silence / kTroublePerPause, kSilenceBeforePoll, kKeyPauseMax);
  if (silence >= kLongTrouble) LookUp(partition->topic);
  Ask(Guess(partition.get(), silence), RequestTo(*partition, KeyRequest::Kind::kLeader), kLookupTimeout,
      [this, partition, turn = partition->turn](const Response& response) {
        if (!response.ok() || partition->is_gone || partition->turn != turn) return;
        const std::optional<LeaderHint> hint = Located(*partition, DecodeLeader(*response).value_or(LeaderHint()));
        if (!hint.has_value() || hint->id == partition->target.id || hint->epoch < partition->target.epoch) return;
        Redirect(partition.get(), *hint);
        SendAll(*partition);
      });
}

// Asks the next server for the routes. It doesn't wait for the last one, which may be frozen.
void KeyRouterImpl::LookUp(Topic* topic) {
  const absl::Duration interval = topic->routes.has_value() ? kRoutesInterval : kFirstRoutesInterval;
  if (topic->asked_at.has_value() && Now() - *topic->asked_at < interval) return;
  topic->asked_at = Now();
  std::vector<LeaderHint> servers;
  if (parts_.serve_here != nullptr) servers.push_back({.id = parts_.self});
  for (const Endpoint& server : parts_.servers) servers.push_back({.endpoint = server});
  if (topic->routes.has_value()) {
    for (const auto& [id, endpoint] : topic->routes->hosts) servers.push_back({.id = id, .endpoint = endpoint});
  } else if (parts_.known_hosts != nullptr) {
    for (const auto& [id, endpoint] : parts_.known_hosts()) servers.push_back({.id = id, .endpoint = endpoint});
  }
  Ask(servers[topic->lookups++ % servers.size()], {.topic = topic->name}, kLookupTimeout,
      [this, name = topic->name](const Response& response) {
        const auto found = topics_.find(name);
        if (found == topics_.end()) return;
        OnRoutes(&found->second, response.ok() ? DecodeKeyRoutes(*response) : response.status());
      });
}

void KeyRouterImpl::OnRoutes(Topic* topic, absl::StatusOr<KeyRoutes> routes) {
  // Every other request names the topic's id, so only routes can lead to another history.
  if (routes.ok()) {
    const bool is_same_topic = topic->routes.has_value() && topic->routes->topic_id == routes->topic_id;
    if (absl::Status refusal = pin_.Admit(routes->identity); !refusal.ok() && !is_same_topic) routes = refusal;
  }
  if (!routes.ok()) {
    // What a living server has said explains more than a dead one.
    if (topic->last_error.ok() || !WasNotReached(routes.status())) topic->last_error = routes.status();
    if (MayPassByKey(routes.status())) return;
    for (const uint64_t number : std::exchange(topic->unrouted, {})) Finish(number, routes.status());
    return;
  }
  if (parts_.cluster.is_zero()) parts_.cluster = routes->cluster;
  if (routes->cluster != parts_.cluster) return;
  std::map<int32_t, PartitionPtr> gone;
  if (const std::optional<KeyRoutes>& old = topic->routes; old.has_value()) {
    // Older routes count once no server has newer ones, as after a restore into a new cluster.
    if (routes->version < old->version && topic->older_routes++ <= parts_.servers.size() + old->hosts.size()) return;
    if (routes->topic_id != old->topic_id || routes->replicas.size() != old->replicas.size()) {
      gone.swap(topic->partitions);
    }
  }
  topic->older_routes = 0;
  if (IsOtherCluster(topic->last_error)) topic->last_error = absl::OkStatus();
  topic->routes = *std::move(routes);
  for (const auto& [index, partition] : gone) topic->replaced.push_back(partition);
  for (const auto& [index, partition] : gone) {
    partition->is_gone = true;
    CompleteWrites(*partition);
    SendAll(*partition);
  }
  for (const auto& [index, partition] : topic->partitions) {
    const std::optional<LeaderHint> moved = Located(*partition, partition->target);
    if (!moved.has_value() || moved->endpoint == partition->target.endpoint) continue;
    Redirect(partition.get(), *moved);
    SendAll(*partition);
  }
  for (const uint64_t number : std::exchange(topic->unrouted, {})) Reroute(number);
  SendWrites();
}

}  // namespace

bool KeyRouter::RunsHere() { return works_for_router; }

absl::StatusOr<std::unique_ptr<KeyRouter>> KeyRouter::Create(KeyRouterParts parts) {
  try {
    return std::make_unique<KeyRouterImpl>(std::move(parts));
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
}

}  // namespace quorate::service
