# Tests the data of release 0.1, and the examples and schemas of the last release. The scripts that open the other
# releases' data are in tests/processes.
quorate_test(release SOURCES data_test.cc wire_numbers_test.cc DEPENDS quorate::node quorate::testing LABELS release)
target_compile_definitions(test_release PRIVATE QUORATE_RELEASE_DIR="${CMAKE_CURRENT_SOURCE_DIR}/0.1")

add_test(NAME release_examples COMMAND_EXPAND_LISTS
  COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/compile_examples.py ${CMAKE_CXX_COMPILER}
          "-I$<JOIN:$<TARGET_PROPERTY:absl::status,INTERFACE_INCLUDE_DIRECTORIES>,;-I>"
          "-D$<JOIN:NDEBUG;$<TARGET_PROPERTY:quorate_catch_main,INTERFACE_COMPILE_DEFINITIONS>,;-D>")
set_tests_properties(release_examples PROPERTIES LABELS "release;needs_git" TIMEOUT 900)

add_test(NAME release_schemas COMMAND ${QUORATE_CLIENT_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/compare_schemas.py)
set_tests_properties(release_schemas PROPERTIES LABELS "release;needs_git;needs_python" TIMEOUT 60)
