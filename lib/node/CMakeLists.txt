# node: controller and broker in one embeddable object.
#
# The library also holds the six modules around node, because applications get all of them from quorate::node. As
# libraries of their own, they would form a cycle with it, and each would instantiate the same templates again.
quorate_room(node
  SOURCES metadata_applier.cc publisher_hub.cc record_access.cc
          ../shards/hosted_shard.cc ../shards/lease_renewer.cc ../shards/messenger.cc
  COLD_SOURCES broker_role.cc broker_settings.cc kafka_plane.cc first_format.cc log_dirs.cc networks.cc node.cc
          node_impl.cc node_ports.cc status_board.cc
          ../auth/access_control.cc ../auth/node_tls.cc ../auth/node_tokens.cc ../auth/scram_users.cc
          ../auth/listed_users.cc
          ../monitor/check_health.cc ../monitor/cluster_survey.cc ../monitor/monitor.cc
          ../monitor/group_lag.cc ../monitor/in_sync.cc ../monitor/survey_target.cc
          ../reports/broker_probes.cc ../reports/broker_watch.cc ../reports/disk_report.cc ../reports/journal_logs.cc
          ../reports/log_reporter.cc
          ../test_cluster/cluster_faults.cc ../test_cluster/leader_mover.cc ../test_cluster/test_cluster.cc
          ../test_cluster/test_properties.cc ../test_cluster/test_security.cc
          ../transfer/import_checks.cc ../transfer/partition_export.cc ../transfer/partition_import.cc
          ../transfer/replica_importer.cc ../transfer/stopped_node.cc ../transfer/stored_metadata.cc
  SEEDED_SOURCES ../shards/log_memory.cc ../shards/shard_table.cc
  DEPENDS quorate::broker quorate::client quorate::config quorate::controller quorate::groups quorate::grpc quorate::journal
          quorate::http quorate::kafka quorate::metadata quorate::oauth quorate::quorum quorate::requests quorate::storage)
