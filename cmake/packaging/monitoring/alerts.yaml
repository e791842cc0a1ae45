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
      - alert: QuorateUnavailable
        expr: max by (job, kind) (quorate_health_problems{kind=~"no_quorum|history_conflict|partitions_offline|leader_lacks_records|under_min_isr|disk_offline|disk_full"}) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The cluster refuses some requests: {{ $labels.kind }}"
          description: Run quorate health for the remedy.
      - alert: QuorateAtRisk
        expr: max by (job, kind) (quorate_health_problems{kind!~"no_quorum|history_conflict|partitions_offline|leader_lacks_records|under_min_isr|disk_offline|disk_full|certificate_expiring"}) > 0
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
