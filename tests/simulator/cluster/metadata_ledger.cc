#include "simulator/cluster/metadata_ledger.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "metadata/record_codec.h"

namespace quorate::cluster_simulator {

void MetadataLedger::OnCommitted(int node, Offset offset, Epoch epoch) {
  const Epoch first = epochs_.try_emplace(offset, epoch).first->second;
  if (first == epoch) return;
  report_->Violate("one-history", absl::StrCat("node ", node, " commits metadata offset ", offset.value(), " of epoch ",
                                               epoch.value(), ", which was committed with epoch ", first.value()));
}

void MetadataLedger::OnImage(int node, const MetadataImage& image) {
  const Offset end = image.provenance().end;
  if (digests_.try_emplace(end, image.digest()).first->second == image.digest()) return;
  report_->Violate("one-history",
                   absl::StrCat("node ", node, " has other metadata at offset ", end.value(), " than was committed"));
}

void MetadataLedger::BeginHistory() {
  epochs_.clear();
  digests_.clear();
  lossy_elections_.clear();
}

void MetadataLedger::OnAppended(const Batch& batch) {
  if (batch.kind() != BatchKind::kData || !read_batches_.emplace(batch.base_offset(), batch.crc()).second) return;
  for (const absl::string_view bytes : batch.Records()) {
    const absl::StatusOr<metadata::Record> record = metadata::DecodeRecord(bytes);
    const auto* change = record.ok() ? std::get_if<metadata::PartitionChangeRecord>(&*record) : nullptr;
    if (change == nullptr || !change->lossy_leader_epoch.has_value()) continue;
    if (const NodeId winner = change->leader.value_or(kNoNode); winner != kNoNode)
      lossy_elections_[change->id].push_back({batch.base_offset(), batch.epoch(), winner});
  }
}

ReplicaList MetadataLedger::TakeLossyWinners(const PartitionId& id, const MetadataImage& image) {
  ReplicaList winners;
  std::erase_if(lossy_elections_[id], [&](const LossyElection& election) {
    if (election.offset >= image.provenance().end) return false;
    // A node may apply a record before its own disk has it.
    const auto stored = epochs_.find(election.offset);
    const Epoch committed = stored == epochs_.end() ? image.provenance().epoch : stored->second;
    if (election.epoch == committed) winners.push_back(election.winner);
    return true;
  });
  return winners;
}

void MetadataWatch::OnStep(const raft::EngineCore& core, const raft::Effects& effects) {
  state_.log_start = core.log_start().end;
  state_.log_end = core.log_end().end;
  Offset kept = state_.log_end;
  for (const raft::LogOperation& operation : effects.log) {
    if (const auto* cut = std::get_if<raft::TruncateLog>(&operation)) kept = std::min(kept, cut->new_end);
    const auto* append = std::get_if<raft::AppendLog>(&operation);
    if (append != nullptr && !state_.is_foreign) ledger_->OnAppended(append->batch);
  }
  // A damaged batch at the end is no intact copy, so the node may drop it.
  while (kept < state_.committed_end && state_.damaged_batches.contains(state_.committed_end)) {
    state_.committed_end = state_.damaged_batches.extract(state_.committed_end).mapped();
  }
  if (kept < state_.committed_end && !state_.is_foreign) {
    report_->Violate("keeps-copies", absl::StrCat("node ", node_, " has erased the committed metadata from offset ",
                                                  kept.value(), " to ", state_.committed_end.value()));
  }
  const Offset committed = std::min(core.high_watermark(), core.durable_end());
  for (Offset at = std::max(state_.committed_end, state_.log_start); at < committed && !state_.is_foreign;
       at = at + 1) {
    ledger_->OnCommitted(node_, at, core.EpochAt(at));
  }
  state_.committed_end = std::max(state_.committed_end, committed);
}

}  // namespace quorate::cluster_simulator
