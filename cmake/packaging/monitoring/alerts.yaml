# Alert rules for Prometheus. They expect a Prometheus job named quorate that scrapes all nodes of one cluster.
groups:
  - name: quorate
    rules:
      - alert: QuorateNodeDown
        expr: up{job="quorate"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} doesn't respond"
      - alert: QuorateNoMetrics
        expr: absent(quorate_node_ready{job="quorate"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No node reports metrics, so no other rule can tell the cluster's state
      - alert: QuorateNodeNotReady
        expr: quorate_node_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} isn't ready; /health/ready gives the cause"
      - alert: QuorateUnavailable
        expr: max by (job, kind) (quorate_health_problems{kind=~"no_quorum|no_leader|halted|groups_not_ready|raft_recovery_waits|raft_topic_hidden|history_conflict|partitions_offline|partitions_without_majority|partitions_failing|partitions_waiting|import_pending|leader_lacks_records|under_min_isr|disk_offline|disk_full|records_refused|issuer_keys_missing|limit_reached|auto_create_failed|brokers_down"}) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The cluster refuses some requests: {{ $labels.kind }}"
          description: Run quorate health for the remedy.
      - alert: QuorateReplicaFailed
        expr: max by (job, kind) (quorate_health_problems{kind=~"replica_unsound|database_unsound|raft_replica_failed|not_open"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A replica is wrong, or has stopped: {{ $labels.kind }}"
          description: Run quorate health for the remedy.
      - alert: QuorateAtRisk
        expr: max by (job, kind) (quorate_health_problems{kind!~"no_quorum|no_leader|halted|groups_not_ready|raft_recovery_waits|raft_topic_hidden|history_conflict|partitions_offline|partitions_without_majority|partitions_failing|partitions_waiting|import_pending|leader_lacks_records|under_min_isr|disk_offline|disk_full|records_refused|issuer_keys_missing|limit_reached|auto_create_failed|brokers_down|replica_unsound|database_unsound|raft_replica_failed|not_open|certificate_expiring"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster has less redundancy or space than it should: {{ $labels.kind }}"
          description: Run quorate health for the remedy.
      - alert: QuorateCertificateExpires
        expr: max by (job) (quorate_health_problems{kind="certificate_expiring"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A TLS certificate expires soon, or has expired
          description: Run quorate health to see the affected node and the expiry date.
      - alert: QuorateDiskFillsUp
        expr: predict_linear(quorate_disk_free_bytes[2h], 6 * 3600) < quorate_disk_reserve_bytes
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.path }} on {{ $labels.instance }} will be full within six hours"
      - alert: QuorateDamagedReplicas
        expr: quorate_replicas_damaged > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has corrupt records that it couldn't restore from another replica"
      - alert: QuorateDamagedMetadata
        expr: quorate_quorum_damaged > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a corrupt metadata log or snapshot that it couldn't repair"
      - alert: QuorateFrequentElections
        expr: max by (job) (increase(quorate_quorum_leader_changes_total[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: The quorum keeps changing its leader; check the controllers' disks and network
      - alert: QuorateSlowDisk
        expr: histogram_quantile(0.99, rate(quorate_journal_flush_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Flushes on {{ $labels.instance }} take {{ $value | humanizeDuration }}"
      - alert: QuorateGroupFallsBehind
        expr: min_over_time(quorate_group_lag_records[15m]) > 10000 and delta(quorate_group_lag_records[15m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.group }} falls behind on {{ $labels.topic }}"
      - alert: QuoratePartitionStalls
        expr: min_over_time(quorate_group_partition_lag_records[30m]) > 10000 and resets(quorate_group_partition_lag_records[30m]) == 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: "The lag of {{ $labels.group }} in {{ $labels.topic }}-{{ $labels.partition }} never falls"
      - alert: QuorateLagUnknown
        expr: quorate_groups_omitted > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't report the lag of some groups"
      - alert: QuorateShareRecordsGivenUp
        expr: increase(quorate_share_records_total{event="exhausted"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A share group has given records up; event=share_records_given_up on {{ $labels.instance }} names them"
      - alert: QuorateSetupNotice
        expr: max by (job, kind) (quorate_health_notices) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "The cluster's setup may be a mistake: {{ $labels.kind }}"
      - alert: QuorateMixedReleases
        expr: count by (job) (count by (job, release) (quorate_build_info)) > 1
        for: 6h
        labels: {severity: info}
        annotations:
          summary: The nodes run different releases
      - alert: QuorateLevelHeldBack
        expr: max by (job) (quorate_version_level) < min by (job) (quorate_version_level_max)
        for: 6h
        labels: {severity: info}
        annotations:
          summary: All nodes support a higher quorate.version; see event=quorate_version_waits and quorate.version.max
      - alert: QuorateLoginsFail
        expr: sum by (job) (rate(quorate_logins_failed_total[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Logins keep failing; event=login_failed names the users
