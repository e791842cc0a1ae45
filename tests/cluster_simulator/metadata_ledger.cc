#include "cluster_simulator/metadata_ledger.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"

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
}

void MetadataWatch::OnStep(const raft::Core& core, const raft::Effects& effects) {
  state_.log_start = core.log_start().end;
  state_.log_end = core.log_end().end;
  Offset kept = state_.log_end;
  for (const raft::LogOperation& operation : effects.log) {
    if (const auto* cut = std::get_if<raft::TruncateLog>(&operation)) kept = std::min(kept, cut->new_end);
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
