#include "cluster/data_plane/messenger.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "quorate/status.h"

namespace quorate::shards {
namespace {

constexpr size_t kMessageOverhead = 256;
constexpr size_t kWaitingBytesMax = 64u << 20;
constexpr size_t kBatchBytes = 1u << 20;  // a request ends with the message that reaches this
constexpr absl::Duration kBatchTimeout = absl::Seconds(5);
constexpr absl::Duration kReplyLifetime = absl::Seconds(10);
constexpr size_t kErrorTextMax = 1024;

size_t WeightOf(const ShardMessage& message) { return message.payload.size() + kMessageOverhead; }

absl::Duration ResendAfter(int tries) {
  return ExponentialBackoff(absl::Milliseconds(1), absl::Milliseconds(250), std::min(tries, 16));
}

ShardMessage MessageAbout(MessageKind kind, const PartitionId& id, int32_t token) {
  ShardMessage message;
  message.kind = kind;
  message.topic_id = id.topic.value();
  message.partition = id.partition;
  message.token = token;
  return message;
}

}  // namespace

// Replies once, also if the application drops its callback.
class Messenger::Responder {
 public:
  Responder(std::weak_ptr<Messenger> messenger, NodeId to, int64_t call, size_t bytes)
      : messenger_(std::move(messenger)), to_(to), call_(call), bytes_(bytes) {}
  Responder(Responder&&) noexcept = default;
  Responder& operator=(Responder&&) = delete;
  ~Responder() { Respond(absl::AbortedError("the shard is over, or has dropped the message")); }

  void operator()(absl::StatusOr<std::string> result) && { Respond(std::move(result)); }

 private:
  void Respond(absl::StatusOr<std::string> result) {
    if (const auto messenger = std::exchange(messenger_, {}).lock())
      messenger->Respond(to_, call_, bytes_, std::move(result));
  }

  std::weak_ptr<Messenger> messenger_;
  NodeId to_;
  int64_t call_;
  size_t bytes_;
};

// ---- Calls and replies ----

absl::Status Messenger::Call(ShardPtr shard, NodeId to, std::string message, absl::Duration timeout,
                             Shard::Reply done) {
  if (message.size() > kShardMessageBytesMax) {
    return MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                     absl::StrCat("the message has ", message.size(), " bytes; the limit is ", kShardMessageBytesMax));
  }
  ShardMessage call = MessageAbout(kCallMessage, shard->id(), shard->token());
  call.payload = std::move(message);
  const size_t bytes = WeightOf(call);
  const MutexLock lock(mutex_);
  if (stopped_) return Superseded(Outcome::kNotApplied);
  Peer& peer = peers_[to];
  if (peer.call_bytes + bytes > kWaitingBytesMax) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat(peer.call_bytes, " bytes of messages already wait for node ", to.value()));
  }
  peer.call_bytes += bytes;
  call.call = ++last_call_;
  const Instant deadline = context_->clock->Now() + timeout;
  calls_.emplace(call.call, PendingCall{std::move(shard), to, bytes, deadline, std::move(done)});
  deadlines_.emplace(deadline, call.call);
  ArmTimer();
  Enqueue(to, {std::move(call), deadline});
  return absl::OkStatus();
}

void Messenger::Complete(int64_t call, absl::StatusOr<std::string> result) {
  auto found = calls_.extract(call);
  if (found.empty()) return;
  PendingCall& pending = found.mapped();
  deadlines_.erase({pending.deadline, call});
  peers_[pending.to].call_bytes -= pending.bytes;
  context_->CallForShard(pending.shard, "a message's completion",
                         [shard = pending.shard, done = std::move(pending.done), result = std::move(result)]() mutable {
                           // A former leader's reply must not change the log any more.
                           if (!shard->is_current()) result = Superseded(Outcome::kUnknown);
                           if (done) std::move(done)(std::move(result));
                         });
}

void Messenger::ArmTimer() {
  if (deadlines_.empty() || deadlines_.begin()->first >= timer_at_) return;
  timer_at_ = deadlines_.begin()->first;
  context_->table_thread.PostAt(timer_at_, [weak = weak_from_this(), when = timer_at_] {
    if (const auto self = weak.lock()) self->OnTimer(when);
  });
}

void Messenger::OnTimer(Instant when) {
  const MutexLock lock(mutex_);
  if (timer_at_ == when) timer_at_ = Instant::Infinite();
  while (!deadlines_.empty() && deadlines_.begin()->first <= context_->clock->Now()) {
    const int64_t call = deadlines_.begin()->second;
    const PendingCall& pending = calls_.at(call);
    const absl::Status& failure = peers_[pending.to].last_failure;
    const absl::string_view why = pending.may_have_arrived ? " hasn't replied" : " hasn't taken the message";
    Complete(call,
             MakeError(Reason::kDeadlineExceeded, pending.may_have_arrived ? Outcome::kUnknown : Outcome::kNotApplied,
                       absl::StrCat("node ", pending.to.value(), why, failure.ok() ? "" : ": ", failure.message())));
  }
  ArmTimer();
}

Shard::Reply Messenger::Admit(NodeId from, const ShardMessage& call) {
  const MutexLock lock(mutex_);
  if (admitted_bytes_ + WeightOf(call) > kWaitingBytesMax) return nullptr;
  admitted_bytes_ += WeightOf(call);
  return Responder(weak_from_this(), from, call.call, WeightOf(call));
}

void Messenger::Respond(NodeId to, int64_t call, size_t admitted_bytes, absl::StatusOr<std::string> result) {
  const MutexLock lock(mutex_);
  admitted_bytes_ -= admitted_bytes;
  if (stopped_) return;
  if (result.ok() && result->size() > kShardMessageBytesMax)
    result = absl::OutOfRangeError(absl::StrCat("the reply has more than ", kShardMessageBytesMax, " bytes"));
  ShardMessage reply = MessageAbout(kReplyMessage, {}, 0);
  reply.call = call;
  reply.code = static_cast<int8_t>(result.status().code());
  reply.payload = result.ok() ? *std::move(result) : std::string(result.status().message().substr(0, kErrorTextMax));
  Peer& peer = peers_[to];
  if (peer.reply_bytes + WeightOf(reply) > kWaitingBytesMax) return;  // the caller times out
  peer.reply_bytes += WeightOf(reply);
  Enqueue(to, {std::move(reply), context_->clock->Now() + kReplyLifetime});
}

void Messenger::OnReply(NodeId from, ShardMessage reply) {
  const MutexLock lock(mutex_);
  const auto found = calls_.find(reply.call);
  if (found == calls_.end() || found->second.to != from) return;
  if (reply.code == 0) return Complete(reply.call, std::move(reply.payload));
  Complete(reply.call, absl::Status(static_cast<absl::StatusCode>(reply.code), reply.payload));
}

void Messenger::Notify(NodeId to, const PartitionId& id, int32_t token, std::string notice) {
  ShardMessage message = MessageAbout(kNoticeMessage, id, token);
  message.payload = std::move(notice);
  const MutexLock lock(mutex_);
  if (!stopped_) Enqueue(to, {std::move(message), context_->clock->Now() + kReplyLifetime});
}

void Messenger::Stop() {
  const MutexLock lock(mutex_);
  stopped_ = true;
  while (!calls_.empty()) Complete(calls_.begin()->first, Superseded(Outcome::kUnknown));
  peers_.clear();
}

// ---- Requests ----

void Messenger::Enqueue(NodeId to, Outgoing outgoing) {
  Peer& peer = peers_[to];
  peer.queue.push_back(std::move(outgoing));
  if (!peer.is_busy) ScheduleFlush(to, absl::ZeroDuration());
}

void Messenger::ScheduleFlush(NodeId to, absl::Duration delay) {
  Peer& peer = peers_[to];
  peer.is_busy = !peer.queue.empty();
  if (!peer.is_busy) return;
  // A timer, because Post runs a task in place once the thread has ended, and the lock is held.
  context_->table_thread.PostAt(context_->clock->Now() + delay, [self = shared_from_this(), to] { self->Flush(to); });
}

bool Messenger::IsWanted(const Outgoing& outgoing, Instant now) {
  if (outgoing.message.kind != kCallMessage) return now < outgoing.deadline;
  const auto found = calls_.find(outgoing.message.call);
  if (found == calls_.end()) return false;
  if (found->second.shard->is_current()) return true;
  Complete(outgoing.message.call, Superseded(Outcome::kNotApplied));
  return false;
}

void Messenger::Forget(NodeId to, const Outgoing& outgoing) {
  if (outgoing.message.kind == kReplyMessage) peers_[to].reply_bytes -= WeightOf(outgoing.message);
}

void Messenger::NoteArrival(const Outgoing& outgoing, bool may_have_arrived) {
  const auto found = outgoing.message.kind == kCallMessage ? calls_.find(outgoing.message.call) : calls_.end();
  if (found != calls_.end()) found->second.may_have_arrived = may_have_arrived;
}

void Messenger::Flush(NodeId to) {
  auto request = std::make_shared<wire::ShardMessagesRequest>();
  request->broker_id = context_->options.self.value();
  std::vector<Outgoing> sent;
  {
    const MutexLock lock(mutex_);
    if (stopped_) return;
    Peer& peer = peers_[to];
    const Instant now = context_->clock->Now();
    for (size_t bytes = 0; bytes < kBatchBytes && !peer.queue.empty(); peer.queue.pop_front()) {
      Outgoing& next = peer.queue.front();
      if (!IsWanted(next, now)) {
        Forget(to, next);
        continue;
      }
      bytes += WeightOf(next.message);
      NoteArrival(next, true);
      request->messages.push_back(next.message);
      sent.push_back(std::move(next));
    }
    peer.is_busy = !sent.empty();
    if (sent.empty()) return;
  }
  channel_->ShardMessages(to, std::move(request), kBatchTimeout,
                          [weak = weak_from_this(), to, sent = std::move(sent)](
                              const absl::StatusOr<broker::Received<wire::ShardMessagesResponse>>& received) mutable {
                            const std::shared_ptr<Messenger> self = weak.lock();
                            if (self == nullptr) return;
                            const MutexLock lock(self->mutex_);
                            if (self->stopped_) return;
                            if (!received.ok()) return self->OnFailed(to, std::move(sent), received.status());
                            const std::vector<int32_t>& verdicts = received->response->verdicts;
                            if (verdicts.size() == sent.size()) return self->OnVerdicts(to, std::move(sent), verdicts);
                            self->OnFailed(to, std::move(sent),
                                           MakeError(Reason::kRefused, Outcome::kNotApplied,
                                                     absl::StrCat("it refuses the request with error ",
                                                                  static_cast<int>(received->response->error_code))));
                          });
}

void Messenger::OnFailed(NodeId to, std::vector<Outgoing> sent, const absl::Status& why) {
  Peer& peer = peers_[to];
  peer.last_failure = why;
  std::erase_if(sent, [&](const Outgoing& outgoing) {
    mutex_.AssertHeld();
    const bool is_lost = outgoing.message.kind == kCallMessage && OutcomeOf(why) != Outcome::kNotApplied;
    if (is_lost) Complete(outgoing.message.call, MakeError(Reason::kUnreachable, Outcome::kUnknown, why.message()));
    NoteArrival(outgoing, false);
    return is_lost;
  });
  peer.queue.insert(peer.queue.begin(), std::make_move_iterator(sent.begin()), std::make_move_iterator(sent.end()));
  // Calls that have timed out must leave the queue, even if no request gets as far as them.
  const Instant now = context_->clock->Now();
  std::erase_if(peer.queue, [&](const Outgoing& outgoing) {
    mutex_.AssertHeld();
    const bool is_wanted = IsWanted(outgoing, now);
    if (!is_wanted) Forget(to, outgoing);
    return !is_wanted;
  });
  ScheduleFlush(to, ResendAfter(peer.failures++));
}

void Messenger::OnVerdicts(NodeId to, std::vector<Outgoing> sent, const std::vector<int32_t>& verdicts) {
  peers_[to].failures = 0;
  peers_[to].last_failure = absl::OkStatus();
  std::map<int, std::vector<Outgoing>> refused;  // by the number of earlier refusals
  for (size_t i = 0; i < sent.size(); ++i) {
    if (verdicts[i] == kNotYet) {
      NoteArrival(sent[i], false);
      const int earlier = sent[i].refusals++;
      refused[earlier].push_back(std::move(sent[i]));
      continue;
    }
    Forget(to, sent[i]);
    if (verdicts[i] == kTaken || sent[i].message.kind != kCallMessage) continue;
    Complete(sent[i].message.call,
             MakeError(Reason::kEpochMismatch, Outcome::kNotApplied,
                       absl::StrCat("node ", to.value(), " already knows a later leader epoch of the partition")));
  }
  for (auto& [earlier, messages] : refused) {
    context_->table_thread.PostAt(context_->clock->Now() + ResendAfter(earlier),
                                  [self = shared_from_this(), to, again = std::move(messages)]() mutable {
                                    const MutexLock lock(self->mutex_);
                                    if (self->stopped_) return;
                                    for (Outgoing& outgoing : again) self->Enqueue(to, std::move(outgoing));
                                  });
  }
  ScheduleFlush(to, absl::ZeroDuration());
}

}  // namespace quorate::shards
