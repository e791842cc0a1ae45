quorate_test(shards PROGRAM node SOURCES failure_test.cc hand_over_test.cc
  ../../node/cluster_member_test.cc ../sharded_state/raft_plane_test.cc ../sharded_state/keyed_calls_test.cc invariants_test.cc
  log_memory_test.cc lost_logs_test.cc ownership_test.cc placement_test.cc ../sharded_state/probes_test.cc replication_test.cc
  silent_followers_test.cc TIMEOUT 600)
quorate_test(shard_recovery PROGRAM node SOURCES ../sharded_state/shard_recovery_test.cc ../sharded_state/partition_states_test.cc)
quorate_test(messages SOURCES ../sharded_state/messages_test.cc ../sharded_state/partition_simulator_test.cc
  DEPENDS quorate::node)
if(TARGET quorate_sqlite)
  target_link_libraries(test_messages PRIVATE quorate::sqlite)
  target_compile_definitions(test_messages PRIVATE QUORATE_TEST_HAS_SQLITE)
endif()
