# Runs events that affect many partitions, and measures how long each event blocks Raft's serial executor.
add_executable(metadata events.cc main.cc model.cc)
target_include_directories(metadata PRIVATE ${PROJECT_SOURCE_DIR}/lib ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(metadata PRIVATE quorate_bench_support quorate::controller quorate::metadata quorate_flags
                                       quorate_build_flags)
if(QUORATE_BUILD_TESTS)
  add_test(NAME bench_metadata COMMAND metadata --quick)
  set_tests_properties(bench_metadata PROPERTIES LABELS bench)
  quorate_timeout(bench_metadata 60)
endif()

# Measures a real cluster with many partitions.
if(TARGET quorate AND QUORATE_GRPC)
  add_executable(large large.cc)
  target_link_libraries(large PRIVATE quorate_bench_brokers quorate::requests quorate_flags quorate_build_flags)
  target_compile_definitions(large PRIVATE QUORATE_PROGRAM="$<TARGET_FILE:quorate>")
  add_dependencies(large quorate)
  quorate_optimize_lightly(large)
  if(QUORATE_BUILD_TESTS)
    add_test(NAME bench_large COMMAND large --partitions 2000)
    set_tests_properties(bench_large PROPERTIES LABELS bench PROCESSORS 2)
    quorate_timeout(bench_large 120)
  endif()
endif()
