# The library with hooks and seeded bugs in it.
quorate_simulated(quorate_simulated ROOMS raft storage transport quorum DEPENDS quorate::system)
quorate_simulated(quorate_clients_simulated PARTS_OF member DEPENDS quorate_simulated $<$<BOOL:${QUORATE_QUICK}>:quorate::member>)

# Of the simulator itself only the hooks differ. The rest comes from its archive, without the rooms that the target brings.
add_executable(quorate-sim batch.cc cover.cc disasters.cc main.cc mutants.cc remote_callers.cc replay.cc sections.cc supervised_quorum.cc tally.cc
  forgotten_vote.cc full_disks.cc member_changes.cc restores.cc service_callers.cc slow_members.cc timer_ledger.cc writers.cc
  ${PROJECT_SOURCE_DIR}/lib/testing/simulator/hooks.cc)
target_link_libraries(quorate-sim PRIVATE $<TARGET_FILE:quorate_testing> quorate_clients_simulated quorate_simulated quorate_flags quorate_build_flags)
add_dependencies(quorate-sim quorate_testing)
quorate_optimize_lightly(quorate-sim)

file(GLOB stored CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/seeds/*.txt)
function(simulator_test name)
  cmake_parse_arguments(ARG "" "TIMEOUT" "ARGUMENTS;PROPERTIES" ${ARGN})
  add_test(NAME ${name} COMMAND quorate-sim ${ARG_ARGUMENTS})
  quorate_timeout(${name} ${ARG_TIMEOUT})
  set_tests_properties(${name} PROPERTIES LABELS simulator ${ARG_PROPERTIES})
endfunction()

# Fresh seeds of one run of the suite. With sanitizers fewer: each takes ten times as long, and what a sanitizer can find
# in a seed it mostly finds in the first of them.
set(seeds 300)
if(QUORATE_SANITIZE)
  set(seeds 30)
endif()
set(QUORATE_SIMULATOR_SEEDS ${seeds} CACHE STRING "Fresh seeds that the test `simulator_long` runs")
simulator_test(simulator TIMEOUT 900 ARGUMENTS --seeds 1..30 --lasting)
simulator_test(simulator_long TIMEOUT 900 ARGUMENTS --fresh ${QUORATE_SIMULATOR_SEEDS} --lasting --jobs 2
  PROPERTIES PROCESSORS 2)
simulator_test(simulator_members TIMEOUT 900 ARGUMENTS --seeds 1..30 --members)
simulator_test(simulator_writers TIMEOUT 900 ARGUMENTS --seeds 1..40 --writers)
simulator_test(simulator_recalled_voter TIMEOUT 900 ARGUMENTS --seeds 43175..43175 --writers)
simulator_test(simulator_unknown_epoch TIMEOUT 900 ARGUMENTS --seeds 785973760365..785973760365 --writers)
simulator_test(simulator_coordination TIMEOUT 900 ARGUMENTS --seeds 1..20 --coordination)
simulator_test(simulator_restores TIMEOUT 900 ARGUMENTS --seeds 1..80 --restores)
simulator_test(simulator_far TIMEOUT 900 ARGUMENTS --seeds 1..12 --far)
simulator_test(simulator_sessions TIMEOUT 900 ARGUMENTS --seeds 1..12 --sessions --static)
simulator_test(simulator_static_leader TIMEOUT 900 ARGUMENTS --seeds 270203000080..270203000080 --sessions --static)
simulator_test(simulator_database TIMEOUT 900 ARGUMENTS --seeds 80..95 --database)
simulator_test(simulator_disasters TIMEOUT 900 ARGUMENTS --seeds 1..40 --disasters)
simulator_test(simulator_disasters_long TIMEOUT 900 ARGUMENTS --seeds 1..${QUORATE_SIMULATOR_SEEDS} --disasters)
simulator_test(simulator_slow TIMEOUT 900 ARGUMENTS --seeds 1..12 --slow)
simulator_test(simulator_load TIMEOUT 900 ARGUMENTS --seeds 1..6 --load)
simulator_test(simulator_load_at_new_leader TIMEOUT 900 ARGUMENTS --seeds 1100..1100 --load)
simulator_test(simulator_load_at_followers TIMEOUT 900 ARGUMENTS --seeds 1404..1404 --load)
simulator_test(simulator_load_refused_by_followers TIMEOUT 900 ARGUMENTS --seeds 624..624 --load)
simulator_test(simulator_workloads TIMEOUT 900 ARGUMENTS --seeds 1..14 --workloads)
simulator_test(simulator_long_apply_calls TIMEOUT 900 ARGUMENTS --seeds 53..53 --slow)
simulator_test(simulator_refusals_without_a_queue TIMEOUT 900 ARGUMENTS --seeds 927..927 --slow)
simulator_test(simulator_repetition_as_probe TIMEOUT 900 ARGUMENTS --seeds 73..73 --load)
simulator_test(simulator_first_of_a_batch TIMEOUT 900 ARGUMENTS --seeds 152..152 --load)
simulator_test(simulator_hasty_at_slower_follower TIMEOUT 900 ARGUMENTS --seeds 103..103 --workloads)
simulator_test(simulator_gathered_probe TIMEOUT 900 ARGUMENTS --seeds 504..504 --workloads)
simulator_test(simulator_hasty_on_longer_links TIMEOUT 900 ARGUMENTS --seeds 152..152 --workloads)
simulator_test(simulator_full TIMEOUT 900 ARGUMENTS --seeds 1..30 --full)
simulator_test(simulator_full_in_burst TIMEOUT 900 ARGUMENTS --seeds 353..353 --full)
simulator_test(simulator_full_behind_snapshot TIMEOUT 900 ARGUMENTS --seeds 20821001357..20821001357 --full)
simulator_test(simulator_full_stranded TIMEOUT 900 ARGUMENTS --seeds 20821000469..20821000469 --full)
simulator_test(simulator_rot TIMEOUT 900 ARGUMENTS --seeds 1..20 --rot)
simulator_test(simulator_rot_at_founder TIMEOUT 900 ARGUMENTS --seeds 785973760400..785973760400 --rot)
quorate_label(TESTS simulator_long simulator_disasters_long LABELS long)
if(stored)
  simulator_test(simulator_stored TIMEOUT 600 ARGUMENTS --replay ${stored})
endif()
# A harness that finds nothing any more is noticed here: the referee itself is made to forget, and must cry.
simulator_test(simulator_canary TIMEOUT 300 ARGUMENTS --seeds 3..3 --canary --no-shrink
  PROPERTIES PASS_REGULAR_EXPRESSION "seed 3 breaks I-12" FAIL_REGULAR_EXPRESSION "${QUORATE_SANITIZER_OUTPUT}")
# Of the seeded bugs those that are found in a few seeds; all of them take `quorate-sim --mutants-all` and an hour.
simulator_test(mutants TIMEOUT 600 ARGUMENTS --mutants)
# And one that isn't found is told, or this would be a test that can't fail.
simulator_test(mutants_survivor TIMEOUT 60 ARGUMENTS --mutants-all --mutant M-13 --seeds-per-mutant 0
  PROPERTIES PASS_REGULAR_EXPRESSION "M-13 survives.*0 of 1 seeded bugs are found"
    FAIL_REGULAR_EXPRESSION "${QUORATE_SANITIZER_OUTPUT}")
quorate_label(TESTS mutants mutants_survivor LABELS mutants)
add_test(NAME simulator_determinism COMMAND ${CMAKE_COMMAND} -DPROGRAM=$<TARGET_FILE:quorate-sim>
  -P ${CMAKE_CURRENT_SOURCE_DIR}/run_twice.cmake)
add_test(NAME simulator_coordination_determinism COMMAND ${CMAKE_COMMAND} -DPROGRAM=$<TARGET_FILE:quorate-sim>
  -DMODE=--coordination -P ${CMAKE_CURRENT_SOURCE_DIR}/run_twice.cmake)
set_tests_properties(simulator_determinism simulator_coordination_determinism PROPERTIES LABELS simulator)
quorate_timeout("simulator_determinism;simulator_coordination_determinism" 600)
