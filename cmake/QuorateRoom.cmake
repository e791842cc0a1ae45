# How a room of lib/ becomes a library, and a folder of tests/ a test program.
#
#   quorate_room(raft SOURCES core.cc … DEPENDS quorate::base)   -> quorate_raft, quorate::raft
#   quorate_test(raft SOURCES core_test.cc … DEPENDS quorate::raft) -> test_raft, run by ctest

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_VISIBILITY_PRESET default)
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
endif()

# Appends to `missing`.
macro(quorate_find_http_headers)
  find_path(QUORATE_JSON_HEADERS nlohmann/json.hpp)
  if(NOT QUORATE_JSON_HEADERS)
    list(APPEND missing nlohmann-json)
  endif()
  find_path(QUORATE_BOOST_HEADERS boost/beast/http/parser.hpp)
  if(NOT QUORATE_BOOST_HEADERS)
    list(APPEND missing Boost.Beast)
  endif()
endmacro()

# Inside an application's build, a level whose libraries are missing is left out: QUORATE_TCP, QUORATE_GRPC or
# QUORATE_NODE turns off. So is `tcp` in any build without gRPC.
find_package(PkgConfig QUIET)
include(QuorateDependencies)
quorate_search_homebrew()
set(QUORATE_NODE ${QUORATE_GRPC})
foreach(level core tcp grpc node)
  string(TOUPPER QUORATE_${level} wanted)
  if(NOT level STREQUAL "core" AND NOT ${wanted})
    break()
  endif()
  quorate_find_dependencies(${level} missing)
  if(level STREQUAL "core")
    find_path(QUORATE_UTFCPP_HEADERS utf8/unchecked.h PATH_SUFFIXES utf8cpp)
    if(NOT QUORATE_UTFCPP_HEADERS)
      list(APPEND missing utfcpp)
    endif()
  elseif(level STREQUAL "tcp" AND NOT missing AND NOT TARGET protobuf::protoc)
    set(missing protoc)
  elseif(level STREQUAL "tcp")
    find_path(QUORATE_ASIO_HEADERS asio.hpp)
    if(NOT QUORATE_ASIO_HEADERS)
      list(APPEND missing Asio)
    endif()
  elseif(level STREQUAL "node")
    quorate_find_http_headers()
  endif()
  if(NOT missing)
    continue()
  endif()
  list(JOIN missing ", " missing)
  if(level STREQUAL "core" OR QUORATE_STRICT_DEPENDENCIES
     OR (QUORATE_GRPC AND (PROJECT_IS_TOP_LEVEL OR QUORATE_BUILD_PROGRAM OR QUORATE_BUILD_TESTS)))
    message(FATAL_ERROR "quorate needs ${missing}; docs/manual/install.md lists the packages")
  endif()
  message(STATUS "quorate::${level} and the targets above it are left out, for lack of ${missing}")
  set(${wanted} OFF)
  set(QUORATE_NODE OFF)
  if(level STREQUAL "tcp")
    set(QUORATE_GRPC OFF)
  endif()
endforeach()

# Turns `option` off for lack of the other arguments, or fails if `required`.
function(quorate_lacks option required)
  list(JOIN ARGN ", " missing)
  if(required)
    message(FATAL_ERROR "${option} is on, and needs ${missing}; docs/manual/install.md lists the packages")
  endif()
  message(STATUS "${option} turns off, for lack of ${missing}")
  set(${option} OFF PARENT_SCOPE)
endfunction()

foreach(database sqlite rocksdb)
  string(TOUPPER QUORATE_${database} wanted)
  if(${wanted})
    quorate_find_dependencies(${database} missing)
    if(missing)
      string(COMPARE NOTEQUAL ${${wanted}} AUTO required)
      quorate_lacks(${wanted} ${required} ${missing})
    endif()
  endif()
endforeach()

if(NOT QUORATE_TCP)
  set(QUORATE_STATUS OFF)
elseif(QUORATE_STATUS)
  quorate_find_dependencies(status missing)
  quorate_find_http_headers()
  if(missing)
    quorate_lacks(QUORATE_STATUS "${QUORATE_STRICT_DEPENDENCIES}" ${missing})
  endif()
endif()

if(QUORATE_CLUSTER AND NOT QUORATE_STATUS)
  quorate_lacks(QUORATE_CLUSTER OFF quorate::status)
elseif(QUORATE_CLUSTER AND NOT QUORATE_NODE)
  find_package(Python3 3.8 QUIET COMPONENTS Interpreter)
  if(NOT Python3_FOUND)
    quorate_lacks(QUORATE_CLUSTER "${QUORATE_STRICT_DEPENDENCIES}" Python)
  endif()
endif()

# A vendored gRPC lacks the name under which a benchmark and an example run its code generator.
if((QUORATE_BUILD_BENCH OR QUORATE_BUILD_EXAMPLES) AND TARGET grpc_cpp_plugin AND NOT TARGET gRPC::grpc_cpp_plugin)
  add_executable(gRPC::grpc_cpp_plugin ALIAS grpc_cpp_plugin)
endif()

if(NOT QUORATE_RDKAFKA)
  # Hides an earlier run's result from the program and its tests. Examples and benchmarks search for themselves.
  set(RDKAFKA_FOUND OFF)
endif()

# Static, unless BUILD_SHARED_LIBS is on. Each minor version has its own ABI.
function(quorate_library target)
  add_library(${target} ${ARGN})
  if(BUILD_SHARED_LIBS)
    set_target_properties(${target} PROPERTIES
      VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
    set_property(TARGET ${target} APPEND PROPERTY INSTALL_RPATH $<IF:$<PLATFORM_ID:Darwin>,@loader_path,$ORIGIN>)
  endif()
endfunction()

# Overrides the flags of a parent or a packager that our sources, and the generated ones, can't be built with. A linked
# target's options come last on the command line, and SHELL: keeps CMake from dropping them as repetitions.
add_library(quorate_language_flags INTERFACE)
target_compile_options(quorate_language_flags INTERFACE "SHELL:-fexceptions -frtti")
if(NOT PROJECT_IS_TOP_LEVEL AND NOT QUORATE_WERROR)
  target_compile_options(quorate_language_flags INTERFACE "SHELL:-Wno-error")
endif()

add_library(quorate_build_flags INTERFACE)
target_link_libraries(quorate_build_flags INTERFACE quorate_language_flags)
# -pthread for everybody: precompiled headers fit only what is compiled with the same flags.
target_compile_options(quorate_build_flags INTERFACE -pthread -Wall -Wextra $<$<BOOL:${QUORATE_WERROR}>:-Werror>)
if(QUORATE_WERROR AND absl_VERSION VERSION_GREATER 20220623)
  # A later Abseil deprecates functions whose replacements the oldest supported one lacks.
  target_compile_options(quorate_build_flags INTERFACE -Wno-error=deprecated-declarations)
endif()
# clang checks the lock annotations of base/mutex.h.
target_compile_options(quorate_build_flags INTERFACE $<$<CXX_COMPILER_ID:Clang>:-Wthread-safety>)
# Position-independent code may be inlined, too: nobody replaces a function of ours when a program is loaded.
if(NOT APPLE)
  target_compile_options(quorate_build_flags INTERFACE -fno-semantic-interposition)
endif()
if(CMAKE_SIZEOF_VOID_P EQUAL 4)
  # Files may exceed 2 GiB. No public header has an off_t, so applications need no such flag.
  target_compile_definitions(quorate_build_flags INTERFACE _FILE_OFFSET_BITS=64)
endif()
# Where one develops, and under the sanitizers, the standard library looks at its indexes, iterators and optionals, too.
target_compile_definitions(quorate_build_flags INTERFACE $<$<CONFIG:Debug>:_GLIBCXX_ASSERTIONS>)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
  # False alarms of gcc 12 about code of the standard library that it inlined (GCC bugs 105651 and 105562).
  target_compile_options(quorate_build_flags INTERFACE -Wno-restrict -Wno-maybe-uninitialized)
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # Later releases raise these for an empty std::optional, and for the inline buffer of a long std::string.
  target_compile_options(quorate_build_flags INTERFACE -Wno-maybe-uninitialized -Wno-array-bounds -Wno-stringop-overflow)
  # They don't see that SendScope's destructor clears the pointer to it.
  target_compile_options(quorate_build_flags INTERFACE $<$<BOOL:${QUORATE_WERROR}>:-Wno-error=dangling-pointer>)
endif()
if(QUORATE_SANITIZE)
  target_compile_definitions(quorate_build_flags INTERFACE _GLIBCXX_ASSERTIONS)
  # Reports need names and lines, and no more: with the rest of -g such a build takes half as long again.
  target_compile_options(quorate_build_flags INTERFACE -fsanitize=${QUORATE_SANITIZE} -fno-omit-frame-pointer -g1)
  target_link_options(quorate_build_flags INTERFACE -fsanitize=${QUORATE_SANITIZE})
  # The tests ask for gcc's macros, which clang 14 lacks.
  if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    if(QUORATE_SANITIZE MATCHES "address")
      target_compile_definitions(quorate_build_flags INTERFACE __SANITIZE_ADDRESS__)
    elseif(QUORATE_SANITIZE MATCHES "thread")
      target_compile_definitions(quorate_build_flags INTERFACE __SANITIZE_THREAD__)
    endif()
  endif()
endif()

# What all tests, and the processes that they start, run with. Undefined behaviour ends the program: else it is only
# told, and the test that does it passes. Nothing that isn't instrumented is believed: no lock or thread of Debian's gRPC,
# Protocol Buffers and Abseil says what is ordered. tests/support/tsan_grpc.cc says what gRPC orders, and tsan.supp what
# is left.
if(QUORATE_SANITIZE AND PROJECT_IS_TOP_LEVEL)
  set(environment ${CMAKE_BINARY_DIR}/test_environment.cmake)
  set(tsan "ignore_noninstrumented_modules=1 history_size=4 suppressions=${PROJECT_SOURCE_DIR}/tests/support/tsan.supp")
  file(WRITE ${environment} "set(ENV{TSAN_OPTIONS} \"${tsan}\")\n"
    "set(ENV{UBSAN_OPTIONS} \"halt_on_error=1 print_stacktrace=1\")\n"
    "set(ENV{LSAN_OPTIONS} \"print_suppressions=0 suppressions=${PROJECT_SOURCE_DIR}/tests/support/lsan.supp\")\n")
  set_property(DIRECTORY ${PROJECT_SOURCE_DIR} APPEND PROPERTY TEST_INCLUDE_FILES ${environment})
endif()
# For tests that are judged by what they print, whatever they exit with.
set(QUORATE_SANITIZER_OUTPUT "(Address|Leak|Thread)Sanitizer|runtime error:")

# How many seconds a test may take. The thread sanitizer makes programs five to fifteen times slower, as does
# an emulator.
function(quorate_timeout test seconds)
  if(QUORATE_SANITIZE OR CMAKE_CROSSCOMPILING_EMULATOR)
    math(EXPR seconds "${seconds} * 5")
  endif()
  set_tests_properties(${test} PROPERTIES TIMEOUT ${seconds})
endfunction()

# Adds labels to tests of this folder. tests/plan.py says which labels tests/run.sh acts on.
function(quorate_label)
  cmake_parse_arguments(ARG "" "" "TESTS;LABELS" ${ARGN})
  set_property(TEST ${ARG_TESTS} APPEND PROPERTY LABELS ${ARG_LABELS})
endfunction()

# Adds subfolders whose tests `tests/run.sh LAYER` runs.
function(quorate_add_to_layer layer)
  foreach(folder IN LISTS ARGN)
    add_subdirectory(${folder})
    set_property(DIRECTORY ${folder} APPEND PROPERTY LABELS layer_${layer})
  endforeach()
endfunction()

if(QUORATE_FUZZ)
  target_compile_options(quorate_build_flags INTERFACE -fsanitize=fuzzer-no-link)
endif()

include(QuorateBuildTime)

set_property(GLOBAL PROPERTY QUORATE_ROOMS "")

# COLD_SOURCES are on no path that is ever hot, such as that of a record or of a commit, and are optimised lightly. SEEDED_SOURCES
# are compiled like SOURCES, but apart from them, so that a test can link copies with seeded bugs in their place and need
# not build the whole room again. All kinds go into one archive.
function(quorate_room name)
  cmake_parse_arguments(ARG "" "" "SOURCES;COLD_SOURCES;SEEDED_SOURCES;DEPENDS;PRIVATE_DEPENDS" ${ARGN})
  set(target quorate_${name})
  # Each further unit parses the room's headers again, so a kind stays apart only in builds that have a use for that.
  if(NOT QUORATE_COLD_DIFFERS)
    list(APPEND ARG_SOURCES ${ARG_COLD_SOURCES})
    set(ARG_COLD_SOURCES "")
  endif()
  if(QUORATE_QUICK OR NOT (QUORATE_BUILD_TESTS OR QUORATE_BUILD_BENCH))
    list(APPEND ARG_SOURCES ${ARG_SEEDED_SOURCES})
    set(ARG_SEEDED_SOURCES "")
  endif()
  quorate_library(${target} ${ARG_SOURCES})
  add_library(quorate::${name} ALIAS ${target})
  set_target_properties(${target} PROPERTIES EXPORT_NAME ${name} LINKER_LANGUAGE CXX)
  quorate_use_precompiled(${target} quorate_common_headers)
  set(parts ${target})
  if(ARG_COLD_SOURCES)
    add_library(${target}_cold OBJECT ${ARG_COLD_SOURCES})
    quorate_optimize_lightly(${target}_cold)
    target_sources(${target} PRIVATE $<TARGET_OBJECTS:${target}_cold>)
    list(APPEND parts ${target}_cold)
  endif()
  if(ARG_SEEDED_SOURCES)
    add_library(${target}_seeded OBJECT ${ARG_SEEDED_SOURCES})
    quorate_use_precompiled(${target}_seeded quorate_common_headers)
    target_sources(${target} PRIVATE $<TARGET_OBJECTS:${target}_seeded>)
    list(APPEND parts ${target}_seeded)
  endif()
  foreach(part IN LISTS parts)
    target_compile_features(${part} PUBLIC cxx_std_20)
    target_include_directories(${part}
      PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>
      PRIVATE ${PROJECT_SOURCE_DIR}/lib)
    target_link_libraries(${part} PUBLIC ${ARG_DEPENDS} PRIVATE ${ARG_PRIVATE_DEPENDS} $<BUILD_INTERFACE:quorate_build_flags>)
  endforeach()
  set_property(GLOBAL APPEND PROPERTY QUORATE_ROOMS ${target})
  # The room's files: tests build some rooms once more, with hooks in them.
  set(sources ${ARG_SOURCES} ${ARG_COLD_SOURCES} ${ARG_SEEDED_SOURCES})
  list(TRANSFORM sources PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
  set_property(GLOBAL PROPERTY QUORATE_SOURCES_${name} ${sources})
  list(TRANSFORM ARG_SEEDED_SOURCES PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
  set_property(GLOBAL PROPERTY QUORATE_SEEDED_SOURCES_${name} ${ARG_SEEDED_SOURCES})
endfunction()

# Messages and services of proto/, compiled once each, in their own library: no public header shows them.
#   quorate_proto(peer_proto PROTOS quorate/v1/peer.proto …)
function(quorate_proto name)
  cmake_parse_arguments(ARG "" "" "PROTOS;DEPENDS" ${ARGN})
  set(target quorate_${name})
  set(out ${PROJECT_BINARY_DIR}/proto)
  set(sources)
  foreach(proto IN LISTS ARG_PROTOS)
    string(REGEX REPLACE "\\.proto$" "" stem ${proto})
    add_custom_command(
      OUTPUT ${out}/${stem}.pb.cc ${out}/${stem}.pb.h
      COMMAND ${CMAKE_COMMAND} -E make_directory ${out}
      COMMAND protobuf::protoc --cpp_out=${out} -I${PROJECT_SOURCE_DIR}/proto ${PROJECT_SOURCE_DIR}/proto/${proto}
      DEPENDS ${PROJECT_SOURCE_DIR}/proto/${proto} VERBATIM)
    list(APPEND sources ${out}/${stem}.pb.cc ${out}/${stem}.pb.h)
  endforeach()
  quorate_library(${target} ${sources})
  add_library(quorate::${name} ALIAS ${target})
  # What protoc writes repeats its helpers' names in each file.
  set_target_properties(${target} PROPERTIES EXPORT_NAME ${name} UNITY_BUILD OFF)
  target_include_directories(${target} SYSTEM PUBLIC $<BUILD_INTERFACE:${out}>)
  target_link_libraries(${target} PUBLIC protobuf::libprotobuf ${ARG_DEPENDS}
    PRIVATE $<BUILD_INTERFACE:quorate_language_flags>)
  set_property(GLOBAL APPEND PROPERTY QUORATE_ROOMS ${target})
endfunction()

# What is tested is built as users get it; the tests themselves need not be. -Og compiles faster even than -O0.
function(quorate_test_code target)
  target_link_libraries(${target} PRIVATE quorate_catch_main quorate_processes quorate_build_flags)
  target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-Og>)
  quorate_use_precompiled(${target} quorate_test_headers)
endfunction()

# A test of ctest that runs the cases of these files of the program.
function(quorate_test_of_files test program)
  set(filters)
  foreach(file IN LISTS ARGN)
    get_filename_component(stem ${file} NAME_WE)
    get_target_property(taken ${program} QUORATE_STEMS)
    if(stem IN_LIST taken)
      message(FATAL_ERROR "${program} has two files named ${stem}, and tells its tests apart by these names")
    endif()
    set_property(TARGET ${program} APPEND PROPERTY QUORATE_STEMS ${stem})
    set_property(GLOBAL APPEND PROPERTY QUORATE_STEMS_OF_${test} ${stem})
    list(APPEND filters "[#${stem}]~[.]")
  endforeach()
  list(JOIN filters "," filters)
  add_test(NAME ${test} COMMAND ${program} --filenames-as-tags "${filters}")
  set_tests_properties(${test} PROPERTIES FAIL_REGULAR_EXPRESSION "No tests ran")
endfunction()

# The test <name>, in the build's program tests/<name>/test_<name> with Catch2's main. With PROGRAM its files join that
# program instead: neighbours that are compiled as one instantiate their templates once. LABELS select what a short run
# leaves out. With PARTS, each <part>_test.cc is a test <PREFIX><part> of its own, and SOURCES only support them.
function(quorate_test name)
  cmake_parse_arguments(ARG "" "PROGRAM;TIMEOUT;PREFIX;PROCESSORS" "SOURCES;PARTS;DEPENDS;DEFINITIONS;LABELS" ${ARGN})
  if(NOT ARG_PROGRAM)
    set(ARG_PROGRAM ${name})
  endif()
  set(target test_${ARG_PROGRAM})
  if(NOT TARGET ${target})
    add_executable(${target})
    set_target_properties(${target} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/${ARG_PROGRAM})
    target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/lib ${PROJECT_SOURCE_DIR}/tests)
    quorate_test_code(${target})
  endif()
  list(TRANSFORM ARG_PARTS APPEND _test.cc OUTPUT_VARIABLE parts)
  target_sources(${target} PRIVATE ${ARG_SOURCES} ${parts})
  target_link_libraries(${target} PRIVATE ${ARG_DEPENDS})
  target_compile_definitions(${target} PRIVATE ${ARG_DEFINITIONS})
  set(tests)
  foreach(part IN LISTS ARG_PARTS)
    quorate_test_of_files(${ARG_PREFIX}${part} ${target} ${part}_test.cc)
    list(APPEND tests ${ARG_PREFIX}${part})
  endforeach()
  if(NOT tests)
    quorate_test_of_files(${name} ${target} ${ARG_SOURCES})
    set(tests ${name})
  endif()
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 300)
  endif()
  quorate_timeout("${tests}" ${ARG_TIMEOUT})
  set_tests_properties(${tests} PROPERTIES LABELS "${ARG_LABELS}")
  if(ARG_PROCESSORS)
    set_tests_properties(${tests} PROPERTIES PROCESSORS ${ARG_PROCESSORS})
  endif()
endfunction()
