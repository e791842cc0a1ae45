# Tests compatibility with release 0.1: its data directories, the applications written for it, and its running nodes.
quorate_test(release
  SOURCES data_test.cc frozen_messages_test.cc host_test.cc protocol_test.cc ../node/node_cluster.cc
  DEPENDS quorate::node quorate::testing protobuf::libprotobuf LABELS release)
target_compile_definitions(test_release PRIVATE QUORATE_RELEASE_DIR="${CMAKE_CURRENT_SOURCE_DIR}/0.1"
  QUORATE_RELEASE_SCHEMAS="${CMAKE_CURRENT_BINARY_DIR}/schemas.pb")

set(schemas admin broker peer proposals records)
list(TRANSFORM schemas PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/0.1/proto/quorate/v1/)
list(TRANSFORM schemas APPEND .proto)
add_custom_command(OUTPUT schemas.pb
  COMMAND protobuf::protoc --include_imports --descriptor_set_out=schemas.pb
          -I${CMAKE_CURRENT_SOURCE_DIR}/0.1/proto ${schemas}
  DEPENDS ${schemas})
target_sources(test_release PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/schemas.pb)

add_test(NAME release_examples COMMAND_EXPAND_LISTS
  COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/compile_examples.py ${CMAKE_CXX_COMPILER}
          "-I$<JOIN:$<TARGET_PROPERTY:absl::status,INTERFACE_INCLUDE_DIRECTORIES>,;-I>"
          "-D$<JOIN:NDEBUG;$<TARGET_PROPERTY:quorate_catch_main,INTERFACE_COMPILE_DEFINITIONS>,;-D>")
set_tests_properties(release_examples PROPERTIES LABELS "release;needs_git" TIMEOUT 900)

# rolling_update.sh runs this test with the old release's binary. Without that script, the test uses the current binary
# in place of the old one.
if(TARGET quorate)
  quorate_test(release_rolling PROGRAM cluster SOURCES kafka_clients.cc rolling_update_test.cc
    LABELS cluster release wants_clients wants_java TIMEOUT 900)
endif()
