// The client of quorate/proposal_service.h: whom to ask, what to repeat, and when to give up.
//
// One attempt of a call is under way at a time, on the stream to the present target or as a unary call. Whom to ask
// next is decided once for all calls: each attempt remembers the target that it was made with, so
// that a thousand failures at once change the target once. Calls between two attempts wait on the executor.
//
// Deadlines are kept by the servers, which know best what became of a call. For servers that don't answer, a sweep over
// the open calls runs every few milliseconds while there are any: cheaper than a timer for each, and late by no more
// than its interval.
//
// The sweep also watches the election (M-80). While a target is silent, it asks the members who leads, and takes the
// calls away from a target that has been replaced. The result of an attempt that was given up is ignored.
//
// What is to apply exactly once goes into a WriteSession, whose proposals are then calls like any other.
#include "quorate/proposal_client.h"

#include <algorithm>
#include <atomic>
#include <list>
#include <mutex>
#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/final_error.h"
#include "base/retry.h"
#include "base/succession.h"
#include "base/voter_check.h"
#include "quorate/status.h"
#include "quorum/writes/write_session.h"
#include "service/client/call_errors.h"
#include "service/client/client_links.h"
#include "service/client/history_keeper.h"
#include "service/client/leader_poll.h"
#include "service/client/server_watch.h"
#include "service/gate.h"
#include "service/proposal_codec.h"
#include "service/proposal_link.h"
#include "transport/byte_stream.h"
#include "transport/wrong_node.h"

namespace quorate {
namespace {

using service::AnswerDone;
using service::kUnaryGrace;
using service::ProposalLink;
using service::ProposedDone;
using service::ServerWatch;
using service::WithOutcome;

constexpr absl::Duration kSweepInterval = absl::Milliseconds(20);
constexpr absl::Duration kPauseMin = absl::Milliseconds(5);
constexpr absl::Duration kPauseMax = absl::Milliseconds(160);
// A stream on which nothing has come for so long, although something is due: new calls look for another node.
constexpr absl::Duration kStall = absl::Seconds(1);
// Hints followed in a row without a pause. Two nodes that take each other for the leader shall not keep us busy.
constexpr int kHopsMax = 3;
// Callers whose writes have ended together tend to come back together. The first waits for the others, so that they
// share one proposal again. Many take longer than a few, and save more. A lone caller never waits.
constexpr absl::Duration kReturnWaitPerCaller = absl::Microseconds(25);
constexpr absl::Duration kReturnWaitMin = absl::Microseconds(100);
constexpr absl::Duration kReturnWaitMax = absl::Microseconds(400);

// A server, for as long as the client stays with it or calls wait at it. Guarded by the client's mutex.
struct Target {
  Target(Endpoint server, std::optional<Epoch> epoch) : watch(std::move(server), epoch) {}

  ServerWatch watch;
  std::shared_ptr<ProposalLink> link;  // is set once, by the first attempt on a stream
  Instant opened_at;                   // of the link
};
using TargetPtr = std::shared_ptr<Target>;

struct Call {
  bool is_read = false;
  std::vector<std::string> texts;
  std::vector<absl::string_view> records;  // point into `texts`; of a read: the query
  size_t bytes = 0;
  ProposeOptions options;
  Instant deadline;
  ProposedDone proposed;
  AnswerDone answered;
  std::optional<ProposalId> id;  // set for a proposal of the session, whose writes count in the window instead
  int32_t host_version = 0;
  uint64_t ticket = 0;

  // Guarded by the client's mutex.
  bool done = false;
  TargetPtr under_way;  // where the present attempt is; null between attempts
  int attempts = 0;
  bool may_have_applied = false;
  absl::Status last_error;
  std::list<std::shared_ptr<Call>>::iterator place;

  // Of whoever is at it: the attempt, or what follows it.
  int hops = 0;
  quorum::RefusalBackoff backoff;
};
using CallPtr = std::shared_ptr<Call>;

// One attempt of a call.
struct Try {
  CallPtr call;
  TargetPtr target;
  int number = 0;
};

// What a sweep has decided with the mutex held, and does without it.
struct Departures {
  std::vector<std::pair<Endpoint, absl::Duration>> to_ask;  // with the interval
  std::vector<Try> given_up;
  std::vector<std::shared_ptr<ProposalLink>> to_retire;
  std::vector<std::shared_ptr<ProposalLink>> to_cancel;
};

bool IsDialable(const Endpoint& endpoint) { return !endpoint.host.empty() && endpoint.port != 0; }
std::optional<Epoch> EpochOf(const Proposed& proposed) { return proposed.epoch; }
std::optional<Epoch> EpochOf(const ReadAnswer&) { return std::nullopt; }

absl::Status ClientWasClosed(Outcome outcome) {
  return FinalHere(MakeError(Reason::kShuttingDown, outcome, "the client was closed before the answer came"));
}

// `last` is the error of the last attempt.
absl::Status NotDoneInTime(absl::Duration timeout, const absl::Status& last) {
  StatusDetail detail = DetailOf(last).value_or(StatusDetail());
  detail.reason = Reason::kDeadlineExceeded;
  detail.outcome = Outcome::kNotApplied;
  return MakeError(detail, absl::StrCat("it couldn't be done within ", absl::FormatDuration(timeout),
                                        last.ok() ? "" : "; last: ", last.message()));
}

// The client whose writes this thread completes. The writes that its callbacks add leave together afterwards.
thread_local const ProposalClient* completing_client = nullptr;

class ProposalClientImpl final : public ProposalClient {
 public:
  ProposalClientImpl(ProposalClientOptions options, const service::ClientLinks& links)
      : options_(std::move(options)),
        executor_(options_.executors->MakeSerial("quorate-client")),
        streams_(links.make_streams(executor_.get())),
        rpc_(options_.mode == ProposalMode::kUnary ? links.make_rpc() : nullptr),
        poll_(options_.clock, options_.group, options_.connect_timeout, links.make_poll_rpc()),
        keeper_(options_, links.make_poll_rpc()),
        target_(std::make_shared<Target>(options_.servers.front(), std::nullopt)) {}
  ~ProposalClientImpl() override { Close(); }

  void Propose(std::string record, const ProposeOptions& options, ProposedDone done) override;
  void Read(std::string query, absl::Duration timeout, AnswerDone done) override;
  void Close() override;
  [[nodiscard]] Counters counters() const override;

 private:
  void WriteRecords(std::optional<absl::string_view> key, std::vector<std::string> records, const WriteOptions& options,
                    ProposedDone done) override;
  void Begin(CallPtr call);
  absl::Status Admit(size_t records, size_t bytes, absl::Duration timeout);  // with mutex_ held
  void BeginWrite(quorum::SessionWrite write);
  Instant GatherUntil(Instant now);  // with mutex_ held
  void SendWrites();
  CallPtr CallOf(const quorum::SessionProposal& proposal);
  void CompleteWrites();
  void Attempt(const CallPtr& call);
  void AttemptByStream(const Try& attempt, absl::Duration left);
  void AttemptByUnaryCall(const Try& attempt, absl::Duration left);
  template <typename Result>
  void OnResult(const Try& attempt, absl::StatusOr<Result> result);
  static void EndAttempt(Call* call, const absl::Status& status);  // with mutex_ held
  void OnFailure(const Try& attempt, const absl::Status& error);
  [[nodiscard]] bool MayRepeat(const Call& call, const absl::Status& error) const;
  bool Redirect(const TargetPtr& from, const absl::Status& error, bool may_be_wrong_node = false);
  const Endpoint& NextServer();  // with mutex_ held
  void Finish(const CallPtr& call, absl::StatusOr<Proposed> result);
  void Finish(const CallPtr& call, absl::StatusOr<ReadAnswer> result);
  bool Claim(const CallPtr& call);  // true for the first who asks: it is to be answered
  void Fail(const CallPtr& call, const absl::Status& error);
  void Expire(const CallPtr& call);
  void Sweep();
  bool IsStalled(Instant now);  // with mutex_ held
  [[nodiscard]] absl::Status PolledHint() const;
  void WatchElection();
  void Review(const TargetPtr& target, Departures* out);  // with mutex_ held
  [[nodiscard]] bool LeavesEarly(const Call& call, const ServerWatch::Verdict& verdict) const;

  const ProposalClientOptions options_;
  service::Gate gate_;  // around every use of streams_, rpc_ and keeper_, and around WatchElection
  std::unique_ptr<Executor> executor_;
  std::unique_ptr<transport::ByteStreamClient> streams_;
  std::unique_ptr<RpcClient> rpc_;
  service::LeaderPoll poll_;  // is asked only on executor_
  service::HistoryKeeper keeper_;
  service::LinkCounters link_counters_;
  std::atomic<uint64_t> sent_{0};
  std::atomic<uint64_t> retries_{0};
  std::atomic<uint64_t> redirects_{0};

  std::mutex mutex_;
  std::mutex closing_;           // held by Close
  bool closed_ = false;          // guarded by mutex_
  std::list<CallPtr> open_;      // guarded by mutex_
  size_t admitted_ = 0;          // guarded by mutex_; the application's open calls
  size_t open_bytes_ = 0;        // guarded by mutex_
  TargetPtr target_;             // guarded by mutex_
  size_t next_server_ = 0;       // guarded by mutex_; whom to try when nobody has a hint, one before
  bool sweeping_ = false;        // guarded by mutex_
  uint64_t stall_answered_ = 0;  // guarded by mutex_
  Instant stall_since_;          // guarded by mutex_

  quorum::WriteSession session_;            // guarded by mutex_
  Instant sends_at_ = Instant::Infinite();  // guarded by mutex_; of the earliest timer for SendWrites
  size_t returning_ = 0;  // guarded by mutex_; callers whose writes have ended, and who haven't written again
  std::optional<Instant> returns_end_;  // guarded by mutex_; of the wait for them, once the first is back
  absl::Status session_error_;          // guarded by mutex_; of the last attempt in the session
};

// ---- Calls -----------------------------------------------------------------------------------------

void ProposalClientImpl::Propose(std::string record, const ProposeOptions& options, ProposedDone done) {
  std::vector<std::string> records = service::OneRecord(std::move(record));
  if (!done) done = [](const absl::StatusOr<Proposed>&) {};
  if (options.key.has_value()) return service::CallBack(done, service::KeyWithoutTopic());
  // A server that forwards could pass a copy on long after its repetition, and so undo a later write.
  if (options_.exactly_once || (options_.forwarding && options.idempotent)) {
    return BeginWrite({.records = std::move(records),
                       .terms = {.frees_space = options.frees_space, .expected_epoch = options.expected_epoch},
                       .timeout = options.timeout,
                       .done = service::WithRefusalAsError(std::move(done))});
  }
  auto call = std::make_shared<Call>();
  call->texts = std::move(records);
  call->options = options;
  call->proposed = std::move(done);
  Begin(std::move(call));
}

void ProposalClientImpl::WriteRecords(std::optional<absl::string_view> key, std::vector<std::string> records,
                                      const WriteOptions& options, ProposedDone done) {
  if (key.has_value()) return service::CallBack(done, service::KeyWithoutTopic());
  if (absl::Status bad = service::CheckFollowsLeader(options); !bad.ok())
    return service::CallBack(done, std::move(bad));
  BeginWrite({.records = std::move(records),
              .terms = {options.host_version, options.frees_space},
              .timeout = options.timeout,
              .done = std::move(done)});
}

void ProposalClientImpl::Read(std::string query, absl::Duration timeout, AnswerDone done) {
  auto call = std::make_shared<Call>();
  call->is_read = true;
  call->texts.push_back(std::move(query));
  call->options.timeout = timeout;
  call->options.idempotent = true;
  call->answered = done ? std::move(done) : AnswerDone([](const absl::StatusOr<ReadAnswer>&) {});
  Begin(std::move(call));
}

void ProposalClientImpl::Begin(CallPtr call) {
  call->records.assign(call->texts.begin(), call->texts.end());
  for (const absl::string_view record : call->records) call->bytes += record.size();
  std::unique_lock<std::mutex> lock(mutex_);
  if (const absl::Status refusal = Admit(call->records.size(), call->bytes, call->options.timeout); !refusal.ok()) {
    lock.unlock();
    call->is_read ? service::CallBack(call->answered, refusal) : service::CallBack(call->proposed, refusal);
    return;
  }
  call->deadline = options_.clock->Now() + call->options.timeout;
  call->place = open_.insert(open_.end(), call);
  lock.unlock();
  Attempt(call);
}

absl::Status ProposalClientImpl::Admit(size_t records, size_t bytes, absl::Duration timeout) {
  if (absl::Status bad = service::CheckCall(records, bytes, timeout); !bad.ok()) return bad;
  if (closed_) return FinalHere(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the client was closed"));
  if (admitted_ >= options_.window || open_bytes_ + bytes > options_.window_bytes) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat(admitted_, " calls with ", open_bytes_,
                                  " bytes have no answer yet (limits: window = ", options_.window,
                                  ", window_bytes = ", options_.window_bytes, ")"));
  }
  ++admitted_;
  open_bytes_ += bytes;
  if (!std::exchange(sweeping_, true)) {
    stall_since_ = options_.clock->Now();
    executor_->PostAt(stall_since_ + kSweepInterval, [this] { Sweep(); });
  }
  return absl::OkStatus();
}

// ---- The session -----------------------------------------------------------------------------------

void ProposalClientImpl::BeginWrite(quorum::SessionWrite write) {
  for (const std::string& record : write.records) write.bytes += record.size();
  std::unique_lock<std::mutex> lock(mutex_);
  if (const absl::Status refusal = Admit(write.records.size(), write.bytes, write.timeout); !refusal.ok()) {
    lock.unlock();
    return service::CallBack(write.done, refusal);
  }
  const Instant now = options_.clock->Now();
  write.deadline = now + write.timeout;
  session_.Add(std::move(write));
  if (returning_ > 0) --returning_;
  if (!returns_end_.has_value())
    returns_end_ = now + std::clamp(kReturnWaitPerCaller * returning_, kReturnWaitMin, kReturnWaitMax);
  const Instant until = GatherUntil(now);
  const bool is_gathered = sends_at_ <= until && !session_.HasNext(now < until);
  lock.unlock();
  if (completing_client != this && !is_gathered) SendWrites();
}

Instant ProposalClientImpl::GatherUntil(Instant now) {
  if (!returns_end_.has_value()) return session_.BusyUntil();
  if (returning_ > 0 && now < *returns_end_) return std::max(session_.BusyUntil(), *returns_end_);
  returning_ = 0;
  returns_end_.reset();
  return session_.BusyUntil();
}

// A write that ends in here is left to the sweep, because this may be the thread of another write's caller.
void ProposalClientImpl::SendWrites() {
  std::vector<CallPtr> calls;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (closed_) return;
    const Instant now = options_.clock->Now();
    const Instant busy_until = GatherUntil(now);
    while (const std::optional<quorum::SessionProposal> proposal = session_.Next(now, now < busy_until)) {
      const CallPtr& call = calls.emplace_back(CallOf(*proposal));
      call->place = open_.insert(open_.end(), call);
    }
    if (session_.IsGathering() && busy_until < sends_at_) {
      sends_at_ = busy_until;
      executor_->PostAt(busy_until, [this, busy_until] {
        std::unique_lock<std::mutex> timer_lock(mutex_);
        if (sends_at_ == busy_until) sends_at_ = Instant::Infinite();
        timer_lock.unlock();
        SendWrites();
      });
    }
  }
  for (const CallPtr& call : calls) Attempt(call);
}

CallPtr ProposalClientImpl::CallOf(const quorum::SessionProposal& proposal) {
  auto call = std::make_shared<Call>();
  // An attempt reads the records without the mutex, so it needs a copy.
  absl::string_view copy = call->texts.emplace_back(absl::StrJoin(proposal.records, ""));
  call->records = proposal.records;
  for (absl::string_view& record : call->records) {
    record = copy.substr(0, record.size());
    copy.remove_prefix(record.size());
  }
  call->options = {.timeout = proposal.timeout,
                   .idempotent = true,
                   .expected_epoch = proposal.terms.expected_epoch,
                   .frees_space = proposal.terms.frees_space};
  call->host_version = proposal.terms.host_version;
  call->deadline = proposal.deadline;
  call->id = proposal.id;
  call->ticket = proposal.ticket;
  return call;
}

void ProposalClientImpl::CompleteWrites() {
  std::vector<quorum::EndedWrite> ended;
  bool is_closed = false;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    is_closed = closed_;
    if (is_closed) session_.FailUncarried(ClientWasClosed(Outcome::kNotApplied));
    ended = session_.TakeEnded();
    admitted_ -= ended.size();
    returning_ += ended.size();
    for (const quorum::EndedWrite& one : ended) open_bytes_ -= one.write.bytes;
  }
  const ProposalClient* const outer = std::exchange(completing_client, this);
  for (auto& [write, result] : ended) {
    if (is_closed && !result.ok()) result = FinalHere(result.status());
    service::CallBack(write.done, std::move(result));
  }
  completing_client = outer;
  SendWrites();
}

// ---- Attempts --------------------------------------------------------------------------------------

void ProposalClientImpl::Attempt(const CallPtr& call) {
  const absl::Duration left = call->deadline - options_.clock->Now();
  if (left <= absl::ZeroDuration()) return call->id.has_value() ? void() : Expire(call);  // see SendWrites
  if (!gate_.Enter()) return;                                                             // Close answers
  Try attempt{call, nullptr};
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    // Close has fixed the outcome of every open call, and may be about to report this one as not applied.
    if (!closed_ && !call->done) {
      attempt.target = call->under_way = target_;
      attempt.number = ++call->attempts;
      if (rpc_ == nullptr && target_->link == nullptr) {
        target_->link =
            ProposalLink::Open(streams_.get(), target_->watch.server(), keeper_.Method("Stream"),
                               options_.connect_timeout, !options_.forwarding, &link_counters_, keeper_.history());
        stall_answered_ = 0;
        stall_since_ = target_->opened_at = options_.clock->Now();
      }
    }
  }
  if (attempt.target != nullptr) {
    sent_.fetch_add(1, std::memory_order_relaxed);
    if (attempt.number > 1) retries_.fetch_add(1, std::memory_order_relaxed);
    rpc_ == nullptr ? AttemptByStream(attempt, left) : AttemptByUnaryCall(attempt, left);
  }
  gate_.Leave();
}

void ProposalClientImpl::AttemptByStream(const Try& attempt, absl::Duration left) {
  const CallPtr& call = attempt.call;
  ProposalLink* const link = attempt.target->link.get();
  bool taken = false;
  if (call->is_read) {
    AnswerDone done = [this, attempt](absl::StatusOr<ReadAnswer> result) { OnResult(attempt, std::move(result)); };
    taken = link->Read(call->records.front(), service::WireMillis(left), &done);
  } else {
    ProposedDone done = [this, attempt](absl::StatusOr<Proposed> result) { OnResult(attempt, std::move(result)); };
    taken = link->Propose(call->records, service::WireMillis(left), call->options.expected_epoch, call->id, &done, {},
                          call->options.frees_space, call->host_version);
  }
  if (!taken) {
    OnResult<Proposed>(attempt, MakeError(Reason::kUnreachable, Outcome::kNotApplied,
                                          "the stream to the node that was asked has ended"));
  }
}

void ProposalClientImpl::AttemptByUnaryCall(const Try& attempt, absl::Duration left) {
  const CallPtr& call = attempt.call;
  const Endpoint& target = attempt.target->watch.server();
  if (call->is_read) {
    const service::WireRead read{0, call->records.front(), service::WireMillis(left), keeper_.history()};
    rpc_->Call(target, keeper_.Method("Read"), service::EncodeRead(read), left + kUnaryGrace,
               [this, attempt](absl::StatusOr<std::string> reply) {
                 OnResult<ReadAnswer>(attempt, reply.ok() ? service::DecodeAnswer(*reply) : reply.status());
               });
    return;
  }
  service::WireProposal proposal;
  proposal.timeout_ms = service::WireMillis(left);
  proposal.expected_epoch = call->options.expected_epoch;
  proposal.proposal_id = call->id;
  proposal.host_version = call->host_version;
  proposal.frees_space = attempt.call->options.frees_space;
  rpc_->Call(target, keeper_.Method("Propose"),
             service::EncodePropose(proposal, call->records, !options_.forwarding, keeper_.history()),
             left + kUnaryGrace, [this, attempt](absl::StatusOr<std::string> reply) {
               OnResult<Proposed>(attempt, reply.ok() ? service::DecodeProposed(*reply) : reply.status());
             });
}

template <typename Result>
void ProposalClientImpl::OnResult(const Try& attempt, absl::StatusOr<Result> result) {
  Call& call = *attempt.call;
  if constexpr (std::is_same_v<Result, Proposed>) {
    if (!call.id.has_value()) quorum::FailIfRefused(&result);  // a server of release 1.1 only marks it
  }
  if (absl::IsUnimplemented(result.status())) result = keeper_.Explain(result.status());
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    // Even a success is ignored once the attempt was given up. Otherwise the caller would go on while the repeat is
    // under way, and the repeat could undo the caller's next write.
    if (call.done || call.under_way == nullptr || call.attempts != attempt.number) return;
    attempt.target->watch.OnResult(result.ok(), result.ok() ? EpochOf(*result) : std::nullopt);
    EndAttempt(&call, result.status());
    if (call.id.has_value()) session_error_ = result.status();
  }
  if (!result.ok()) return OnFailure(attempt, result.status());
  if (keeper_.is_settled() || !gate_.Enter()) return Finish(attempt.call, std::move(result));
  keeper_.OnSuccess(attempt.target->watch.server(), [this, ended = attempt.call, result = std::move(result)]() mutable {
    Finish(ended, std::move(result));
  });
  gate_.Leave();
}

void ProposalClientImpl::EndAttempt(Call* call, const absl::Status& status) {
  call->under_way = nullptr;
  // A success counts too, because Close or the deadline may still answer the call first.
  call->may_have_applied |= (status.ok() || OutcomeOf(status) == Outcome::kUnknown) && !call->is_read;
  // Another cluster's server ends the stream, and its refusal explains more than that.
  if (ReasonOf(call->last_error) != Reason::kWrongCluster || ReasonOf(status) != Reason::kUnreachable)
    call->last_error = status;
}

// ---- What becomes of an attempt that failed --------------------------------------------------------

bool ProposalClientImpl::MayRepeat(const Call& call, const absl::Status& error) const {
  // Who expected an epoch wants to hear that it is over. Else it was the leader's own, which ended before the append.
  if (ReasonOf(error) == Reason::kEpochMismatch && call.options.expected_epoch.has_value()) return false;
  // The other addresses may still be this cluster's.
  if (ReasonOf(error) == Reason::kWrongCluster && OutcomeOf(error) == Outcome::kNotApplied) return true;
  return quorum::MayPass(error, call.options.idempotent);
}

void ProposalClientImpl::OnFailure(const Try& attempt, const absl::Status& error) {
  const CallPtr& call = attempt.call;
  if (!MayRepeat(*call, error)) return Fail(call, error);
  if (gate_.Enter()) {
    keeper_.OnFailure(attempt.target->watch.server(), error);
    gate_.Leave();
  }
  if (ReasonOf(error) == Reason::kOverloaded) {
    const bool opens_session = call->id.has_value() && call->id->opens_session();
    executor_->PostAt(call->backoff.Next(options_.clock->Now(), call->deadline, call->options.timeout, opens_session),
                      [this, call] { Attempt(call); });
    return;
  }
  const bool elsewhere = Redirect(attempt.target, error, transport::MayBeWrongNode(error));
  absl::Duration pause;
  if (!elsewhere || ++call->hops % kHopsMax == 0) {
    pause = ExponentialBackoff(kPauseMin, kPauseMax, attempt.number);
    if (const auto detail = DetailOf(error); detail.has_value()) pause = std::max(pause, detail->retry_after);
  }
  executor_->PostAt(std::min(options_.clock->Now() + pause, call->deadline), [this, call] { Attempt(call); });
}

// True: the next attempt goes to another node than the one that gave this error.
bool ProposalClientImpl::Redirect(const TargetPtr& from, const absl::Status& error, bool may_be_wrong_node) {
  std::shared_ptr<ProposalLink> old;
  bool elsewhere = false;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (from != target_) return true;
    const std::optional<LeaderHint> hint = options_.forwarding ? std::nullopt : LeaderHintFrom(error);
    // A node that couldn't be reached, or that is going, has nothing to say about others.
    const bool follows_hint = hint.has_value() && IsDialable(hint->endpoint);
    const Endpoint& next = follows_hint ? hint->endpoint : NextServer();
    elsewhere = !SameAddress(next, from->watch.server());
    const bool broken = from->link != nullptr && from->link->down();
    // The name may have moved to another node since the stream was opened. A new stream looks it up again.
    const bool doubted = from->link != nullptr && may_be_wrong_node &&
                         options_.clock->Now() - from->opened_at >= transport::kRedialInterval;
    if (!elsewhere && !broken && !doubted) return false;
    old = from->link;
    target_ = std::make_shared<Target>(next, follows_hint ? std::optional(hint->epoch) : std::nullopt);
    redirects_.fetch_add(elsewhere ? 1 : 0, std::memory_order_relaxed);
  }
  if (old != nullptr) old->Retire();
  return elsewhere;
}

// Skips a server that doesn't say who leads, if there is another choice. It may be the frozen leader.
const Endpoint& ProposalClientImpl::NextServer() {
  const std::vector<Endpoint>& servers = options_.servers;
  next_server_ = (next_server_ + 1) % servers.size();
  for (size_t skipped = 0; skipped < servers.size(); ++skipped) {
    const size_t index = (next_server_ + skipped) % servers.size();
    if (poll_.IsOverdue(servers[index], service::kSilenceBeforePoll)) continue;
    if (skipped > 0 && SameAddress(servers[index], target_->watch.server())) continue;
    next_server_ = index;
    break;
  }
  return servers[next_server_];
}

bool ProposalClientImpl::Claim(const CallPtr& call) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (std::exchange(call->done, true)) return false;
  open_bytes_ -= call->bytes;
  open_.erase(call->place);
  if (!call->id.has_value()) --admitted_;
  return true;
}

void ProposalClientImpl::Finish(const CallPtr& call, absl::StatusOr<Proposed> result) {
  if (!Claim(call)) return;
  if (!call->id.has_value()) return service::CallBack(call->proposed, std::move(result));
  // The next attempt belongs to another call, in the next session.
  if (ReasonOf(result.status()) == Reason::kSessionExpired && OutcomeOf(result.status()) == Outcome::kNotApplied)
    retries_.fetch_add(1, std::memory_order_relaxed);
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    session_.OnResult(options_.clock->Now(), call->ticket, std::move(result));
  }
  CompleteWrites();
}

void ProposalClientImpl::Finish(const CallPtr& call, absl::StatusOr<ReadAnswer> result) {
  if (Claim(call)) service::CallBack(call->answered, std::move(result));
}

void ProposalClientImpl::Fail(const CallPtr& call, const absl::Status& error) {
  bool open_fate = false;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    open_fate = call->may_have_applied && OutcomeOf(error) == Outcome::kNotApplied;
  }
  absl::Status honest = error;
  if (open_fate) {
    honest = WithOutcome(error, Outcome::kUnknown, "; an earlier attempt may have been applied all the same");
  } else if (call->is_read && DetailOf(error).has_value()) {
    honest = WithOutcome(error, Outcome::kNotApplied, "");  // a read has no effect, wherever it was lost
  }
  call->is_read ? Finish(call, absl::StatusOr<ReadAnswer>(honest)) : Finish(call, absl::StatusOr<Proposed>(honest));
}

void ProposalClientImpl::Expire(const CallPtr& call) {
  bool under_way = false;
  absl::Status last;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    under_way = call->under_way != nullptr;
    last = call->last_error;
  }
  // The client has only waited for its own cluster to return.
  if (!under_way && ReasonOf(last) == Reason::kWrongCluster) return Fail(call, last);
  const std::string span = absl::FormatDuration(call->options.timeout);
  if (under_way) {
    const Outcome outcome = call->is_read ? Outcome::kNotApplied : Outcome::kUnknown;
    return Fail(call, MakeError(Reason::kDeadlineExceeded, outcome, absl::StrCat("no answer within ", span)));
  }
  Fail(call, NotDoneInTime(call->options.timeout, last));
}

void ProposalClientImpl::Sweep() {
  WatchElection();
  std::vector<CallPtr> late;
  bool silent = false;
  TargetPtr target;
  bool stalled = false;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    const Instant now = options_.clock->Now();
    for (const CallPtr& call : open_) {
      // The server's word is better than ours, if it comes.
      if (call->deadline + quorum::kVerdictGrace > now) continue;
      late.push_back(call);
      // A call that waits at an earlier target says nothing about the present one.
      silent |= call->under_way == target_;
    }
    stalled = IsStalled(now);
    target = target_;
    session_.Expire(now, [this](absl::Duration timeout) { return NotDoneInTime(timeout, session_error_); });
    sweeping_ = (!open_.empty() || !session_.empty()) && !closed_;
    if (sweeping_) executor_->PostAt(now + kSweepInterval, [this] { Sweep(); });
  }
  // Whoever let a deadline pass may hang; the others know where the leader is.
  if (stalled || silent) Redirect(target, silent ? absl::OkStatus() : PolledHint());
  // The callbacks run after the redirect, so that a caller's next call goes to the new target.
  for (const CallPtr& call : late) Expire(call);
  CompleteWrites();
}

bool ProposalClientImpl::IsStalled(Instant now) {
  const ProposalLink* const link = target_->link.get();
  if (link == nullptr || !link->has_open() || link->answered() != stall_answered_) {
    stall_answered_ = link == nullptr ? 0 : link->answered();
    stall_since_ = now;
    return false;
  }
  if (now - stall_since_ < kStall) return false;
  stall_since_ = now;
  return true;
}

// Names the leader that the servers have lately reported, as a follower's refusal would. A stream also stalls on a long
// or narrow link, and a search would then send the next call to each follower in full.
absl::Status ProposalClientImpl::PolledHint() const {
  const Instant since = options_.clock->Now() + -kStall;
  StatusDetail detail;
  detail.reason = Reason::kNotLeader;
  for (const Endpoint& server : options_.servers) {
    const std::optional<service::LeaderPoll::Report> report = poll_.ReportOf(server, since);
    if (!report.has_value() || report->leader.id == kNoNode) continue;
    if (detail.leader.has_value() && report->leader.epoch <= detail.leader->epoch) continue;
    detail.leader = report->leader;
    if (!IsDialable(report->leader.endpoint)) detail.leader->endpoint = server;  // a leader omits its own address
  }
  return MakeError(detail, "the stream has stalled");
}

// ---- Elections -------------------------------------------------------------------------------------

void ProposalClientImpl::WatchElection() {
  if (!gate_.Enter()) return;
  Departures departures;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    std::vector<TargetPtr> reviewed;
    for (const CallPtr& call : open_) {
      if (call->under_way == nullptr || std::ranges::find(reviewed, call->under_way) != reviewed.end()) continue;
      Review(reviewed.emplace_back(call->under_way), &departures);
    }
  }
  for (const auto& link : departures.to_retire) link->Retire();
  for (const auto& link : departures.to_cancel) link->Cancel(LeaderWasReplaced());
  for (const Try& attempt : departures.given_up) OnFailure(attempt, LeaderWasReplaced());
  for (const auto& [server, interval] : departures.to_ask) poll_.Ask(server, interval);
  gate_.Leave();
}

void ProposalClientImpl::Review(const TargetPtr& target, Departures* out) {
  const ServerWatch::Verdict verdict = target->watch.Judge(options_.clock->Now(), poll_, options_.servers);
  if (!verdict.poll_interval.has_value()) return;
  out->to_ask.emplace_back(target->watch.server(), service::kLifeSignInterval);
  for (const Endpoint& server : options_.servers) {
    if (!SameAddress(server, target->watch.server())) out->to_ask.emplace_back(server, *verdict.poll_interval);
  }
  if (!verdict.witness.has_value() || (!verdict.missed_election && verdict.mute_for < kReplacedLeaderGrace)) return;

  if (target == target_) {
    const LeaderHint& leader = verdict.witness->leader;
    const bool goes_to_leader = !options_.forwarding && IsDialable(leader.endpoint);
    target_ = std::make_shared<Target>(goes_to_leader ? leader.endpoint : verdict.witness->server, leader.epoch);
    redirects_.fetch_add(1, std::memory_order_relaxed);
    if (target->link != nullptr) out->to_retire.push_back(target->link);
  }
  const bool grace_is_over = verdict.missed_election && verdict.mute_for >= poll_.Grace(target->watch.has_served());
  bool any_stays = false;
  for (const CallPtr& call : open_) {
    if (call->under_way != target) continue;
    // After the grace, a stream ends its calls itself, because it knows which of them were never written.
    if (LeavesEarly(*call, verdict) || (grace_is_over && target->link == nullptr)) {
      EndAttempt(call.get(), LeaderWasReplaced());
      out->given_up.push_back({call, target, call->attempts});
    } else {
      any_stays = true;
    }
  }
  if (target->link != nullptr && (grace_is_over || !any_stays)) out->to_cancel.push_back(target->link);
}

// Whether the call is repeated elsewhere although its target may still act on it.
bool ProposalClientImpl::LeavesEarly(const Call& call, const ServerWatch::Verdict& verdict) const {
  if (call.options.expected_epoch.has_value()) return false;  // a successor would only refuse it
  // A query may be why its server has handed over, and would hold up the successor too.
  if (call.is_read) return call.records.front().empty() || !verdict.keeps_queries;
  // A replaced leader can't commit its copy after the successor's.
  return call.id.has_value() || (call.options.idempotent && verdict.missed_election);
}

// ---- The end ---------------------------------------------------------------------------------------

void ProposalClientImpl::Close() {
  const std::lock_guard<std::mutex> one_at_a_time(closing_);
  std::vector<std::pair<CallPtr, Outcome>> left;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    closed_ = true;
    for (const CallPtr& call : open_) {
      const bool open_fate = (call->under_way != nullptr || call->may_have_applied) && !call->is_read;
      left.emplace_back(call, open_fate ? Outcome::kUnknown : Outcome::kNotApplied);
    }
  }
  for (const auto& [call, outcome] : left) Fail(call, ClientWasClosed(outcome));
  CompleteWrites();
  gate_.CloseAndWait();
  streams_.reset();
  rpc_.reset();
  keeper_.Close();
  executor_.reset();
  poll_.Close();
}

ProposalClient::Counters ProposalClientImpl::counters() const {
  Counters out;
  out.sent = sent_.load();
  out.retries = retries_.load();
  out.redirects = redirects_.load();
  out.connects = link_counters_.connects.load();
  out.messages_out = link_counters_.messages_out.load();
  out.messages_in = link_counters_.messages_in.load();
  return out;
}

}  // namespace

std::unique_ptr<ProposalClient> service::NewQuorumClient(ProposalClientOptions options, const ClientLinks& links) {
  return std::make_unique<ProposalClientImpl>(std::move(options), links);
}

}  // namespace quorate
