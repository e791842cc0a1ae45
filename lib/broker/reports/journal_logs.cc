#include "broker/reports/journal_logs.h"

#include <algorithm>

#include "quorate/migration.h"
#include "quorate/status.h"

namespace quorate::node {

controller::ReplicaLog DescribeLog(const journal::PartitionState& state) {
  controller::ReplicaLog log{-1, state.end.value(), state.end.value()};
  // Report the last leader epoch that has records. A later epoch without records would make the log look newer than it
  // is. The controller could then elect this replica although it lacks committed records.
  for (const journal::EpochStart& epoch : state.epochs) {
    if (epoch.start < state.end) log.last_epoch = epoch.epoch.value();
  }
  // If retention has emptied the log, no epoch has records. Report an epoch anyway. Otherwise the controller would
  // prefer a stale replica that still holds the deleted records.
  if (log.last_epoch < 0 && state.end > Offset(0) && !state.epochs.empty())
    log.last_epoch = state.epochs.front().epoch.value();
  if (!state.damaged.empty()) {
    log.intact_end = std::min(state.damaged.front().begin, state.end).value();
  } else if (!state.damage.empty()) {
    log.intact_end = state.start.value();
  }
  return log;
}

std::optional<LogSource::Reading> JournalLogs::ReadDormant(const PartitionId& id,
                                                           const PartitionInfo& partition) const {
  if (AwaitsImport(partition) || journal_->Has({id.topic.value(), id.partition})) return std::nullopt;
  const Loss loss = LossFor(id, partition);
  if (loss == Loss::kUnaccepted) return std::nullopt;
  return Reading{{}, loss == Loss::kNone ? doubts_->Of(id) : metadata::LogDoubt::kLost};
}

void JournalLogs::Read(const PartitionId& id, const PartitionInfo& partition, Done done) {
  const journal::PartitionKey key{id.topic.value(), id.partition};
  const bool awaits_import = AwaitsImport(partition);
  const Loss loss = LossFor(id, partition);
  if (loss > Loss::kSuspected || !journal_->Has(key)) {
    std::optional<Reading> reading = ReadDormant(id, partition);
    if (loss == Loss::kAccepted) reading = Reading{{}, metadata::LogDoubt::kLost};
    return executor_->Post(
        [reading = std::move(reading), done = std::move(done)]() mutable { std::move(done)(std::move(reading)); });
  }
  const bool is_partial = is_partial_ != nullptr && is_partial_(id, partition);
  journal_->Open(key, [doubts = doubts_, id, awaits_import, loss, is_partial,
                       done = std::move(done)](const absl::StatusOr<journal::PartitionState>& state) mutable {
    // Don't report a log that can't be read. If it were reported as empty, the controller could elect a worse replica.
    // The same holds for a log that isn't imported yet. An import gives even an empty log an epoch.
    if (!state.ok() || (awaits_import && state->epochs.empty() && state->end == Offset(0)))
      return std::move(done)(std::nullopt);
    const bool is_lost = state->end == Offset(0) ? loss == Loss::kSuspected : is_partial;
    std::move(done)(Reading{DescribeLog(*state), is_lost ? metadata::LogDoubt::kLost : doubts->Of(id)});
  });
}

std::vector<PartitionId> JournalLogs::ListOffline() const {
  std::vector<PartitionId> offline;
  for (const journal::DirectoryState& directory : journal_->Directories()) {
    // Skip a directory whose disk hangs but hasn't failed, because the disk may recover.
    if (directory.status.ok() || ReasonOf(directory.status) == Reason::kDeadlineExceeded) continue;
    for (const journal::KnownPartition& known : directory.partitions) {
      offline.push_back({TopicId(known.key.topic), known.key.partition});
    }
  }
  return offline;
}

}  // namespace quorate::node
