find_package(Catch2 REQUIRED)
# Catch2 2.13 (Debian 12) has one header; 3.x has several and a main of its own. tests/support/catch.h hides which.
add_library(quorate_catch_main STATIC support/catch_main.cc)
target_include_directories(quorate_catch_main PUBLIC ${CMAKE_CURRENT_SOURCE_DIR} PRIVATE ${PROJECT_SOURCE_DIR}/lib)
target_link_libraries(quorate_catch_main PUBLIC Catch2::Catch2 PRIVATE absl::status absl::strings)
target_compile_features(quorate_catch_main PUBLIC cxx_std_20)
if(Catch2_VERSION VERSION_GREATER_EQUAL 3)
  target_compile_definitions(quorate_catch_main PUBLIC QUORATE_CATCH2_V3)
endif()
target_compile_options(quorate_catch_main PRIVATE $<$<CONFIG:Release>:-Og>)
quorate_precompile(quorate_test_headers ${QUORATE_COMMON_HEADERS} <filesystem> <fstream>
  ${CMAKE_CURRENT_SOURCE_DIR}/support/catch.h)
if(QUORATE_PRECOMPILE)
  target_link_libraries(quorate_test_headers PRIVATE quorate_catch_main)
  target_compile_options(quorate_test_headers PRIVATE $<$<CONFIG:Release>:-Og>)
endif()

include(QuorateSimulated)
# The Python for which cmake/packages.sh installs Kafka's client.
find_program(QUORATE_CLIENT_PYTHON python3 HINTS ${PROJECT_SOURCE_DIR}/build/conda/bin /usr/bin NO_CACHE)

quorate_add_to_layer(consensus base raft scenarios storage transport quorum service/databases testing simulator models)
if(QUORATE_GRPC)
  quorate_add_to_layer(consensus multiraft simulator/host processes/hosts net service)
  quorate_add_to_layer(cluster config security metadata controller layers processes/replicated_kv)
  quorate_add_to_layer(broker wire broker/journal cluster/partition broker/groups broker/transactions broker/shares broker)
  # These share programs with the broker's tests.
  quorate_add_to_layer(cluster cluster/requests cluster/reports cluster/data_plane)
  quorate_add_to_layer(broker cluster/server broker/client cluster/health broker/oauth cluster/auth cluster/health/monitor
    node/transfer node node/test_cluster simulator/cluster cli cluster processes/kafka_clients release
    processes/operations processes/entry_points blackbox processes/bounds)
endif()
foreach(folder docs fuzz install mutants scripts tidy)
  add_subdirectory(${folder})
endforeach()
if(TARGET quorate AND QUORATE_BUILD_EXAMPLES AND NOT QUORATE_SHORT_SUITE)
  add_subdirectory(quick)
endif()
if(QUORATE_SHORT_SUITE)
  add_subdirectory(sanitizers)
endif()
if(QUORATE_BUILD_BENCH)
  add_subdirectory(bench)
endif()
