add_library(quorate_election_member STATIC callers.cc member.cc member_faults.cc member_settings.cc member_trace.cc)
target_include_directories(quorate_election_member PUBLIC ${PROJECT_SOURCE_DIR}/lib ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(quorate_election_member PUBLIC quorate::quorum quorate::tcp quorate_flags PRIVATE quorate_build_flags)

add_executable(election main.cc agent.cc cluster.cc failover.cc lasting.cc network.cc packet_network.cc plain_raft.cc
               posix.cc real_runs.cc report.cc sim_cluster.cc sim_world.cc stability.cc stability_real.cc steady.cc
               stream_network.cc sweep.cc sync_gate.cc systems.cc timeline.cc unequal_logs.cc waiting_reads.cc
               watched_cluster.cc)
target_link_libraries(election PRIVATE quorate_election_member quorate_bench_support quorate_processes quorate_build_flags)
quorate_optimize_lightly(election quorate_election_member)

if(QUORATE_GRPC)
  add_executable(election_grpc grpc_main.cc)
  target_link_libraries(election_grpc PRIVATE quorate_election_member quorate::service quorate_etcd_proto quorate_build_flags)
  quorate_optimize_lightly(election_grpc)
  configure_file(KafkaCaller.java KafkaCaller.java COPYONLY)
endif()

# That the program works, whatever the machine is doing; never how fast.
if(QUORATE_BUILD_TESTS)
  add_test(NAME bench_election COMMAND election --quick)
  add_test(NAME bench_election_modes COMMAND python3 -B ${PROJECT_SOURCE_DIR}/tests/bench/election_modes.py
           $<TARGET_FILE:election> $<$<BOOL:${QUORATE_GRPC}>:$<TARGET_FILE:election_grpc>>)
  set_tests_properties(bench_election bench_election_modes PROPERTIES LABELS bench PROCESSORS 2 TIMEOUT 240)
endif()
