add_executable(quorate-cluster-sim admin.cc cluster.cc consumer.cc disk.cc events.cc group_member.cc ledger.cc machine.cc
  main.cc network.cc plan.cc producer.cc scheduler.cc settings.cc simulation.cc workload.cc)
target_include_directories(quorate-cluster-sim PRIVATE ${PROJECT_SOURCE_DIR}/lib ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(quorate-cluster-sim PRIVATE quorate::node quorate::testing quorate_build_flags)
set_target_properties(quorate-cluster-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
quorate_optimize_lightly(quorate-cluster-sim)

add_test(NAME cluster_simulator COMMAND quorate-cluster-sim --seeds 1..12)
add_test(NAME cluster_simulator_determinism COMMAND quorate-cluster-sim --seeds 1..4 --twice)
set_tests_properties(cluster_simulator cluster_simulator_determinism PROPERTIES LABELS simulator)
quorate_timeout("cluster_simulator;cluster_simulator_determinism" 600)
