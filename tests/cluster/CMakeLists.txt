# Real processes, real files, real sockets. Each test may take most of a small machine, so that ctest
# runs nothing beside it on two cores.
if(NOT TARGET quorate)
  return()
endif()
find_package(nlohmann_json REQUIRED)
set(kafka_client_tests "")
if(RDKAFKA_FOUND)
  set(kafka_client_tests inspection lost_majority tools)
endif()
quorate_test(cluster PREFIX cluster_ PARTS kafka_files operator survival bad_input membership crash_loop ${kafka_client_tests}
  SOURCES cluster.cc DEPENDS quorate::node nlohmann_json::nlohmann_json LABELS cluster TIMEOUT 600 PROCESSORS 2
  DEFINITIONS QUORATE_PROGRAM="$<TARGET_FILE:quorate>" QUORATE_KAFKA_FILES="${PROJECT_SOURCE_DIR}/tests/config/kafka_files")
add_dependencies(test_cluster quorate)
