# Real hosts of many groups.
add_executable(sick_host sick_host.cc)
target_link_libraries(sick_host PRIVATE quorate::multiraft quorate_build_flags)
quorate_optimize_lightly(sick_host)
add_test(NAME sick_hosts COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/sick_hosts.py $<TARGET_FILE:sick_host>
  --groups 30 --callers 2 --seconds 0.2 --patience 120 --ways hung_disk narrow_link blocked_sink)
set_tests_properties(sick_hosts PROPERTIES LABELS long)
quorate_timeout(sick_hosts 600)

# One round of each kind. The hosts are the benchmark's.
if(QUORATE_BUILD_BENCH AND QUORATE_GRPC)
  add_test(NAME host_rounds COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/host_rounds.py $<TARGET_FILE:groups_host>
    --groups 100 --rounds 7)
  quorate_timeout(host_rounds 600)
endif()
