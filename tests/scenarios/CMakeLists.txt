# Interleavings as scripts: README.md is the manual of their language.
#
#   QUORATE_REWRITE=1 ctest -R scenarios    takes over what the scripts print now
quorate_test(scenarios PROGRAM raft
  SOURCES interpreter.cc message_verbs.cc network.cc node_verbs.cc predicates.cc request_verbs.cc scenarios_test.cc
          script.cc transcript.cc verbs.cc words.cc world.cc
  DEPENDS quorate::raft
  DEFINITIONS QUORATE_SCENARIO_DIR="${CMAKE_CURRENT_SOURCE_DIR}")

# The core's tests and the scenarios again, as a host's group (tests/raft/tested_protocol.h).
foreach(test IN ITEMS raft scenarios)
  get_property(filters GLOBAL PROPERTY QUORATE_STEMS_OF_${test})
  list(TRANSFORM filters REPLACE "^(.+)$" "[#\\1]~[.]~[unmonitored]")
  list(JOIN filters "," filters)
  add_test(NAME ${test}_as_host
    COMMAND ${CMAKE_COMMAND} -E env QUORATE_CORE_PROTOCOL=host
            $<TARGET_FILE:test_raft> --filenames-as-tags "${filters}")
  set_tests_properties(${test}_as_host PROPERTIES FAIL_REGULAR_EXPRESSION "No tests ran")
  quorate_timeout(${test}_as_host 300)
endforeach()
