# A large state in memory.
add_executable(large_map main.cc member.cc ../host/cleanup.cc)
target_link_libraries(large_map PRIVATE quorate::member quorate_bench_support quorate_flags quorate_processes
                      quorate_build_flags)
if(QUORATE_BUILD_TESTS)
  add_test(NAME bench_large_map COMMAND large_map --keys 100000 --rounds 2 --seconds 0.5)
  set_tests_properties(bench_large_map PROPERTIES LABELS bench PROCESSORS 2)
  quorate_timeout(bench_large_map 240)
endif()
