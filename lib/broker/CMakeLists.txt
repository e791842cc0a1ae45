# broker: the replicas of Kafka's topics, and their coordinators.
quorate_room(broker
  SOURCES replicas/affected_partitions.cc replicas/batch_walk.cc replicas/node_replicas.cc replicas/partition_table.cc
          replicas/broker_metrics.cc replicas/producer_snapshots.cc coordinator/coordinator_shard.cc
          coordinator/coordinator_shards.cc coordinator/coordinator_loader.cc replicas/producer_budget.cc
          replicas/remote_requests.cc coordinator/node_transactions.cc coordinator/transaction_verifier.cc
          replicas/log_doubts.cc replicas/metadata_lease.cc replicas/strays.cc replication/fetch_session_client.cc
          replication/fetchers.cc replication/fetched_batches.cc replication/wakeups.cc serve/fetch_partition.cc
          serve/fetch_session.cc serve/leader_hints.cc serve/offset_handlers.cc serve/produce_handler.cc
          replicas/aborted_transactions.cc replicas/lost_markers.cc replicas/marker_search.cc
          replication/log_comparison.cc replication/peer_polls.cc share_delivery/node_shares.cc
          share_delivery/share_delivery.cc share_delivery/share_offsets.cc share_delivery/share_state_client.cc
  SEEDED_SOURCES replicas/housekeeping.cc replicas/partition.cc coordinator/marker_writer.cc
          share_delivery/share_partition.cc
  DEPENDS quorate::groups quorate::metadata quorate::journal quorate::partition quorate::shares quorate::transactions
          quorate::broker_core quorate::wire)
