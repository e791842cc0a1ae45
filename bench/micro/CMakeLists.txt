# The pieces by themselves, with Google Benchmark; and the fixed work that bench/guard counts.
find_package(benchmark QUIET)
if(NOT benchmark_FOUND)
  message(STATUS "libbenchmark-dev is missing: bench/micro and bench/guard are left out")
  return()
endif()
add_executable(micro allocations.cc codec_works.cc commit_works.cc core_trio.cc core_works.cc image_works.cc
               instance_trio.cc key_works.cc log_works.cc main.cc monitoring_works.cc)
set_source_files_properties(allocations.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)  # it replaces operator new
target_include_directories(micro PRIVATE ${PROJECT_SOURCE_DIR}/lib ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(micro PRIVATE quorate_bench_support quorate::testing quorate::grpc quorate::metadata quorate::node
                      benchmark::benchmark quorate_flags quorate_build_flags)
if(QUORATE_BUILD_TESTS)
  add_test(NAME bench_micro COMMAND micro --quick --out ${CMAKE_CURRENT_BINARY_DIR}/quick)
  set_tests_properties(bench_micro PROPERTIES LABELS bench PROCESSORS 2)
  quorate_timeout(bench_micro 120)
endif()
