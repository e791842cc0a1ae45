# Settings that shorten the build. Inside an application's build, they apply only to quorate's targets.

# Each target is one translation unit, so its templates are instantiated once.
if(NOT DEFINED CMAKE_UNITY_BUILD)
  set(CMAKE_UNITY_BUILD ON)
endif()
if(NOT DEFINED CMAKE_UNITY_BUILD_BATCH_SIZE)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)
  if(QUORATE_QUICK AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # gcc needs more than the quick build's 2 GiB for the largest libraries.
    set(CMAKE_UNITY_BUILD_BATCH_SIZE 20)
  endif()
endif()

# ccache needs CCACHE_SLOPPINESS to cache files that use precompiled headers. GLIBC_TUNABLES gives the compiler huge
# pages, which saves a tenth of the compile time.
set(QUORATE_COMPILER_ENVIRONMENT CCACHE_SLOPPINESS=pch_defines,time_macros GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
find_program(QUORATE_CCACHE ccache)
if(QUORATE_QUICK AND NOT QUORATE_CCACHE)
  # The next script may install ccache, and a changed command would compile everything again.
  set(QUORATE_CCACHE "" CACHE FILEPATH "ccache" FORCE)
endif()
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(CMAKE_CXX_COMPILER_LAUNCHER env ${QUORATE_COMPILER_ENVIRONMENT})
  if(QUORATE_CCACHE)
    list(APPEND CMAKE_CXX_COMPILER_LAUNCHER ${QUORATE_CCACHE})
  endif()
endif()

# gcc spends a tenth of its time on garbage collection. If the machine has more than 2 GiB per core, let gcc's heap grow
# to 1 GiB before the first collection.
cmake_host_system_information(RESULT memory_mib QUERY TOTAL_PHYSICAL_MEMORY)
cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
math(EXPR enough_mib "2048 * ${cores}")
if(PROJECT_IS_TOP_LEVEL AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND memory_mib GREATER enough_mib)
  set(QUORATE_COMPILER_HEAP --param=ggc-min-heapsize=1048576)
  add_compile_options(${QUORATE_COMPILER_HEAP})
endif()

# The gold linker, which comes with binutils, takes a third of the default linker's time. The quick build's objects are far
# larger, and Debian 13 has no gold, so that build prefers lld.
if(PROJECT_IS_TOP_LEVEL AND LINUX AND NOT CMAKE_EXE_LINKER_FLAGS MATCHES "-fuse-ld" AND NOT QUORATE_SANITIZE)
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=gold QUORATE_HAS_GOLD)
  if(QUORATE_QUICK)
    check_linker_flag(CXX -fuse-ld=lld QUORATE_HAS_LLD)
  endif()
  if(QUORATE_HAS_LLD)
    add_link_options(-fuse-ld=lld)
  elseif(QUORATE_HAS_GOLD)
    add_link_options(-fuse-ld=gold)
  endif()
endif()

# The most common headers are precompiled, so that they are parsed only once. Each file still includes the headers that
# it uses, so the build also works with this option off.
set(precompile ON)
# An application's compiler cache or analyser may not be set up for precompiled headers.
get_property(launcher GLOBAL PROPERTY RULE_LAUNCH_COMPILE)
if(NOT PROJECT_IS_TOP_LEVEL
   AND (launcher OR CMAKE_CXX_COMPILER_LAUNCHER OR CMAKE_CXX_CLANG_TIDY OR CMAKE_CXX_INCLUDE_WHAT_YOU_USE))
  set(precompile OFF)
endif()
option(QUORATE_PRECOMPILE "Use precompiled headers" ${precompile})

# quorate_precompile(NAME HEADERS): defines a library that precompiles HEADERS. Other targets reuse the result through
# quorate_use_precompiled.
function(quorate_precompile name)
  if(NOT QUORATE_PRECOMPILE)
    return()
  endif()
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/${name}.cc CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/${name}.cc)
  target_compile_features(${name} PUBLIC cxx_std_20)
  target_link_libraries(${name} PRIVATE absl::statusor quorate_build_flags)
  target_precompile_headers(${name} PRIVATE ${ARGN})
  # clang would refuse what ccache has kept once a header has a new date.
  target_compile_options(${name} PRIVATE "$<$<CXX_COMPILER_ID:Clang,AppleClang>:SHELL:-Xclang -fno-pch-timestamp>")
endfunction()

function(quorate_use_precompiled target name)
  if(NOT QUORATE_PRECOMPILE)
    return()
  endif()
  target_precompile_headers(${target} REUSE_FROM ${name})
  # The headers are precompiled with -fPIC, like library code. A target can reuse them only if it has the same flag.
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

# quorate_optimize_lightly is for targets that have no hot paths. It compiles them at -O1, which takes a third less time
# than -O2. These targets need their own precompiled headers. The reason is that gcc silently takes most optimiser
# options from the precompiled headers, and not from the command line.
quorate_precompile(quorate_cold_headers ${QUORATE_COMMON_HEADERS})
if(QUORATE_PRECOMPILE)
  target_compile_options(quorate_cold_headers PRIVATE $<$<CONFIG:Release>:-O1>)
endif()
string(TOLOWER "${CMAKE_BUILD_TYPE};${CMAKE_CONFIGURATION_TYPES}" configurations)
set(QUORATE_COLD_DIFFERS OFF)
if("release" IN_LIST configurations)
  set(QUORATE_COLD_DIFFERS ON)
endif()
function(quorate_optimize_lightly)
  foreach(target IN LISTS ARGN)
    if(QUORATE_COLD_DIFFERS)
      target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O1>)
      quorate_use_precompiled(${target} quorate_cold_headers)
    else()
      quorate_use_precompiled(${target} quorate_common_headers)
    endif()
  endforeach()
endfunction()

# Applies the precompiled headers NAME to the targets in the given folders and their subfolders. Skips targets that
# already reuse precompiled headers.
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
