#include "simulator/cluster/shard_ledger.h"

#include <algorithm>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"

namespace quorate::cluster_simulator {

namespace {

std::string TermText(const Shard& shard) {
  return absl::StrCat(shard.topic(), "-", shard.id().partition, " on node ", shard.leader().value(), " with token ",
                      shard.token());
}

}  // namespace

void ShardLedger::OnAcquired(const ShardPtr& shard, uint32_t process, const std::vector<ShardRecord>& log) {
  report_->Trace(absl::StrCat("acquired ", TermText(*shard), " and ", log.size(), " records"));
  report_->Count("shards acquired");
  History& history = histories_[shard->id()];
  // A callback may run so late that its shard is over already.
  const bool holds = shard->HoldsLease();
  for (const auto& [token, term] : history.terms) {
    if (token == shard->token() ? term.process != process : token > shard->token() && holds)
      report_->Violate("tokens-rise", absl::StrCat(TermText(*shard), " comes after ", TermText(*term.shard)));
    if (token < shard->token() && (term.shard->HoldsLease() || term.promised_until > scheduler_->Now()))
      report_->Violate("one-owner", absl::StrCat(TermText(*shard), " begins in the lease of ", TermText(*term.shard)));
  }
  Term& term = history.terms[shard->token()];
  term = {shard, process, term.promised_until, log, shard->info()};
  std::erase_if(history.writes, [&](const Write& write) { return !CheckKept(write, term); });
}

void ShardLedger::OnPromise(const Shard& shard, absl::Duration span) {
  report_->Count("leases checked");
  std::map<int32_t, Term>& terms = histories_[shard.id()].terms;
  if (const Shard& newest = *terms.rbegin()->second.shard; newest.token() > shard.token())
    report_->Violate("one-owner", absl::StrCat(TermText(shard), " holds a lease after ", TermText(newest)));
  Instant& until = terms.at(shard.token()).promised_until;
  until = std::max(until, scheduler_->Now() + span);
}

void ShardLedger::OnReleased(const Shard& shard) {
  report_->Count("shards released");
  histories_[shard.id()].terms.at(shard.token()).promised_until = {};
}

void ShardLedger::OnAcknowledged(const Shard& shard, size_t offset, ShardRecord record) {
  report_->Count("shard writes acknowledged");
  History& history = histories_[shard.id()];
  ++history.acknowledged;
  const Write write{offset, record};
  if (std::ranges::all_of(history.terms, [&](const auto& term) { return CheckKept(write, term.second); }))
    history.writes.push_back(write);
}

bool ShardLedger::Holds(NodeId replica, const PartitionId& id, const Write& write) const {
  const ShardLogs& logs = *disks_.at(replica);
  const auto log = logs.find(id);
  return log != logs.end() && write.offset < log->second.durable && log->second.records[write.offset] == write.record;
}

void ShardLedger::NoteRepairs(const MetadataImage& image) {
  for (auto& entry : histories_) {
    const PartitionId& id = entry.first;
    const std::optional<PartitionInfo> info = image.FindPartition(id.topic, id.partition);
    if (!info.has_value()) continue;
    for (Write& write : entry.second.writes) {
      if (std::ranges::all_of(info->replicas, [&](NodeId replica) { return Holds(replica, id, write); }))
        write.survived = losses_;
    }
  }
}

// A replica that is being added may not have been one at the election.
bool ShardLedger::HasCopy(const Write& write, const Term& term) const {
  return std::ranges::any_of(term.info.replicas, [&](NodeId replica) {
    return Holds(replica, term.shard->id(), write) && std::ranges::count(term.info.adding_replicas, replica) == 0;
  });
}

bool ShardLedger::CheckKept(const Write& write, const Term& later) {
  if (later.shard->token() <= write.record.epoch) return true;
  if (write.offset < later.first_log.size() && later.first_log[write.offset] == write.record) return true;
  if (forgotten_in_[later.shard->leader()] > write.survived && later.info.replicas.size() == 1) {
    report_->Count("shard writes forgotten by a sole replica's disk");
    return false;
  }
  if (losses_ > write.survived && later.info.lossy_leader_epoch > write.record.epoch && !HasCopy(write, later)) {
    report_->Count("shard writes lost with all their copies");
    return false;
  }
  report_->Violate("shards-durable", absl::StrCat(TermText(*later.shard), " lacks the record at offset ", write.offset,
                                                  ", which was acknowledged in epoch ", write.record.epoch));
  return false;
}

void ShardLedger::OnRestored() {
  constexpr int32_t kRecoveredEpochMin = 1 << 24;
  ++losses_;
  for (auto& [id, history] : histories_)
    history.terms.erase(history.terms.lower_bound(kRecoveredEpochMin), history.terms.end());
}

bool ShardLedger::HasLeaseHolder(const PartitionId& id) const {
  const auto found = histories_.find(id);
  return found != histories_.end() &&
         std::ranges::any_of(found->second.terms, [](const auto& term) { return term.second.shard->HoldsLease(); });
}

uint64_t ShardLedger::AcknowledgedIn(const PartitionId& id) const {
  const auto found = histories_.find(id);
  return found == histories_.end() ? 0 : found->second.acknowledged;
}

}  // namespace quorate::cluster_simulator
