# A database as the state machine.
if(NOT TARGET quorate_sqlite OR NOT TARGET quorate_rocksdb)
  return()
endif()
set(example ${PROJECT_SOURCE_DIR}/examples/replicated_sqlite)
add_executable(disk main.cc member.cc rocks_database.cc ../host/cleanup.cc ${example}/database.cc)
set_target_properties(disk PROPERTIES UNITY_BUILD OFF)
target_include_directories(disk PRIVATE ${example})
target_link_libraries(disk PRIVATE quorate::member quorate::rocksdb quorate::sqlite quorate_bench_support quorate_flags
                      quorate_processes quorate_build_flags)
if(QUORATE_BUILD_TESTS)
  add_test(NAME bench_disk COMMAND disk --gb 0.1 --seconds 0.5 --restarts 1)
  set_tests_properties(bench_disk PROPERTIES LABELS bench PROCESSORS 2)
  quorate_timeout(bench_disk 240)
  add_test(NAME bench_disk_full COMMAND disk --rocksdb --gb 0.12 --seconds 0.5 --restarts 1 --rate 20 --full 80)
  set_tests_properties(bench_disk_full PROPERTIES LABELS "bench;long" PROCESSORS 2
                       SKIP_REGULAR_EXPRESSION "needs a mount namespace")
  quorate_timeout(bench_disk_full 240)
endif()
