// File: requests/active_controller.h
//
// Runs the active controller. Each decision of controller::Controller becomes a proposal to the quorum. The response is
// sent once the records are committed and in this node's image. controller::Controller is pure; this class adds the
// log, the timers and the waiting callers.
//
//   request -> decision on the uncommitted image -> records encoded once -> proposal at a promised offset
//           -> replayed into the uncommitted image -> committed and applied -> response
//
// The controller becomes active (Claim) once this node's first record of the epoch is committed and applied, and with
// it all earlier records. It becomes inactive (Renounce) when leadership is lost, and drops its uncommitted images
// (F-B08). Callers whose records reached the log then get the outcome "unknown", and the others "not applied" (M-31).
// If a proposal fails while this node still leads, the later images depend on records that will never exist. The
// controller then renounces too, and claims again once none of its proposals is in flight.
//
// No task holds the strand for long. A decision about many partitions is split into slices (controller/bounds.h). Each
// slice is a separate task, so the quorum's messages and timers run in between. Background slices stay close to the
// committed offset, so that a new request doesn't queue behind all of them.
//
// A response without records of its own still waits until the image that it was decided on is committed. Otherwise a
// client could be told that a topic already exists although its creation is later lost.
//
// Threads: any thread may call the methods marked [any]. All other methods and all callbacks run on the engine's
// strand.
#ifndef QUORATE_REQUESTS_ACTIVE_CONTROLLER_H_
#define QUORATE_REQUESTS_ACTIVE_CONTROLLER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "controller/controller.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorum/engine.h"
#include "requests/decided_images.h"

namespace quorate::requests {

template <typename Response>
using ControllerDone = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;

class ActiveController {
 public:
  // `clock` and `random` must stay valid until the engine's last callback. An `idle_interval` of 0 turns off the no-op
  // records (KIP-835).
  ActiveController(NodeId self, controller::ControllerConfig config, absl::Duration idle_interval, Clock* clock,
                   Random* random, std::shared_ptr<LogSink> log_sink);

  // Call it before the engine starts.
  void Attach(quorum::Engine* engine) { engine_ = engine; }

  [[nodiscard]] bool active() const { return controller_.active(); }
  // The image on which decisions are made: the committed image plus the proposed records. Null while inactive.
  [[nodiscard]] MetadataImagePtr uncommitted() const { return active() ? controller_.uncommitted() : nullptr; }

  // `committed` must contain every record that was applied before this leadership change.
  void OnLeadership(const Leadership& leadership, const MetadataImagePtr& committed);
  // Call it for each newly committed image, before completing the proposals that the image contains.
  void OnCommitted(const MetadataImagePtr& committed);
  // The applier takes these images instead of building them again.
  DecidedImages* decided() { return &decided_; }
  // Call it when a snapshot replaces the committed image. A leader never loads a snapshot (M-23). If that happens
  // anyway, the controller renounces, so that no decision outlives the image that it was made on.
  void OnLoaded(const MetadataImagePtr& committed);
  void OnHalted();

  // [any] Records a heartbeat's arrival time, so that its wait for the strand can't expire the broker's session.
  void NoteContact(const controller::BrokerHeartbeatRequest& heartbeat);

  // [any] `done` runs exactly once, on the strand.
  template <typename Request, typename Response>
  void Submit(absl::StatusOr<controller::Decision<Response>> (controller::Controller::*method)(
                  const Request&, const controller::RequestContext&),
              Request request, ControllerDone<Response> done) {
    if constexpr (std::is_same_v<Request, controller::BrokerHeartbeatRequest>) NoteContact(request);
    engine_->RunOnStrand([this, method, request = std::move(request), done = std::move(done)]() mutable {
      Decide(method, std::move(request), std::move(done), Part<Response>());
    });
  }

 private:
  using Completion = absl::AnyInvocable<void(absl::Status) &&>;
  struct Contact {
    BrokerEpoch epoch;
    Instant when;
  };
  struct Deferred {
    Offset after;  // the response is due once all records below this offset are committed
    Completion done;
  };

  // The progress of a request that is decided in several slices.
  template <typename Response>
  struct Part {
    size_t from = 0;    // where the next slice begins
    uint64_t term = 0;  // term_ when the earlier slices were decided
    Response response = {};
  };

  template <typename Request, typename Response>
  void Decide(absl::StatusOr<controller::Decision<Response>> (controller::Controller::*method)(
                  const Request&, const controller::RequestContext&),
              Request request, ControllerDone<Response> done, Part<Response> before) {
    const bool goes_on = before.from > 0;
    if (!controller_.active() || (goes_on && before.term != term_)) {
      std::move(done)(goes_on ? Partly(NotActive()) : NotActive());
      return;
    }
    TakeContacts();
    controller::RequestContext context = Context();
    context.from = before.from;
    absl::StatusOr<controller::Decision<Response>> decision = (controller_.*method)(request, context);
    if (!decision.ok()) {
      HaltIfCorrupt(decision.status());
      std::move(done)(goes_on ? Partly(decision.status()) : decision.status());
      ArmTimer();
      return;
    }
    if constexpr (std::is_same_v<Response, controller::ReportLogsResponse>) {
      for (const std::string& line : decision->response.log_lines) Log(LogLevel::kWarning, line);
    }
    if (goes_on) controller::Join(std::move(before.response), &decision->response);
    if (decision->next.has_value()) {
      const absl::Status refused = decision->records.empty()
                                       ? absl::OkStatus()
                                       : Propose(decision->records, decision->number, [](absl::Status) {});
      if (!refused.ok()) return std::move(done)(goes_on ? Partly(refused) : refused);
      InAnotherTurn([this, method, request = std::move(request), done = std::move(done),
                     before = Part<Response>{*decision->next, term_, std::move(decision->response)}]() mutable {
        Decide(method, std::move(request), std::move(done), std::move(before));
      });
      return;
    }
    // The last slice's outcome covers all slices: they commit in order, and if one fails, the later ones fail too.
    Carry(std::move(decision->records), decision->number,
          [goes_on, response = std::move(decision->response), done = std::move(done)](absl::Status status) mutable {
            if (!status.ok()) {
              std::move(done)(goes_on ? Partly(status) : std::move(status));
            } else {
              std::move(done)(std::move(response));
            }
          });
    ArmTimer();
  }

  // Gives `refused` the outcome "unknown", because the request's earlier slices may still take effect.
  static absl::Status Partly(const absl::Status& refused);
  // Runs `task` on the strand, after the tasks that are already queued there.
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
  uint64_t term_ = 0;  // counts the calls of Claim; one epoch may have several
  MetadataImagePtr committed_ = MetadataImage::Empty();
  DecidedImages decided_;
  std::deque<Deferred> deferred_;              // sorted by `after`
  std::deque<Task> turns_;                     // see InAnotherTurn
  std::mutex contacts_mutex_;                  // guards contacts_
  absl::btree_map<NodeId, Contact> contacts_;  // heartbeats that arrived since the last TakeContacts
  bool reclaim_ = false;
  Instant last_write_;
  Instant tick_not_before_;  // the end of the backoff after a failed tick
  Instant version_due_;      // when to check next whether quorate.version can be raised
  std::string version_waits_for_;
  Instant timer_armed_for_ = Instant::Infinite();
  Executor::TimerId timer_ = Executor::kNoTimer;
};

}  // namespace quorate::requests

#endif  // QUORATE_REQUESTS_ACTIVE_CONTROLLER_H_
