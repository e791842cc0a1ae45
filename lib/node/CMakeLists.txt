# cluster: a node without Kafka's records: controller, registration, failure detection and an application's shards.
#
# The library also holds the folders of cluster/ that only a node uses. As libraries of their own, they would form a
# cycle with it, and each would instantiate the same templates again.
quorate_room(cluster
  SOURCES key_service.cc metadata_applier.cc publisher_hub.cc ../cluster/data_plane/hosted_shard.cc
          ../cluster/data_plane/lease_renewer.cc ../cluster/data_plane/messenger.cc
          ../cluster/data_plane/plane_threads.cc ../cluster/data_plane/shard_context.cc
          ../cluster/data_plane/shard_failures.cc ../cluster/data_plane/silent_followers.cc
          ../cluster/sharded_state/courier.cc ../cluster/sharded_state/message_calls.cc
  COLD_SOURCES broker_role.cc broker_settings.cc first_format.cc networks.cc node.cc node_impl.cc node_ports.cc
          protocol_server.cc status_board.cc cluster_member.cc declared_topics.cc member_adapters.cc member_plan.cc
          topic_router.cc worker_id_request.cc ../cluster/auth/access_control.cc ../cluster/auth/node_tls.cc
          ../cluster/auth/scram_users.cc ../cluster/auth/issuer_problems.cc ../cluster/auth/listed_users.cc
          ../cluster/sharded_state/host_list.cc ../cluster/sharded_state/replica_desk.cc
          ../cluster/sharded_state/admin/desk_calls.cc ../cluster/sharded_state/admin/partition_comparison.cc
          ../cluster/sharded_state/admin/partition_recovery.cc ../cluster/sharded_state/admin/topic_backup.cc
          expired_certificates.cc instance_port.cc instance_security.cc ../cluster/health/monitor/audience.cc
          ../cluster/sharded_state/known.cc ../cluster/sharded_state/plane.cc
          ../cluster/sharded_state/reconciler.cc ../cluster/sharded_state/replica.cc
          ../cluster/sharded_state/replica_table.cc ../cluster/sharded_state/controller_calls.cc
          ../cluster/health/monitor/check_health.cc ../cluster/health/monitor/cluster_survey.cc
          ../cluster/health/monitor/monitor.cc ../cluster/health/monitor/group_lag.cc
          ../cluster/health/monitor/node_health.cc ../cluster/health/monitor/node_problems.cc
          ../cluster/health/monitor/survey_target.cc ../cluster/reports/broker_probes.cc
          ../cluster/reports/broker_watch.cc ../cluster/reports/disk_probe.cc ../cluster/reports/log_reporter.cc
          ../cluster/reports/room_reporter.cc ../cluster/health/monitor/single_copies.cc
          advertised_names.cc ../cluster/sharded_state/admin/backup_pause.cc
          ../cluster/sharded_state/admin/message_actions.cc ../cluster/sharded_state/key_of_partition.cc
  SEEDED_SOURCES ../cluster/sharded_state/decisions.cc ../cluster/data_plane/log_memory.cc
          ../cluster/data_plane/shard_table.cc ../cluster/data_plane/term_keeper.cc
          ../cluster/sharded_state/recovery_marks.cc ../cluster/sharded_state/guards.cc ../cluster/data_plane/guards.cc
          ../cluster/health/monitor/in_sync.cc ../cluster/sharded_state/plane_health.cc
  DEPENDS quorate::http quorate::kafka_core quorate::member quorate::multiraft quorate::status)
if(NOT QUORATE_NODE)
  return()
endif()

# node: plugs the Kafka broker, OAuth and gRPC into that node.
quorate_room(node
  SOURCES kafka_feeds.cc record_access.cc
  COLD_SOURCES kafka_node.cc kafka_plane.cc log_dirs.cc record_settings.cc ../broker/oauth/node_tokens.cc
          former_broker.cc former_log_dirs.cc lost_metadata.cc lost_replicas.cc partial_copies.cc
          ../broker/reports/disk_report.cc
          ../broker/reports/journal_logs.cc transfer/import_checks.cc transfer/partition_export.cc
          transfer/partition_import.cc transfer/replica_importer.cc transfer/stopped_node.cc
          transfer/stored_metadata.cc transfer/node_backup.cc
  DEPENDS quorate::broker quorate::client quorate::cluster quorate::grpc quorate::kafka quorate::oauth)

# test_cluster: a library of its own, so that the linker leaves it out of programs that don't use TestCluster.
quorate_room(test_cluster
  SOURCES test_cluster/cluster_faults.cc test_cluster/leader_mover.cc test_cluster/test_cluster.cc
          test_cluster/test_properties.cc test_cluster/test_security.cc test_cluster/partition_simulator.cc
          test_cluster/simulated_partition.cc test_cluster/simulated_replica.cc
  DEPENDS quorate::node)
quorate_optimize_lightly(quorate_test_cluster)
# Applications get TestCluster by linking quorate::node.
target_link_libraries(quorate_node INTERFACE quorate::test_cluster)
