# The tests of other modules that need whole nodes join this program, and use its node_cluster.cc.
quorate_test(node
  SOURCES active_controller_test.cc application_process_test.cc chaos_test.cc failing_disk_test.cc first_format_test.cc
          groups_test.cc host_test.cc load_test.cc log_dirs_test.cc lost_replicas_test.cc membership_test.cc
          metadata_applier_test.cc node_cluster.cc node_test.cc power_cut_test.cc publisher_hub_test.cc
          quorum_recovery_test.cc real_node_test.cc open_node_test.cc requests_test.cc rolling_restart_test.cc
          settings_test.cc snapshot_test.cc upgrade_test.cc embedding_test.cc lost_directories_test.cc
          empty_directories_test.cc shared_retention_test.cc quorum_level_test.cc
  DEPENDS quorate::node quorate::service quorate::testing
  DEFINITIONS QUORATE_KAFKA_DEFAULTS="${CMAKE_CURRENT_SOURCE_DIR}/kafka_defaults.properties")
