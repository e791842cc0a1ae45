# controller: decides what becomes of brokers, topics and partitions; pure.
quorate_room(controller
  SOURCES broker_epoch.cc configs.cc controller.cc draft.cc election.cc features.cc isr.cc leader_balance.cc
          leader_elections.cc new_partitions.cc placement.cc producer_ids.cc registration_check.cc
          sessions.cc topic_name.cc topics.cc unclean_elections.cc upkeep.cc version.cc
          min_isr.cc offsets_replicas.cc suspicions.cc
  SEEDED_SOURCES broker_gone.cc log_recovery.cc partition_change.cc registry.cc
  DEPENDS quorate::config quorate::metadata quorate::wire)
