# The "engine" host of the benchmarks, which tests/blackbox kills and pauses as well, and three of them as processes.
# Include as "host/client.h".
add_library(quorate_register_client STATIC client.cc protocol.cc)
target_include_directories(quorate_register_client PUBLIC ${PROJECT_SOURCE_DIR}/bench)
target_link_libraries(quorate_register_client PUBLIC quorate::base quorate::system PRIVATE quorate_build_flags)

add_library(quorate_register_host STATIC connection.cc host.cc options.cc registers.cc server.cc service.cc)
target_link_libraries(quorate_register_host PUBLIC quorate_register_client quorate::service quorate::quorum quorate::grpc Threads::Threads
                      PRIVATE quorate_flags quorate_build_flags)
add_executable(register_host main.cc)
target_link_libraries(register_host PRIVATE quorate_register_host quorate_build_flags)

add_library(quorate_bench_cluster STATIC cleanup.cc cluster.cc usage.cc)
target_link_libraries(quorate_bench_cluster PUBLIC quorate_register_client quorate_processes quorate::storage
                      PRIVATE quorate_build_flags)
quorate_optimize_lightly(quorate_bench_cluster)
quorate_use_precompiled_in(quorate_common_headers .)
