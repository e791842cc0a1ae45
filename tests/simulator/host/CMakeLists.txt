# The objects with hooks and seeded bugs come before the libraries, so the linker never uses their normal versions.
quorate_simulated(quorate_multiraft_simulated PARTS_OF multiraft DEPENDS quorate::multiraft)
add_executable(quorate-host-sim sim_checks.cc sim_faults.cc sim_load.cc sim_main.cc sim_sickness.cc sim_world.cc
  budget_scenes.cc budget_world.cc ../service_callers.cc ../timer_ledger.cc
  ${PROJECT_SOURCE_DIR}/lib/testing/simulator/hooks.cc
  $<TARGET_OBJECTS:quorate_simulated> $<TARGET_OBJECTS:quorate_multiraft_simulated>)
target_compile_definitions(quorate-host-sim PRIVATE QUORATE_SIMULATION)
target_include_directories(quorate-host-sim PRIVATE ${PROJECT_SOURCE_DIR}/lib ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(quorate-host-sim PRIVATE quorate::multiraft quorate::testing quorate_flags quorate_build_flags)
quorate_optimize_lightly(quorate-host-sim)

add_test(NAME host_simulator COMMAND quorate-host-sim --first 1 --last 4 --twice)
add_test(NAME host_simulator_long COMMAND quorate-host-sim --first 5 --last 20 --twice)
# This seed makes needless fetches at the highest rate.
add_test(NAME host_simulator_fetches COMMAND quorate-host-sim --first 7206)
# In this one, a follower that lags gets a push that is larger than its disk's free space.
add_test(NAME host_simulator_large_push COMMAND quorate-host-sim --first 270105001707)
# In this one, such a push arrives just after another program has taken the disk.
add_test(NAME host_simulator_taken_disk COMMAND quorate-host-sim --first 270403000544)
add_test(NAME host_simulator_mutants COMMAND quorate-host-sim --mutants)
set_tests_properties(host_simulator host_simulator_fetches host_simulator_large_push host_simulator_taken_disk
  PROPERTIES LABELS simulator)
set_tests_properties(host_simulator_mutants PROPERTIES LABELS "simulator;mutants")
set_tests_properties(host_simulator_long PROPERTIES LABELS "simulator;long")
quorate_timeout("host_simulator_large_push;host_simulator_taken_disk" 600)
quorate_timeout("host_simulator;host_simulator_fetches;host_simulator_long;host_simulator_mutants" 600)

add_test(NAME host_simulator_coordination COMMAND quorate-host-sim --coordination --first 1 --last 3 --twice)
# In this seed, a host goes on voting in the last eighth of its reserve, which has no room for a digest each second.
add_test(NAME host_simulator_last_eighth COMMAND quorate-host-sim --coordination --first 174)
set_tests_properties(host_simulator_coordination host_simulator_last_eighth PROPERTIES LABELS simulator)
quorate_timeout("host_simulator_coordination;host_simulator_last_eighth" 600)

add_test(NAME host_simulator_reads COMMAND quorate-host-sim --reads --first 1 --last 10 --twice)
set_tests_properties(host_simulator_reads PROPERTIES LABELS simulator)
quorate_timeout(host_simulator_reads 600)

add_test(NAME host_simulator_sick COMMAND quorate-host-sim --sick --first 1 --last 16)
add_test(NAME host_simulator_slow_voter COMMAND quorate-host-sim --sick --first 7349)
set_tests_properties(host_simulator_sick host_simulator_slow_voter PROPERTIES LABELS simulator)
quorate_timeout("host_simulator_sick;host_simulator_slow_voter" 600)
add_test(NAME host_simulator_load COMMAND quorate-host-sim --load --first 0 --last 13)
add_test(NAME host_simulator_uneven COMMAND quorate-host-sim --uneven-load --first 0 --last 7)
add_test(NAME host_simulator_mixed COMMAND quorate-host-sim --mixed-load --first 0 --last 5)
add_test(NAME host_simulator_workloads COMMAND quorate-host-sim --workloads --first 0 --last 20)
add_test(NAME host_simulator_slow_disks COMMAND quorate-host-sim --slow-disks --first 1 --last 4)
add_test(NAME host_simulator_long_restart COMMAND quorate-host-sim --mixed-load --first 1006)
add_test(NAME host_simulator_last_lag_note COMMAND quorate-host-sim --mixed-load --first 43)
add_test(NAME host_simulator_slower_host COMMAND quorate-host-sim --workloads --first 38)
add_test(NAME host_simulator_leader_with_backlog COMMAND quorate-host-sim --uneven-load --first 59)
add_test(NAME host_simulator_import_on_many_groups COMMAND quorate-host-sim --workloads --first 224)
add_test(NAME host_simulator_draining_queue COMMAND quorate-host-sim --uneven-load --first 10)
add_test(NAME host_simulator_least_share COMMAND quorate-host-sim --uneven-load --first 95)
add_test(NAME host_simulator_new_leaders_lag COMMAND quorate-host-sim --uneven-load --first 226)
add_test(NAME host_simulator_needless_pause COMMAND quorate-host-sim --uneven-load --first 215)
add_test(NAME host_simulator_leader_among_laggards COMMAND quorate-host-sim --uneven-load --first 553)
add_test(NAME host_simulator_end_of_rest COMMAND quorate-host-sim --uneven-load --first 42190)
add_test(NAME host_simulator_wait_for_threads COMMAND quorate-host-sim --uneven-load --first 1006 --last 1007)
add_test(NAME host_simulator_late_hand_over COMMAND quorate-host-sim --load --first 1173)
add_test(NAME host_simulator_refused_opening COMMAND quorate-host-sim --large-load --first 30055)
set(loads host_simulator_least_share host_simulator_new_leaders_lag
  host_simulator_needless_pause host_simulator_leader_among_laggards
  host_simulator_load host_simulator_uneven host_simulator_mixed host_simulator_slow_disks
  host_simulator_long_restart host_simulator_end_of_rest host_simulator_wait_for_threads host_simulator_late_hand_over
  host_simulator_refused_opening host_simulator_workloads host_simulator_last_lag_note host_simulator_slower_host
  host_simulator_leader_with_backlog host_simulator_import_on_many_groups host_simulator_draining_queue)
set_tests_properties(${loads} PROPERTIES LABELS simulator)
quorate_timeout("${loads}" 600)
add_test(NAME host_simulator_budgets COMMAND quorate-host-sim --budgets --first 1 --last 18)
add_test(NAME host_simulator_large_batch COMMAND quorate-host-sim --budgets --first 785973760671)
set_tests_properties(host_simulator_budgets host_simulator_large_batch PROPERTIES LABELS simulator)
quorate_timeout("host_simulator_budgets;host_simulator_large_batch" 600)
