# What `cmake --install` puts where, and how others find it:
#
#   lib/libquorate_*.a, include/quorate/            the library and its whole public promise
#   lib/cmake/quorate/                              find_package(quorate), targets quorate::*
#   lib/pkgconfig/quorate-*.pc                      one per target that a host links
#   bin/quorate                                     the program
#   libexec/quorate/kafka-tools/kafka-*.sh          links to it under Kafka's names: put this directory into the PATH
#   share/quorate/proto/quorate/v1/proposals.proto  the service that clients in other languages may speak
#   share/doc/quorate/                              README, CHANGELOG, LICENSE, docs/, examples/, and other files that these link to
#
# There are three components: `program`, `development` and `documentation`. A build of the program alone can be installed,
# too; its package then says that the libraries are missing.
#
# Libraries are static by default: their dependencies are linked by whoever links them, so both kinds of package file carry the
# full closure. The one of pkg-config is computed from the targets, so that it can't differ from CMake's.
include(CMakePackageConfigHelpers)

get_property(rooms GLOBAL PROPERTY QUORATE_ROOMS)
set(QUORATE_COMPONENTS "")
set(QUORATE_ARCHIVES "")
foreach(room IN LISTS rooms)
  get_target_property(component ${room} EXPORT_NAME)
  list(APPEND QUORATE_COMPONENTS ${component})
  get_target_property(type ${room} TYPE)
  if(type STREQUAL "STATIC_LIBRARY")
    list(APPEND QUORATE_ARCHIVES ${CMAKE_STATIC_LIBRARY_PREFIX}${room}${CMAKE_STATIC_LIBRARY_SUFFIX})
  elseif(type STREQUAL "SHARED_LIBRARY")
    list(APPEND QUORATE_ARCHIVES ${CMAKE_SHARED_LIBRARY_PREFIX}${room}${CMAKE_SHARED_LIBRARY_SUFFIX})
  endif()
endforeach()

add_custom_target(quorate_libraries DEPENDS ${rooms})
install(TARGETS ${rooms} EXPORT quorateTargets
  ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development OPTIONAL
  LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT program NAMELINK_COMPONENT development OPTIONAL)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/include/quorate DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT development)
set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/quorate)
install(EXPORT quorateTargets NAMESPACE quorate:: DESTINATION ${package_dir} COMPONENT development)
configure_package_config_file(${PROJECT_SOURCE_DIR}/cmake/quorateConfig.cmake.in
  ${PROJECT_BINARY_DIR}/quorateConfig.cmake INSTALL_DESTINATION ${package_dir})
# Most programs of earlier releases still compile. SameMajorVersion would refuse find_package(quorate 1.1).
write_basic_package_version_file(${PROJECT_BINARY_DIR}/quorateConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${PROJECT_BINARY_DIR}/quorateConfig.cmake ${PROJECT_BINARY_DIR}/quorateConfigVersion.cmake
  ${PROJECT_SOURCE_DIR}/cmake/QuorateDependencies.cmake DESTINATION ${package_dir} COMPONENT development)
install(FILES ${PROJECT_SOURCE_DIR}/README.md ${PROJECT_SOURCE_DIR}/CHANGELOG.md ${PROJECT_SOURCE_DIR}/LICENSE
  DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT documentation)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs ${PROJECT_SOURCE_DIR}/examples DESTINATION ${CMAKE_INSTALL_DOCDIR}
  COMPONENT documentation PATTERN __pycache__ EXCLUDE PATTERN build EXCLUDE)
cmake_path(ABSOLUTE_PATH CMAKE_INSTALL_DOCDIR BASE_DIRECTORY "\${CMAKE_INSTALL_PREFIX}" OUTPUT_VARIABLE documents)
install(CODE "include(\"${PROJECT_SOURCE_DIR}/cmake/install_linked_files.cmake\")
  quorate_install_linked_files(\"${PROJECT_SOURCE_DIR}\" \"${documents}\")" COMPONENT documentation)
# cmake/reference/run.sh generates it, so that a build needs no Doxygen.
install(DIRECTORY ${PROJECT_SOURCE_DIR}/build/reference DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT documentation OPTIONAL)
# For clients in other languages.
install(FILES ${PROJECT_SOURCE_DIR}/proto/quorate/v1/proposals.proto
  DESTINATION ${CMAKE_INSTALL_DATADIR}/quorate/proto/quorate/v1 COMPONENT development)

# ---- The program, and Kafka's names for it ---------------------------------------------------------

if(TARGET quorate)
  # The scripts leave a link to the quick program here until this tree has its own (build.sh).
  install(CODE [[
    if(IS_SYMLINK "$<TARGET_FILE:quorate>")
      message(FATAL_ERROR "$<TARGET_FILE:quorate> is a link to a build that is only for trying. "
        "Delete it, and build the target quorate.")
    endif()]] COMPONENT program)
  install(TARGETS quorate RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT program)
  # Relative, so that the prefix can be moved, and staged with DESTDIR.
  set(tools_dir ${CMAKE_INSTALL_LIBEXECDIR}/quorate/kafka-tools)
  set(links ${PROJECT_BINARY_DIR}/kafka-tools)
  file(MAKE_DIRECTORY ${links})
  file(RELATIVE_PATH program_from_tools /prefix/${tools_dir} /prefix/${CMAKE_INSTALL_BINDIR}/quorate)
  get_property(tools GLOBAL PROPERTY QUORATE_KAFKA_TOOLS)
  foreach(tool IN LISTS tools)
    file(CREATE_LINK ${program_from_tools} ${links}/${tool}.sh SYMBOLIC)
    install(FILES ${links}/${tool}.sh DESTINATION ${tools_dir} COMPONENT program)
  endforeach()
  include(${PROJECT_SOURCE_DIR}/cmake/packaging/Packaging.cmake)
endif()

# ---- pkg-config ------------------------------------------------------------------------------------

# Adds what `target` links to `libs` (our archives, dependents first), `requires` (others' packages) and `flags`.
function(quorate_pc_closure target)
  get_property(seen GLOBAL PROPERTY QUORATE_PC_SEEN)
  if(target IN_LIST seen)
    return()
  endif()
  set_property(GLOBAL APPEND PROPERTY QUORATE_PC_SEEN ${target})
  get_target_property(links ${target} LINK_LIBRARIES)
  if(NOT links)
    set(links "")
  endif()
  foreach(link IN LISTS links)
    if(link MATCHES "^\\$<BUILD_INTERFACE:" OR link STREQUAL "")
      continue()
    elseif(link MATCHES "^absl::(.*)$")
      set_property(GLOBAL APPEND PROPERTY QUORATE_PC_REQUIRES absl_${CMAKE_MATCH_1})
    elseif(link MATCHES "^PkgConfig::(.*)$")
      get_target_property(package ${link} QUORATE_PACKAGE)
      if(package)
        set_property(GLOBAL APPEND PROPERTY QUORATE_PC_REQUIRES ${package})
      elseif(QUORATE_${CMAKE_MATCH_1}_FILE)
        set_property(GLOBAL APPEND PROPERTY QUORATE_PC_FLAGS ${QUORATE_${CMAKE_MATCH_1}_FILE})
      endif()
    elseif(link MATCHES "^gRPC::(.*)$")
      set_property(GLOBAL APPEND PROPERTY QUORATE_PC_REQUIRES ${CMAKE_MATCH_1})
    elseif(link MATCHES "^protobuf::libprotobuf$")
      set_property(GLOBAL APPEND PROPERTY QUORATE_PC_REQUIRES protobuf)
    elseif(link MATCHES "^OpenSSL::(.*)$")
      string(TOLOWER lib${CMAKE_MATCH_1} package)
      set_property(GLOBAL APPEND PROPERTY QUORATE_PC_REQUIRES ${package})
    elseif(link STREQUAL "Threads::Threads")
      set_property(GLOBAL APPEND PROPERTY QUORATE_PC_FLAGS -pthread)
    elseif(TARGET ${link})
      get_target_property(aliased ${link} ALIASED_TARGET)
      if(aliased)
        set(link ${aliased})
      endif()
      get_target_property(type ${link} TYPE)
      if(NOT type STREQUAL "INTERFACE_LIBRARY")
        quorate_pc_closure(${link})
      endif()
    else()
      message(FATAL_ERROR "QuorateInstall: ${target} links '${link}', and there is no pkg-config name for it yet")
    endif()
  endforeach()
  # After everything that it needs; the list is turned round at the end.
  set_property(GLOBAL APPEND PROPERTY QUORATE_PC_LIBS ${target})
endfunction()

function(quorate_pc name description)
  if(NOT TARGET quorate_${name})
    return()
  endif()
  foreach(list SEEN LIBS REQUIRES FLAGS)
    set_property(GLOBAL PROPERTY QUORATE_PC_${list} "")
  endforeach()
  foreach(target IN ITEMS quorate_${name} ${ARGN})
    quorate_pc_closure(${target})
  endforeach()
  foreach(list LIBS REQUIRES FLAGS)
    get_property(values GLOBAL PROPERTY QUORATE_PC_${list})
    list(REMOVE_DUPLICATES values)
    set(${list} ${values})
  endforeach()
  list(REVERSE LIBS)
  list(TRANSFORM LIBS PREPEND -l)
  list(APPEND LIBS ${FLAGS})
  list(JOIN LIBS " " QUORATE_PC_LIBS)
  list(JOIN REQUIRES ", " QUORATE_PC_REQUIRES)
  set(QUORATE_PC_NAME ${name})
  set(QUORATE_PC_DESCRIPTION "${description}")
  # Relative to the file, as far as the layout allows, so that a moved prefix still works.
  cmake_path(IS_ABSOLUTE CMAKE_INSTALL_LIBDIR absolute)
  if(absolute)
    set(QUORATE_PC_PREFIX ${CMAKE_INSTALL_PREFIX})
    set(QUORATE_PC_LIBDIR ${CMAKE_INSTALL_FULL_LIBDIR})
    set(QUORATE_PC_INCLUDEDIR ${CMAKE_INSTALL_FULL_INCLUDEDIR})
  else()
    file(RELATIVE_PATH up /prefix/${CMAKE_INSTALL_LIBDIR}/pkgconfig /prefix)
    string(REGEX REPLACE "/$" "" up "${up}")
    set(QUORATE_PC_PREFIX "\${pcfiledir}/${up}")
    set(QUORATE_PC_LIBDIR "\${prefix}/${CMAKE_INSTALL_LIBDIR}")
    set(QUORATE_PC_INCLUDEDIR "\${prefix}/${CMAKE_INSTALL_INCLUDEDIR}")
  endif()
  configure_file(${PROJECT_SOURCE_DIR}/cmake/quorate.pc.in ${PROJECT_BINARY_DIR}/quorate-${name}.pc @ONLY)
  install(FILES ${PROJECT_BINARY_DIR}/quorate-${name}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig
    COMPONENT development)
endfunction()

quorate_pc(raft "The Raft core: a pure state machine, without threads, clocks or I/O")
quorate_pc(quorum "A Raft quorum for your own state machine, with file and memory storage")
quorate_pc(testing "Virtual time and conformance suites for state machines and adapters of quorate")
quorate_pc(tcp "The TCP transport of quorate, without gRPC")
quorate_pc(member "A quorum member of quorate with its directory and its port, without gRPC")
quorate_pc(status "The probes, metrics and status page of a quorum member of quorate")
quorate_pc(sqlite "SQLite as the state machine of a quorum of quorate")
quorate_pc(rocksdb "RocksDB as the state machine of a quorum of quorate")
quorate_pc(multiraft "Thousands of Raft groups in one process, without gRPC")
quorate_pc(grpc "The gRPC transport of quorate")
quorate_pc(service "Proposals and reads from outside of a quorum of quorate: the service and its client")
quorate_pc(requests "The admin service of a quorum, and the admin requests of a cluster" quorate_client)
quorate_pc(client "The clients of a cluster in Kafka's protocol")
quorate_pc(controller "The controller: topics, brokers, partition leaders, on a quorum of quorate")
quorate_pc(broker "The broker's side of the cluster: registration, heartbeats, partition leaders")
quorate_pc(cluster "Divides the work of an application among its instances, without the Kafka broker and gRPC")
quorate_pc(node "A whole node: controller, broker or both" quorate_test_cluster)
