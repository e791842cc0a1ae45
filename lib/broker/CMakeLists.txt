# broker: a broker's life in the cluster, its replicas, and the ISRs of what it leads.
quorate_room(broker
  SOURCES dormant_isrs.cc fetch_session.cc fetched_batches.cc fetchers.cc group_batches.cc group_host.cc
          group_hosts.cc group_loader.cc group_refusal.cc isr_keeper.cc isr_proposals.cc leader_hints.cc
          leader_range.cc lifecycle.cc node_replicas.cc offset_search.cc partition_news.cc partition_table.cc
          producer_id_pool.cc read_entry.cc read_sessions.cc reader.cc record_intake.cc
          producer_snapshots.cc refused_batches.cc replica_incidents.cc replicas_log.cc replicas_offsets.cc
          metadata_lease.cc replica_selector.cc strays.cc wakeups.cc leader_check.cc
  SEEDED_SOURCES replicas_host.cc upkeep.cc
  DEPENDS quorate::groups quorate::metadata quorate::journal quorate::partition quorate::wire)
