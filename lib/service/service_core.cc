#include "service/service_core.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/caught.h"
#include "base/succession.h"
#include "quorate/kafka_errors.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/state/refusals.h"
#include "quorum/writes/known_leader.h"
#include "security/history_digest.h"
#include "security/principal.h"
#include "service/client/call_errors.h"
#include "service/member/queries.h"
#include "service/service_session.h"
#include "transport/wrong_node.h"

namespace quorate::service {
namespace {

constexpr absl::Duration kTimeoutMax = absl::Seconds(60);
// A leader that can't be reached isn't dialled for each proposal; elections take about as long.
constexpr absl::Duration kDialPause = absl::Milliseconds(20);
constexpr absl::Duration kExpiryTick = absl::Milliseconds(20);
// What clients that still read get to hear, beyond the grace, before their streams are cut.
constexpr absl::Duration kFarewell = absl::Milliseconds(200);

// From this level on, every member runs release 2.0 or later. Release 1.1 would end the stream at a request that names
// a history.
constexpr int16_t kHistoryNameLevel = 7;
// A quorum may stay below that level for long.
constexpr absl::Duration kLevelPause = absl::Seconds(1);

// A caller hasn't asked for the addressee and the epoch that this node names, so it only hears that it may try again.
absl::Status AsErrorOfForwarder(const absl::Status& error, bool has_named_epoch) {
  if ((absl::IsUnimplemented(error) && !DetailOf(error).has_value()) || ReasonOf(error) == Reason::kWrongCluster) {
    return MakeError(
        Reason::kUnreachable, Outcome::kNotApplied,
        absl::StrCat("the leader's address leads to no proposal service of this cluster: ", error.message()));
  }
  if (!has_named_epoch || ReasonOf(error) != Reason::kEpochMismatch) return error;
  return MakeError(Reason::kLeadershipLost, OutcomeOf(error), error.message());
}

ClusterIdentity IdentityIn(const QuorumDescription& quorum) {
  return security::IdentityOf(quorum.cluster_id, quorum.history, quorum.parent_history, quorum.is_restored);
}

absl::Status ShuttingDown(Outcome outcome) {
  return MakeError(
      Reason::kShuttingDown, outcome,
      outcome == Outcome::kNotApplied
          ? "this node's proposal service is shutting down"
          : "this node's proposal service shut down before the outcome was known; it may still take effect");
}

}  // namespace

ServiceCore::ServiceCore(ProposalServiceOptions options, const ClientLinks& links)
    : options_(std::move(options)),
      self_(options_.node->Describe().self.id),
      executor_(options_.executors->MakeSerial("quorate-serve")),
      poll_(options_.clock, options_.group, kForwarderConnectTimeout, links.make_poll_rpc()),
      streams_(links.make_streams(executor_.get())) {
  watch_ = options_.node->WatchLeadership([this](const Leadership& leadership) {
    const std::lock_guard<std::mutex> lock(mutex_);
    leadership_ = leadership;
  });
}

ServiceCore::~ServiceCore() { Stop(absl::ZeroDuration()); }

// ---- The table -------------------------------------------------------------------------------------

absl::StatusOr<uint64_t> ServiceCore::Admit(Call* call, std::optional<Leadership>* leadership) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (stopping_) return ShuttingDown(Outcome::kNotApplied);
  if (proposals_ + call->proposals > limits::kServiceProposalsMax ||
      bytes_ + call->bytes > limits::kServiceProposalBytesMax) {
    StatusDetail detail;
    detail.reason = Reason::kOverloaded;
    detail.outcome = Outcome::kNotApplied;
    detail.retry_after = absl::Milliseconds(10);
    return MakeError(detail,
                     absl::StrCat(proposals_, " proposals with ", bytes_,
                                  " bytes wait at this node's proposal service (limits: ", limits::kServiceProposalsMax,
                                  " and ", limits::kServiceProposalBytesMax, ")"));
  }
  proposals_ += call->proposals;
  bytes_ += call->bytes;
  const uint64_t id = ++last_id_;
  calls_.emplace_hint(calls_.end(), id, std::move(*call));
  if (leadership != nullptr && leadership_.leader != kNoNode && leadership_.leader != self_ &&
      !leadership_.endpoint.host.empty()) {
    *leadership = leadership_;
  }
  return id;
}

ServiceCore::Call ServiceCore::Take(uint64_t id) {
  Call call;
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = calls_.find(id);
  if (found == calls_.end()) return call;
  call = std::move(found->second);
  calls_.erase(found);
  if (call.deadline.has_value()) watched_.erase({*call.deadline, id});
  proposals_ -= call.proposals;
  bytes_ -= call.bytes;
  if (stopping_ && calls_.empty()) changed_.notify_all();
  return call;
}

void ServiceCore::Finish(uint64_t id, absl::StatusOr<Proposed> result, bool forwarded) {
  Call call = Take(id);
  if (!call.proposed) return;
  tally.answered.fetch_add(call.proposals, std::memory_order_relaxed);
  if (!result.ok() && !forwarded) result = Translate(result.status());
  std::move(call.proposed)(std::move(result));
}

void ServiceCore::FinishRead(uint64_t id, absl::StatusOr<ReadAnswer> result) {
  Call call = Take(id);
  if (!call.answered) return;
  tally.answered.fetch_add(1, std::memory_order_relaxed);
  if (!result.ok()) result = Translate(result.status());
  std::move(call.answered)(std::move(result));
}

void ServiceCore::Abandon(uint64_t id) {
  Call call = Take(id);
  tally.answered.fetch_add(call.proposals, std::memory_order_relaxed);
  if (call.proposed) std::move(call.proposed)(ShuttingDown(Outcome::kUnknown));
  if (call.answered) std::move(call.answered)(ShuttingDown(Outcome::kNotApplied));
}

Endpoint ServiceCore::ServiceOf(const LeaderHint& leader) const {
  if (!options_.leader_endpoint) return leader.endpoint;
  Endpoint service;  // an exception leaves it unknown
  const auto ask = [&] { service = options_.leader_endpoint(leader); };
  RunCaught("leader_endpoint", ask).IgnoreError();
  return service;
}

absl::Status ServiceCore::Translate(const absl::Status& status) const {
  if (!options_.leader_endpoint) return status;
  std::optional<StatusDetail> detail = DetailOf(status);
  if (!detail.has_value() || !detail->leader.has_value()) return status;
  detail->leader->endpoint = ServiceOf(*detail->leader);
  return MakeError(*detail, status.message());
}

absl::Status ServiceCore::Authorize(ProposalAccess::Operation operation, absl::string_view principal) {
  if (options_.authorize == nullptr) return absl::OkStatus();
  if (!gate_.Enter()) return ShuttingDown(Outcome::kNotApplied);
  const bool allowed = CaughtSilently([&] { return options_.authorize({operation, principal}); });
  gate_.Leave();
  if (allowed) return absl::OkStatus();
  using Operation = ProposalAccess::Operation;
  const char* const verb = operation == Operation::kPropose ? "propose"
                           : operation == Operation::kRead  ? "read"
                                                            : "forward proposals";
  constexpr size_t kPrincipalShownMax = 256;
  return MakeKafkaError(kafka_errors::kClusterAuthorizationFailed,
                        absl::StrCat(absl::CHexEscape(principal.substr(0, kPrincipalShownMax)), " may not ", verb));
}

absl::Status ServiceCore::AuthorizeAnyCall(absl::string_view caller) {
  if (caller.empty()) caller = security::kAnonymous;
  if (Authorize(ProposalAccess::Operation::kPropose, caller).ok()) return absl::OkStatus();
  return Authorize(ProposalAccess::Operation::kRead, caller);
}

absl::StatusOr<WireHistory> ServiceCore::History(absl::string_view caller) {
  if (absl::Status allowed = AuthorizeAnyCall(caller); !allowed.ok()) return allowed;
  return LookUpHistory();
}

absl::StatusOr<WireHistory> ServiceCore::LookUpHistory() {
  if (!gate_.Enter()) return ShuttingDown(Outcome::kNotApplied);
  const QuorumDescription quorum = options_.node->Describe();
  gate_.Leave();
  const ClusterIdentity identity = IdentityIn(quorum);
  history_ = identity.history;
  return WireHistory{identity, identity.history != 0 && quorum.level >= kHistoryNameLevel};
}

absl::Status ServiceCore::CheckHistory(uint64_t meant) {
  if (meant == 0 || meant == history_) return absl::OkStatus();
  const absl::StatusOr<WireHistory> own = LookUpHistory();
  if (!own.ok() || own->identity.history == meant) return own.status();
  if (own->identity.history == 0) {
    return MakeError(Reason::kNoLeader, Outcome::kNotApplied,
                     absl::StrCat("node ", self_.value(), " has started empty, and hasn't joined a quorum yet"));
  }
  return MakeError(Reason::kWrongCluster, Outcome::kNotApplied,
                   absl::StrCat("node ", self_.value(),
                                " has another history than the quorum that the client met first. A client follows only "
                                "a restore or a recovery; to use this quorum, create a new client"));
}

absl::StatusOr<LeaderHint> ServiceCore::Leader(absl::string_view caller) {
  if (absl::Status allowed = AuthorizeAnyCall(caller); !allowed.ok()) return allowed;
  LeaderHint leader;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    leader = {leadership_.leader, leadership_.epoch, leadership_.endpoint};
  }
  if (!gate_.Enter()) return ShuttingDown(Outcome::kNotApplied);
  leader = quorum::LeaderKnownTo(*options_.node).value_or(leader);
  // The application's leader_endpoint is only asked about other members. The caller knows where this one is.
  leader.endpoint = leader.id == kNoNode || leader.id == self_ ? Endpoint() : ServiceOf(leader);
  gate_.Leave();
  return leader;
}

// ---- Proposals -------------------------------------------------------------------------------------

void ServiceCore::Submit(Submission submission, ProposedDone done) {
  Call call{submission.proposals, submission.bytes, std::nullopt, std::move(done), nullptr};
  submission.timeout = std::min(submission.timeout, kTimeoutMax);
  std::optional<Leadership> other;
  const bool may_forward = submission.may_forward && options_.forwarding;
  const absl::string_view caller = submission.caller.empty() ? security::kAnonymous : submission.caller;
  const bool is_forwarded = !submission.proposer.empty();
  absl::Status allowed = is_forwarded ? Authorize(ProposalAccess::Operation::kForward, caller) : absl::OkStatus();
  if (allowed.ok())
    allowed = Authorize(ProposalAccess::Operation::kPropose, is_forwarded ? submission.proposer : caller);
  if (allowed.ok()) allowed = CheckHistory(submission.history);
  // Without a callback nothing has checked the caller's claim, so the leader judges the caller itself.
  const absl::string_view proposer = is_forwarded && options_.authorize != nullptr ? submission.proposer : caller;
  const absl::StatusOr<uint64_t> id = allowed.ok() ? Admit(&call, may_forward ? &other : nullptr) : allowed;
  if (!id.ok()) {
    tally.refused.fetch_add(call.proposals, std::memory_order_relaxed);
    std::move(call.proposed)(id.status());
    return;
  }
  tally.proposals.fetch_add(submission.proposals, std::memory_order_relaxed);
  other.has_value() ? Forward(*id, std::move(submission), proposer, *other) : ProposeHere(*id, std::move(submission));
}

void ServiceCore::ProposeHere(uint64_t id, Submission submission) {
  if (!gate_.Enter()) return Finish(id, ShuttingDown(Outcome::kNotApplied));
  Proposal proposal;
  proposal.records = std::move(submission.records);
  proposal.expected_epoch = submission.expected_epoch;
  proposal.timeout = submission.timeout;
  proposal.id = submission.proposal_id;
  proposal.frees_space = submission.frees_space;
  proposal.host_version = submission.host_version;
  quorum::ProposeKeepingMarks(
      *options_.node, std::move(proposal),
      [self = shared_from_this(), id](absl::StatusOr<Proposed> result) { self->Finish(id, std::move(result)); });
  gate_.Leave();
}

void ServiceCore::Forward(uint64_t id, Submission submission, absl::string_view proposer,
                          const Leadership& leadership) {
  const LeaderHint hint{leadership.leader, leadership.epoch, leadership.endpoint};
  const Endpoint leader = ServiceOf(hint);
  LearnClusterName();
  const std::shared_ptr<ProposalLink> link = leader.host.empty() ? nullptr : LinkTo(hint.id, leader);
  Watch(id, submission.timeout);
  tally.forwarded.fetch_add(submission.proposals, std::memory_order_relaxed);
  // A frozen leader may read this copy after its next election, and so undo a later write. A session prevents that too.
  const bool names_epoch = !submission.expected_epoch.has_value() && !submission.proposal_id.has_value();
  if (names_epoch) submission.expected_epoch = leadership.epoch;
  ProposedDone done = [self = shared_from_this(), id, names_epoch, via = link.get()](absl::StatusOr<Proposed> result) {
    // An invalid proposal is its caller's fault.
    if (transport::MayBeWrongNode(result.status()) && ReasonOf(result.status()) != Reason::kInvalidArgument)
      self->Doubt(via);
    if (!result.ok()) result = AsErrorOfForwarder(result.status(), names_epoch);
    self->Finish(id, std::move(result), /*forwarded=*/true);
  };
  // On a plain connection this member is anonymous itself.
  if (!options_.tls.has_value()) proposer = {};
  const std::vector<absl::string_view> records(submission.records.begin(), submission.records.end());
  if (link != nullptr &&
      link->Propose(records, WireMillis(submission.timeout), submission.expected_epoch, submission.proposal_id, &done,
                    proposer, submission.frees_space, submission.host_version)) {
    return;
  }
  StatusDetail detail;
  detail.reason = Reason::kUnreachable;
  detail.outcome = Outcome::kNotApplied;
  detail.retry_after = kDialPause;
  detail.leader = LeaderHint{leadership.leader, leadership.epoch, leader};
  std::move(done)(MakeError(detail, absl::StrCat("node ", self_.value(), " can't reach the leader, node ",
                                                 leadership.leader.value(), ", to pass the proposal on")));
}

void ServiceCore::LearnClusterName() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (ask_level_at_.is_infinite() || options_.clock->Now() < ask_level_at_) return;
  }
  if (!gate_.Enter()) return;
  const QuorumDescription quorum = options_.node->Describe();
  gate_.Leave();
  const std::lock_guard<std::mutex> lock(mutex_);
  upstream_group_ = GroupInCluster(options_.group, quorum.cluster_id);
  if (quorum.level >= kHistoryNameLevel) upstream_history_ = IdentityIn(quorum).history;
  ask_level_at_ = upstream_history_ != 0 ? Instant::Infinite() : options_.clock->Now() + kLevelPause;
}

std::shared_ptr<ProposalLink> ServiceCore::LinkTo(NodeId id, const Endpoint& leader) {
  std::shared_ptr<ProposalLink> old;
  std::shared_ptr<ProposalLink> link;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (stopping_) return nullptr;
    Upstream* const last = upstreams_.empty() ? nullptr : &upstreams_.back();
    const bool is_same = last != nullptr && last->leader == id && last->endpoint == leader;
    if (is_same && !last->is_doubted && !last->link->down()) {
      last->replaced_at.reset();
      return last->link;
    }
    const Instant now = options_.clock->Now();
    if (is_same && now < next_dial_) return nullptr;
    if (last != nullptr) old = last->link;
    std::erase_if(upstreams_, [](const Upstream& upstream) { return upstream.link->down(); });
    // Opened under the lock, so that there is one: nothing is called back from here.
    link = ProposalLink::Open(streams_.get(), leader, MethodOf(upstream_group_, "Stream"), kForwarderConnectTimeout,
                              /*no_forwarding=*/true, &link_counters_, upstream_history_);
    upstreams_.push_back({link, id, leader, now});
    next_dial_ = now + kDialPause;
  }
  if (old != nullptr) old->Retire();
  return link;
}

void ServiceCore::Doubt(const ProposalLink* link) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (upstreams_.empty() || upstreams_.back().link.get() != link) return;
  upstreams_.back().is_doubted = options_.clock->Now() - upstreams_.back().opened_at >= transport::kRedialInterval;
}

void ServiceCore::LeaveReplacedLeaders() {
  const Instant now = options_.clock->Now();
  std::vector<Upstream> replaced;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (leadership_.leader == kNoNode) return;
    for (Upstream& upstream : upstreams_) {
      if (upstream.leader == leadership_.leader || !upstream.link->has_open()) {
        upstream.replaced_at.reset();
        continue;
      }
      if (!upstream.replaced_at.has_value()) upstream.replaced_at = now;
      replaced.push_back(upstream);
    }
  }
  for (const Upstream& upstream : replaced) {
    upstream.link->GiveUpRepeatable(LeaderWasReplaced());
    // A former leader that lives may still be applying the other proposals, and will tell their outcomes.
    poll_.Ask(upstream.endpoint, kLifeSignInterval);
    const std::optional<LeaderPoll::Report> life = poll_.ReportOf(upstream.endpoint, *upstream.replaced_at);
    const absl::Duration mute_for = now - (life.has_value() ? life->at : *upstream.replaced_at);
    if (mute_for >= poll_.Grace(upstream.link->answered() > 0)) upstream.link->Cancel(LeaderWasReplaced());
  }
}

void ServiceCore::Watch(uint64_t id, absl::Duration timeout) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  const Instant now = options_.clock->Now();
  found->second.deadline = now + timeout;
  watched_.emplace(*found->second.deadline, id);
  ArmExpiry(now);
}

void ServiceCore::ArmExpiry(Instant now) {
  if (watched_.empty() || stopping_ || std::exchange(expiry_armed_, true)) return;
  executor_->PostAt(now + kExpiryTick, [this] { Expire(); });
}

void ServiceCore::Expire() {
  LeaveReplacedLeaders();
  std::vector<uint64_t> late;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    const Instant now = options_.clock->Now();
    expiry_armed_ = false;
    for (auto it = watched_.begin(); it != watched_.end() && it->first + kExpiryTick <= now; ++it) {
      late.push_back(it->second);
    }
    ArmExpiry(now);
  }
  for (const uint64_t id : late) {
    Call call = Take(id);
    tally.answered.fetch_add(call.proposals, std::memory_order_relaxed);
    if (call.proposed) {
      std::move(call.proposed)(
          MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                    "the leader, whom the proposal was passed on to, didn't answer in time; it may still take effect"));
    } else if (call.answered) {
      std::move(call.answered)(QueryIsLate());
    }
  }
}

// ---- Reads -----------------------------------------------------------------------------------------

void ServiceCore::Read(std::string query, absl::Duration timeout, absl::string_view caller, uint64_t history,
                       AnswerDone done, ServiceSession* stream) {
  Call call{1, query.size(), std::nullopt, nullptr, std::move(done), stream};
  absl::Status allowed = Authorize(ProposalAccess::Operation::kRead, caller.empty() ? security::kAnonymous : caller);
  if (allowed.ok()) allowed = CheckHistory(history);
  absl::StatusOr<uint64_t> id =
      !allowed.ok() ? allowed
      : query.empty() || options_.query || options_.deferrable_query
          ? Admit(&call, nullptr)
          : MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                      "this node's host answers no queries; an empty query is a barrier, and is answered");
  if (id.ok() && !gate_.Enter()) {
    return FinishRead(*id, ShuttingDown(Outcome::kNotApplied));
  }
  if (!id.ok()) {
    tally.refused.fetch_add(1, std::memory_order_relaxed);
    std::move(call.answered)(id.status());
    return;
  }
  tally.reads.fetch_add(1, std::memory_order_relaxed);
  timeout = std::min(timeout, kTimeoutMax);
  if (!query.empty()) Watch(*id, timeout);
  Epoch told;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    told = leadership_.epoch;
  }
  const absl::Status joined = CheckHasJoined(*options_.node, told);
  if (joined.ok()) BeginQuery(*id, std::move(query), timeout);
  gate_.Leave();
  if (!joined.ok()) FinishRead(*id, joined);
}

bool ServiceCore::IsAwaited(uint64_t id) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = calls_.find(id);
  return found != calls_.end() && (found->second.stream == nullptr || sessions_.contains(found->second.stream));
}

// The other functions keep this object alive for `ask`.
void ServiceCore::BeginQuery(uint64_t id, std::string query, absl::Duration timeout) {
  auto is_awaited = [self = shared_from_this(), id] { return self->IsAwaited(id); };
  auto ask = [this, query = std::move(query)]() -> absl::StatusOr<QueryAnswer> {
    if (query.empty()) return std::string();
    if (!gate_.Enter()) return ShuttingDown(Outcome::kNotApplied);
    const absl::Cleanup leave = [this] { gate_.Leave(); };
    if (options_.deferrable_query) return options_.deferrable_query(query);
    return options_.query(query);
  };
  const auto use_node = [self = shared_from_this()](absl::FunctionRef<void(QuorumNode&)> use) {
    if (!self->gate_.Enter()) return false;
    use(*self->options_.node);
    self->gate_.Leave();
    return true;
  };
  auto done = [self = shared_from_this(), id](Offset applied, absl::StatusOr<std::string> text) {
    text.ok() ? self->FinishRead(id, ReadAnswer{applied, *std::move(text)}) : self->FinishRead(id, text.status());
  };
  RunQuery(*options_.node, {timeout, std::move(is_awaited), std::move(ask), std::move(done),
                            Deferral{options_.clock, options_.clock->Now() + timeout, use_node}});
}

// ---- Streams ---------------------------------------------------------------------------------------

absl::StatusOr<std::shared_ptr<ServiceSession>> ServiceCore::NewSession(transport::ByteStream* stream) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (stopping_) return ShuttingDown(Outcome::kNotApplied);
  if (sessions_.size() >= limits::kProposalStreamsMax) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat("this node serves ", sessions_.size(), " streams of proposals; no more are taken"));
  }
  auto session = std::make_shared<ServiceSession>(shared_from_this(), stream);
  sessions_.emplace(session.get(), session);
  tally.streams.fetch_add(1, std::memory_order_relaxed);
  return session;
}

void ServiceCore::OnSessionEnd(ServiceSession* session) {
  std::shared_ptr<ServiceSession> last;  // destroyed outside the lock
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = sessions_.find(session);
  if (found == sessions_.end()) return;
  last = std::move(found->second);
  sessions_.erase(found);
  if (sessions_.empty()) changed_.notify_all();
}

ProposalService::Counters ServiceCore::counters() const {
  ProposalService::Counters out;
  out.proposals = tally.proposals.load();
  out.forwarded = tally.forwarded.load();
  out.reads = tally.reads.load();
  out.refused = tally.refused.load();
  out.answered = tally.answered.load();
  out.streams = tally.streams.load();
  out.messages_in = tally.messages_in.load();
  out.messages_out = tally.messages_out.load();
  out.paused = tally.paused.load();
  out.cut = tally.cut.load();
  const std::lock_guard<std::mutex> lock(mutex_);
  out.live_streams = static_cast<int64_t>(sessions_.size());
  return out;
}

// ---- The end ---------------------------------------------------------------------------------------

void ServiceCore::WaitUntil(std::unique_lock<std::mutex>* lock, Instant deadline, bool (ServiceCore::*done)() const) {
  if ((this->*done)()) return;
  auto late = std::make_shared<bool>(false);  // guarded by mutex_
  const Executor::TimerId timer = executor_->PostAt(deadline, [this, late] {
    const std::lock_guard<std::mutex> timer_lock(mutex_);
    *late = true;
    changed_.notify_all();
  });
  changed_.wait(*lock, [&] { return *late || (this->*done)(); });
  lock->unlock();
  executor_->Cancel(timer);
  lock->lock();
}

void ServiceCore::Stop(absl::Duration grace) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (std::exchange(stopping_, true)) {
    changed_.wait(lock, [this] { return stopped_; });
    return;
  }
  const Instant end = options_.clock->Now() + std::clamp(grace, absl::ZeroDuration(), absl::Hours(1));
  WaitUntil(&lock, end, &ServiceCore::NoCalls);
  std::vector<uint64_t> left;
  for (const auto& [id, call] : calls_) left.push_back(id);
  lock.unlock();
  for (const uint64_t id : left) Abandon(id);
  gate_.CloseAndWait();
  options_.node->Unwatch(watch_);
  // Streams end by themselves once their answers are written; those whose client doesn't read are cut.
  for (const bool cut : {false, true}) {
    std::vector<std::shared_ptr<ServiceSession>> sessions;
    lock.lock();
    for (const auto& [raw, session] : sessions_) sessions.push_back(session);
    lock.unlock();
    for (const auto& session : sessions) cut ? session->Cut() : session->Close(ShuttingDown(Outcome::kNotApplied));
    sessions.clear();
    lock.lock();
    const Instant farewell = std::max(end, options_.clock->Now() + kFarewell);
    WaitUntil(&lock, cut ? Instant::Infinite() : farewell, &ServiceCore::NoSessions);
    lock.unlock();
  }
  lock.lock();
  const std::vector<Upstream> upstreams = std::exchange(upstreams_, {});
  lock.unlock();
  streams_.reset();
  executor_.reset();
  poll_.Close();
  lock.lock();
  stopped_ = true;
  changed_.notify_all();
}

}  // namespace quorate::service
