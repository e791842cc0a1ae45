# What keeps a build short. The release preset adds to it: it compiles the files of a target as one.

# ccache keeps what was compiled with precompiled headers only if it may look at their names and not at their times.
# With huge pages the compiler takes a tenth less time.
set(QUORATE_COMPILER_ENVIRONMENT CCACHE_SLOPPINESS=pch_defines,time_macros GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
find_program(QUORATE_CCACHE ccache)
if(QUORATE_CCACHE AND PROJECT_IS_TOP_LEVEL AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(CMAKE_CXX_COMPILER_LAUNCHER env ${QUORATE_COMPILER_ENVIRONMENT} ${QUORATE_CCACHE})
endif()

# gcc spends another tenth on collecting its garbage. Where each compiler can have 2 GiB, it begins at one.
cmake_host_system_information(RESULT memory_mib QUERY TOTAL_PHYSICAL_MEMORY)
cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
math(EXPR enough_mib "2048 * ${cores}")
if(PROJECT_IS_TOP_LEVEL AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND memory_mib GREATER enough_mib)
  set(QUORATE_COMPILER_HEAP --param=ggc-min-heapsize=1048576)
  add_compile_options(${QUORATE_COMPILER_HEAP})
endif()

# gold, which comes with binutils, links in a third of the time.
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_EXE_LINKER_FLAGS MATCHES "-fuse-ld" AND NOT QUORATE_SANITIZE)
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=gold QUORATE_HAS_GOLD)
  if(QUORATE_HAS_GOLD)
    add_link_options(-fuse-ld=gold)
  endif()
endif()

# The headers that nearly every file includes are parsed once. Each file still includes what it uses, so a build
# without it works.
option(QUORATE_PRECOMPILE "Use precompiled headers" ${PROJECT_IS_TOP_LEVEL})

# quorate_precompile(NAME HEADERS): a library whose precompiled headers others take with quorate_use_precompiled.
function(quorate_precompile name)
  if(NOT QUORATE_PRECOMPILE)
    return()
  endif()
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/${name}.cc CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/${name}.cc)
  target_compile_features(${name} PUBLIC cxx_std_20)
  target_link_libraries(${name} PRIVATE absl::statusor quorate_build_flags)
  target_precompile_headers(${name} PRIVATE ${ARGN})
endfunction()

function(quorate_use_precompiled target name)
  if(NOT QUORATE_PRECOMPILE)
    return()
  endif()
  target_precompile_headers(${target} REUSE_FROM ${name})
  # They fit only code of their own kind, which is that of libraries.
  target_compile_options(${target} PRIVATE -fPIC)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    target_compile_options(${target} PRIVATE -fpch-preprocess -Winvalid-pch)
  endif()
endfunction()

set(QUORATE_COMMON_HEADERS <algorithm> <atomic> <condition_variable> <cstdint> <deque> <functional> <future> <map>
  <memory> <mutex> <optional> <set> <string> <utility> <variant> <vector>
  <absl/container/btree_map.h> <absl/container/btree_set.h> <absl/container/flat_hash_map.h>
  <absl/container/flat_hash_set.h> <absl/functional/any_invocable.h> <absl/status/statusor.h> <absl/strings/str_cat.h>
  <absl/strings/str_format.h> <absl/strings/str_join.h> <absl/strings/str_split.h> <absl/time/time.h> <absl/types/span.h>)
quorate_precompile(quorate_common_headers ${QUORATE_COMMON_HEADERS})

# For targets on no path that is ever hot: a third less time than -O2. They need precompiled headers of their own, since
# gcc takes most options of its optimiser from those, without a warning, and not from the command line.
quorate_precompile(quorate_cold_headers ${QUORATE_COMMON_HEADERS})
if(QUORATE_PRECOMPILE)
  target_compile_options(quorate_cold_headers PRIVATE $<$<CONFIG:Release>:-O1>)
endif()
function(quorate_optimize_lightly)
  foreach(target IN LISTS ARGN)
    target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O1>)
    quorate_use_precompiled(${target} quorate_cold_headers)
  endforeach()
endfunction()

# The precompiled headers NAME for all that is built in these folders and below them, and has none yet.
function(quorate_use_precompiled_in name)
  foreach(folder IN LISTS ARGN)
    get_directory_property(targets DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
    foreach(target IN LISTS targets)
      get_target_property(linked ${target} LINK_LIBRARIES)
      get_target_property(reused ${target} PRECOMPILE_HEADERS_REUSE_FROM)
      if("quorate_build_flags" IN_LIST linked AND NOT reused AND NOT target STREQUAL name)
        quorate_use_precompiled(${target} ${name})
      endif()
    endforeach()
    get_directory_property(below DIRECTORY ${folder} SUBDIRECTORIES)
    quorate_use_precompiled_in(${name} ${below})
  endforeach()
endfunction()
