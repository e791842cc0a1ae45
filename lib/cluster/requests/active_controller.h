// File: cluster/requests/active_controller.h
//
// The active controller at work: what controller::Controller decides becomes a proposal to the quorum, and its answer
// goes out when that is committed and in this node's image. The controller itself is pure; this is the part with the
// log, the timers and the waiting callers.
//
//   request -> decision on the uncommitted image -> records encoded once -> proposal at a promised offset
//           -> replayed into the uncommitted image -> committed and applied -> answer
//
// Life: it claims once this node's own first record of the epoch is committed and applied, hence every earlier
// one, too. It renounces when leadership goes: uncommitted images are dropped (F-B08), callers of decisions
// that were in the log hear "unknown", the others "not applied" (M-31). Should the log refuse one proposal while
// leadership stays, the images after it rest on records that will never exist; then it renounces as
// well, and claims again once nothing of it is on its way any more.
//
// Nothing keeps the strand for long: a decision that concerns many partitions comes in slices (controller/bounds.h),
// each in a turn of its own, and messages and timers of the quorum have theirs in between. Slices that nobody waits for
// don't run far ahead of the commits, so that whoever asks for something then doesn't wait behind all of them.
//
// An answer that needs no record waits for the records that it was decided on: "exists already" about a topic whose
// creation is later lost would be a lie.
//
// Threads: methods marked [any] from any thread; all others on the engine's strand, as all callbacks are.
#ifndef QUORATE_CLUSTER_REQUESTS_ACTIVE_CONTROLLER_H_
#define QUORATE_CLUSTER_REQUESTS_ACTIVE_CONTROLLER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "cluster/requests/decided_images.h"
#include "cluster/requests/doubted_changes.h"
#include "cluster/requests/request_table.h"
#include "cluster/requests/requests.h"
#include "controller/controller.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorum/engine.h"

namespace quorate::requests {

// A change of this many records takes milliseconds, which an overloaded machine stretches beyond the followers'
// shortest timeout. So the controller announces it (M-62).
inline constexpr size_t kLongWorkRecords = 200;

// One turn in the decision of a request. A request with a long list takes several.
struct Turn {
  controller::Controller& controller;
  const controller::RequestContext& context;
  void* earlier;                       // the response to the part that earlier turns have decided, or null
  std::vector<std::string>& warnings;  // lines for the log
};
using AnyDecision = controller::Decision<AnyResponse>;
// Decides one turn. The response of the result includes Turn::earlier.
using DecisionStep = absl::StatusOr<AnyDecision> (*)(const void* decider, const void* request, const Turn& turn);

class ActiveController {
 public:
  // Pointers outlive the engine's last callback. `idle_interval` 0: no empty records (KIP-835).
  ActiveController(NodeId self, controller::ControllerConfig config, absl::Duration idle_interval, Clock* clock,
                   Random* random, std::shared_ptr<LogSink> log_sink);

  // Before the engine starts.
  void Attach(quorum::Engine* engine) { engine_ = engine; }

  [[nodiscard]] bool active() const { return controller_.active(); }
  // What it decides on: the committed image and what it proposed since. Null while it isn't active.
  [[nodiscard]] MetadataImagePtr uncommitted() const { return active() ? controller_.uncommitted() : nullptr; }

  // `committed` holds everything that was applied before.
  void OnLeadership(const Leadership& leadership, const MetadataImagePtr& committed);
  // A newer image was committed. Before the proposals in it are completed.
  void OnCommitted(const MetadataImagePtr& committed);
  // For the applier, which takes them out.
  DecidedImages* decided() { return &decided_; }
  // For the applier, which shows it the committed batches.
  DoubtedChanges* doubted() { return &doubted_; }
  // What was committed was replaced by a snapshot. A leader never gets one (M-23), so nothing of ours is in its way;
  // should the impossible happen, no decision outlives the image that it was made on.
  void OnLoaded(const MetadataImagePtr& committed);
  void OnHalted();
  // Whether the next claim must record a quorum recovery (controller/recovery.h).
  void SetRecoveryDue(bool due) { recovery_due_ = due; }

  // [any] A broker's heartbeat counts from its arrival, not from its turn.
  void NoteContact(const controller::BrokerHeartbeatRequest& heartbeat);

  // [any] `done` runs exactly once, on the strand. `decider` is passed to `step`, and outlives the call.
  void Submit(DecisionStep step, const void* decider, AnyRequest request, Done<AnyResponse>&& done,
              LateAudit late_audit);

 private:
  using Completion = absl::AnyInvocable<void(absl::Status) &&>;
  struct Contact {
    BrokerEpoch epoch;
    Instant when;
  };
  struct Deferred {
    Offset after;  // complete when everything below is committed
    Completion done;
  };

  struct Job {
    DecisionStep step;
    const void* decider;
    AnyRequest request;
    Done<AnyResponse> done;
    LateAudit late_audit;
    // The part of the request that earlier turns have decided:
    size_t from = 0;    // where the rest begins
    uint64_t term = 0;  // of the controller that decided it
    AnyResponse response = {};
  };

  void Decide(Job job);
  // Fails a job whose last part wasn't proposed.
  static void Abandon(Job& job, const absl::Status& why);
  // Why the rest of a change in several parts wasn't taken: what came before it may take effect all the same.
  static absl::Status Partly(const absl::Status& refused);
  // `task` runs on the strand, after whatever waits there by now.
  void InAnotherTurn(Task task);
  void RunTurn();
  void TakeContacts();

  void Claim(Epoch epoch, const MetadataImagePtr& committed);
  void Renounce(const absl::Status& why);
  void Carry(std::vector<metadata::Record> records, uint64_t number, Completion done);
  absl::Status Propose(absl::Span<const metadata::Record> records, uint64_t number, Completion done);
  void OnProposalFailed(Epoch epoch, const absl::Status& why);
  void ReclaimWhenSettled();
  [[nodiscard]] Instant NextTick() const;
  void LogLossyElections(absl::Span<const metadata::Record> records);
  void ArmTimer();
  void OnTimer();
  void LookAtVersion();
  void HaltIfCorrupt(const absl::Status& status);
  [[nodiscard]] controller::RequestContext Context() const;
  [[nodiscard]] absl::Status NotActive() const;
  void Log(LogLevel level, absl::string_view line) { log_sink_->Write(level, "controller", line); }

  const NodeId self_;
  const absl::Duration idle_interval_;
  Clock* const clock_;
  const std::shared_ptr<LogSink> log_sink_;
  quorum::Engine* engine_ = nullptr;
  controller::Controller controller_;
  Leadership leadership_;
  Epoch claimed_epoch_;
  uint64_t term_ = 0;  // counts claims: an epoch may have several
  MetadataImagePtr committed_ = MetadataImage::Empty();
  DecidedImages decided_;
  DoubtedChanges doubted_;
  std::deque<Deferred> deferred_;              // ascending
  std::deque<Task> turns_;                     // see InAnotherTurn
  std::mutex contacts_mutex_;                  // guards the one below
  absl::btree_map<NodeId, Contact> contacts_;  // since TakeContacts
  bool reclaim_ = false;
  bool recovery_due_ = false;
  Instant last_write_;
  Instant tick_not_before_;  // the log refused what came of the last one
  Instant version_due_;      // when to ask next whether quorate.version may rise
  std::string version_waits_for_;
  Instant timer_armed_for_ = Instant::Infinite();
  Executor::TimerId timer_ = Executor::kNoTimer;
};

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_ACTIVE_CONTROLLER_H_
