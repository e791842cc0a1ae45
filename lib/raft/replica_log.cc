#include "raft/replica_log.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "base/simulation.h"
#include "quorate/status.h"
#include "raft/control_records.h"

namespace quorate::raft {

void LogTail::Append(Batch batch) {
  QUORATE_INVARIANT(batches_.empty() || batch.base_offset() >= batches_.back().end_offset(),
                    "base=", batch.base_offset().value(), " end=", batches_.back().end_offset().value());
  bytes_ += batch.size();
  batches_.push_back(std::move(batch));
  while (bytes_ > bytes_max_ && batches_.size() > 1) {
    bytes_ -= batches_.front().size();
    batches_.pop_front();
  }
}

void LogTail::TruncateTo(Offset end) {
  while (!batches_.empty() && batches_.back().end_offset() > end) {
    bytes_ -= batches_.back().size();
    batches_.pop_back();
  }
}

void LogTail::TrimTo(Offset start) {
  while (!batches_.empty() && batches_.front().end_offset() <= start) {
    bytes_ -= batches_.front().size();
    batches_.pop_front();
  }
}

bool LogTail::Splits(Offset offset) const {
  const auto it = std::lower_bound(batches_.begin(), batches_.end(), offset,
                                   [](const Batch& batch, Offset o) { return batch.end_offset() <= o; });
  return it != batches_.end() && it->base_offset() < offset;
}

std::vector<Batch> LogTail::Read(Offset from, size_t bytes_max) const {
  std::vector<Batch> out;
  if (batches_.empty()) return out;
  // Most reads want the newest batch, and each step of a search misses the cache.
  auto it = std::prev(batches_.end());
  if (it->base_offset() > from) {
    it = std::lower_bound(batches_.begin(), it, from,
                          [](const Batch& batch, Offset offset) { return batch.base_offset() < offset; });
  }
  if (it->base_offset() != from) return out;
  size_t bytes = 0;
  for (; it != batches_.end() && (out.empty() || bytes + it->size() <= bytes_max); ++it) {
    bytes += it->size();
    out.push_back(*it);
  }
  return out;
}

ReplicaLog::ReplicaLog(const RecoveredState& recovered, VoterSet initial_voters, size_t tail_bytes_max)
    : start_(recovered.log.start),
      end_(recovered.log.end.end),
      durable_end_(recovered.log.end.end),
      first_data_(recovered.snapshot.has_value() ? Offset(0) : recovered.first_data),
      epochs_(recovered.epochs, recovered.log.start),
      voters_(std::move(initial_voters)),
      tail_(tail_bytes_max) {
  // The snapshot's set stands for all records up to its end. Nothing below that is ever truncated: it is committed.
  if (recovered.snapshot.has_value()) voters_.ResetTo(lineage_.TakeFrom(recovered.snapshot->voters));
  const Offset known = voters_.AsOf(Offset(INT64_MAX)).offset;
  for (const RecoveredState::VotersAt& at : recovered.voters) {
    if (at.offset > known) voters_.Append(at.offset, VoterSet(at));
  }
  const Epoch covered = recovered.snapshot.has_value() ? recovered.snapshot->info.id.epoch : start_.epoch;
  for (const RecoveredState::EpochStart& each : recovered.epochs) {
    LearnFingerprint(each.epoch, each.fingerprint);
    if (each.epoch > covered) lineage_.Append(each, voters_.NotesAsOf(each.start).level);
  }
}

uint32_t ReplicaLog::fingerprint(Epoch epoch) const {
  const auto known = fingerprints_.find(epoch);
  return known == fingerprints_.end() ? 0 : known->second;
}

void ReplicaLog::LearnFingerprint(Epoch epoch, uint32_t fingerprint) {
  if (fingerprint != 0) fingerprints_.try_emplace(epoch, fingerprint);
}

bool ReplicaLog::Contradicts(LogPosition position) const {
  return position.end >= start_.end && position.end <= end_ && epochs_.EpochAt(position.end - 1) != position.epoch;
}

absl::Status ReplicaLog::Append(Batch batch) {
  if (batch.base_offset() != end_ || batch.epoch() < epochs_.LastEpoch()) {
    return MakeError(
        Reason::kCorruption, Outcome::kNotApplied,
        absl::StrCat("a batch at offset ", batch.base_offset().value(), " of epoch ", batch.epoch().value(),
                     " can't follow a log that ends at ", end_.value(), " in epoch ", epochs_.LastEpoch().value()));
  }
  auto sets = VoterSetsIn(batch);
  if (!sets.ok()) return sets.status();
  for (auto& [offset, voters] : *sets) voters_.Append(offset, std::move(voters));
  if (batch.epoch() > epochs_.LastEpoch()) {
    LearnFingerprint(batch.epoch(), FingerprintOf(batch));
    lineage_.Append({batch.epoch(), end_, FingerprintOf(batch)}, voters_.NotesAsOf(end_).level);
  }
  epochs_.Assign(batch.epoch(), end_);
  if (!has_data() && CarriesData(batch)) first_data_ = end_;
  end_ = batch.end_offset();
  tail_.Append(batch);
  operations_.push_back(AppendLog{std::move(batch)});
  return absl::OkStatus();
}

void ReplicaLog::TruncateTo(Offset new_end) {
  if (!QUORATE_INVARIANT(new_end >= start_.end && new_end <= end_, "new_end=", new_end.value(),
                         " log_start=", start_.end.value(), " log_end=", end_.value())) {
    return;
  }
  // Appends that nobody has begun yet are taken back, not undone: else the driver's report on them would
  // come with the new generation and speak of what is cut.
  while (!operations_.empty()) {
    const auto* append = std::get_if<AppendLog>(&operations_.back());
    if (append == nullptr || append->batch.base_offset() < new_end) break;
    operations_.pop_back();
  }
  operations_.push_back(TruncateLog{new_end});
  end_ = new_end;
  if (first_data_ >= new_end) first_data_ = kNoOffset;
  durable_end_ = std::min(durable_end_, new_end);
  ++generation_;
  epochs_.TruncateTo(new_end);
  voters_.TruncateTo(new_end);
  tail_.TruncateTo(new_end);
  lineage_.TruncateTo(new_end);
  fingerprints_.erase(fingerprints_.upper_bound(epochs_.LastEpoch()), fingerprints_.end());
}

void ReplicaLog::TrimTo(LogPosition start) {
  if (start.end <= start_.end) return;
  // Nothing is forgotten that isn't in a snapshot, and none stands for more than the log.
  if (!QUORATE_INVARIANT(start.end <= end_, "start=", start.end.value(), " log_end=", end_.value())) return;
  start_ = start;
  epochs_.TrimTo(start);
  voters_.TrimTo(start.end);
  tail_.TrimTo(start.end);
  lineage_.TrimTo(start.end);
  fingerprints_.erase(fingerprints_.begin(), fingerprints_.lower_bound(start.epoch));
}

void ReplicaLog::ResetTo(LogPosition start, const RecoveredState::VotersAt& of_snapshot) {
  // a snapshot that ends before the log begins would leave a gap.
  if (!QUORATE_INVARIANT(start.end >= start_.end, "to=", start.end.value(), " log_start=", start_.end.value())) return;
  const RecoveredState::VotersAt voters = lineage_.TakeFrom(of_snapshot);
  operations_.clear();  // nobody has begun them yet, and nothing of them would remain
  operations_.push_back(ResetLog{start});
  start_ = start;
  end_ = start.end;
  SnapshotTaken();
  durable_end_ = std::min(durable_end_, start.end);
  ++generation_;
  // M-22: a voter set or an epoch that outlives the log it was read from splits clusters (KAFKA-9491).
  epochs_.ResetTo(start);
  voters_.ResetTo(voters);
  tail_.TruncateTo(Offset(0));
  fingerprints_.clear();
}

void ReplicaLog::CheckCommitted(Offset high_watermark) const {
  QUORATE_INVARIANT(high_watermark >= start_.end && high_watermark <= end_, "high_watermark=", high_watermark.value(),
                    " log_start=", start_.end.value(), " log_end=", end_.value());
}

bool ReplicaLog::Durable(Offset durable_end, uint64_t generation) {
  // The driver speaks of a log that it was never told to make.
  if (!QUORATE_INVARIANT(generation <= generation_, "generation=", generation, " newest=", generation_)) return false;
  if (generation != generation_) {
    QUORATE_MARK("C-25");  // F-D13: of a log that was cut meanwhile
    return false;
  }
  const Offset reached = std::min(durable_end, end_);
  if (reached <= durable_end_) return false;
  durable_end_ = reached;
  return true;
}

std::vector<LogOperation> ReplicaLog::TakeOperations() { return std::exchange(operations_, {}); }

// ---- Epoch index ----------------------------------------------------------------------------------------------------

namespace {

// The first of `entries` that starts above `offset`.
template <typename Entries>
auto FirstAbove(Entries& entries, Offset offset) {
  return std::upper_bound(entries.begin(), entries.end(), offset,
                          [](Offset o, const RecoveredState::EpochStart& entry) { return o < entry.start; });
}

}  // namespace

EpochIndex::EpochIndex(std::vector<RecoveredState::EpochStart> entries, LogPosition start)
    : start_(start), entries_(std::move(entries)) {
  const auto out_of_order = [](const RecoveredState::EpochStart& a, const RecoveredState::EpochStart& b) {
    return a.epoch >= b.epoch || a.start >= b.start;
  };
  const auto wrong = std::adjacent_find(entries_.begin(), entries_.end(), out_of_order);
  QUORATE_INVARIANT(wrong == entries_.end(), "epoch=", wrong->epoch.value(), " start=", wrong->start.value());
}

void EpochIndex::Assign(Epoch epoch, Offset offset) {
  QUORATE_INVARIANT(epoch >= LastEpoch(), "epoch=", epoch.value(), " last=", LastEpoch().value());
  if (entries_.empty() || epoch > entries_.back().epoch) entries_.push_back({epoch, offset});
}

void EpochIndex::TruncateTo(Offset end) {
  QUORATE_INVARIANT(end >= start_.end, "end=", end.value(), " start=", start_.end.value());
  while (!entries_.empty() && entries_.back().start >= end) entries_.pop_back();
}

void EpochIndex::TrimTo(LogPosition start) {
  QUORATE_INVARIANT(start.end >= start_.end, "to=", start.end.value(), " start=", start_.end.value());
  start_ = start;
  const auto above = FirstAbove(entries_, start.end);
  if (above == entries_.begin()) return;
  // The epoch that reaches over the new start begins there from now on.
  const auto across = std::prev(above);
  across->start = start.end;
  entries_.erase(entries_.begin(), across);
}

void EpochIndex::ResetTo(LogPosition start) {
  start_ = start;
  entries_.clear();
}

LogPosition EpochIndex::EndOffsetFor(Epoch epoch, Offset log_end) const {
  const auto after = std::upper_bound(entries_.begin(), entries_.end(), epoch,
                                      [](Epoch e, const RecoveredState::EpochStart& entry) { return e < entry.epoch; });
  const Offset end = after == entries_.end() ? log_end : after->start;
  if (after != entries_.begin()) return {std::prev(after)->epoch, end};
  if (start_.end > Offset(0) && epoch >= start_.epoch) return {start_.epoch, end};
  return {Epoch(), Offset(0)};
}

Epoch EpochIndex::EpochAt(Offset offset) const {
  const auto above = FirstAbove(entries_, offset);
  return above == entries_.begin() ? start_.epoch : std::prev(above)->epoch;
}

}  // namespace quorate::raft
