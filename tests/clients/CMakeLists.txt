# Unchanged Kafka clients against real processes. cmake/setup.sh installs them; a test whose client is missing says so.
if(NOT TARGET quorate_cluster_support)
  return()
endif()
add_library(quorate_clients_support STATIC clients.cc gaps.cc steady_group.cc steady_producer.cc)
target_link_libraries(quorate_clients_support PUBLIC quorate_cluster_support)
quorate_test_code(quorate_clients_support)
target_compile_definitions(quorate_clients_support PUBLIC CLIENTS_DIR="${CMAKE_CURRENT_SOURCE_DIR}"
  JAVA_LIBRARIES="${PROJECT_SOURCE_DIR}/build/clients/java")
quorate_test(clients PARTS clients consumers files group_kills kills manual
  DEPENDS quorate_clients_support LABELS cluster TIMEOUT 900 PROCESSORS 2)
