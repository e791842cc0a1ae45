# Real processes, real files, real sockets. Each test may take most of a small machine, so that ctest
# runs nothing beside it on two cores.
if(NOT TARGET quorate)
  return()
endif()
find_package(nlohmann_json REQUIRED)
add_library(quorate_cluster_support STATIC cluster.cc)
target_compile_definitions(quorate_cluster_support PRIVATE QUORATE_PROGRAM="$<TARGET_FILE:quorate>")
target_link_libraries(quorate_cluster_support PUBLIC quorate::node)
quorate_test_code(quorate_cluster_support)
add_dependencies(quorate_cluster_support quorate)

set(kafka_client_tests "")
if(RDKAFKA_FOUND)
  set(kafka_client_tests inspection tools)
endif()
quorate_test(cluster PREFIX cluster_ PARTS kafka_files operator survival bad_input membership crash_loop ${kafka_client_tests}
  DEPENDS quorate_cluster_support nlohmann_json::nlohmann_json LABELS cluster TIMEOUT 600 PROCESSORS 2)
target_compile_definitions(test_cluster PRIVATE QUORATE_KAFKA_FILES="${PROJECT_SOURCE_DIR}/tests/config/kafka_files")
