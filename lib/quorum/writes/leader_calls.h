// File: quorum/writes/leader_calls.h
//
// Takes a call from any member to the leader, and its result back (docs/internals/any-member.md).
//
// LeaderCaller repeats a call until it has a result or its deadline has passed, so a call must bear repetition.
// LeaderCallServer is the leader's end. The leader's own calls go the same way, without messages.
//
// Use both only on the engine's strand. Any thread may call a LeaderCallServer::Reply.
#ifndef QUORATE_QUORUM_WRITES_LEADER_CALLS_H_
#define QUORATE_QUORUM_WRITES_LEADER_CALLS_H_

#include <atomic>
#include <bitset>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "base/mutex.h"
#include "quorum/context/side_link.h"
#include "quorum/writes/call_rules.h"
#include "quorum/writes/calls.h"

namespace quorate::quorum {

enum class CallKind : uint8_t { kPropose = 1, kSetVoters = 2, kProposeNumbered = 3 };

struct CallAttempt {
  uint64_t call = 0;
  uint32_t number = 0;
  uint32_t joined = 0;  // in a result: the other attempts that the leader got while it worked, and that share it
};

struct ServedCall {
  CallKind kind = CallKind::kPropose;
  absl::string_view request = {};
  absl::Duration timeout = {};
  std::optional<Epoch> only_in = {};  // no message has it, so only this node's own calls can
};

// The error of a call that is bound to `epoch`, or OK if this node leads that one.
absl::Status CheckLeads(const EngineContext& context, Epoch epoch);

class LeaderCallServer {
 public:
  // A call of it must be followed by a turn of the strand, as each commit and each error is.
  using Reply = absl::AnyInvocable<void(SideResult) &&>;
  using Handler = absl::AnyInvocable<void(const ServedCall&, Reply)>;
  using OwnResult = absl::FunctionRef<void(CallAttempt, SideResult)>;

  LeaderCallServer(EngineContext& context, SideLink& link) : context_(context), link_(link) {}

  // Call it before the start.
  void Register(CallKind kind, Handler handler) { handlers_[kind] = std::move(handler); }
  void Receive(const SideMessage& message);
  // `from` is empty for this node's own call.
  void Serve(const SidePeer& from, CallAttempt attempt, const ServedCall& call);
  [[nodiscard]] bool has_results() const { return has_results_.load(std::memory_order_acquire); }
  // Sends each peer its results together, and passes the rest to `own`.
  void SendResults(OwnResult own);

 private:
  struct Sender {
    // Returns true at most once for each number (M-111).
    bool IsNew(uint64_t message);

    uint64_t newest = 0;
    std::bitset<256> seen;  // bit n stands for message `newest - n`
    Instant heard;
    absl::flat_hash_map<uint64_t, CallAttempt> running;  // by call
  };
  struct Finished {
    SidePeer to;
    CallKind kind;
    CallAttempt attempt;
    SideResult result;
  };

  void SendPieces(const SidePeer& to, CallAttempt attempt, absl::string_view value);

  EngineContext& context_;
  SideLink& link_;
  std::map<CallKind, Handler> handlers_;

  std::map<IncarnationId, Sender> senders_;
  std::atomic<bool> has_results_{false};
  Mutex mutex_;
  std::vector<Finished> finished_ QUORATE_GUARDED_BY(mutex_);
};

class LeaderCaller {
 public:
  // `is_in_doubt`: an attempt other than the one that gave this result may have taken effect.
  using Done = absl::AnyInvocable<void(SideResult, bool is_in_doubt) &&>;

  LeaderCaller(EngineContext& context, SideLink& link, Calls& local, LeaderCallServer& server)
      : context_(context), link_(link), local_(local), server_(server) {}

  // `done` runs later, and may call again. An error says kNotApplied only if that holds for every attempt.
  // A call with `only_in` is served by this node in that epoch, or not at all (M-114).
  void Call(CallKind kind, std::string request, Instant deadline, Done done, std::optional<Epoch> only_in = {},
            bool opens_session = false);
  // Whether a proposal would only join a queue now. An event or NextDeadline ends that state.
  [[nodiscard]] bool WouldWait() const;
  void EndGathering() { next_message_at_ = Instant(); }
  // When the calls that gather for one message leave; infinite if none would have to wait for that.
  [[nodiscard]] Instant GatheringEnd() const { return bytes_on_wire_ > 0 ? next_message_at_ : Instant::Infinite(); }
  void Receive(const SideMessage& message);
  void OnResult(CallAttempt attempt, SideResult result);
  void PeerConnected(NodeId peer);
  // Registers the topic for both ends.
  void Listen() {
    link_.Register(
        SideTopic::kCalls,
        [this](const SideMessage& message) { message.is_answer ? Receive(message) : server_.Receive(message); },
        [this](NodeId peer) { PeerConnected(peer); });
  }
  // Sends what is due, and fails what is overdue. Committed records wait `apply_wait` to be applied here.
  void Step(absl::Duration apply_wait);
  void FailAll(const absl::Status& why);
  [[nodiscard]] bool empty() const { return calls_.empty(); }
  [[nodiscard]] Instant NextDeadline() const;
  [[nodiscard]] absl::Status DeadlineError() const;
  // Whether this follower has lately refused a write that it couldn't have applied in time. The leader sees none of
  // those.
  [[nodiscard]] bool IsRefusingWrites() const { return context_.Now() < refusing_until_; }

 private:
  struct Pending {
    CallKind kind;
    std::string request;
    Instant deadline;
    Done done;
    absl::Duration timeout;
    std::optional<Epoch> only_in;
    bool opens_session;
    Instant wake_at = {};
    uint32_t attempts = 0;
    uint32_t refusals = 0;  // the attempts that certainly had no effect
    uint32_t last_answered = 0;
    int silences = 0;             // of the present leader
    absl::Duration reserve = {};  // of its time, for this member's state machine; the leader gets the rest
    bool is_on_wire = false;
    bool awaits_result = false;  // of its latest attempt
    RefusalBackoff backoff = {};
    absl::Status last_refusal = {};
    uint32_t pieces_attempt = 0;
    std::string pieces = {};  // the beginning of that attempt's value
  };

  [[nodiscard]] NodeId KnownLeader() const;
  void WakeAt(uint64_t id, Pending& call, Instant when);
  void LeaveWire(Pending& call);
  void Requeue(uint64_t id, Pending& call);
  void TakePiece(CallAttempt attempt, ByteReader* in);
  void ServeHere(Instant now);
  void HoldHastyWrites(Instant now, absl::Duration apply_wait);
  void SendToLeader(Instant now);
  void FailUnsent(const absl::Status& why);
  void FailOutsideEpoch();
  void Finish(uint64_t id, SideResult result);

  EngineContext& context_;
  SideLink& link_;
  Calls& local_;
  LeaderCallServer& server_;

  std::map<uint64_t, Pending> calls_;
  std::set<uint64_t> unsent_;
  std::set<std::pair<Instant, uint64_t>> wakes_;
  uint64_t last_call_ = 0;
  uint64_t last_message_ = 0;
  size_t bytes_on_wire_ = 0;
  size_t bound_calls_ = 0;  // those with `only_in`
  // The attempts under way went to this leader, in this epoch.
  NodeId leader_ = kNoNode;
  Epoch epoch_;
  Instant next_message_at_;
  Instant refusing_until_;
  bool is_gathering_ = false;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_LEADER_CALLS_H_
