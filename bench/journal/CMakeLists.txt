# Measures the cost of an append to the journal, and the journal's startup time.
add_executable(journal compaction.cc counting_files.cc load.cc main.cc)
target_include_directories(journal PRIVATE ${PROJECT_SOURCE_DIR}/lib ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(journal PRIVATE quorate_bench_support quorate::journal quorate::system quorate_flags
                                      quorate_build_flags)
if(QUORATE_BUILD_TESTS)
  add_test(NAME bench_journal COMMAND journal --quick)
  set_tests_properties(bench_journal PROPERTIES LABELS bench PROCESSORS 2)
  quorate_timeout(bench_journal 120)
endif()
