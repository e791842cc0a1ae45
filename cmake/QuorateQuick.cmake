# The tree for a first run (the presets quick and election). It trades the programs' speed for the build's.
#
# Without optimisation, a compiler spends most of its time on headers and templates that neighbouring modules share. So
# several libraries become one translation unit. A unit must compile within 2 GiB.

if(QUORATE_INSTALL OR BUILD_SHARED_LIBS)
  message(FATAL_ERROR "A quick build is only for trying. To install quorate or get shared libraries, use the preset release.")
endif()

# With the hooks, a simulator's seed has the same history as in other builds. Outside a simulation they do nothing.
target_compile_definitions(quorate_build_flags INTERFACE QUORATE_SIMULATION)

if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # gcc is no slower at -Og than at -O0, and needs too much memory for larger units.
  target_compile_options(quorate_build_flags INTERFACE -Og)
  return()
endif()

set(empty_source ${PROJECT_BINARY_DIR}/empty.cc)
file(CONFIGURE OUTPUT ${empty_source} CONTENT "")

# Moves the sources of the libraries quorate_NAME… into one unit. Each library stays, empty, and links that unit.
function(quorate_merge unit)
  set(unit quorate_unit_${unit})
  list(TRANSFORM ARGN PREPEND quorate_ OUTPUT_VARIABLE libraries)
  foreach(library IN LISTS libraries)
    if(NOT TARGET ${library})
      continue()
    elseif(NOT TARGET ${unit})
      add_library(${unit} STATIC)
      quorate_use_precompiled(${unit} quorate_common_headers)
    endif()
    get_target_property(folder ${library} SOURCE_DIR)
    get_target_property(sources ${library} SOURCES)
    foreach(source IN LISTS sources)
      cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${folder} NORMALIZE)
      target_sources(${unit} PRIVATE ${source})
    endforeach()
    target_include_directories(${unit} PRIVATE $<TARGET_PROPERTY:${library},INCLUDE_DIRECTORIES>)
    target_compile_definitions(${unit} PRIVATE $<TARGET_PROPERTY:${library},COMPILE_DEFINITIONS>)
    target_link_libraries(${unit} PRIVATE ${library} quorate_build_flags)
    target_link_libraries(${library} INTERFACE $<LINK_ONLY:${unit}>)
    set_target_properties(${library} PROPERTIES SOURCES ${empty_source} DISABLE_PRECOMPILE_HEADERS ON UNITY_BUILD OFF)
  endforeach()
endfunction()

# The election benchmark needs only the first two.
quorate_merge(quorum base system raft storage transport quorum)
quorate_merge(network security net io tcp)
quorate_merge(member member multiraft http_listener status)
quorate_merge(grpc grpc service)
quorate_merge(controller config metadata controller partition broker_core requests_core)
quorate_merge(protocol wire_core client_core kafka_core)
quorate_merge(cluster http cluster)
quorate_merge(broker wire journal groups transactions shares broker)
quorate_merge(node oauth requests client_records client kafka node test_cluster)
