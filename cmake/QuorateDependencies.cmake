# Finds the libraries that quorate links. Both quorate's own build and the installed CMake package use this file.
#
# The dependencies come in four levels, and each level also needs the previous level:
#
#   level    needed by quorate's targets
#   core     raft, quorum, testing
#   tcp      tcp, member, multiraft
#   grpc     grpc, service
#   node     all others
#
# The targets status, sqlite and rocksdb each need more libraries, which count as a level of that name. The target
# cluster needs the levels tcp and status.
#
# If the application has already defined a dependency's target, that target is used unchanged. No imported target is
# made GLOBAL.

# On macOS, lets the calling scope search Homebrew's prefix, after those that the user names. Homebrew keeps SQLite out
# of its prefix, because macOS has an older one.
function(quorate_search_homebrew)
  if(NOT CMAKE_SYSTEM_NAME STREQUAL "Darwin")
    return()
  endif()
  set(brew "$ENV{HOMEBREW_PREFIX}")
  if(NOT brew AND CMAKE_SYSTEM_PROCESSOR STREQUAL "arm64")
    set(brew /opt/homebrew)
  elseif(NOT brew)
    set(brew /usr/local)
  endif()
  string(REPLACE ":" ";" named "$ENV{CMAKE_PREFIX_PATH}")
  set(CMAKE_PREFIX_PATH ${CMAKE_PREFIX_PATH} ${named} "${brew}/opt/sqlite" "${brew}/opt/openssl@3" "${brew}" PARENT_SCOPE)
endfunction()

# Sets `result` to whether `target` is part of this build, as that of a vendored library is.
function(quorate_is_vendored target result)
  set(${result} OFF PARENT_SCOPE)
  if(TARGET ${target})
    get_target_property(imported ${target} IMPORTED)
    if(NOT imported)
      set(${result} ON PARENT_SCOPE)
    endif()
  endif()
endfunction()

# Defines `target`, if it is missing, to stand for the first of the other arguments that is a library of the
# application. `package` is its name in pkg-config, and `header` is one of its headers.
function(quorate_adopt target package header)
  foreach(theirs IN LISTS ARGN)
    if(TARGET ${target} OR NOT TARGET ${theirs})
      continue()
    endif()
    get_target_property(type ${theirs} TYPE)
    if(NOT type MATCHES "^(STATIC|SHARED|INTERFACE|UNKNOWN)_LIBRARY$")
      continue()
    endif()
    add_library(${target} INTERFACE IMPORTED)
    set_target_properties(${target} PROPERTIES INTERFACE_LINK_LIBRARIES ${theirs} QUORATE_PACKAGE ${package})
    # Older releases of zlib and RocksDB don't pass their include directories on.
    get_target_property(passed_on ${theirs} INTERFACE_INCLUDE_DIRECTORIES)
    if(NOT passed_on AND type MATCHES "STATIC|SHARED")
      get_target_property(source ${theirs} SOURCE_DIR)
      get_target_property(generated ${theirs} BINARY_DIR)
      foreach(folder "${source}" "${source}/include")
        if(EXISTS "${folder}/${header}")
          set_property(TARGET ${target} PROPERTY INTERFACE_INCLUDE_DIRECTORIES "${folder}" "${generated}")
        endif()
      endforeach()
    endif()
  endforeach()
endfunction()

# The installed packages of gRPC, RE2 and Protobuf load those of their dependencies, whose targets clash with a vendored
# copy's. In the calling scope, find_package(`package`) then succeeds and defines nothing.
function(quorate_hide_package_if_vendored package target)
  quorate_is_vendored(${target} vendored)
  if(vendored)
    set(folder "${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/quorate_vendored")
    if(NOT EXISTS "${folder}/${package}Config.cmake")
      file(WRITE "${folder}/${package}Config.cmake" "")
    endif()
    set(${package}_DIR "${folder}" PARENT_SCOPE)
  endif()
endfunction()

# Defines the target PkgConfig::NAME. It tries the application's targets that the other arguments name, then pkg-config,
# and then a search for `library` and `header`.
function(quorate_find_library name package library header)
  quorate_adopt(PkgConfig::${name} ${package} ${header} ${ARGN})
  if(TARGET PkgConfig::${name})
    return()
  endif()
  find_package(PkgConfig QUIET)
  if(PKG_CONFIG_FOUND)
    pkg_check_modules(QUORATE_${name} QUIET IMPORTED_TARGET ${package})
  endif()
  if(QUORATE_${name}_FOUND)
    add_library(PkgConfig::${name} INTERFACE IMPORTED)
    set_target_properties(PkgConfig::${name} PROPERTIES
      INTERFACE_LINK_LIBRARIES PkgConfig::QUORATE_${name} QUORATE_PACKAGE ${package})
    return()
  endif()
  find_library(QUORATE_${name}_FILE ${library})
  find_path(QUORATE_${name}_HEADERS ${header})
  if(QUORATE_${name}_FILE AND QUORATE_${name}_HEADERS)
    add_library(PkgConfig::${name} INTERFACE IMPORTED)
    set_target_properties(PkgConfig::${name} PROPERTIES
      INTERFACE_LINK_LIBRARIES ${QUORATE_${name}_FILE} INTERFACE_INCLUDE_DIRECTORIES ${QUORATE_${name}_HEADERS})
  else()
    set(missing ${missing} ${package} PARENT_SCOPE)
  endif()
endfunction()

# Newer releases of RE2 depend on Abseil, and pkgconf 1.8 takes a minute to walk all those .pc files for CMake. A shared
# library brings its dependencies along, so pkg-config is needed only if the user points to another RE2 with it.
function(quorate_find_shared_re2)
  if(TARGET PkgConfig::LIBRE2 OR NOT "$ENV{PKG_CONFIG_PATH}" STREQUAL "")
    return()
  endif()
  find_library(QUORATE_LIBRE2_FILE re2)
  find_path(QUORATE_LIBRE2_HEADERS re2/re2.h)
  if(QUORATE_LIBRE2_FILE MATCHES "\\.(so|dylib)$" AND QUORATE_LIBRE2_HEADERS)
    add_library(PkgConfig::LIBRE2 INTERFACE IMPORTED)
    set_target_properties(PkgConfig::LIBRE2 PROPERTIES QUORATE_PACKAGE re2
      INTERFACE_LINK_LIBRARIES ${QUORATE_LIBRE2_FILE} INTERFACE_INCLUDE_DIRECTORIES ${QUORATE_LIBRE2_HEADERS})
  endif()
endfunction()

# gRPC's package makes the same slow search, unless RE2 has a CMake package or its target exists.
function(quorate_offer_re2_to_grpc)
  if(NOT TARGET re2::re2)
    find_package(re2 CONFIG QUIET)
  endif()
  if(TARGET PkgConfig::LIBRE2 AND NOT TARGET re2::re2)
    add_library(re2::re2 INTERFACE IMPORTED)
    set_target_properties(re2::re2 PROPERTIES INTERFACE_LINK_LIBRARIES PkgConfig::LIBRE2)
  endif()
endfunction()

# Finds a library unless `option` is off. The value AUTO becomes ON or OFF in the scope that called
# quorate_find_dependencies.
macro(quorate_find_optional option name package)
  set(missing_before "${missing}")
  if(${option})
    quorate_find_library(${name} ${package} ${ARGN})
  endif()
  if(${option} STREQUAL "AUTO" AND TARGET PkgConfig::${name})
    set(${option} ON PARENT_SCOPE)
  elseif(${option} STREQUAL "AUTO")
    message(STATUS "quorate is built without ${package}, which isn't installed")
    set(${option} OFF PARENT_SCOPE)
    set(missing "${missing_before}")
  endif()
endmacro()

# Finds the libraries of `level`, but not those of the lower levels. Sets `result` to the list of missing libraries.
function(quorate_find_dependencies level result)
  set(missing "")
  quorate_search_homebrew()
  quorate_hide_package_if_vendored(absl absl::statusor)
  quorate_hide_package_if_vendored(re2 re2::re2)
  quorate_hide_package_if_vendored(re2 re2)
  if(level STREQUAL "core")
    if(NOT TARGET absl::statusor)
      find_package(absl CONFIG QUIET)
      set(absl_VERSION "${absl_VERSION}" PARENT_SCOPE)
    endif()
    if(NOT TARGET absl::statusor)
      list(APPEND missing Abseil)
    endif()
    find_package(Threads REQUIRED)
    quorate_find_optional(QUORATE_ISAL ISAL libisal isal isa-l/crc.h)
  elseif(level STREQUAL "tcp")
    if(NOT TARGET OpenSSL::SSL)
      find_package(OpenSSL 3 QUIET)
    endif()
    if(NOT TARGET OpenSSL::SSL)
      list(APPEND missing OpenSSL)
    endif()
    quorate_adopt(PkgConfig::LIBRE2 re2 re2/re2.h re2::re2 re2)
    quorate_find_shared_re2()
    quorate_find_library(LIBRE2 re2 re2 re2/re2.h)
    # Try Protobuf's own CMake package first, because gRPC loads that package anyway. CMake's FindProtobuf module would
    # define targets with the same names, and the two sets would clash.
    if(NOT TARGET protobuf::libprotobuf)
      find_package(Protobuf CONFIG QUIET)
    endif()
    if(NOT TARGET protobuf::libprotobuf)
      find_package(Protobuf MODULE QUIET)
    endif()
    if(NOT TARGET protobuf::libprotobuf)
      list(APPEND missing Protobuf)
    endif()
  elseif(level STREQUAL "grpc")
    # gRPC's own build has no namespace for its targets.
    if(TARGET grpc++)
      quorate_adopt(gRPC::grpc++ grpc++ grpcpp/grpcpp.h grpc++)
      quorate_adopt(gRPC::gpr gpr grpc/support/log.h gpr)
    endif()
    if(NOT TARGET gRPC::grpc++)
      quorate_offer_re2_to_grpc()
      find_package(gRPC CONFIG QUIET)
    endif()
    if(NOT TARGET gRPC::grpc++)
      list(APPEND missing gRPC)
    endif()
  elseif(level STREQUAL "status")
    quorate_find_library(LIBZ zlib z zlib.h zlibstatic zlib ZLIB::ZLIB)
  elseif(level STREQUAL "sqlite")
    quorate_find_library(LIBSQLITE sqlite3 sqlite3 sqlite3.h SQLite::SQLite3 SQLite3::SQLite3 sqlite3)
    quorate_find_library(LIBMPFR mpfr mpfr mpfr.h MPFR::MPFR mpfr::mpfr)
    if(NOT TARGET OpenSSL::Crypto)
      find_package(OpenSSL 3 QUIET)
    endif()
    if(NOT TARGET OpenSSL::Crypto)
      list(APPEND missing OpenSSL)
    endif()
  elseif(level STREQUAL "rocksdb")
    quorate_find_library(LIBROCKSDB rocksdb rocksdb rocksdb/db.h rocksdb)
  else()
    quorate_find_library(LIBZ zlib z zlib.h zlibstatic zlib ZLIB::ZLIB)
    quorate_find_library(LIBSNAPPY snappy snappy snappy.h snappy Snappy::snappy)
    quorate_find_library(LIBLZ4 liblz4 lz4 lz4frame.h lz4_static lz4_shared)
    quorate_find_library(LIBZSTD libzstd zstd zstd.h libzstd_static libzstd_shared)
    quorate_find_library(LIBCURL libcurl curl curl/curl.h CURL::libcurl)
    quorate_find_library(LIBJANSSON jansson jansson jansson.h jansson)
    quorate_find_optional(QUORATE_CJOSE LIBCJOSE cjose cjose cjose/cjose.h)
  endif()
  set(${result} "${missing}" PARENT_SCOPE)
endfunction()
