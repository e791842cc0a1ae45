# broker_core: what a broker does whichever topics it hosts: it registers, sends heartbeats, and proposes ISRs.
quorate_room(broker_core
  SOURCES lifecycle/lifecycle.cc replication/isr_keeper.cc replication/isr_proposals.cc serve/producer_id_pool.cc
  DEPENDS quorate::config quorate::metadata quorate::partition)
quorate_optimize_lightly(quorate_broker_core)
if(NOT QUORATE_NODE)
  return()
endif()

# broker: the replicas of Kafka's topics, and their coordinators.
quorate_room(broker
  SOURCES affected_partitions.cc batch_walk.cc node_replicas.cc partition_table.cc
          broker_metrics.cc producer_snapshots.cc coordinator/coordinator_shard.cc coordinator/coordinator_shards.cc
          coordinator/coordinator_loader.cc producer_budget.cc remote_requests.cc
          coordinator/node_transactions.cc coordinator/transaction_verifier.cc
          lifecycle/log_doubts.cc lifecycle/metadata_lease.cc lifecycle/strays.cc
          replication/fetch_session_client.cc replication/fetchers.cc
          replication/fetched_batches.cc
          replication/wakeups.cc serve/fetch_partition.cc serve/fetch_session.cc
          serve/leader_hints.cc serve/offset_handlers.cc serve/produce_handler.cc
          aborted_transactions.cc lost_markers.cc marker_search.cc replication/log_comparison.cc replication/peer_polls.cc
          share/node_shares.cc share/share_delivery.cc share/share_offsets.cc share/share_state_client.cc
  SEEDED_SOURCES housekeeping.cc partition.cc coordinator/marker_writer.cc share/share_partition.cc
  DEPENDS quorate::groups quorate::metadata quorate::journal quorate::partition quorate::shares quorate::transactions
          quorate::broker_core quorate::wire)
