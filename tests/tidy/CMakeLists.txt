# Rules of the house, read off the sources: which room includes which, file lengths, banned calls, format.
quorate_test(tidy SOURCES source_tree.cc classes_test.cc limits_test.cc names_test.cc rooms_test.cc rules_test.cc style_test.cc)
target_compile_definitions(test_tidy PRIVATE QUORATE_SOURCE_DIR="${PROJECT_SOURCE_DIR}")

# Each public header compiles by itself, twice in a row, with nothing but include/ and what quorate::quorum passes on.
set(alone ${CMAKE_CURRENT_BINARY_DIR}/alone)
file(GLOB_RECURSE headers CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}/include ${PROJECT_SOURCE_DIR}/include/quorate/*.h)
# Whether a header includes quorate/types.h, by itself or through others.
function(reaches_types header result)
  file(STRINGS ${PROJECT_SOURCE_DIR}/include/${header} lines REGEX "^#include \"quorate/")
  list(TRANSFORM lines REPLACE "^#include \"([^\"]*)\".*" "\\1")
  set(found OFF)
  foreach(other IN LISTS lines)
    if(other STREQUAL "quorate/types.h")
      set(found ON)
    elseif(NOT found)
      reaches_types(${other} found)
    endif()
  endforeach()
  set(${result} ${found} PARENT_SCOPE)
endfunction()
set(includers)
foreach(header IN LISTS headers)
  string(MAKE_C_IDENTIFIER ${header} name)
  file(CONFIGURE OUTPUT ${alone}/${name}.cc CONTENT "#include \"${header}\"\n#include \"${header}\"\n" @ONLY)
  list(APPEND includers ${alone}/${name}.cc)
  # Most of the time goes into types.h. Precompiled, it hides no missing include from a header that has it anyway.
  reaches_types(${header} has_types)
  if(NOT has_types)
    set_source_files_properties(${alone}/${name}.cc PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
  endif()
endforeach()
add_library(quorate_headers_alone OBJECT EXCLUDE_FROM_ALL ${includers})
set_target_properties(quorate_headers_alone PROPERTIES UNITY_BUILD OFF)
target_compile_features(quorate_headers_alone PRIVATE cxx_std_20)
target_link_libraries(quorate_headers_alone PRIVATE quorate::quorum quorate_build_flags)
target_compile_options(quorate_headers_alone PRIVATE -O0)
if(QUORATE_PRECOMPILE)
  target_precompile_headers(quorate_headers_alone PRIVATE <quorate/types.h>)
endif()
add_test(NAME headers_alone COMMAND ${CMAKE_COMMAND} --build ${CMAKE_BINARY_DIR} --target quorate_headers_alone --parallel 1)
set_tests_properties(headers_alone PROPERTIES LABELS headers TIMEOUT 900)

# Only a build with all parts has a ctest entry for every test file.
if(PROJECT_IS_TOP_LEVEL AND CMAKE_GENERATOR STREQUAL "Ninja" AND CMAKE_EXPORT_COMPILE_COMMANDS AND TARGET quorate
   AND RDKAFKA_FOUND AND QUORATE_CJOSE AND QUORATE_BUILD_BENCH AND QUORATE_BUILD_EXAMPLES AND QUORATE_INSTALL AND NOT QUORATE_SANITIZE)
  add_test(NAME tidy_suite COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/check_suite.py ${PROJECT_BINARY_DIR})
  set_tests_properties(tidy_suite PROPERTIES LABELS tidy TIMEOUT 120
    ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/tests)
endif()

# Builds that CI has no time for can at least be configured.
function(configures name)
  add_test(NAME configure_${name} COMMAND ${CMAKE_COMMAND} -S ${PROJECT_SOURCE_DIR} -B ${CMAKE_CURRENT_BINARY_DIR}/${name}
    -G ${CMAKE_GENERATOR} -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} ${ARGN})
  set_tests_properties(configure_${name} PROPERTIES TIMEOUT 120 LABELS install)
endfunction()
configures(asan --preset asan -DQUORATE_GRPC=${QUORATE_GRPC})
configures(without_grpc -DQUORATE_GRPC=OFF)

# cmake --build build/release --target clang_tidy: the short error list of .clang-tidy over everything that this
# build compiles. Not one of the tests: it takes half as long as a build.
add_custom_target(clang_tidy COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/clang_tidy.py ${PROJECT_BINARY_DIR}
  USES_TERMINAL VERBATIM)
