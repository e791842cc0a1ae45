quorate_test(broker
  SOURCES cluster_clients.cc cluster_controller.cc cluster_link.cc controlled_shutdown_test.cc replicas/dormant_test.cc
          replication/fetch_session_client_test.cc replication/fetchers_test.cc coordinator/group_batches_test.cc
          coordinator/coordinator_shards_test.cc coordinator/group_loader_test.cc replicas/invariants_test.cc
          ../cluster/replication/isr_proposals_test.cc lifecycle_test.cc
          replicas/affected_partitions_test.cc replicas_cluster.cc replicas/replicas_crash_test.cc
          serve/replicas_fetch_test.cc replicas/partition_test.cc serve/replicas_offsets_test.cc
          serve/replicas_produce_test.cc replicas/replicas_threads_test.cc replication/replication_test.cc
          replicas/housekeeping_test.cc serve/codecs_test.cc replicas/producer_state_test.cc
          replicas/replica_failures_test.cc replicas/agreed_deletion_test.cc replicas/partition_table_test.cc
          replicas/removed_replicas_test.cc coordinator/transactions_test.cc replicas/aborted_transactions_test.cc
          share_delivery/share_locks_test.cc
  DEPENDS quorate::broker quorate::controller quorate::testing)
quorate_test(broker_in_nodes PROGRAM node SOURCES replicas/log_doubts_test.cc)
