#include "quorum/context/quorum_metrics.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/metrics_builder.h"

namespace quorate::quorum {

void QuorumMetrics::Collect(const QuorumDescription& quorum, MetricsBuilder* out) const {
  const bool leads = quorum.role == ReplicaRole::kLeader;
  out->Gauge("quorate_quorum_has_leader", quorum.leader != kNoNode);
  out->Gauge("quorate_quorum_is_leader", leads);
  out->Gauge("quorate_quorum_halted", !quorum.fault.ok());
  out->Gauge("quorate_quorum_epoch", quorum.epoch.value());
  out->Gauge("quorate_quorum_voters", quorum.voters.size());
  out->Gauge("quorate_quorum_silence_timeout_seconds", absl::ToDoubleSeconds(quorum.silence_timeout));
  out->Gauge("quorate_quorum_log_end_offset", quorum.log_end.value());
  out->Gauge("quorate_quorum_high_watermark", quorum.high_watermark.value());
  out->Gauge("quorate_quorum_applied_offset", quorum.applied_end.value());
  for (const ReplicaStatus& voter : quorum.voters) {
    if (!leads) break;
    const int64_t lag = std::max<int64_t>(quorum.high_watermark - std::max(voter.log_end, Offset(0)), 0);
    out->Gauge("quorate_quorum_voter_lag_records", lag, absl::StrCat(voter.key.id.value()));
  }
  out->Gauge("quorate_quorum_damaged", !quorum.damage.empty());
  out->Counter("quorate_quorum_repairs_total", repairs);
  out->Counter("quorate_quorum_leader_changes_total", leader_changes);
  out->Histogram("quorate_quorum_commit_duration_seconds", commit_duration);
  out->Histogram("quorate_quorum_append_duration_seconds", append_duration);
}

}  // namespace quorate::quorum
