quorate_test(multiraft SOURCES format_test.cc pace_test.cc shared_log_test.cc quorum_host_test.cc thread_pool_test.cc
  host_links_test.cc turns_test.cc sickness_test.cc host_status_test.cc receive_crew_test.cc invariants_test.cc probe_bytes_test.cc
  DEPENDS quorate::multiraft quorate::status quorate::testing)
