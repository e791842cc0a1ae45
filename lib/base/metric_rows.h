// File: base/metric_rows.h
//
// Every metric that a node can export, one row each. The rows yield the table in docs/manual/metrics.md,
// and MetricsBuilder accepts no other metric. They are constants, so any thread may read them.
#ifndef QUORATE_BASE_METRIC_ROWS_H_
#define QUORATE_BASE_METRIC_ROWS_H_

#include <algorithm>
#include <cstddef>

#include "absl/strings/string_view.h"
#include "quorate/metrics.h"

namespace quorate {

struct MetricRow {
  [[nodiscard]] constexpr size_t label_count() const {
    return labels.empty() ? 0 : static_cast<size_t>(std::count(labels.begin(), labels.end(), ',')) + 1;
  }

  absl::string_view name;
  MetricType type;
  absl::string_view labels;  // the labels' names, separated by ", "
  absl::string_view help;
  absl::string_view note;  // Markdown that only the manual shows, after `help`
};

constexpr MetricRow GaugeRow(absl::string_view name, absl::string_view labels, absl::string_view help,
                             absl::string_view note = {}) {
  return {name, MetricType::kGauge, labels, help, note};
}
constexpr MetricRow CounterRow(absl::string_view name, absl::string_view labels, absl::string_view help,
                               absl::string_view note = {}) {
  return {name, MetricType::kCounter, labels, help, note};
}
constexpr MetricRow HistogramRow(absl::string_view name, absl::string_view labels, absl::string_view help,
                                 absl::string_view note = {}) {
  return {name, MetricType::kHistogram, labels, help, note};
}

inline constexpr MetricRow kMetricRows[] = {
    // ---- Node ----
    GaugeRow("quorate_node_info", "cluster_id, node_id", "Always 1; the labels name this node."),
    GaugeRow("quorate_build_info", "release", "Always 1; the label names this node's release."),
    GaugeRow("quorate_node_ready", "", "1 if /health/ready succeeds."),
    GaugeRow("quorate_controller_active", "", "1 if this node is the active controller."),
    GaugeRow("quorate_memory_limit_bytes", "", "The memory from which the default budgets are derived."),
    GaugeRow("quorate_series_omitted", "metric", "Series that a metric lacks because of its limit.",
             "`metric` is `topic` or `group_partition_lag_records`."),

    // ---- Cluster, as each node sees it ----
    GaugeRow("quorate_health_problems", "kind", "The cluster's problems, as this node sees them.",
             "`kind` is [a problem's kind](#check-health)."),
    GaugeRow("quorate_health_notices", "kind", "Likewise, the findings that have the severity of a notice."),
    GaugeRow("quorate_version_level", "", "The cluster's level of quorate.version."),
    GaugeRow("quorate_version_level_max", "", "The highest level of quorate.version that this node supports."),
    GaugeRow("quorate_brokers", "state", "Registered brokers.",
             "`state` is `running`, `fenced`, or `unknown` without a quorum."),
    GaugeRow("quorate_topics", "", "Topics in the cluster."),
    GaugeRow("quorate_partitions", "", "Partitions in the cluster."),
    GaugeRow("quorate_partitions_offline", "", "Partitions without a leader."),
    GaugeRow("quorate_partitions_under_replicated", "", "Partitions with a leader and a replica that is out of sync."),
    GaugeRow("quorate_partitions_under_min_isr", "", "Under-replicated partitions that are below min.insync.replicas."),

    // ---- Quorum ----
    GaugeRow("quorate_quorum_has_leader", "", "1 if this node knows a leader."),
    GaugeRow("quorate_quorum_is_leader", "", "1 if this node leads."),
    GaugeRow("quorate_quorum_halted", "", "1 if this node has stopped itself."),
    GaugeRow("quorate_quorum_damaged", "", "1 while damage in the log or a snapshot awaits repair."),
    CounterRow("quorate_quorum_repairs_total", "", "Repairs of this node's log and snapshots."),
    GaugeRow("quorate_quorum_epoch", "", "The leader epoch."),
    GaugeRow("quorate_quorum_voters", "", "The size of the voter set."),
    CounterRow("quorate_quorum_leader_changes_total", "", "New leaders that this node has seen."),
    GaugeRow("quorate_quorum_silence_timeout_seconds", "",
             "How long this follower waits for a silent leader; 0 in other roles."),
    GaugeRow("quorate_quorum_log_end_offset", "", "The end of this node's log."),
    GaugeRow("quorate_quorum_high_watermark", "", "The end of the committed records."),
    GaugeRow("quorate_quorum_applied_offset", "", "The end of the applied records."),
    GaugeRow("quorate_quorum_voter_lag_records", "voter", "Committed records that a voter lacks; only on the leader."),
    HistogramRow("quorate_quorum_commit_duration_seconds", "", "From a proposal to its commit, on the leader."),
    HistogramRow("quorate_quorum_append_duration_seconds", "",
                 "From an append to the log until it is on this node's disk."),

    // ---- A QuorumHost ----
    GaugeRow("quorate_host_groups", "state", "The groups of a QuorumHost.",
             "`state` is `stored`, `open`, `leading` or `asleep`."),
    GaugeRow("quorate_host_groups_with_problem", "kind", "The groups that have a problem on this host.",
             "`kind` is [a problem's kind](many-groups.md#problems)."),
    GaugeRow("quorate_host_peer_up", "host", "1 if this host and that one hear each other."),
    GaugeRow("quorate_host_oldest_work_seconds", "", "The age of this host's oldest unfinished work."),
    GaugeRow("quorate_host_level", "", "The lowest level of the open groups."),
    GaugeRow("quorate_host_memory_bytes", "", "What the groups use of the option memory_bytes."),
    GaugeRow("quorate_host_log_bytes", "", "The size of all groups' logs."),
    GaugeRow("quorate_host_log_disk_bytes", "", "The same with what isn't freed yet."),
    CounterRow("quorate_host_log_syncs_total", "", "Syncs of the groups' shared log."),
    CounterRow("quorate_host_messages_sent_total", "", "Messages that the groups have sent."),

    // ---- Requests ----
    HistogramRow("quorate_request_duration_seconds", "api",
                 "Time from a request's arrival to its response, including any wait that the client requested.",
                 "An API appears after its first request; replication is `FollowerFetch`."),
    CounterRow("quorate_request_bytes_total", "api", "Bytes of requests.", "`api` is as above."),
    CounterRow("quorate_response_bytes_total", "api", "Bytes of responses.", "`api` is as above."),
    CounterRow("quorate_requests_refused_total", "", "Requests that made the server close their connection."),
    GaugeRow("quorate_connections", "", "Open connections that use the Kafka protocol."),
    CounterRow("quorate_connections_refused_total", "", "Connections that were refused because of a connection limit."),
    CounterRow("quorate_logins_total", "", "Successful SASL logins."),
    CounterRow("quorate_logins_failed_total", "", "SASL logins that were refused."),
    CounterRow("quorate_access_denied_total", "", "Operations that the authorizer refused.",
               "Only with an authorizer."),
    CounterRow("quorate_throttled_total", "quota", "Requests and connections that were over a quota.",
               "`quota` is the quota's key."),

    // ---- Records ----
    CounterRow("quorate_produced_records_total", "", "Records that this broker accepted as a leader."),
    CounterRow("quorate_produced_bytes_total", "", "Bytes of batches that this broker accepted as a leader."),
    CounterRow("quorate_produce_errors_total", "error", "Produced batches that failed, by error code.",
               "A code appears after its first failure."),
    CounterRow("quorate_topic_produced_records_total", "topic", "Records that this broker accepted, by topic."),
    CounterRow("quorate_topic_produced_bytes_total", "topic", "Bytes of batches that this broker accepted, by topic."),
    CounterRow("quorate_topic_fetched_bytes_total", "topic", "Bytes of batches that consumers got from this broker."),
    GaugeRow("quorate_topic_log_bytes", "topic", "The records of a topic's replicas on this broker."),
    GaugeRow("quorate_broker_replicas", "", "Replicas on this broker."),
    GaugeRow("quorate_broker_leaders", "", "Partitions that this broker leads."),
    GaugeRow("quorate_replicas_damaged", "", "Replicas on this broker that have corrupt records."),
    GaugeRow("quorate_shards_led", "", "Partitions that this node's data plane owns or leads."),
    GaugeRow("quorate_shards_waiting", "", "Partitions that are assigned to this node, and wait for a lease."),
    GaugeRow("quorate_shards_followed", "", "Partitions that this node's data plane follows."),
    CounterRow("quorate_lease_renewals_total", "", "Renewals of this node's leases. One covers all its partitions."),
    GaugeRow("quorate_data_plane_stuck", "",
             "1 while a call of the data plane takes so long that the broker is fenced."),
    CounterRow("quorate_log_truncations_total", "", "Log truncations that made a replica match its leader."),
    GaugeRow("quorate_oldest_open_transaction_seconds", "", "Age of the oldest open transaction on this broker."),

    // ---- Disk ----
    GaugeRow("quorate_disk_free_bytes", "path", "Free space of a data directory's file system."),
    GaugeRow("quorate_disk_size_bytes", "path", "The file system's size."),
    GaugeRow("quorate_disk_reserve_bytes", "path", "The free space at which records are refused."),
    GaugeRow("quorate_log_bytes", "", "The records of all replicas on this broker."),
    HistogramRow("quorate_journal_flush_duration_seconds", "", "Duration of each sync of the write-ahead log."),

    // ---- TLS ----
    GaugeRow("quorate_tls_certificate_expiry_seconds", "listener, store",
             "When a listener's certificate expires, as Unix time.", "`store` is `key` or `trust`."),

    // ---- Groups ----
    GaugeRow(
        "quorate_group_lag_records", "group, topic",
        "Records after the committed offsets, or that a share group hasn't finished; only on the group's coordinator."),
    GaugeRow("quorate_group_partition_lag_records", "group, topic, partition", "The same for each partition."),
    CounterRow("quorate_group_rebalances_total", "", "Rebalances of the groups that this broker coordinates."),
    GaugeRow("quorate_groups_omitted", "", "This coordinator's groups whose lag is unknown, or beyond the limits."),
    CounterRow("quorate_share_records_total", "event", "What has happened to share groups' records on this broker.",
               "`event` is `delivered`, `accepted`, `rejected`, `released`, `expired` (its lock) or `exhausted` (given "
               "up at the delivery limit)."),
    GaugeRow("quorate_share_sessions", "", "Share consumers that fetch from this broker."),
};

}  // namespace quorate

#endif  // QUORATE_BASE_METRIC_ROWS_H_
