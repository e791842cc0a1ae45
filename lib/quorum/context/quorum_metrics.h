// File: quorum/context/quorum_metrics.h
//
// The metrics of one quorum member. The engine updates the fields; Collect derives the other metrics from a
// QuorumDescription.
//
// Thread-safe.
#ifndef QUORATE_QUORUM_CONTEXT_QUORUM_METRICS_H_
#define QUORATE_QUORUM_CONTEXT_QUORUM_METRICS_H_

#include "base/metrics.h"
#include "quorate/quorum_node.h"

namespace quorate::quorum {

struct QuorumMetrics {
  LatencyHistogram commit_duration;
  LatencyHistogram append_duration;
  EventCounter leader_changes;
  EventCounter repairs;

  void Collect(const QuorumDescription& quorum, MetricsBuilder* out) const;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_QUORUM_METRICS_H_
