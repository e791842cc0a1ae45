quorate_test(broker
  SOURCES cluster_clients.cc cluster_controller.cc cluster_link.cc controlled_shutdown_test.cc
          dormant_test.cc fetch_session_client_test.cc fetchers_test.cc group_batches_test.cc coordinator_shards_test.cc
          group_loader_test.cc invariants_test.cc isr_keeper_test.cc isr_proposals_test.cc lifecycle_test.cc
          affected_partitions_test.cc replicas_cluster.cc replicas_crash_test.cc replicas_fetch_test.cc partition_test.cc
          replicas_offsets_test.cc replicas_produce_test.cc replicas_threads_test.cc replication_test.cc housekeeping_test.cc
          codecs_test.cc producer_state_test.cc replica_failures_test.cc agreed_deletion_test.cc partition_table_test.cc
          removed_replicas_test.cc transactions_test.cc aborted_transactions_test.cc share_locks_test.cc
  DEPENDS quorate::broker quorate::controller quorate::testing)
quorate_test(broker_in_nodes PROGRAM node SOURCES log_doubts_test.cc)
