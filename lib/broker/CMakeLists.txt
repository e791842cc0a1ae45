# broker: a broker's life in the cluster, its replicas, and the ISRs of what it leads.
quorate_room(broker
  SOURCES affected_partitions.cc batch_walk.cc node_replicas.cc partition_table.cc
          broker_metrics.cc producer_snapshots.cc coordinator/coordinator_shard.cc coordinator/coordinator_shards.cc
          coordinator/coordinator_loader.cc producer_budget.cc remote_requests.cc
          coordinator/node_transactions.cc coordinator/transaction_verifier.cc
          lifecycle/lifecycle.cc lifecycle/log_doubts.cc lifecycle/metadata_lease.cc lifecycle/strays.cc
          replication/fetch_session_client.cc replication/fetchers.cc replication/isr_keeper.cc
          replication/fetched_batches.cc
          replication/isr_proposals.cc replication/wakeups.cc serve/fetch_partition.cc serve/fetch_session.cc
          serve/leader_hints.cc serve/offset_handlers.cc serve/produce_handler.cc serve/producer_id_pool.cc
          aborted_transactions.cc lost_markers.cc marker_search.cc replication/log_comparison.cc replication/peer_polls.cc
          share/node_shares.cc share/share_delivery.cc share/share_offsets.cc share/share_state_client.cc
  SEEDED_SOURCES housekeeping.cc partition.cc coordinator/marker_writer.cc share/share_partition.cc
  DEPENDS quorate::groups quorate::metadata quorate::journal quorate::partition quorate::shares quorate::transactions
          quorate::wire)
