# controller: decides what becomes of brokers, topics and partitions; pure.
quorate_room(controller
  SOURCES configs.cc draft.cc election.cc features.cc isr.cc leader_elections.cc new_partitions.cc
          partition_sweeper.cc placement.cc sessions.cc suspicions.cc terms.cc topics.cc
          imports.cc owners.cc reassignments.cc recovery.cc workers.cc security.cc
          absent_nodes.cc deleted_topics.cc node_histories.cc placement_requests.cc placement_upkeep.cc placer.cc
          refusals.cc partition_counts.cc raft_balance.cc raft_topics.cc factor.cc growth.cc lossy_elections.cc
  SEEDED_SOURCES broker_gone.cc controller.cc unclean_recovery.cc partition_change.cc registry.cc
  DEPENDS quorate::config quorate::metadata quorate::wire_core)
