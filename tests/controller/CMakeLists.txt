quorate_test(controller
  SOURCES broker_gone_test.cc configs_test.cc controller_test.cc deleted_topics_test.cc election_test.cc features_test.cc isr_test.cc
          leader_balance_test.cc leader_elections_test.cc new_partitions_test.cc placement_test.cc power_cut_test.cc
          producer_ids_test.cc registry_test.cc sessions_test.cc topics_test.cc partition_sweeper_test.cc version_test.cc
          log_recovery_test.cc placer_test.cc partition_counts_test.cc raft_topics_test.cc offsets_replicas_test.cc
          reassignments_test.cc recovery_test.cc security_test.cc terms_test.cc workers_test.cc
          default_replicas_test.cc expired_certificates_test.cc
  DEPENDS quorate::controller)
