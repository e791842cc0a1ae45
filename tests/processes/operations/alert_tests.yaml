# For `promtool test rules`. Each case lists all alerts that fire. monitoring.py runs it in its mode `prometheus`.
rule_files: [../../../cmake/packaging/monitoring/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a healthy cluster raises nothing
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x400}
      - {series: 'quorate_node_ready{job="quorate",instance="a"}', values: 0x3 1x400}
      - {series: 'quorate_health_problems{job="quorate",kind="under_replicated"}', values: 1x3 0x400}
      - {series: 'quorate_health_notices{job="quorate",kind="two_voters"}', values: 1x20 0x400}
      - {series: 'quorate_groups_omitted{job="quorate"}', values: 1x3 0x400}
      - {series: 'quorate_build_info{job="quorate",instance="a",release="1"}', values: 1x400}
      - {series: 'quorate_build_info{job="quorate",instance="b",release="1"}', values: 1x400}
      - {series: 'quorate_version_level{job="quorate"}', values: 8x400}
      - {series: 'quorate_version_level_max{job="quorate"}', values: 8x400}
      - {series: 'quorate_logins_failed_total{job="quorate"}', values: 0+1x400}
      - {series: 'quorate_group_lag_records{job="quorate"}', values: 900000-1000x400}
      - {series: 'quorate_group_partition_lag_records{job="quorate"}', values: 900000-1000x400}
      - {series: 'quorate_disk_free_bytes{job="quorate"}', values: 9000x400}
      - {series: 'quorate_disk_reserve_bytes{job="quorate"}', values: 100x400}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[400m])', eval_time: 400m, exp_samples: []}

  - name: silence is an alert
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 0x10}
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="QuorateNodeDown",severity="warning"}', value: 1}
          - {labels: '{alertname="QuorateNoMetrics",severity="critical"}', value: 1}

  - name: each problem raises one alert, by its severity
    interval: 1m
    input_series:
      - {series: 'quorate_node_ready{job="quorate"}', values: 1x10}
      - {series: 'quorate_health_problems{job="quorate",instance="a",kind="brokers_down"}', values: 1x10}
      - {series: 'quorate_health_problems{job="quorate",instance="b",kind="brokers_down"}', values: 1x10}
      - {series: 'quorate_health_problems{job="quorate",kind="import_pending"}', values: 1x10}
      - {series: 'quorate_health_problems{job="quorate",kind="no_leader"}', values: 1x10}
      - {series: 'quorate_health_problems{job="quorate",kind="voter_lost"}', values: 1x10}
      - {series: 'quorate_health_problems{job="quorate",kind="certificate_expiring"}', values: 1x10}
    promql_expr_test:
      - expr: count by (alertname, kind) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="QuorateUnavailable",kind="brokers_down"}', value: 1}
          - {labels: '{alertname="QuorateUnavailable",kind="import_pending"}', value: 1}
          - {labels: '{alertname="QuorateUnavailable",kind="no_leader"}', value: 1}
          - {labels: '{alertname="QuorateAtRisk",kind="voter_lost"}', value: 1}
          - {labels: '{alertname="QuorateCertificateExpires"}', value: 1}

  - name: a wrong or stopped replica is critical after five minutes, and raises no warning
    interval: 1m
    input_series:
      - {series: 'quorate_node_ready{job="quorate"}', values: 1x10}
      - {series: 'quorate_health_problems{job="quorate",kind="replica_unsound"}', values: 1x10}
      - {series: 'quorate_health_problems{job="quorate",kind="database_unsound"}', values: 1x10}
      - {series: 'quorate_health_problems{job="quorate",kind="raft_replica_failed"}', values: 1x10}
      - {series: 'quorate_health_problems{job="quorate",kind="not_open"}', values: 1x10}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - expr: count by (alertname, severity, kind) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="QuorateReplicaFailed",severity="critical",kind="replica_unsound"}', value: 1}
          - {labels: '{alertname="QuorateReplicaFailed",severity="critical",kind="database_unsound"}', value: 1}
          - {labels: '{alertname="QuorateReplicaFailed",severity="critical",kind="raft_replica_failed"}', value: 1}
          - {labels: '{alertname="QuorateReplicaFailed",severity="critical",kind="not_open"}', value: 1}

  - name: every other rule fires
    interval: 1m
    input_series:
      - {series: 'quorate_node_ready{job="quorate"}', values: 0x400}
      - {series: 'quorate_health_notices{job="quorate",kind="two_voters"}', values: 1x400}
      - {series: 'quorate_groups_omitted{job="quorate"}', values: 1x400}
      - {series: 'quorate_build_info{job="quorate",instance="a",release="1"}', values: 1x400}
      - {series: 'quorate_build_info{job="quorate",instance="b",release="2"}', values: 1x400}
      - {series: 'quorate_version_level{job="quorate"}', values: 7x400}
      - {series: 'quorate_version_level_max{job="quorate"}', values: 8x400}
      - {series: 'quorate_logins_failed_total{job="quorate"}', values: 0+60x400}
      - {series: 'quorate_share_records_total{job="quorate",event="exhausted"}', values: 0x395 1x5}
      - {series: 'quorate_group_lag_records{job="quorate"}', values: 20000+10x400}
      - {series: 'quorate_group_partition_lag_records{job="quorate"}', values: 20000x400}
      - {series: 'quorate_disk_free_bytes{job="quorate"}', values: 5000-10x400}
      - {series: 'quorate_disk_reserve_bytes{job="quorate"}', values: 100x400}
      - {series: 'quorate_replicas_damaged{job="quorate"}', values: 1x400}
      - {series: 'quorate_quorum_damaged{job="quorate"}', values: 1x400}
      - {series: 'quorate_quorum_leader_changes_total{job="quorate"}', values: 0+1x400}
      - {series: 'quorate_journal_flush_duration_seconds_bucket{job="quorate",le="0.5"}', values: 0x400}
      - {series: 'quorate_journal_flush_duration_seconds_bucket{job="quorate",le="1"}', values: 0+9x400}
      - {series: 'quorate_journal_flush_duration_seconds_bucket{job="quorate",le="+Inf"}', values: 0+9x400}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 400m
        exp_samples:
          - {labels: '{alertname="QuorateNodeNotReady"}', value: 1}
          - {labels: '{alertname="QuorateDiskFillsUp"}', value: 1}
          - {labels: '{alertname="QuorateDamagedReplicas"}', value: 1}
          - {labels: '{alertname="QuorateDamagedMetadata"}', value: 1}
          - {labels: '{alertname="QuorateFrequentElections"}', value: 1}
          - {labels: '{alertname="QuorateSlowDisk"}', value: 1}
          - {labels: '{alertname="QuorateGroupFallsBehind"}', value: 1}
          - {labels: '{alertname="QuoratePartitionStalls"}', value: 1}
          - {labels: '{alertname="QuorateLagUnknown"}', value: 1}
          - {labels: '{alertname="QuorateSetupNotice"}', value: 1}
          - {labels: '{alertname="QuorateMixedReleases"}', value: 1}
          - {labels: '{alertname="QuorateLevelHeldBack"}', value: 1}
          - {labels: '{alertname="QuorateLoginsFail"}', value: 1}
          - {labels: '{alertname="QuorateShareRecordsGivenUp"}', value: 1}
