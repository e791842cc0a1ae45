# The quick check (tests/run.sh): short forms of the tests that cover the most for their time, the build included. The
# upper layers' unit tests take minutes to compile, so real processes stand for them.

function(quick_test layer name)
  add_test(NAME quick_${name} COMMAND ${ARGN})
  quorate_label(TESTS quick_${name} LABELS quick layer_${layer})
  quorate_timeout(quick_${name} 300)
endfunction()

# Adds tests of one Catch2 program, without the cases that have the tag [slow].
function(quick_cases program)
  foreach(test IN LISTS ARGN)
    get_property(filters GLOBAL PROPERTY QUORATE_STEMS_OF_${test})
    list(TRANSFORM filters REPLACE "^(.+)$" "[#\\1]~[.]~[slow]")
    list(JOIN filters "," filters)
    quick_test(consensus ${test} ${program} --filenames-as-tags "${filters}")
    set_tests_properties(quick_${test} PROPERTIES FAIL_REGULAR_EXPRESSION "No tests ran")
  endforeach()
endfunction()

function(quick_processes layer name script)
  quick_test(${layer} ${name} ${QUORATE_CLIENT_PYTHON} -B ${PROJECT_SOURCE_DIR}/tests/processes/operations/${script} ${ARGN})
endfunction()

quick_cases(test_raft base raft scenarios)
quick_cases(test_quorum storage quorum testing)
quick_cases(test_transport transport net)
quick_cases(test_service service)
quick_cases(test_multiraft multiraft)
if(TARGET quorate_sqlite)
  quick_cases(test_databases sqlite)
endif()

quick_test(consensus simulator quorate-sim --seeds 1..2)
quick_test(consensus simulator_writers quorate-sim --seeds 1..2 --writers)

set(program $<TARGET_FILE:quorate>)
quick_processes(consensus readme tickets.py ${program} $<TARGET_FILE:tickets> $<TARGET_FILE:ticket_service>
  ${PROJECT_SOURCE_DIR}/proto)
quick_processes(cluster shards shard_rounds.py ${program} $<TARGET_FILE:sharded_kv> --rounds 2)
quick_processes(broker disk_fault disk_rounds.py ${program} static --rounds 1)
quick_test(broker transactions billing)
quorate_label(TESTS quick_readme quick_disk_fault LABELS needs_python)
