# How long a commit takes, how many go through, and what they cost.
add_library(quorate_bench_load STATIC client_load.cc load.cc)
target_include_directories(quorate_bench_load PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(quorate_bench_load PUBLIC quorate_bench_support quorate_register_client quorate::testing
                      PRIVATE quorate_build_flags)
add_executable(commit cells.cc grpc_load.cc main.cc member.cc process_load.cc proofs.cc recorder.cc)
target_include_directories(commit PRIVATE ${PROJECT_SOURCE_DIR}/lib)
target_link_libraries(commit PRIVATE quorate_bench_load quorate_bench_cluster quorate_register_host quorate_flags
                      quorate_build_flags)
if(QUORATE_BUILD_TESTS)
  add_test(NAME bench_commit COMMAND commit --quick --check --strace --path in_process,in_process_async,engine,client,grpc_unary,grpc_stream,forward,read_follower)
  set_tests_properties(bench_commit PROPERTIES LABELS bench PROCESSORS 2)
  quorate_timeout(bench_commit 180)
endif()
