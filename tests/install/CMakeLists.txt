# Strangers' projects, built against what `cmake --install` puts into a prefix: only the core, quorate::raft; only
# quorate::quorum; the example of quorate::testing; that of quorate::service; the whole quorate::node; with pkg-config and
# no CMake at all; and with add_subdirectory. Each is built and run; the first two with all warnings, as errors.
if(NOT QUORATE_INSTALL OR NOT TARGET quorate_quorum)
  return()
endif()
set(prefix ${CMAKE_CURRENT_BINARY_DIR}/prefix)
set(here ${CMAKE_CURRENT_SOURCE_DIR})

set(flags "${QUORATE_COMPILER_HEAP}")
if(QUORATE_SANITIZE)
  string(APPEND flags " -fsanitize=${QUORATE_SANITIZE}")
endif()
# What tells the thread sanitizer of gRPC's order isn't installed (tests/support/tsan_grpc.cc).
set(grpc_objects)
if(TARGET quorate_tsan_grpc)
  set(grpc_objects "OBJECTS=$<JOIN:$<TARGET_OBJECTS:quorate_tsan_grpc>, >")
endif()

# A test install_NAME that runs a script with these variables, once the test of the fixture AFTER has passed.
function(install_test name script)
  cmake_parse_arguments(ARG "" "AFTER" "VARIABLES" ${ARGN})
  list(TRANSFORM ARG_VARIABLES PREPEND -D)
  add_test(NAME install_${name} COMMAND ${CMAKE_COMMAND} -DPREFIX=${prefix} ${ARG_VARIABLES} -P ${here}/${script}.cmake)
  set_tests_properties(install_${name} PROPERTIES LABELS install FIXTURES_SETUP ${name} FIXTURES_REQUIRED "${ARG_AFTER}")
  quorate_timeout(install_${name} 1200)
endfunction()

function(build_strangers name)
  install_test(build_${name} build ${ARGN} BUILD=${CMAKE_CURRENT_BINARY_DIR}/${name} CXX=${CMAKE_CXX_COMPILER}
    "CXX_FLAGS=${flags}" GENERATOR=${CMAKE_GENERATOR} BUILD_TYPE=${CMAKE_BUILD_TYPE} LAUNCHER=${QUORATE_CCACHE})
  set_tests_properties(install_build_${name} PROPERTIES PROCESSORS 2
    ENVIRONMENT "${QUORATE_COMPILER_ENVIRONMENT};CMAKE_BUILD_PARALLEL_LEVEL=2")
endfunction()

function(run_stranger name build program)
  install_test(${name} run AFTER build_${build} VARIABLES PROGRAM=${CMAKE_CURRENT_BINARY_DIR}/${build}/${program} ${ARGN})
endfunction()

get_property(tools GLOBAL PROPERTY QUORATE_KAFKA_TOOLS)
list(LENGTH tools tools)
install_test(prefix install VARIABLES BUILD=${PROJECT_BINARY_DIR} TOOLS=${tools} SOURCE=${PROJECT_SOURCE_DIR})
get_property(installed GLOBAL PROPERTY QUORATE_ROOMS)
list(TRANSFORM installed REPLACE ".+" "$<TARGET_FILE:\\0>")
set_property(TEST install_prefix PROPERTY REQUIRED_FILES ${installed})
if(TARGET quorate)
  set_property(TEST install_prefix APPEND PROPERTY REQUIRED_FILES $<TARGET_FILE:quorate>)
  install_test(program program AFTER prefix VARIABLES BUILD=${PROJECT_BINARY_DIR})
endif()

set(light MUST_NOT_NEED=grpc|protobuf)
set(projects ${here}/raft ${here}/quorum ${PROJECT_SOURCE_DIR}/examples/test_your_state_machine)
run_stranger(raft together stranger_raft ${light})
run_stranger(quorum together stranger_quorum ${light})
run_stranger(testing together test_your_state_machine ARGUMENTS=--fixed ${light})
if(QUORATE_TCP)
  list(APPEND projects ${here}/member)
  run_stranger(member together stranger_member MUST_NOT_NEED=grpc|sqlite|rocksdb)
  list(APPEND projects ${PROJECT_SOURCE_DIR}/examples/many_groups)
  run_stranger(many_groups together many_groups ARGUMENTS=--help MUST_NOT_NEED=grpc)
endif()
if(QUORATE_GRPC)
  if(TARGET quorate_sqlite)
    list(APPEND projects ${PROJECT_SOURCE_DIR}/examples/replicated_sqlite)
    run_stranger(sqlite together replicated_sqlite ARGUMENTS=--help MUST_NOT_NEED=rocksdb)
  endif()
  # Only built: operations_tickets runs the README's program and the smallest service.
  list(APPEND projects ${PROJECT_SOURCE_DIR}/examples/tickets)
  list(APPEND projects ${PROJECT_SOURCE_DIR}/tests/processes/replicated_kv ${here}/node)
  list(APPEND projects ${PROJECT_SOURCE_DIR}/examples/coordination)
  run_stranger(coordination together coordination_test NO_ARGUMENTS=ON)
  run_stranger(service together replicated_kv NO_ARGUMENTS=ON)
  run_stranger(node together stranger_node)
  foreach(example partitioned_workers sharded_kv sharded_store)
    list(APPEND projects ${PROJECT_SOURCE_DIR}/examples/${example})
  endforeach()
  run_stranger(partitioned_workers together partitioned_workers ARGUMENTS=--help MUST_NOT_NEED=grpc|snappy|lz4|cjose|jansson|curl)
  run_stranger(sharded_kv together sharded_kv ARGUMENTS=--help)
  # Only built: example_custom_adapters runs the same program.
  find_package(SQLite3 QUIET)
  if(SQLite3_FOUND)
    list(APPEND projects ${PROJECT_SOURCE_DIR}/examples/custom_adapters)
  endif()
endif()
list(JOIN projects "|" projects)
build_strangers(together AFTER prefix VARIABLES PROJECT=${here}/together PROJECTS=${projects} ${grpc_objects})

# The tutorial's own CMakeLists.txt can't link grpc_objects.
if(TARGET quorate AND NOT grpc_objects)
  add_test(NAME install_tutorial
    COMMAND Python3::Interpreter -B ${here}/tutorial.py ${prefix} ${CMAKE_CURRENT_BINARY_DIR}/tutorial)
  set_tests_properties(install_tutorial PROPERTIES LABELS install FIXTURES_REQUIRED prefix PROCESSORS 2
    ENVIRONMENT "CXX=${CMAKE_CXX_COMPILER};CXXFLAGS=${flags};CMAKE_BUILD_PARALLEL_LEVEL=2")
  quorate_timeout(install_tutorial 1200)
endif()

build_strangers(pkgconfig AFTER prefix VARIABLES MODE=pkg-config SOURCES=${here}/quorum/main.cc PACKAGE=quorate-quorum
  ${light})
run_stranger(pkgconfig pkgconfig stranger ${light})

# A build of its own: its targets have the names of the installed ones.
build_strangers(subdirectory VARIABLES PROJECT=${here}/subdirectory QUORATE_SOURCE_DIR=${PROJECT_SOURCE_DIR})
run_stranger(subdirectory subdirectory stranger_subdirectory ${light})

# Applications that aren't built as quorate is. Those without the label `install` take seconds, and are part of every run.
if(QUORATE_SANITIZE OR CMAKE_CROSSCOMPILING OR NOT TARGET quorate)
  return()
endif()
set(environment CXX=${CMAKE_CXX_COMPILER} NM=${CMAKE_NM} CMAKE=${CMAKE_COMMAND} QUORATE_PREFIX=${prefix}
  PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/processes/operations)
foreach(name neighbours no_quick_objects package parent_flags parents standards switches symbols)
  add_test(NAME install_${name} COMMAND Python3::Interpreter -B ${here}/${name}.py)
  set_tests_properties(install_${name} PROPERTIES ENVIRONMENT "${environment}")
  quorate_timeout(install_${name} 1200)
endforeach()
set_tests_properties(install_neighbours install_package install_standards install_symbols PROPERTIES FIXTURES_REQUIRED prefix)
set_property(TEST install_prefix PROPERTY LABELS "")
quorate_label(TESTS install_no_quick_objects install_parent_flags install_switches LABELS install)
