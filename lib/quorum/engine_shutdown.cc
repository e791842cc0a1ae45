// How an Engine ends: by a halt, an orderly shutdown, or Close.
#include <algorithm>
#include <mutex>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorum/engine.h"
#include "quorum/guarded.h"

namespace quorate::quorum {

void Engine::FailAll(const absl::Status& refusal, absl::string_view why) {
  calls_.FailCalls(refusal, why);
  early_.Release();  // each is refused as a new call would be
  routine_comparisons_.FailAll(refusal);
  write_path_.FailAll(refusal);
  comparisons_.FailAll(refusal);
  snapshot_schedule_.FailAll(refusal);
  context_.turns.EndAll();
  snapshot_driver_.EndShortening();
}

void Engine::Halt(absl::Status cause) {
  if (!context_.fault.ok() || context_.stopped) return;
  context_.fault = std::move(cause);
  if (context_.core != nullptr) context_.core->Halt(context_.fault);
  context_.Log(LogLevel::kError, "quorum", absl::StrCat("event=halt cause=\"", context_.fault.message(), "\""));
  FailAll(calls_.Refusal(), "this node stopped itself");
  if (context_.snapshots != nullptr) context_.snapshots->CancelWrite();
  if (context_.checkpoints != nullptr) context_.checkpoints->CancelWrite();
  context_.sink->Halted(context_.fault);
  // Off the strand: stopping the transport waits for handlers that may be waiting to get in here, and the
  // host's callback is the host's. Closing the connections lets the others notice at once.
  context_.timer->Post([this, cause = context_.fault] {
    context_.dependencies.transport->Stop();
    if (!context_.dependencies.on_fault) return;
    // An exception of the callback is dropped: the node has stopped already.
    (void)Guarded("the fault callback failed", [&] {
      std::exchange(context_.dependencies.on_fault, nullptr)(cause);
      return absl::OkStatus();
    });
  });
}

void Engine::ShutdownAsync(absl::Duration deadline, absl::AnyInvocable<void(absl::Status) &&> done) {
  ending_ = true;
  context_.strand.Run([this, deadline, done = std::move(done)]() mutable {
    if (context_.stopped) {
      context_.timer->Post([done = std::move(done)]() mutable { std::move(done)(absl::OkStatus()); });
      return;
    }
    shutdown_done_.push_back(std::move(done));
    // The earliest deadline applies, so that no caller waits beyond its own.
    const Instant now = Now();
    shutdown_deadline_ = std::min(shutdown_deadline_, now + deadline);
    drain_deadline_ = std::min(drain_deadline_, now + deadline / 2);
    if (context_.stopping) return;
    write_path_.SendWaitingWrites();
    context_.stopping = true;
    context_.sink->Stopping();
    if (context_.core == nullptr) {  // never started: nothing to hand over
      FinishShutdown(absl::OkStatus());
      return;
    }
    calls_.reads().FailAll(calls_.Refusal());
    // Flush goes on from here: AdvanceShutdown.
  });
}

void Engine::AdvanceShutdown() {
  if (!context_.stopping || context_.stopped) return;
  const Instant now = Now();
  const bool is_drained = calls_.proposals().empty() && !write_path_.has_writes();
  if (!resigned_ && (is_drained || now >= drain_deadline_ || !context_.fault.ok())) {
    resigned_ = true;
    if (context_.fault.ok()) context_.core->Resign(now, /*shutting_down=*/true);
    PerformEffects(TakeEffects());
  }
  const bool overdue = now >= shutdown_deadline_;
  if (!resigned_ || (context_.core->handing_over() && !overdue && context_.fault.ok())) return;
  FinishShutdown(context_.core->handing_over() && context_.fault.ok()
                     ? MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                                 "stopped without an orderly hand-over: no successor answered before the deadline")
                     : absl::OkStatus());
}

void Engine::FinishShutdown(const absl::Status& result) {
  context_.stopped = true;
  const absl::Status refusal = MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node was shut down");
  FailAll(refusal, "this node was shut down");
  if (leadership_.is_self) context_.sink->LeadershipChanged(leadership_ = {.epoch = leadership_.epoch});
  if (context_.snapshots != nullptr) {
    context_.snapshots->CancelWrite();
    context_.snapshots->StopReading();
  }
  for (auto& done : shutdown_done_) {
    context_.timer->Post([done = std::move(done), result]() mutable { std::move(done)(result); });
  }
  shutdown_done_.clear();
}

void Engine::Close() {
  ending_ = true;
  std::call_once(closed_, [this] {
    context_.strand.RunAndWait([this] {
      context_.stopping = true;
      if (!context_.stopped) FinishShutdown(absl::OkStatus());
    });
    const std::lock_guard<std::mutex> starting(starting_);
    start_repair_.reset();
    calls_.validator().Stop();
    context_.dependencies.transport->Stop();
    if (context_.snapshots != nullptr) context_.snapshots->Stop();  // no host's code runs there any more
    if (context_.checkpoints != nullptr) context_.checkpoints->Stop();
    disk_watch_.Close();
    context_.dependencies.log.reset();
    context_.dependencies.election_state.reset();
  });
}

}  // namespace quorate::quorum
