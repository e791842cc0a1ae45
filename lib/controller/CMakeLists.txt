# controller: decides what becomes of brokers, topics and partitions; pure.
quorate_room(controller
  SOURCES broker_epoch.cc configs.cc controller.cc draft.cc election.cc features.cc isr.cc leader_balance.cc
          leader_elections.cc min_isr.cc new_partitions.cc offsets_replicas.cc partition_sweeper.cc placement.cc
          producer_ids.cc registration_check.cc sessions.cc suspicions.cc topic_name.cc topics.cc unclean_elections.cc
          version.cc
  SEEDED_SOURCES broker_gone.cc log_recovery.cc partition_change.cc registry.cc
  DEPENDS quorate::config quorate::metadata quorate::wire)
