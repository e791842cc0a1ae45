quorate_test(kafka
  SOURCES admin_test.cc api_versions_test.cc configs_test.cc controllers_test.cc ../../broker/handlers/groups_test.cc
          handlers_test.cc limits_test.cc listeners_test.cc login_test.cc metadata_test.cc
          ../../broker/handlers/records_test.cc replica_client_test.cc server_test.cc shared_port_test.cc
          topics_test.cc unregister_test.cc guard_test.cc security_admin_test.cc
  DEPENDS quorate::kafka quorate::grpc)
quorate_test(kafka_in_nodes PROGRAM node SOURCES rpc_replicas_test.cc)
