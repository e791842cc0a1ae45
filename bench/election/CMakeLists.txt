add_executable(election main.cc cluster.cc failover.cc lasting.cc member.cc member_faults.cc member_trace.cc plain_raft.cc
               report.cc sim_cluster.cc sim_world.cc stability.cc stability_real.cc sweep.cc unequal_logs.cc waiting_reads.cc)
target_include_directories(election PRIVATE ${PROJECT_SOURCE_DIR}/lib ${CMAKE_CURRENT_SOURCE_DIR}
                           ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(election PRIVATE quorate_bench_support quorate::quorum quorate::tcp quorate_flags quorate_processes
                      quorate_build_flags)
quorate_optimize_lightly(election)
# That the program works, whatever the machine is doing; never how fast.
if(QUORATE_BUILD_TESTS)
  add_test(NAME bench_election COMMAND election --quick)
  set_tests_properties(bench_election PROPERTIES LABELS bench PROCESSORS 2 TIMEOUT 240)
endif()
