#include "quorum/log/log_driver.h"

#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/election_state.h"
#include "base/file_errors.h"
#include "base/invariant.h"
#include "quorum/context/inline_executor.h"

namespace quorate::quorum {

void LogDriver::Store(raft::Effects& effects) {
  if (!effects.log.empty()) PerformLogOperations(std::move(effects.log), effects.log_generation);
  if (effects.store.has_value()) {
    StoreElectionState(*context_.dependencies.election_state, effects.store->state,
                       [this, sequence = effects.store->sequence](absl::Status stored) {
                         context_.RunUnlessStopped([this, sequence, stored = std::move(stored)] {
                           stored.ok() ? context_.core->ElectionStateStored(context_.Now(), sequence)
                                       : context_.halt(stored);
                         });
                       });
  }
}

void LogDriver::ReadForFollowers(const raft::Effects& effects) {
  for (const raft::ReadLog& read : effects.read_log) {
    context_.ReadForPeer(read.peer, [this, read](Tenancy::Turn turn) { ReadForFollower(read, std::move(turn)); });
  }
}

void LogDriver::ReadForFollower(const raft::ReadLog& read, Tenancy::Turn turn) {
  context_.dependencies.log->Read(
      read.from, read.bytes_max,
      [this, id = read.id, from = read.from, turn = std::move(turn)](absl::StatusOr<std::vector<Batch>> batches) {
        context_.RunUnlessStopped([this, id, from, batches = std::move(batches)]() mutable {
          // An empty result ends the follower's session, and its next fetch repeats the read.
          if (IsOutOfDescriptors(batches.status())) {
            return context_.RunLater(context_.options.timeouts.request / 8,
                                     [this, id] { context_.core->LogRead(context_.Now(), id, std::vector<Batch>()); });
          }
          if (ReasonOf(batches.status()) == Reason::kCorruption && context_.heal(from)) batches = std::vector<Batch>();
          context_.core->LogRead(context_.Now(), id, std::move(batches));
        });
      });
}

void LogDriver::PerformLogOperations(std::vector<raft::LogOperation> operations, uint64_t generation) {
  std::vector<Batch> batches;
  for (raft::LogOperation& operation : operations) {
    if (auto* append = std::get_if<raft::AppendLog>(&operation)) {
      batches.push_back(std::move(append->batch));
      continue;
    }
    if (!batches.empty()) AppendToLog(std::exchange(batches, {}), generation);
    if (const auto* reset = std::get_if<raft::ResetLog>(&operation)) {
      ResetLog(reset->start, generation);
      continue;
    }
    context_.dependencies.log->TruncateSuffix(
        std::get<raft::TruncateLog>(operation).new_end, [this](absl::Status truncated) {
          if (truncated.ok()) return;
          context_.RunUnlessStopped([this, truncated = std::move(truncated)] { context_.halt(truncated); });
        });
  }
  if (!batches.empty()) AppendToLog(std::move(batches), generation);
}

void LogDriver::ResetLog(LogPosition start, uint64_t generation) {
  context_.dependencies.log->ResetTo(start, [this, start, generation](absl::Status reset) {
    context_.RunUnlessStopped([this, start, generation, reset = std::move(reset)] {
      if (!reset.ok()) return context_.halt(reset);
      context_.core->LogDurable(context_.Now(), start.end, generation);
      on_start_moved_(start);
    });
  });
}

void LogDriver::AppendToLog(std::vector<Batch> batches, uint64_t generation) {
  ++appends_in_flight_;
  size_t bytes = 0;
  for (const Batch& batch : batches) bytes += batch.size();
  logged_bytes_ += bytes;
  bytes_in_flight_ += bytes;
  // M-14: the Raft core counts these batches as stored only after the log reports that they are durable.
  const Instant began = context_.Now();
  auto done = [this, generation, bytes, began](absl::StatusOr<Offset> durable_end) {
    context_.Measure([began, now = context_.Now()](QuorumMetrics& each) { each.append_duration.Observe(began, now); });
    const InlineScope scope(context_.applies_inline);
    context_.RunUnlessStopped([this, generation, bytes, durable_end = std::move(durable_end)]() mutable {
      bytes_in_flight_ -= bytes;
      --appends_in_flight_;
      QUORATE_INVARIANT(appends_in_flight_ >= 0, "appends=", appends_in_flight_);
      durable_end.ok() ? context_.core->LogDurable(context_.Now(), *durable_end, generation)
                       : context_.halt(durable_end.status());
    });
  };
  context_.dependencies.log->Append(std::move(batches), std::move(done));
}

void LogDriver::TrimLog(LogPosition start) {
  context_.dependencies.log->TrimPrefix(start, [this, start](absl::Status trimmed) {
    context_.RunUnlessStopped([this, start, trimmed = std::move(trimmed)] {
      trimmed.ok() ? on_start_moved_(start) : context_.halt(trimmed);
    });
  });
}

}  // namespace quorate::quorum
