# cluster: a node without Kafka's records: controller, registration, failure detection and an application's shards.
#
# The library also holds the modules around node. As libraries of their own, they would form a cycle with it, and each
# would instantiate the same templates again.
quorate_room(cluster
  SOURCES key_service.cc metadata_applier.cc publisher_hub.cc
          ../shards/hosted_shard.cc ../shards/lease_renewer.cc ../shards/messenger.cc
          ../shards/plane_threads.cc ../shards/shard_context.cc ../shards/shard_failures.cc
  COLD_SOURCES broker_role.cc broker_settings.cc first_format.cc networks.cc node.cc
          node_impl.cc node_ports.cc protocol_server.cc status_board.cc
          cluster_member.cc declared_topics.cc member_adapters.cc member_plan.cc topic_router.cc worker_id_request.cc
          ../auth/access_control.cc ../auth/node_tls.cc ../auth/scram_users.cc
          ../auth/issuer_problems.cc ../auth/listed_users.cc
          ../raft_topics/host_list.cc ../raft_topics/replica_desk.cc ../raft_topics/admin/desk_calls.cc
          ../raft_topics/admin/partition_comparison.cc
          ../raft_topics/admin/partition_recovery.cc ../raft_topics/admin/topic_backup.cc
          instance_port.cc ../raft_topics/known.cc ../raft_topics/plane.cc ../raft_topics/reconciler.cc
          ../raft_topics/replica.cc ../raft_topics/replica_table.cc ../raft_topics/controller_calls.cc
          ../monitor/check_health.cc ../monitor/cluster_survey.cc ../monitor/monitor.cc
          ../monitor/group_lag.cc ../monitor/node_health.cc ../monitor/node_problems.cc ../monitor/survey_target.cc
          ../reports/broker_probes.cc ../reports/broker_watch.cc ../reports/disk_probe.cc
          ../reports/log_reporter.cc advertised_names.cc
  SEEDED_SOURCES ../raft_topics/decisions.cc ../shards/log_memory.cc ../shards/shard_table.cc ../shards/term_keeper.cc
          ../raft_topics/recovery_marks.cc ../raft_topics/guards.cc ../shards/guards.cc
          ../monitor/in_sync.cc ../raft_topics/plane_health.cc
  DEPENDS quorate::http quorate::kafka_core quorate::member quorate::multiraft quorate::status)
if(NOT QUORATE_NODE)
  return()
endif()

# node: plugs the Kafka broker, OAuth and gRPC into that node.
quorate_room(node
  SOURCES record_access.cc
  COLD_SOURCES kafka_node.cc kafka_plane.cc log_dirs.cc record_settings.cc ../auth/node_tokens.cc
          former_log_dirs.cc lost_metadata.cc lost_replicas.cc ../reports/disk_report.cc ../reports/journal_logs.cc
          ../transfer/import_checks.cc ../transfer/partition_export.cc ../transfer/partition_import.cc
          ../transfer/replica_importer.cc ../transfer/stopped_node.cc ../transfer/stored_metadata.cc
  DEPENDS quorate::broker quorate::client quorate::cluster quorate::grpc quorate::kafka quorate::oauth)

# test_cluster: a library of its own, so that the linker leaves it out of programs that don't use TestCluster.
quorate_room(test_cluster
  SOURCES ../test_cluster/cluster_faults.cc ../test_cluster/leader_mover.cc ../test_cluster/test_cluster.cc
          ../test_cluster/test_properties.cc ../test_cluster/test_security.cc
  DEPENDS quorate::node)
quorate_optimize_lightly(quorate_test_cluster)
# Applications get TestCluster by linking quorate::node.
target_link_libraries(quorate_node INTERFACE quorate::test_cluster)
