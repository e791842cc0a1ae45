// All calls of a partition go to one target. A change of the target begins a new *turn*, in which every open call is
// sent again. A failure from an earlier turn changes nothing, so a thousand refusals at once redirect only once.
#include "service/key_router.h"

#include <algorithm>
#include <atomic>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/retry.h"
#include "base/send_scope.h"
#include "base/threads.h"
#include "quorate/record.h"
#include "service/call_errors.h"
#include "service/proposal_codec.h"
#include "service/server_watch.h"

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
// A full queue won't have drained after the shortest pause, and each repetition adds to the load.
constexpr absl::Duration kOverloadPause = absl::Milliseconds(20);

thread_local bool works_for_router = false;

// The way onto the router's executor. Replicas and connections may respond after the router has gone.
class RouterInbox {
 public:
  explicit RouterInbox(Executor* executor) : executor_(executor) {}

  template <typename Work>
  void Post(Work work, std::optional<Instant> when = std::nullopt) {
    Task task = [work = std::move(work)]() mutable {
      const bool before = std::exchange(works_for_router, true);
      work();
      works_for_router = before;
    };
    const MutexLock lock(mutex_);
    if (executor_ == nullptr) return;
    if (!when.has_value()) return executor_->Post(std::move(task));
    executor_->PostAt(*when, std::move(task));
  }
  void Close() {
    const MutexLock lock(mutex_);
    executor_ = nullptr;
  }

 private:
  Mutex mutex_;
  Executor* executor_ QUORATE_GUARDED_BY(mutex_);
};

// Whether the error says that the server is the wrong one, or not yet the right one. A group refuses its first session
// with kUnsupportedVersion until it knows its members' releases.
bool MayServeElsewhere(const absl::Status& error) {
  return ReasonOf(error) == Reason::kWrongCluster || ReasonOf(error) == Reason::kUnsupportedVersion ||
         MayTryAgain(error, /*repeatable=*/true,
                     {RetryCondition::kOtherNode, RetryCondition::kNeverThisNode, RetryCondition::kConnection});
}

// An RPC's timeout is capped, so it can pass before the call's.
bool MayServeLater(const absl::Status& error) {
  return MayTryAgain(error, /*repeatable=*/true,
                     {RetryCondition::kQueueSpace, RetryCondition::kPendingOperation, RetryCondition::kLongerTimeout});
}

class KeyRouterImpl final : public KeyRouter {
 public:
  explicit KeyRouterImpl(KeyRouterParts parts)
      : parts_(std::move(parts)),
        executor_(parts_.executors->MakeSerial("quorate-keys")),
        inbox_(std::make_shared<RouterInbox>(executor_.get())) {}
  ~KeyRouterImpl() override { Close(); }

  void Call(KeyCall call) override;
  void Close() override;
  [[nodiscard]] ProposalClient::Counters counters() const override {
    return {.sent = sent_.load(), .retries = retries_.load(), .redirects = redirects_.load()};
  }

 private:
  using Response = absl::StatusOr<std::string>;
  struct Topic;

  struct Partition {
    Topic* topic = nullptr;
    int32_t index = 0;
    bool is_gone = false;  // the name belongs to another topic now
    std::set<uint64_t> calls;

    std::optional<SessionId> session;
    bool is_opening = false;
    uint64_t next_sequence = 0;
    std::set<uint64_t> unsettled;  // the sequences of the open writes, in whichever session

    LeaderHint target;  // the epoch is 0 for a guess
    uint64_t turn = 1;
    size_t guesses = 0;
    bool is_paused = false;
    std::optional<Instant> failing_since;
    std::optional<Instant> silent_since;
    Instant poll_at;
    absl::Status last_error;
  };
  using PartitionPtr = std::shared_ptr<Partition>;

  struct Topic {
    std::string name;
    std::optional<KeyRoutes> routes;
    std::set<uint64_t> unrouted;
    std::map<int32_t, PartitionPtr> partitions;
    std::optional<Instant> asked_at;
    size_t lookups = 0;
    size_t older_routes = 0;  // in a row
    absl::Status last_error;
  };

  struct Open {
    KeyCall given = {};
    size_t bytes = 0;
    Instant deadline = {};
    PartitionPtr partition = {};  // null while the topic has no routes
    std::optional<ProposalId> id = {};
    uint64_t turn = 0;  // of the attempt that is under way; 0 between attempts
    int attempts = 0;
    int doubts = 0;  // the attempts that may take effect

    [[nodiscard]] bool opens_session() const { return given.records.empty(); }
    [[nodiscard]] bool may_have_applied() const { return doubts > 0 && !given.is_query; }
  };

  [[nodiscard]] Instant Now() const { return parts_.clock->Now(); }
  absl::Status Admit(KeyCall* call);
  void RouteArrivals();
  uint64_t Enlist(Open call);
  void Route(uint64_t number);
  void Send(uint64_t number);
  void SendAll(const Partition& partition);
  bool GiveId(Open* call);
  void OnOpened(const PartitionPtr& partition, const absl::StatusOr<Proposed>& opened);
  void LeaveDeletedTopic(uint64_t number);
  void OnResponse(uint64_t number, int attempt, const Response& response);
  void OnFailure(uint64_t number, const absl::Status& error);
  void Finish(uint64_t number, absl::StatusOr<Proposed> result);
  void Expire(uint64_t number);
  void Sweep();
  void ShedStuckCalls(Instant now);
  bool IsHalfFree();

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
  std::atomic<bool> is_crowded_ = false;  // from a refusal by the window until no call is stuck

  Mutex closing_;  // held by Close
  Mutex mutex_;
  bool is_closed_ QUORATE_GUARDED_BY(mutex_) = false;
  size_t admitted_ QUORATE_GUARDED_BY(mutex_) = 0;
  size_t admitted_bytes_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::vector<Open> arrivals_ QUORATE_GUARDED_BY(mutex_);

  // Only the executor uses the rest.
  std::map<std::string, Topic> topics_;
  std::map<uint64_t, Open> open_;
  std::map<NodeId, Instant> heard_at_;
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
  const Instant deadline = Now() + call->timeout;
  const MutexLock lock(mutex_);
  if (is_closed_) return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the client was closed");
  if (admitted_ >= parts_.window || admitted_bytes_ + bytes > parts_.window_bytes) {
    is_crowded_ = true;
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat(admitted_, " calls with ", admitted_bytes_, " bytes have no answer yet (limits: ",
                                  parts_.window, " calls, ", parts_.window_bytes, " bytes)"));
  }
  ++admitted_;
  admitted_bytes_ += bytes;
  if (arrivals_.empty()) inbox_->Post([this] { RouteArrivals(); });
  arrivals_.push_back({std::move(*call), bytes, deadline});
  return absl::OkStatus();
}

// Calls that arrive together share one write to the host's log, and one bundle to each other host.
void KeyRouterImpl::RouteArrivals() {
  std::vector<Open> calls;
  {
    const MutexLock lock(mutex_);
    calls.swap(arrivals_);
  }
  const SendScope together;
  for (Open& call : calls) Route(Enlist(std::move(call)));
}

uint64_t KeyRouterImpl::Enlist(Open call) {
  open_.emplace_hint(open_.end(), ++last_number_, std::move(call));
  if (!std::exchange(is_sweeping_, true)) inbox_->Post([this] { Sweep(); }, Now() + kKeySweep);
  return last_number_;
}

void KeyRouterImpl::Route(uint64_t number) {
  Open& call = open_.at(number);
  Topic& topic = topics_[call.given.topic];
  if (!topic.routes.has_value()) {
    topic.name = call.given.topic;
    topic.unrouted.insert(number);
    return LookUp(&topic);
  }
  const int32_t index = PartitionOfKey(call.given.key, static_cast<int32_t>(topic.routes->replicas.size()));
  PartitionPtr& partition = topic.partitions[index];
  if (partition == nullptr) {
    partition = std::make_shared<Partition>();
    partition->topic = &topic;
    partition->index = index;
    partition->target = Guess(partition.get(), absl::ZeroDuration());
  }
  call.partition = partition;
  partition->calls.insert(partition->calls.end(), number);
  Send(number);
}

void KeyRouterImpl::Send(uint64_t number) {
  Open& call = open_.at(number);
  Partition& partition = *call.partition;
  if (call.turn == partition.turn) return;
  if (partition.is_gone) return LeaveDeletedTopic(number);
  const Instant now = Now();
  if (partition.is_paused || now >= call.deadline || (!call.given.is_query && !GiveId(&call))) return;

  KeyRequest request = RequestTo(partition, call.given.is_query ? KeyRequest::Kind::kQuery : KeyRequest::Kind::kWrite);
  request.proposal.records = call.given.records;
  request.proposal.frees_space = call.given.frees_space;
  request.proposal.id = call.id.value_or(ProposalId());
  call.turn = partition.turn;
  ++call.doubts;
  ++sent_;
  if (++call.attempts > 1) ++retries_;
  if (!partition.silent_since.has_value()) partition.silent_since = now;
  Ask(partition.target, std::move(request), call.deadline - now,
      [this, number, attempt = call.attempts](const Response& response) { OnResponse(number, attempt, response); });
}

void KeyRouterImpl::SendAll(const Partition& partition) {
  const std::vector<uint64_t> numbers(partition.calls.begin(), partition.calls.end());
  for (const uint64_t number : numbers) {
    if (partition.calls.contains(number)) Send(number);
  }
}

// Returns false while the write waits for a session. A repeated opening leaves an unused session, which expires.
bool KeyRouterImpl::GiveId(Open* call) {
  Partition& partition = *call->partition;
  if (!call->id.has_value() && partition.session.has_value()) {
    call->id = ProposalId{*partition.session, partition.next_sequence++};
    partition.unsettled.insert(partition.unsettled.end(), call->id->sequence);
  }
  if (call->id.has_value()) {
    if (!call->opens_session()) call->id->settled_below = *partition.unsettled.begin();
    return true;
  }
  if (std::exchange(partition.is_opening, true)) return false;
  // The opening outlasts a short call, so that the next call finds a session even on a long link.
  Open opening{.deadline = Now() + kLookupTimeout, .partition = call->partition, .id = ProposalId()};
  opening.deadline = std::max(opening.deadline, call->deadline);
  const uint64_t number = Enlist(std::move(opening));
  partition.calls.insert(number);
  Send(number);
  return false;
}

void KeyRouterImpl::OnOpened(const PartitionPtr& partition, const absl::StatusOr<Proposed>& opened) {
  partition->is_opening = false;
  if (opened.ok()) partition->session = SessionId{opened->epoch, opened->base_offset};
  if (opened.ok() || partition->is_gone || ReasonOf(opened.status()) == Reason::kDeadlineExceeded) {
    return SendAll(*partition);
  }
  const std::set<uint64_t> numbers = partition->calls;
  for (const uint64_t number : numbers) {
    const Open& call = open_.at(number);
    if (!call.given.is_query && !call.id.has_value()) Finish(number, opened.status());
  }
}

// M-221: the successor of a deleted topic gets no write that the deleted one may have applied.
void KeyRouterImpl::LeaveDeletedTopic(uint64_t number) {
  Open& call = open_.at(number);
  if (call.opens_session() || call.may_have_applied()) {
    return Finish(number, MakeKafkaError(kafka_errors::kUnknownTopicOrPartition,
                                         "the topic was deleted and created again during the call"));
  }
  call.partition->calls.erase(number);
  call.id.reset();
  call.turn = 0;
  Route(number);
}

void KeyRouterImpl::OnResponse(uint64_t number, int attempt, const Response& response) {
  const auto found = open_.find(number);
  if (found == open_.end()) return;
  Open& call = found->second;
  Partition& partition = *call.partition;
  absl::StatusOr<Proposed> result = response.ok() ? DecodeProposed(*response) : response.status();
  if (result.ok() && !call.opens_session() && result->results.size() != call.given.records.size()) {
    result = MakeError(Reason::kCorruption, Outcome::kUnknown, "the server sent the wrong number of results");
  }
  if (!response.ok() && OutcomeOf(response.status()) == Outcome::kNotApplied) --call.doubts;
  const bool is_latest = attempt == call.attempts && call.turn == partition.turn;
  if (is_latest && ReasonOf(result.status()) != Reason::kDeadlineExceeded) {
    const Instant now = heard_at_[partition.target.id] = Now();
    partition.silent_since = partition.calls.size() > 1 ? std::optional(now) : std::nullopt;
  }
  if (is_latest && result.ok()) {
    partition.target.epoch = std::max(partition.target.epoch, result->epoch);
    partition.failing_since.reset();
    partition.last_error = absl::OkStatus();
  }
  // An earlier attempt's success counts too, because the session keeps the later attempts from applying.
  if (result.ok()) return Finish(number, std::move(result));
  if (is_latest) OnFailure(number, result.status());
}

void KeyRouterImpl::OnFailure(uint64_t number, const absl::Status& error) {
  Open& call = open_.at(number);
  const PartitionPtr partition = call.partition;
  call.turn = 0;
  if (ReasonOf(error) == Reason::kSessionExpired && call.id.has_value() && !call.opens_session()) {
    if (call.id->session == partition->session) partition->session.reset();
    // M-220: under a new id, a write that may have been applied could be applied twice.
    if (call.may_have_applied()) return Finish(number, error);
    partition->unsettled.erase(call.id->sequence);
    call.id.reset();
    return Send(number);
  }
  if (!MayServeElsewhere(error) && !MayServeLater(error)) return Finish(number, error);
  if (partition->is_gone) return Send(number);
  // The last attempt of a call often just runs out of time, and the refusal before it says more.
  const bool is_late = ReasonOf(error) == Reason::kDeadlineExceeded;
  if (!is_late || partition->last_error.ok()) partition->last_error = error;
  if (is_late && Now() + kKeyPauseMin >= call.deadline) return;

  const bool is_first = !partition->failing_since.has_value();
  if (is_first) partition->failing_since = Now();
  const absl::Duration trouble = Now() - *partition->failing_since;
  const absl::Duration pause = std::clamp(trouble / kTroublePerPause, kKeyPauseMin, kKeyPauseMax);
  if (MayServeLater(error)) return Pause(partition, std::max(pause, kOverloadPause));
  const std::optional<LeaderHint> hint = Located(*partition, LeaderHintFrom(error));
  // Only a newer epoch is followed at once, so two replicas that name each other can't keep the router busy.
  const bool is_news = hint.has_value() && hint->epoch > partition->target.epoch;
  Redirect(partition.get(), hint.has_value() ? *hint : Guess(partition.get(), trouble));
  if (!hint.has_value()) LookUp(partition->topic);
  is_first || is_news ? SendAll(*partition) : Pause(partition, pause);
}

void KeyRouterImpl::Finish(uint64_t number, absl::StatusOr<Proposed> result) {
  Open call = std::move(open_.extract(number).mapped());
  if (call.partition == nullptr) {
    topics_[call.given.topic].unrouted.erase(number);
  } else {
    call.partition->calls.erase(number);
    if (call.id.has_value() && !call.opens_session()) call.partition->unsettled.erase(call.id->sequence);
  }
  if (call.opens_session()) return OnOpened(call.partition, result);
  const Outcome outcome = call.may_have_applied() ? Outcome::kUnknown : Outcome::kNotApplied;
  if (!result.ok()) result = WithOutcome(result.status(), outcome, "");
  {
    const MutexLock lock(mutex_);
    --admitted_;
    admitted_bytes_ -= call.bytes;
  }
  CallBack(call.given.done, std::move(result));
}

void KeyRouterImpl::Expire(uint64_t number) {
  const Open& call = open_.at(number);
  const Partition* const partition = call.partition.get();
  const absl::Status& last = partition == nullptr ? topics_[call.given.topic].last_error : partition->last_error;
  std::string text = partition == nullptr ? absl::StrCat("the topic ", call.given.topic, " wasn't found")
                                          : absl::StrCat(call.given.topic, "-", partition->index, " gave no result");
  absl::StrAppend(&text, " within ", absl::FormatDuration(call.given.timeout),
                  last.ok() ? "" : "; last: ", last.message());
  Finish(number, MakeError({.reason = Reason::kDeadlineExceeded, .kafka_error = KafkaErrorOf(last)}, text));
}

void KeyRouterImpl::Sweep() {
  const Instant now = Now();
  std::vector<uint64_t> late;
  for (const auto& [number, call] : open_) {
    // A response that is on its way may still prove that the write wasn't applied.
    if (call.deadline <= now && (call.turn == 0 || call.deadline + kKeySweep <= now)) late.push_back(number);
    if (call.partition != nullptr && *call.partition->calls.begin() == number) PollIfSilent(call.partition, now);
  }
  for (const uint64_t number : late) {
    if (open_.contains(number)) Expire(number);
  }
  if (is_crowded_.exchange(false)) ShedStuckCalls(now);
  for (auto& [name, topic] : topics_) {
    if (!topic.unrouted.empty()) LookUp(&topic);
  }
  std::erase_if(topics_, [now](const auto& entry) {
    return !entry.second.routes.has_value() && *entry.second.asked_at + kLookupTimeout < now;
  });
  is_sweeping_ = !open_.empty();
  if (is_sweeping_) inbox_->Post([this] { Sweep(); }, now + kKeySweep);
}

// The calls to one partition without a majority would fill the window, and so lock all other partitions out.
void KeyRouterImpl::ShedStuckCalls(Instant now) {
  const auto is_long = [now](std::optional<Instant> since) { return now - since.value_or(now) >= kLongTrouble; };
  std::vector<uint64_t> stuck;
  for (const auto& [number, call] : open_) {
    if (call.opens_session() || call.partition == nullptr) continue;
    const bool is_silent = is_long(call.partition->silent_since);
    if (!is_silent && !is_long(call.partition->failing_since)) continue;
    is_crowded_ = true;
    // A refusal that is on its way gives the write a known outcome.
    if (is_silent || !call.may_have_applied()) stuck.push_back(number);
  }
  for (; !stuck.empty() && !IsHalfFree(); stuck.pop_back()) {
    const Partition& partition = *open_.at(stuck.back()).partition;
    Finish(stuck.back(), MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                                   absl::StrCat(partition.topic->name, "-", partition.index,
                                                " gives no results, and too many calls are open")));
  }
}

bool KeyRouterImpl::IsHalfFree() {
  const MutexLock lock(mutex_);
  return admitted_ <= parts_.window / 2 && admitted_bytes_ <= parts_.window_bytes / 2;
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
  std::erase_if(open_, [](const auto& entry) { return entry.second.opens_session(); });
  const absl::Status why = MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the caller stopped before the result");
  while (!open_.empty()) Finish(open_.begin()->first, why);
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
  parts_.rpc->Call(to, kKeyMethod, EncodeKeyRequest(request), timeout, std::move(reply));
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
    SendAll(*partition);
  };
  inbox_->Post(resume, Now() + pause);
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
  }
  Ask(servers[topic->lookups++ % servers.size()], {.topic = topic->name}, kLookupTimeout,
      [this, name = topic->name](const Response& response) {
        const auto found = topics_.find(name);
        if (found == topics_.end()) return;
        OnRoutes(&found->second, response.ok() ? DecodeKeyRoutes(*response) : response.status());
      });
}

void KeyRouterImpl::OnRoutes(Topic* topic, absl::StatusOr<KeyRoutes> routes) {
  if (!routes.ok()) {
    // What a living server has said explains more than a dead one.
    if (topic->last_error.ok() || !WasNotReached(routes.status())) topic->last_error = routes.status();
    if (MayServeElsewhere(routes.status()) || MayServeLater(routes.status())) return;
    for (const uint64_t number : std::exchange(topic->unrouted, {})) Finish(number, routes.status());
    return;
  }
  if (parts_.cluster.is_zero()) parts_.cluster = routes->cluster;
  if (routes->cluster != parts_.cluster) return;
  std::map<int32_t, PartitionPtr> gone;
  if (const std::optional<KeyRoutes>& old = topic->routes; old.has_value()) {
    // Older routes count once no server has newer ones, as after a new founding of the cluster.
    if (routes->version < old->version && topic->older_routes++ <= parts_.servers.size() + old->hosts.size()) return;
    if (routes->topic_id != old->topic_id || routes->replicas.size() != old->replicas.size()) {
      gone.swap(topic->partitions);
    }
  }
  topic->older_routes = 0;
  topic->routes = *std::move(routes);
  for (const auto& [index, partition] : gone) {
    partition->is_gone = true;
    SendAll(*partition);
  }
  for (const uint64_t number : std::exchange(topic->unrouted, {})) Route(number);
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
