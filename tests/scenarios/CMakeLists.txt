# Interleavings as scripts: README.md is the manual of their language.
#
#   QUORATE_REWRITE=1 ctest -R scenarios    takes over what the scripts print now
quorate_test(scenarios PROGRAM raft
  SOURCES interpreter.cc message_verbs.cc network.cc node_verbs.cc predicates.cc request_verbs.cc scenarios_test.cc
          script.cc transcript.cc verbs.cc words.cc world.cc
  DEPENDS quorate::raft
  DEFINITIONS QUORATE_SCENARIO_DIR="${CMAKE_CURRENT_SOURCE_DIR}")

# The core's tests and the scenarios again, under the protocols that ship (tests/raft/tested_protocol.h).
foreach(test IN ITEMS raft scenarios)
  foreach(protocol IN ITEMS member host)
    get_property(filters GLOBAL PROPERTY QUORATE_STEMS_OF_${test})
    list(TRANSFORM filters REPLACE "^(.+)$" "[#\\1]~[.]")
    if(protocol STREQUAL "host")
      list(TRANSFORM filters APPEND "~[unmonitored]")
    endif()
    list(JOIN filters "," filters)
    add_test(NAME ${test}_as_${protocol}
      COMMAND ${CMAKE_COMMAND} -E env QUORATE_CORE_PROTOCOL=${protocol}
              $<TARGET_FILE:test_raft> --filenames-as-tags "${filters}")
    set_tests_properties(${test}_as_${protocol} PROPERTIES FAIL_REGULAR_EXPRESSION "No tests ran")
    quorate_timeout(${test}_as_${protocol} 300)
  endforeach()
endforeach()
