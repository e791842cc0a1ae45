#include "quorum/writes/leader_calls.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/flow/throttle.h"
#include "quorum/flow/write_window.h"

namespace quorate::quorum {
namespace {

// Calls share their connection with the member's fetches, which must not queue behind many of them.
constexpr size_t kCallBytesOnWireMax = 1u << 20;
// While calls are under way, further ones gather for this long and share a message. A lone call leaves at once.
constexpr absl::Duration kCallGathering = absl::Microseconds(200);
// A large call gets time to cross a narrow link before it is repeated.
constexpr absl::Duration kPatiencePerCallByte = absl::Microseconds(1);
constexpr int kPatienceDoublingsMax = 3;
constexpr absl::Duration kSenderKeptFor = absl::Hours(1);
// Writes that share a call must not lose their results for each other's size, and a session keeps only small ones. So
// the call's value may exceed a message, and then travels in pieces, which have this in place of CallAttempt::joined.
constexpr uint32_t kPieceMark = UINT32_MAX;
constexpr size_t kPiecedValueBytesMax = size_t{16} * limits::kBatchBytesMax;

void PutAttempt(CallAttempt attempt, std::string* out) {
  AppendLittleEndian(attempt.call, out);
  AppendLittleEndian(attempt.number, out);
}

// A repetition may have less left than its reserve, and the leader takes only a positive timeout.
absl::Duration LeadersTime(absl::Duration left, absl::Duration reserve) {
  return left > reserve ? left - reserve : left;
}

CallAttempt TakeAttempt(ByteReader* in) { return {in->Take<uint64_t>(), in->Take<uint32_t>()}; }

// SetVoters tells its caller of a new voter that can't be reached, and of a rival change.
bool MayPassForMember(CallKind kind, const absl::Status& error) {
  const Reason reason = ReasonOf(error);
  if (kind == CallKind::kSetVoters && (reason == Reason::kUnreachable || reason == Reason::kChangePending))
    return false;
  return MayPass(error, /*repeatable=*/true);
}

}  // namespace

absl::Status CheckLeads(const EngineContext& context, Epoch epoch) {
  const raft::EngineCore& core = *context.core;
  if (core.role() == ReplicaRole::kLeader && core.epoch() == epoch) return absl::OkStatus();
  return MakeError(
      Reason::kEpochMismatch, Outcome::kNotApplied,
      absl::StrCat("the write is bound to epoch ", epoch.value(), ", which node ", context.options.self.id.value(),
                   " doesn't lead; it is ", ToString(core.role()), " in epoch ", core.epoch().value()));
}

// ---- The leader's end ----

bool LeaderCallServer::Sender::IsNew(uint64_t message) {
  if (message > newest) {
    seen <<= std::min<uint64_t>(message - newest, seen.size());
    newest = message;
  }
  const uint64_t age = newest - message;
  if (age >= seen.size() || seen[age]) return false;
  seen[age] = true;
  return true;
}

void LeaderCallServer::Receive(const SideMessage& message) {
  ByteReader in(message.bytes);
  const Epoch epoch(in.Take<int32_t>());
  const auto number = in.Take<uint64_t>();
  // M-111: only the process that leads the epoch knows whether it has taken a copy of this message. Others stay silent.
  if (!in.ok() || epoch != context_.core->epoch() || context_.core->role() != ReplicaRole::kLeader) return;
  if (message.from.process.is_zero()) return;
  const Instant now = context_.Now();
  if (!senders_.contains(message.from.process))
    std::erase_if(senders_, [&](const auto& entry) { return now - entry.second.heard > kSenderKeptFor; });
  Sender& sender = senders_[message.from.process];
  sender.heard = now;
  if (!sender.IsNew(number)) return;
  context_.core->AnnounceCommitsAtOnce();
  while (!in.AtEnd()) {
    const CallAttempt attempt = TakeAttempt(&in);
    const auto kind = static_cast<CallKind>(in.Take<uint8_t>());
    const absl::Duration timeout = absl::Nanoseconds(in.Take<int64_t>());
    const absl::string_view request = TakeSized(&in);
    if (!in.ok()) return;
    // A slow leader would get slower if it worked on the repetitions too.
    if (const auto [running, is_new] = sender.running.try_emplace(attempt.call, attempt); is_new) {
      Serve(message.from, attempt, {kind, request, timeout});
    } else {
      running->second.number = std::max(running->second.number, attempt.number);
      ++running->second.joined;
    }
  }
}

void LeaderCallServer::Serve(const SidePeer& from, CallAttempt attempt, const ServedCall& call) {
  Reply reply = [this, from, kind = call.kind, attempt](SideResult result) {
    const MutexLock lock(mutex_);
    finished_.push_back({from, kind, attempt, std::move(result)});
    has_results_.store(true, std::memory_order_release);
  };
  const auto handler = handlers_.find(call.kind);
  handler == handlers_.end() ? std::move(reply)(MalformedCall()) : handler->second(call, std::move(reply));
}

void LeaderCallServer::SendResults(OwnResult own) {
  if (!has_results()) return;
  std::vector<Finished> finished;
  {
    const MutexLock lock(mutex_);
    finished.swap(finished_);
    has_results_.store(false, std::memory_order_relaxed);
  }
  std::map<IncarnationId, std::pair<SidePeer, std::string>> answers;
  for (auto& [to, kind, attempt, result] : finished) {
    if (to.process.is_zero()) {
      own(attempt, std::move(result));
      continue;
    }
    if (const auto running = senders_[to.process].running.extract(attempt.call)) attempt = running.mapped();
    if (result.ok() && result->size() > limits::kBatchBytesMax) {
      if (kind == CallKind::kProposeNumbered && result->size() <= kPiecedValueBytesMax) {
        SendPieces(to, attempt, *result);
        continue;
      }
      result = MakeError(Reason::kTooLarge, Outcome::kUnknown,
                         "the write was applied, but its results are too large to be sent to this member");
    }
    std::string& bytes = answers.try_emplace(to.process, to, "").first->second.second;
    if (bytes.size() > kCallBytesOnWireMax / 2) {
      link_.Answer(to, SideTopic::kCalls, bytes);
      bytes.clear();
    }
    PutAttempt(attempt, &bytes);
    AppendLittleEndian(attempt.joined, &bytes);
    PutSideResult(result, &bytes);
  }
  for (const auto& [process, answer] : answers) link_.Answer(answer.first, SideTopic::kCalls, answer.second);
}

void LeaderCallServer::SendPieces(const SidePeer& to, CallAttempt attempt, absl::string_view value) {
  for (size_t at = 0; at < value.size(); at += kCallBytesOnWireMax) {
    std::string bytes;
    PutAttempt(attempt, &bytes);
    AppendLittleEndian(kPieceMark, &bytes);
    AppendLittleEndian(static_cast<uint32_t>(value.size()), &bytes);
    AppendLittleEndian(static_cast<uint32_t>(at), &bytes);
    PutSized(value.substr(at, kCallBytesOnWireMax), &bytes);
    link_.Answer(to, SideTopic::kCalls, bytes);
  }
}

// ---- The caller's end ----

void LeaderCaller::Call(CallKind kind, std::string request, Instant deadline, Done done, std::optional<Epoch> only_in,
                        bool opens_session) {
  const uint64_t id = ++last_call_;
  Pending call{kind, std::move(request), deadline, std::move(done), deadline - context_.Now(), only_in, opens_session};
  if (only_in.has_value()) ++bound_calls_;
  Requeue(id, calls_.emplace_hint(calls_.end(), id, std::move(call))->second);
}

bool LeaderCaller::WouldWait() const {
  if (context_.stopping) return false;
  if (context_.core->role() == ReplicaRole::kLeader) return local_.AwaitsLog();
  return bytes_on_wire_ > 0 && context_.Now() < next_message_at_;
}

NodeId LeaderCaller::KnownLeader() const {
  const NodeId leader = context_.core->leader().id;
  return leader == context_.options.self.id && context_.core->role() != ReplicaRole::kLeader ? kNoNode : leader;
}

void LeaderCaller::WakeAt(uint64_t id, Pending& call, Instant when) {
  wakes_.erase({call.wake_at, id});
  call.wake_at = std::min(when, call.awaits_result ? call.deadline + kVerdictGrace : call.deadline);
  wakes_.emplace_hint(wakes_.end(), call.wake_at, id);
}

void LeaderCaller::LeaveWire(Pending& call) {
  call.awaits_result = false;
  if (std::exchange(call.is_on_wire, false)) bytes_on_wire_ -= call.request.size();
}

void LeaderCaller::Requeue(uint64_t id, Pending& call) {
  LeaveWire(call);
  unsent_.insert(unsent_.end(), id);
  WakeAt(id, call, call.deadline);
}

// The old connection may have swallowed messages.
void LeaderCaller::PeerConnected(NodeId peer) {
  if (peer == leader_) leader_ = kNoNode;
}

void LeaderCaller::Step(absl::Duration apply_wait) {
  is_gathering_ = false;
  if (calls_.empty()) return;
  const Instant now = context_.Now();
  const NodeId leader = KnownLeader();
  if (leader != kNoNode && (leader != leader_ || context_.core->epoch() != epoch_)) {
    leader_ = leader;
    epoch_ = context_.core->epoch();
    for (auto& [id, call] : calls_) {
      // A bound call has no other way to a result than the attempt that this node is finishing.
      if (call.only_in.has_value() && call.awaits_result) continue;
      call.silences = 0;
      Requeue(id, call);
    }
  }
  absl::Status late;
  while (!wakes_.empty() && wakes_.begin()->first <= now) {
    const uint64_t id = wakes_.begin()->second;
    Pending& call = calls_.at(id);
    if (now < call.deadline) {
      if (call.is_on_wire) call.silences = std::min(call.silences + 1, kPatienceDoublingsMax);
      Requeue(id, call);
      continue;
    }
    if (late.ok()) late = DeadlineError();
    const absl::Status& last = call.last_refusal;
    Finish(id, last.ok() ? late : WithOutcome(late, Outcome::kNotApplied, absl::StrCat("; last: ", last.message())));
  }
  if (bound_calls_ > 0) FailOutsideEpoch();
  if (unsent_.empty()) return;
  if (context_.stopping) return FailUnsent(local_.Refusal());
  if (leader == kNoNode) return;
  if (leader == context_.options.self.id) return ServeHere(now);
  if (apply_wait > absl::ZeroDuration()) HoldHastyWrites(now, apply_wait);
  if (!unsent_.empty()) SendToLeader(now);
}

// M-73: a write also waits for this member's state machine, which the leader's admission doesn't see. A write that is
// in doubt goes on, because it may have been applied already.
void LeaderCaller::HoldHastyWrites(Instant now, absl::Duration apply_wait) {
  // The wait may still grow, and it probably does at a member that isn't caught up.
  const absl::Duration needed = apply_wait * 3 / 2 + 2 * std::max(apply_wait - kCaughtUpLag, absl::ZeroDuration());
  absl::Status refusal;
  std::erase_if(unsent_, [&](uint64_t id) {
    Pending& call = calls_.at(id);
    if (call.kind == CallKind::kSetVoters || call.refusals < call.attempts) return false;
    if (const absl::Duration left = call.deadline - now; needed < left) {
      // A patient write doesn't spend its margin in the leader's queue.
      call.reserve = std::clamp(left - kHoldMax * 3 / 4, apply_wait, 2 * apply_wait);
      return false;
    }
    if (refusal.ok()) {
      refusing_until_ = now + kCaughtUpLag / 2;
      refusal = MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                          absl::StrCat("node ", context_.options.self.id.value(),
                                       " can't apply the write in time: its committed records wait for ",
                                       absl::ToInt64Milliseconds(apply_wait), " ms"));
    }
    call.last_refusal = refusal;
    WakeAt(id, call, call.backoff.Next(now, call.deadline, call.timeout, call.opens_session));
    return true;
  });
}

void LeaderCaller::ServeHere(Instant now) {
  for (const uint64_t id : std::exchange(unsent_, {})) {
    Pending& call = calls_.at(id);
    call.awaits_result = true;
    WakeAt(id, call, Instant::Infinite());
    server_.Serve({}, {id, ++call.attempts}, {call.kind, call.request, call.deadline - now, call.only_in});
  }
}

void LeaderCaller::SendToLeader(Instant now) {
  is_gathering_ = bytes_on_wire_ > 0 && now < next_message_at_;
  if (is_gathering_) return;
  const auto has_room = [&](uint64_t id) {
    return bytes_on_wire_ == 0 || bytes_on_wire_ + calls_.at(id).request.size() <= kCallBytesOnWireMax;
  };
  // M-73: beside an import that fills the wire, every other message begins with the call that has the least time.
  const auto first = [&] {
    if (last_message_ % 2 == 0 || unsent_.size() == 1) return *unsent_.begin();
    return *std::ranges::min_element(unsent_, {}, [this](uint64_t id) { return calls_.at(id).deadline; });
  }();
  if (!has_room(first)) return;
  std::string bytes;
  AppendLittleEndian(epoch_.value(), &bytes);
  AppendLittleEndian(++last_message_, &bytes);
  for (uint64_t id = first; id != 0 && has_room(id); id = unsent_.empty() ? 0 : *unsent_.begin()) {
    unsent_.erase(id);
    Pending& call = calls_.at(id);
    PutAttempt({id, ++call.attempts}, &bytes);
    AppendLittleEndian(static_cast<uint8_t>(call.kind), &bytes);
    AppendLittleEndian(absl::ToInt64Nanoseconds(LeadersTime(call.deadline - now, call.reserve)), &bytes);
    PutSized(call.request, &bytes);
    call.is_on_wire = call.awaits_result = true;
    bytes_on_wire_ += call.request.size();
    const absl::Duration patience =
        context_.options.timeouts.request + kPatiencePerCallByte * static_cast<int64_t>(bytes_on_wire_);
    WakeAt(id, call, now + patience * (1 << call.silences));
  }
  link_.Ask(leader_, SideTopic::kCalls, bytes);
  next_message_at_ = now + kCallGathering;
}

void LeaderCaller::Receive(const SideMessage& message) {
  for (ByteReader in(message.bytes); !in.AtEnd();) {
    CallAttempt attempt = TakeAttempt(&in);
    attempt.joined = in.Take<uint32_t>();
    if (attempt.joined == kPieceMark) return TakePiece(attempt, &in);
    SideResult result = TakeSideResult(&in);
    if (!in.ok()) return;
    OnResult(attempt, std::move(result));
  }
}

// After a lost piece, the call is repeated as after any lost answer.
void LeaderCaller::TakePiece(CallAttempt attempt, ByteReader* in) {
  const auto total = in->Take<uint32_t>();
  const auto at = in->Take<uint32_t>();
  const absl::string_view piece = TakeSized(in);
  const auto found = calls_.find(attempt.call);
  if (!in->ok() || found == calls_.end() || total > kPiecedValueBytesMax) return;
  Pending& call = found->second;
  if (at == 0 && std::exchange(call.pieces_attempt, attempt.number) != attempt.number) call.pieces.clear();
  if (attempt.number != call.pieces_attempt || at != call.pieces.size()) return;
  absl::StrAppend(&call.pieces, piece);
  if (call.pieces.size() >= total) Finish(attempt.call, std::move(call.pieces));
}

void LeaderCaller::OnResult(CallAttempt attempt, SideResult result) {
  const auto found = calls_.find(attempt.call);
  if (found == calls_.end()) return;
  if (result.ok()) return Finish(attempt.call, std::move(result));
  Pending& call = found->second;
  if (attempt.number <= call.last_answered) return;  // a copy of an answer must not count twice
  call.last_answered = attempt.number;
  if (OutcomeOf(result.status()) == Outcome::kNotApplied) call.refusals += 1 + attempt.joined;
  const bool has_time = call.reserve > absl::ZeroDuration() && ReasonOf(result.status()) == Reason::kDeadlineExceeded;
  if (!has_time && !MayPassForMember(call.kind, result.status())) return Finish(attempt.call, std::move(result));
  // The leader has appended the write after all, so the repetition that fetches its result gets all the time.
  if (has_time && OutcomeOf(result.status()) == Outcome::kUnknown) call.reserve = absl::ZeroDuration();
  if (attempt.number < call.attempts || unsent_.contains(attempt.call)) return;
  LeaveWire(call);
  call.last_refusal = result.status();
  const Instant now = context_.Now();
  WakeAt(attempt.call, call,
         ReasonOf(result.status()) == Reason::kOverloaded
             ? call.backoff.Next(now, call.deadline, call.timeout, call.opens_session)
             : now + context_.options.timeouts.retry_backoff);
}

void LeaderCaller::Finish(uint64_t id, SideResult result) {
  Pending call = std::move(calls_.extract(id).mapped());
  LeaveWire(call);
  unsent_.erase(id);
  wakes_.erase({call.wake_at, id});
  if (call.only_in.has_value()) --bound_calls_;
  const bool is_in_doubt = call.refusals + (result.ok() ? 1 : 0) < call.attempts;
  if (!result.ok() && is_in_doubt) result = WithOutcome(result.status(), Outcome::kUnknown);
  std::move(call.done)(std::move(result), is_in_doubt);
}

void LeaderCaller::FailUnsent(const absl::Status& why) {
  while (!unsent_.empty()) Finish(*unsent_.begin(), why);
}

// M-114: this precedes every sending, so a bound call is never in a message.
void LeaderCaller::FailOutsideEpoch() {
  for (auto next = unsent_.begin(); next != unsent_.end();) {
    const uint64_t id = *next;
    const std::optional<Epoch> only_in = calls_.at(id).only_in;
    if (absl::Status leads = only_in.has_value() ? CheckLeads(context_, *only_in) : absl::OkStatus(); !leads.ok())
      Finish(id, std::move(leads));
    next = unsent_.upper_bound(id);
  }
}

void LeaderCaller::FailAll(const absl::Status& why) {
  while (!calls_.empty()) Finish(calls_.begin()->first, why);
}

Instant LeaderCaller::NextDeadline() const {
  if (wakes_.empty()) return Instant::Infinite();
  return is_gathering_ ? std::min(wakes_.begin()->first, next_message_at_) : wakes_.begin()->first;
}

absl::Status LeaderCaller::DeadlineError() const {
  const NodeId leader = KnownLeader();
  const absl::Status cause = leader == kNoNode ? local_.Refusal() : absl::OkStatus();
  return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                   cause.ok()
                       ? absl::StrCat("the deadline passed before the leader, node ", leader.value(), ", had a result")
                       : absl::StrCat("the deadline passed: ", cause.message()));
}

}  // namespace quorate::quorum
