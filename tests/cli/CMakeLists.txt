if(NOT TARGET quorate_cli)
  return()
endif()
find_package(nlohmann_json REQUIRED)
set(kafka_client_tests "")
if(RDKAFKA_FOUND)
  set(kafka_client_tests records_test.cc)
endif()
quorate_test(cli
  SOURCES configs_test.cc groups_test.cc membership_test.cc program_test.cc quorum_test.cc storage_test.cc text_input_test.cc
          server_test.cc topics_test.cc transactions_test.cc ${kafka_client_tests}
          reassign_test.cc replica_planner_test.cc security_test.cc
          arguments_test.cc hidden_topics_test.cc large_requests_test.cc throttles_test.cc grpc_log_test.cc health_test.cc
  DEPENDS quorate_cli gRPC::grpc++ nlohmann_json::nlohmann_json)
get_property(tools GLOBAL PROPERTY QUORATE_KAFKA_TOOLS)
list(JOIN tools " " tools)
target_compile_definitions(test_cli PRIVATE QUORATE_KAFKA_TOOLS="${tools}")
