# Compiles modules of lib/ (called "rooms" here) a second time, for the simulator. The second build enables the hooks in
# lib/base/simulation.h, such as QUORATE_MARK and QUORATE_BUGGIFY. It also contains seeded bugs: deliberate bugs that
# the patches in tests/mutants put into a copy of the sources. No program links both builds of a file.
#
#   quorate_simulated(quorate_journal_simulated ROOMS journal DEPENDS quorate::base quorate::wire)
#
# For a module listed under PARTS_OF, only the files in its SEEDED_SOURCES (see QuorateRoom.cmake) are built again. The
# program links the module's other files from the normal build.
#
# The quick tree builds nothing twice. Its modules have the hooks, and it has no seeded bugs.

find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(QUORATE_MUTANTS_DIR ${PROJECT_SOURCE_DIR}/tests/mutants)
file(GLOB QUORATE_MUTANTS CONFIGURE_DEPENDS ${QUORATE_MUTANTS_DIR}/*.patch)
# Reconfigure when a patch changes, because the patch may touch a file that isn't in the copy yet.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${QUORATE_MUTANTS})
set(QUORATE_MUTATED)
foreach(patch IN LISTS QUORATE_MUTANTS)
  file(STRINGS ${patch} paths REGEX "^--- a/")
  list(APPEND QUORATE_MUTATED ${paths})
endforeach()
list(TRANSFORM QUORATE_MUTATED REPLACE "^--- a/" "")

function(quorate_simulated target)
  cmake_parse_arguments(ARG "" "" "ROOMS;PARTS_OF;DEPENDS;PRIVATE_DEPENDS" ${ARGN})
  if(QUORATE_QUICK)
    file(CONFIGURE OUTPUT ${target}.cc CONTENT "")
    add_library(${target} STATIC ${CMAKE_CURRENT_BINARY_DIR}/${target}.cc)
    list(TRANSFORM ARG_ROOMS PREPEND quorate::)
    target_include_directories(${target} PUBLIC ${PROJECT_SOURCE_DIR}/lib)
    target_link_libraries(${target} PUBLIC ${ARG_ROOMS} ${ARG_DEPENDS})
    return()
  endif()
  set(copy ${CMAKE_CURRENT_BINARY_DIR}/mutated)
  set(sources)
  set(mutated)
  foreach(room IN LISTS ARG_ROOMS ARG_PARTS_OF)
    if(room IN_LIST ARG_ROOMS)
      get_property(of_room GLOBAL PROPERTY QUORATE_SOURCES_${room})
    else()
      get_property(of_room GLOBAL PROPERTY QUORATE_SEEDED_SOURCES_${room})
    endif()
    foreach(source IN LISTS of_room)
      file(RELATIVE_PATH path ${PROJECT_SOURCE_DIR} ${source})
      if(path IN_LIST QUORATE_MUTATED)
        list(APPEND mutated ${path})
        set(source ${copy}/${path})
      endif()
      list(APPEND sources ${source})
      set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${room})
    endforeach()
  endforeach()
  if(mutated)
    # One command writes the patched copies of all source files, in about 0.1 s. Unchanged copies aren't recompiled.
    list(TRANSFORM mutated PREPEND ${copy}/ OUTPUT_VARIABLE copies)
    list(TRANSFORM mutated PREPEND ${PROJECT_SOURCE_DIR}/ OUTPUT_VARIABLE originals)
    add_custom_command(OUTPUT ${copies}
      COMMAND Python3::Interpreter ${QUORATE_MUTANTS_DIR}/mutants.py write ${copy} ${mutated}
      DEPENDS ${originals} ${QUORATE_MUTANTS} ${QUORATE_MUTANTS_DIR}/mutants.py
      COMMENT "Putting seeded bugs into a copy for ${target}" VERBATIM)
  endif()
  add_library(${target} STATIC ${sources})
  set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
  target_compile_features(${target} PUBLIC cxx_std_20)
  target_compile_definitions(${target} PUBLIC QUORATE_SIMULATION)
  target_include_directories(${target} PUBLIC ${PROJECT_SOURCE_DIR}/include ${PROJECT_SOURCE_DIR}/lib)
  target_link_libraries(${target} PUBLIC ${ARG_DEPENDS} PRIVATE ${ARG_PRIVATE_DEPENDS} quorate_build_flags)
  quorate_optimize_lightly(${target})
endfunction()
