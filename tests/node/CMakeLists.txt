set(kafka_client_tests "")
if(RDKAFKA_FOUND)
  set(kafka_client_tests librdkafka_test.cc)
endif()
quorate_test(node
  SOURCES ${kafka_client_tests}
          access_test.cc access_walk_test.cc authorizer_test.cc health_check_test.cc quotas_test.cc
          active_controller_test.cc broker_probes_test.cc broker_watch_test.cc chaos_test.cc consumer_test.cc
          failing_disk_test.cc groups_test.cc host_test.cc load_test.cc log_dirs_test.cc log_recovery_test.cc
          log_doubts_test.cc quorum_recovery_test.cc scram_users_test.cc import_test.cc
          membership_test.cc metadata_applier_test.cc node_cluster.cc node_test.cc power_cut_test.cc producer_test.cc
          publisher_hub_test.cc real_node_test.cc records_crash_test.cc requests_test.cc rolling_restart_test.cc
          secured_cluster_test.cc settings_test.cc snapshot_test.cc test_cluster_test.cc upgrade_test.cc rpc_replicas_test.cc
          application_process_test.cc first_format_test.cc producer_transactions_test.cc node_tls_test.cc
  DEPENDS quorate::node quorate::service quorate::testing
  DEFINITIONS QUORATE_KAFKA_DEFAULTS="${CMAKE_CURRENT_SOURCE_DIR}/kafka_defaults.properties")
if(RDKAFKA_FOUND)
  target_link_libraries(test_node PRIVATE PkgConfig::RDKAFKA)
endif()
