add_library(quorate_cluster_simulator STATIC
  admin.cc application.cc cluster.cc consumer.cc copies.cc defaults.cc directory_moves.cc disasters.cc disk.cc events.cc
  far_cluster.cc fencing.cc flawed_application.cc fleet.cc fleet_checks.cc group_member.cc hanging_calls.cc health.cc
  instance.cc key_ledger.cc ledger.cc machine.cc metadata_files.cc metadata_ledger.cc network.cc operator.cc plan.cc
  producer.cc repairs.cc scheduler.cc settings.cc shard_ledger.cc shard_topics.cc share_ledger.cc share_workers.cc
  simulation.cc store.cc store_backups.cc store_damage.cc store_events.cc store_instance.cc store_ledger.cc
  store_load.cc store_recoveries.cc transaction_ledger.cc transaction_loops.cc unmarked_batches.cc volume_faults.cc
  workload.cc empty_partitions.cc hosted_consumers.cc message_events.cc message_ledger.cc
  ../timer_ledger.cc)
target_include_directories(quorate_cluster_simulator PUBLIC ${PROJECT_SOURCE_DIR}/lib ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(quorate_cluster_simulator PUBLIC quorate::node quorate::testing quorate_build_flags)

add_executable(quorate-cluster-sim main.cc)
target_link_libraries(quorate-cluster-sim PRIVATE quorate_cluster_simulator)
set_target_properties(quorate-cluster-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
quorate_optimize_lightly(quorate_cluster_simulator quorate-cluster-sim)

# The test cluster_simulator<suffix> runs the seeds `short`. Its long form runs the seeds `more`, if there are any.
function(cluster_simulator_test suffix short more)
  set(tests cluster_simulator${suffix})
  add_test(NAME ${tests} COMMAND quorate-cluster-sim --seeds ${short} ${ARGN})
  if(more)
    add_test(NAME ${tests}_long COMMAND quorate-cluster-sim --seeds ${more} ${ARGN})
    quorate_label(TESTS ${tests}_long LABELS long)
    list(APPEND tests ${tests}_long)
  endif()
  quorate_label(TESTS ${tests} LABELS simulator)
  quorate_timeout("${tests}" 600)
endfunction()
cluster_simulator_test("" 3..6,471 1,2,7,9..12,15,22,31,35,48,56,162,168,482,1241,1321,1605,2747,10851)
cluster_simulator_test(_determinism 2 1,3..6 --twice)
cluster_simulator_test(_shards 1 2..4 --shards --twice)
cluster_simulator_test(_moved_owner 1090004,1090022 "" --shards)
cluster_simulator_test(_shards_only 1..8 9..20,785973760430 --shards-only)
cluster_simulator_test(_shares 1 2 --shares --twice)
cluster_simulator_test(_shares_only 3..5,2949 6..14 --shares-only --moves)
cluster_simulator_test(_sole_replica 835,2378 "" --shares-only)
cluster_simulator_test(_moves 1 2,3 --moves --twice)
cluster_simulator_test(_hosted 3,4 5..12 --hosted --twice)
cluster_simulator_test(_far 1..12,785973760560 13..50 --far --twice)
cluster_simulator_test(_workers 3..22 23..100,150,406,1005,270303000018 --workers)
cluster_simulator_test(_workers_determinism 1,2 3..10 --workers --twice)
cluster_simulator_test(_recoveries 1..6 7..30 --recoveries)
cluster_simulator_test(_raft 2..9,179,2158,270104000857 10..40,91,143,362,527,576,817,2104,7343,270105000325,270105000349,270403000186,270403000590,270603000784 --raft)
cluster_simulator_test(_raft_determinism 1 2..4 --raft --twice)
cluster_simulator_test(_timers 1,2 3..8 --timers --twice)
# Each of these recovers a partition without data, whose log begins without a level, and so without a time.
cluster_simulator_test(_timers_without_time 23,141,187 "" --timers)
# In seed 49, pins give one instance more than its share of the leaders, which the balancer must leave there.
cluster_simulator_test(_messages 2..6,49 7..48,234 --messages)
cluster_simulator_test(_messages_determinism 1 "" --messages --twice)
cluster_simulator_test(_operator 2..5 6..30 --operator)
cluster_simulator_test(_operator_determinism 1 "" --operator --twice)

if(NOT QUORATE_SANITIZE)
  # quorate-cluster-mutants links object files that contain deliberate bugs. These files come before the node's
  # libraries on the link line, so the linker never uses the libraries' normal versions of the same code.
  quorate_simulated(quorate_cluster_simulated PARTS_OF broker controller kafka_core cluster member quorum ROOMS shares transactions
    DEPENDS quorate::node PRIVATE_DEPENDS PkgConfig::LIBRE2)
  add_executable(quorate-cluster-mutants mutants.cc mutants_main.cc $<TARGET_OBJECTS:quorate_cluster_simulated>
    $<TARGET_OBJECTS:quorate_journal_simulated> $<TARGET_OBJECTS:quorate_partition_simulated>)
  target_compile_definitions(quorate-cluster-mutants PRIVATE QUORATE_SIMULATION)
  target_link_libraries(quorate-cluster-mutants PRIVATE quorate_cluster_simulator)
  set_target_properties(quorate-cluster-mutants PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
  quorate_optimize_lightly(quorate-cluster-mutants)

  add_test(NAME cluster_simulator_mutants COMMAND quorate-cluster-mutants --focused --limit 200)
  set_tests_properties(cluster_simulator_mutants PROPERTIES LABELS "simulator;mutants")
  quorate_timeout(cluster_simulator_mutants 600)
endif()
