# quorate beside its peers. The program drives etcd and ZooKeeper through their own protocols and needs none of their
# libraries; the host around Canonical's raft is only built where libraft and libuv are.
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
add_custom_command(
  OUTPUT ${generated}/etcd.pb.cc ${generated}/etcd.pb.h ${generated}/etcd.grpc.pb.cc ${generated}/etcd.grpc.pb.h
  COMMAND ${CMAKE_COMMAND} -E make_directory ${generated}
  COMMAND protobuf::protoc --cpp_out=${generated} --grpc_out=${generated}
          --plugin=protoc-gen-grpc=$<TARGET_FILE:gRPC::grpc_cpp_plugin> -I${CMAKE_CURRENT_SOURCE_DIR}
          ${CMAKE_CURRENT_SOURCE_DIR}/etcd.proto
  DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/etcd.proto VERBATIM)
add_library(quorate_etcd_proto STATIC ${generated}/etcd.pb.cc ${generated}/etcd.grpc.pb.cc)
set_target_properties(quorate_etcd_proto PROPERTIES UNITY_BUILD OFF)  # generated
target_include_directories(quorate_etcd_proto SYSTEM PUBLIC ${generated})
target_link_libraries(quorate_etcd_proto PUBLIC protobuf::libprotobuf gRPC::grpc++)

add_library(quorate_compare STATIC closed_loop.cc etcd_client.cc etcd_system.cc failover.cc proposal_put_client.cc register_systems.cc
            register_wire.cc report_table.cc rounds.cc system.cc tcp_client.cc zookeeper_system.cc zookeeper_wire.cc)
target_include_directories(quorate_compare PRIVATE ${PROJECT_SOURCE_DIR}/lib)
target_link_libraries(quorate_compare PUBLIC quorate_bench_support quorate_bench_cluster quorate_etcd_proto
                      quorate::service quorate::storage quorate::system absl::flat_hash_set Threads::Threads
                      PRIVATE quorate_build_flags)
add_executable(compare main.cc)
target_link_libraries(compare PRIVATE quorate_compare quorate_flags quorate_build_flags)
quorate_optimize_lightly(compare)

add_executable(groups_host groups/groups_host.cc)
target_link_libraries(groups_host PRIVATE quorate::multiraft quorate_build_flags)
add_executable(topic_host groups/topic_host.cc)
target_link_libraries(topic_host PRIVATE quorate::cluster quorate::service quorate_build_flags)
add_executable(budgets_host groups/budgets_host.cc)
target_link_libraries(budgets_host PRIVATE quorate::multiraft quorate_build_flags)

# quorate_register_host has the server too, but would add gRPC to a host's memory and start.
add_executable(quorate_host quorate_host.cc)
add_executable(quorate_service_host quorate_host.cc)
add_executable(guide_host guide_host.cc)
add_executable(floor_host floor_host.cc)
foreach(host quorate_host quorate_service_host guide_host floor_host)
  target_sources(${host} PRIVATE ../host/connection.cc ../host/server.cc)
  target_include_directories(${host} PRIVATE ${PROJECT_SOURCE_DIR}/lib)
  target_link_libraries(${host} PRIVATE quorate_register_client absl::flat_hash_map Threads::Threads quorate_flags
                        quorate_build_flags)
  add_dependencies(compare ${host})
endforeach()
target_link_libraries(quorate_host PRIVATE quorate::quorum quorate::tcp)
target_compile_definitions(quorate_service_host PRIVATE QUORATE_HOST_HAS_SERVICE)
target_link_libraries(quorate_service_host PRIVATE quorate::member)
target_link_libraries(guide_host PRIVATE quorate::member)

# What run.sh builds.
add_custom_target(compare_all DEPENDS commit compare register_host report)

pkg_check_modules(LIBRAFT IMPORTED_TARGET raft)
pkg_check_modules(LIBUV IMPORTED_TARGET libuv)
if(TARGET PkgConfig::LIBRAFT AND TARGET PkgConfig::LIBUV)
  add_executable(craft_host craft_host.cc)
  target_include_directories(craft_host PRIVATE ${PROJECT_SOURCE_DIR}/lib)
  target_link_libraries(craft_host PRIVATE quorate_register_client absl::flat_hash_map PkgConfig::LIBRAFT
                        PkgConfig::LIBUV quorate_flags quorate_build_flags)
  add_dependencies(compare_all craft_host)
else()
  message(STATUS "libraft-dev and libuv1-dev are missing: bench/compare is built without its C raft host")
endif()

set(QUORATE_NURAFT "" CACHE PATH "For bench/compare: NuRaft's source folder, with its library in build/libnuraft.a")
if(QUORATE_NURAFT AND EXISTS "${QUORATE_NURAFT}/build/libnuraft.a")
  add_executable(nuraft_host nuraft/nuraft_host.cc nuraft/synced_log.cc ../host/connection.cc ../host/server.cc)
  target_include_directories(nuraft_host PRIVATE ${PROJECT_SOURCE_DIR}/lib)
  target_include_directories(nuraft_host SYSTEM PRIVATE ${QUORATE_NURAFT}/include)
  target_link_libraries(nuraft_host PRIVATE ${QUORATE_NURAFT}/build/libnuraft.a quorate_register_client
                        absl::flat_hash_map OpenSSL::SSL Threads::Threads quorate_flags quorate_build_flags)
  target_link_options(nuraft_host PRIVATE LINKER:--wrap=bind)
  add_dependencies(compare_all nuraft_host)
  if(QUORATE_BUILD_TESTS)
    add_test(NAME bench_nuraft COMMAND compare --quick --only nuraft --require-all --rounds 1 --seconds 0.2 --kills 1
      --transfers 1 --entries 2000)
    set_tests_properties(bench_nuraft PROPERTIES LABELS bench TIMEOUT 300 PROCESSORS 2)
  endif()
elseif(QUORATE_NURAFT)
  message(WARNING "${QUORATE_NURAFT}/build/libnuraft.a is missing: bench/compare is built without its NuRaft host")
endif()

# The project's own columns only: CI has no peers.
if(QUORATE_BUILD_TESTS)
  add_test(NAME bench_compare COMMAND compare --quick --only floor,quorate,quorate_each,quorate_ids,quorate_stream
    --require-all --rounds 1 --seconds 0.2 --kills 1 --transfers 1 --entries 2000
    --out ${CMAKE_CURRENT_BINARY_DIR}/quick)
  add_test(NAME bench_groups COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/groups/compare_groups.py
    "quorate='$<TARGET_FILE:groups_host>'" --groups 100 --seconds 0.2 --idle 0)
  add_test(NAME bench_budgets COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/groups/budgets.py
    $<TARGET_FILE:budgets_host> --groups 30 --mib 4 --ignore resident_mib computing)
  add_test(NAME bench_raft_topic COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/groups/raft_topic.py
    $<TARGET_FILE:groups_host> $<TARGET_FILE:topic_host> --groups 6 --callers 8 --seconds 0.2 --idle 0 --trials 1)
  set_tests_properties(bench_compare bench_groups bench_budgets bench_raft_topic
    PROPERTIES LABELS bench TIMEOUT 300 PROCESSORS 2)
endif()
