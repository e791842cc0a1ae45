# Interleavings as scripts: README.md is the manual of their language.
#
#   QUORATE_REWRITE=1 ctest -R scenarios    takes over what the scripts print now
quorate_test(scenarios PROGRAM raft
  SOURCES interpreter.cc message_verbs.cc network.cc node_verbs.cc predicates.cc request_verbs.cc scenarios_test.cc
          script.cc transcript.cc verbs.cc words.cc world.cc
  DEPENDS quorate::raft
  DEFINITIONS QUORATE_SCENARIO_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
