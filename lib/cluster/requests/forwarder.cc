#include "cluster/requests/forwarder.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/restated.h"
#include "base/retry.h"
#include "base/succession.h"
#include "base/text.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/stamp.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::requests {
namespace {

constexpr absl::Duration kPauseMin = absl::Milliseconds(10);
constexpr absl::Duration kPauseMax = absl::Milliseconds(200);

// Whether a request waits a little for the response of a controller that has been replaced.
bool GetsGrace(const ControllerCall& call) {
  if (!call.mark) return false;  // a broker copes with any outcome
  // These requests can cause the election themselves, so their response is probably on its way.
  if (call.method == kRemoveController || call.method == kTransferLeadership) return true;
  // Only a stamp keeps the first copy from undoing a later change, if its addressee is elected again.
  return !call.idempotent || !call.cluster.has_value();
}

// A growth waits for the previous one's hand-over (controller/terms.h), and a topic for the nodes of its deleted
// namesake (controller/deleted_topics.h). Kafka's clients wouldn't repeat either themselves.
bool AwaitsHandOver(const ControllerCall& call, const absl::Status& error) {
  return (call.method == kCreatePartitions || call.method == kCreateTopics) &&
         ReasonOf(error) == Reason::kChangePending;
}

bool IsWorthRepeating(const ControllerCall& call, const absl::Status& error) {
  return AwaitsHandOver(call, error) ||
         MayTryAgain(error, call.idempotent, {RetryCondition::kOtherNode, RetryCondition::kNeverThisNode});
}

}  // namespace

std::shared_ptr<Forwarder> Forwarder::Make(NodeId self, Clock* clock, Executor* executor, RpcClient* client,
                                           size_t waiting_max, LocalHandler local, NoLeaderText no_leader_text) {
  return std::shared_ptr<Forwarder>(
      new Forwarder(self, clock, executor, client, waiting_max, std::move(local), std::move(no_leader_text)));
}

Forwarder::Forwarder(NodeId self, Clock* clock, Executor* executor, RpcClient* client, size_t waiting_max,
                     LocalHandler local, NoLeaderText no_leader_text)
    : self_(self),
      clock_(clock),
      executor_(executor),
      client_(client),
      waiting_max_(waiting_max),
      process_(absl::ToUnixNanos(clock->WallNow())),
      local_(std::move(local)),
      no_leader_text_(std::move(no_leader_text)) {}

void Forwarder::Send(ControllerCall call, ControllerReply reply) {
  auto pending = std::make_shared<Pending>();
  pending->reply = std::move(reply);
  absl::Status refusal;
  if (call.timeout <= absl::ZeroDuration() || call.timeout == absl::InfiniteDuration()) {
    refusal = call.timeout == absl::InfiniteDuration()
                  ? MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a timeout must be finite")
                  : MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                              "the deadline had passed when the request came");
  }
  pending->deadline = clock_->Now() + call.timeout;
  pending->call = std::move(call);
  if (refusal.ok()) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!stopped_.ok()) {
      refusal = stopped_;
    } else if (pending_.size() >= kPendingMax) {
      refusal = MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                          absl::StrCat(kPendingMax, " requests wait for their answer on this node; no more are taken"));
    } else {
      pending->id = ++last_id_;
      pending_.emplace(pending->id, pending);
      pending->timer =
          executor_->PostAt(pending->deadline, [self = shared_from_this(), pending] { self->OnDeadline(pending); });
    }
  }
  if (!refusal.ok()) {
    std::move(pending->reply)(std::move(refusal));
    return;
  }
  Try(pending, /*round=*/0);
}

void Forwarder::Try(const PendingPtr& pending, uint64_t round) {
  enum class Way { kNone, kHere, kThere } way = Way::kNone;
  Endpoint there;
  std::string stamp;
  uint64_t generation = 0;
  uint64_t attempt = 0;
  absl::Status refusal;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    // Stop reports a waiting request as not applied, but removes it from `pending_` only after releasing the lock.
    if (!stopped_.ok() || pending_.count(pending->id) == 0 || pending->round != round) return;
    ++pending->round;
    if (pending->waiting) {
      pending->waiting = false;
      --waiting_;
    }
    generation = generation_;
    attempt = pending->attempt;
    const bool other_leads = leadership_.leader != kNoNode && leadership_.leader != self_;
    if (active_here_) {
      way = Way::kHere;
    } else if (other_leads && pending->call.here_or_nowhere) {
      refusal = NotHereError();
    } else if (other_leads && !leadership_.endpoint.host.empty()) {
      way = Way::kThere;
      there = leadership_.endpoint;
      pending->sent_to = leadership_.leader;
      if (const std::optional<ClusterId>& cluster = pending->call.cluster) {
        stamp = EncodeStamp({*cluster, leadership_.leader, leadership_.epoch, self_, process_, abandoned_});
      }
    } else if (!WaitLocked(pending, absl::InfiniteDuration())) {
      refusal =
          MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                    absl::StrCat(waiting_max_, " requests wait for a leader on this node already; no more are taken"));
    }
    if (way != Way::kNone) ++calling_out_;  // under the lock that Stop takes: later ones see that there is nothing left
  }
  if (!refusal.ok()) {
    Finish(pending, std::move(refusal));
    return;
  }
  if (way == Way::kNone) return;
  const absl::Duration left = pending->deadline - clock_->Now();
  auto answer = [self = shared_from_this(), pending, generation, attempt](absl::StatusOr<ControllerResponse> answer) {
    if (self->EndAttempt(pending, attempt)) self->OnAnswer(pending, generation, std::move(answer));
  };
  if (left <= absl::ZeroDuration()) {
    // The deadline's timer answers.
  } else if (way == Way::kHere) {
    ControllerCall call = pending->call;
    call.timeout = left;
    local_(std::move(call), std::move(answer));
  } else {
    std::string payload = stamp + pending->call.payload();
    if (pending->call.mark) MarkForwarded(&payload);
    client_->Call(there, pending->call.method, std::move(payload), left,
                  [answer = std::move(answer)](absl::StatusOr<std::string> bytes) mutable {
                    if (bytes.ok()) {
                      answer(ControllerResponse{nullptr, *std::move(bytes)});
                    } else {
                      answer(bytes.status());
                    }
                  });
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  if (--calling_out_ == 0) called_out_.notify_all();
}

bool Forwarder::EndAttempt(const PendingPtr& pending, uint64_t attempt) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (pending->attempt != attempt) return false;
  ++pending->attempt;
  pending->sent_to = kNoNode;
  return true;
}

void Forwarder::OnAnswer(const PendingPtr& pending, uint64_t generation, absl::StatusOr<ControllerResponse> answer) {
  if (answer.ok() || pending->call.here_or_nowhere || !IsWorthRepeating(pending->call, answer.status())) {
    Finish(pending, std::move(answer));
    return;
  }
  bool try_now = false;
  uint64_t round = 0;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (pending_.count(pending->id) == 0) return;
    pending->last_error = answer.status();
    pending->may_have_arrived |= OutcomeOf(answer.status()) == Outcome::kUnknown;
    if (OutcomeOf(answer.status()) == Outcome::kUnknown) ++abandoned_;
    const absl::Duration backoff = ExponentialBackoff(kPauseMin, kPauseMax, pending->failures++);
    // Whom we asked is no longer whom we would ask: go on at once.
    try_now = generation != generation_;
    if (!try_now && WaitLocked(pending, backoff)) return;
    round = pending->round;
  }
  if (try_now) {
    executor_->Post([self = shared_from_this(), pending, round] { self->Try(pending, round); });
  } else {
    Finish(pending, std::move(answer));
  }
}

bool Forwarder::WaitLocked(const PendingPtr& pending, absl::Duration retry_in) {
  if (waiting_ >= waiting_max_) return false;
  ++waiting_;
  pending->waiting = true;
  if (retry_in == absl::InfiniteDuration()) return true;
  executor_->PostAt(clock_->Now() + retry_in,
                    [self = shared_from_this(), pending, round = pending->round] { self->Try(pending, round); });
  return true;
}

void Forwarder::OnLeadership(const Leadership& leadership, bool active_here) {
  std::vector<std::pair<PendingPtr, uint64_t>> ready;        // with their rounds
  std::vector<std::pair<PendingPtr, uint64_t>> misdirected;  // with their attempts
  uint64_t former_generation = 0;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (leadership == leadership_ && active_here == active_here_) return;
    leadership_ = leadership;
    active_here_ = active_here;
    former_generation = generation_++;
    for (const auto& [id, pending] : pending_) {
      if (pending->waiting) ready.emplace_back(pending, pending->round);
      const bool is_replaced = leadership.leader != kNoNode && leadership.leader != pending->sent_to;
      if (pending->sent_to != kNoNode && is_replaced) {
        misdirected.emplace_back(pending, pending->attempt);
      }
    }
  }
  // Not here: this is the strand, and a call may be large.
  for (auto& call : ready) {
    executor_->Post([self = shared_from_this(), call = std::move(call)] { self->Try(call.first, call.second); });
  }
  for (const auto& call : misdirected) {
    Task abandon = [self = shared_from_this(), call, former_generation] {
      self->Abandon(call.first, call.second, former_generation);
    };
    if (GetsGrace(call.first->call)) {
      executor_->PostAt(clock_->Now() + kReplacedLeaderGrace, std::move(abandon));
    } else {
      executor_->Post(std::move(abandon));
    }
  }
}

void Forwarder::Abandon(const PendingPtr& pending, uint64_t attempt, uint64_t generation) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (leadership_.leader == pending->sent_to) return;  // it was elected again, so it lives
  }
  if (EndAttempt(pending, attempt)) OnAnswer(pending, generation, LeaderWasReplaced());
}

void Forwarder::OnDeadline(const PendingPtr& pending) {
  bool waits = false;
  bool has_leader = false;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (pending_.count(pending->id) == 0) return;
    waits = pending->waiting;
    has_leader = leadership_.leader != kNoNode && leadership_.leader != self_;
  }
  const std::string span = ShownDuration(pending->call.timeout);
  if (!waits) {
    const Outcome outcome = Outcome::kUnknown;
    Finish(pending, MakeError(Reason::kDeadlineExceeded, outcome,
                              absl::StrCat("the active controller did not answer within ", span,
                                           "; the request may still take effect")));
    return;
  }
  if (AwaitsHandOver(pending->call, pending->last_error)) return Finish(pending, pending->last_error);
  if (has_leader && !pending->last_error.ok()) {
    const Outcome outcome = OutcomeOf(pending->last_error);
    StatusDetail detail = DetailOf(pending->last_error).value_or(StatusDetail());
    detail.outcome = outcome;
    // The caller reached us; whom we couldn't reach is the leader that we remember.
    if (detail.reason == Reason::kUnreachable) detail.reason = Reason::kNoLeader;
    Finish(pending, MakeError(detail, absl::StrCat("the active controller could not be asked within ", span, ": ",
                                                   pending->last_error.message())));
    return;
  }
  no_leader_text_([self = shared_from_this(), pending, span](std::string why) {
    self->Finish(pending, MakeError(Reason::kNoLeader, Outcome::kNotApplied, absl::StrCat(why, "; waited ", span)));
  });
}

void Forwarder::Finish(const PendingPtr& pending, absl::StatusOr<ControllerResponse> answer) {
  ControllerReply reply;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (pending_.erase(pending->id) == 0) return;
    if (pending->waiting) {
      pending->waiting = false;
      --waiting_;
    }
    reply = std::move(pending->reply);
    if (!answer.ok() && OutcomeOf(answer.status()) == Outcome::kUnknown) ++abandoned_;
    // What the last try knows of itself isn't the whole story.
    if (!answer.ok() && pending->may_have_arrived && OutcomeOf(answer.status()) == Outcome::kNotApplied) {
      answer = Restated(answer.status(), Outcome::kUnknown);
    }
  }
  executor_->Cancel(pending->timer);
  std::move(reply)(std::move(answer));
}

void Forwarder::Stop(Reason reason, const std::string& why) {
  std::vector<std::pair<PendingPtr, bool>> left;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!stopped_.ok()) return;
    stopped_ = MakeError(reason, Outcome::kNotApplied, why);
    for (const auto& [id, pending] : pending_) left.emplace_back(pending, pending->waiting);
  }
  for (const auto& [pending, waits] : left) {
    Finish(pending,
           MakeError(reason, waits ? Outcome::kNotApplied : Outcome::kUnknown,
                     waits ? why : absl::StrCat(why, "; the request was on its way and may still take effect")));
  }
}

void Forwarder::Drain() {
  std::unique_lock<std::mutex> lock(mutex_);
  called_out_.wait(lock, [this] { return calling_out_ == 0; });
}

absl::Status Forwarder::NotHereError() const {
  StatusDetail detail;
  detail.reason = Reason::kNotLeader;
  detail.outcome = Outcome::kNotApplied;
  detail.kafka_error = kafka_errors::kNotController;
  detail.leader = LeaderHint{leadership_.leader, leadership_.epoch, leadership_.endpoint};
  return MakeError(detail, absl::StrCat("node ", self_.value(), " isn't the active controller; node ",
                                        leadership_.leader.value(), " appears to be"));
}

}  // namespace quorate::requests
