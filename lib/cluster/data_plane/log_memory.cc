#include "cluster/data_plane/log_memory.h"

#include <algorithm>
#include <utility>

#include "metadata/log_doubt.h"

namespace quorate::shards {

void LogMemory::OnMetadata(const PartitionInfo& partition, NodeId self, bool may_lead) {
  const MutexLock lock(mutex_);
  has_leader_ = partition.leader != kNoNode;
  has_place_ = metadata::HasClaim(partition, self);
  is_in_isr_ = partition.InIsr(self);
  is_sole_ = partition.replicas.size() == 1;
  // A restarted broker has left every ISR that has a leader before it is unfenced.
  if (may_lead && has_leader_ && is_in_isr_) is_doubted_ = false;

  if (const int32_t before = std::exchange(epoch_, partition.leader_epoch); before != epoch_) {
    // A lossy election takes all places away, and its winner answers only for the log that it has just reported. A
    // sole replica may win without a report.
    if (partition.lossy_leader_epoch > before) {
      had_records_ = promised_now_.end > Offset(0);
      promised_before_ = {};
      if (is_sole_) promised_now_ = {};
      committed_ = Offset(0);
      cause_ = {};
    }
    promised_before_ = std::max(promised_before_, std::exchange(promised_now_, {}));
  }
  if (has_place_) return;
  // Only what the replica has said in this epoch can still earn it a place. The leader may be proposing one right now.
  promised_before_ = {};
  if (resigned_in_ != epoch_ || !has_leader_) cause_ = {};
}

// ---- Promises ----

void LogMemory::Promise(LogPosition end) {
  const MutexLock lock(mutex_);
  if (end.end <= Offset(0)) return;
  promised_now_ = std::max(promised_now_, end);
  had_records_ = true;
}

// A lower position takes no promise back, because the leader may die before it hears of it.
Offset LogMemory::Acknowledge(LogPosition end) {
  Promise(end);
  const MutexLock lock(mutex_);
  if (!has_place_) cause_ = {};
  return committed_ = std::min(committed_, end.end);
}

// Records of earlier epochs that the leader never had aren't committed, and the follower was right to cut them.
void LogMemory::OnAccepted(int32_t epoch, LogPosition leader_began) {
  const MutexLock lock(mutex_);
  if (epoch != epoch_) return;
  promised_before_ = std::min(promised_before_, leader_began);
  if (promised_now_.epoch < Epoch(epoch)) promised_now_ = std::min(promised_now_, leader_began);
}

void LogMemory::OnCommitted(int32_t epoch, Offset committed) {
  const MutexLock lock(mutex_);
  if (epoch == epoch_) committed_ = std::max(committed_, committed);
}

// ---- Checks of the log ----

bool LogMemory::has_inherited_place() const {
  const MutexLock lock(mutex_);
  return is_doubted_ && has_place_;
}

// The log is about to be used or reported, so its end becomes a promise too.
void LogMemory::Check(const std::optional<EpochEnds>& log) {
  const LogPosition end = log.has_value() ? EndOfLog(*log) : LogPosition();
  // Beside a leader, an empty log counts as missing. If it is rightly empty, one acknowledgement regains the place.
  const bool is_missing = is_doubted_ && (!log.has_value() || (has_leader_ && log->empty()));
  const bool has_shrunk = end < std::max(promised_before_, promised_now_);
  promised_now_ = std::max(promised_now_, end);
  had_records_ = had_records_ || end.end > Offset(0);
  if (!has_place_ || !(is_missing || has_shrunk)) return;
  cause_ = is_missing ? "the node has started without records of this partition"
                      : "the log lacks records that it has acknowledged";
  resigned_in_ = epoch_;
}

bool LogMemory::MayBegin(int32_t epoch, const std::optional<EpochEnds>& log) {
  const MutexLock lock(mutex_);
  if (epoch != epoch_) return false;
  Check(log);
  return !resigns();
}

std::optional<node::LogSource::Reading> LogMemory::Report(int32_t epoch, const std::optional<EpochEnds>& log) {
  const MutexLock lock(mutex_);
  if (epoch != epoch_) return std::nullopt;
  Check(log);
  node::LogSource::Reading reading;
  if (log.has_value() && !log->empty()) {
    for (const LogPosition& end : *log)
      reading.earlier.push_back({end.epoch.value(), end.end.value(), end.end.value()});
    reading.log = reading.earlier.back();
    reading.earlier.pop_back();
  }
  // A sole replica has nothing to be compared with.
  if (is_doubted_ && !is_sole_) reading.doubt = metadata::kDoubtOfApplications;
  // An empty log would otherwise pass for proof that the partition was never used. A process that has been in sync
  // knows what it had, so it needs no log for that proof.
  const bool is_gone = had_records_ ? reading.log.end == 0 : is_doubted_ && !log.has_value();
  if (resigns() || (is_gone && !has_place_)) reading.doubt = metadata::LogDoubt::kLost;
  return reading;
}

// ---- Resigning ----

void LogMemory::Resign(absl::string_view cause) {
  const MutexLock lock(mutex_);
  cause_ = cause;
  resigned_in_ = epoch_;
}

absl::string_view LogMemory::resignation() const {
  const MutexLock lock(mutex_);
  return resigns() ? cause_ : absl::string_view();
}

std::optional<node::LogSource::Reading> LogMemory::ReportResignation() const {
  const MutexLock lock(mutex_);
  // The controller is taking a restarted broker out of the ISR anyway.
  if (!resigns() || (is_in_isr_ && is_doubted_)) return std::nullopt;
  // A member of the ISR is beyond doubt, so it leaves as the replicas of a failed directory do.
  return node::LogSource::Reading{.doubt = metadata::LogDoubt::kLost, .offline = is_in_isr_};
}

}  // namespace quorate::shards
