# The quorate program. Its parts are a library of their own, so that tests run command lines in process; it isn't
# installed, and only public headers of the rooms below are used in it.
find_package(CLI11 REQUIRED)
find_package(spdlog REQUIRED)
find_package(nlohmann_json REQUIRED)

# The two console tools are built on librdkafka.
find_package(PkgConfig)
if(PkgConfig_FOUND AND QUORATE_RDKAFKA)
  pkg_check_modules(RDKAFKA QUIET IMPORTED_TARGET GLOBAL rdkafka>=2.0)
endif()
set(kafka_client_sources "")
set(kafka_client_tools "")
if(RDKAFKA_FOUND)
  set(kafka_client_sources
    records/console_consumer_command.cc records/console_producer_command.cc records/kafka_client.cc
    records/kafka_settings.cc records/kafka_tokens.cc records/record_text.cc)
  set(kafka_client_tools kafka-console-consumer kafka-console-producer)
elseif(QUORATE_RDKAFKA STREQUAL "AUTO")
  message(STATUS "quorate has no console-producer and console-consumer: librdkafka-dev 2.0 isn't installed")
elseif(QUORATE_RDKAFKA)
  quorate_lacks(QUORATE_RDKAFKA ON "librdkafka 2.0")
endif()
# Kafka's names under which the program is installed, too.
set_property(GLOBAL PROPERTY QUORATE_KAFKA_TOOLS
  kafka-broker-api-versions kafka-cluster kafka-configs kafka-leader-election kafka-log-dirs kafka-metadata-quorum
  kafka-consumer-groups kafka-delete-records kafka-get-offsets kafka-reassign-partitions kafka-server-start kafka-storage kafka-topics
  kafka-acls kafka-features kafka-share-groups kafka-transactions ${kafka_client_tools})

add_library(quorate_cli STATIC
  program.cc
  admin/broker_api_versions_command.cc admin/brokers_command.cc admin/cluster_command.cc admin/configs_command.cc
  admin/configs_text.cc admin/leader_election_command.cc admin/log_dirs_command.cc admin/metadata_quorum_command.cc
  admin/partitions_command.cc admin/quorum_text.cc admin/topics_command.cc admin/topics_text.cc
  admin/transactions_command.cc admin/acls_command.cc admin/client_configs.cc
  admin/directory_moves.cc admin/features_command.cc admin/move_meter.cc server/grpc_log.cc
  admin/reassign_partitions_command.cc admin/reassignments.cc admin/replica_moves.cc admin/replica_planner.cc
  common/arguments.cc common/client_properties.cc common/connection.cc common/context.cc common/hidden_topics.cc
  common/file_access.cc common/output.cc common/partition_selection.cc common/signals.cc common/text_input.cc
  groups/consumer_groups_command.cc groups/groups_text.cc groups/offset_reset.cc
  members/backup_command.cc members/host_recovery.cc members/member_command.cc members/running_process.cc
  members/voter_commands.cc migrate/group_copy.cc
  migrate/migrate_command.cc migrate/source_cluster.cc migrate/target_cluster.cc migrate/transfer_commands.cc
  records/delete_records_command.cc records/get_offsets_command.cc
  server/dev_command.cc server/health_command.cc server/server_command.cc server/spdlog_sink.cc
  server/container_environment.cc server/container_mounts.cc server/node_config.cc server/start_topics.cc
  server/remedy_commands.cc server/systemd.cc
  storage/controller_endpoints.cc storage/release_versions.cc
  storage/storage_command.cc storage/storage_format.cc storage/storage_recovery.cc
  ${kafka_client_sources})
target_include_directories(quorate_cli PUBLIC ${PROJECT_SOURCE_DIR}/lib)
target_link_libraries(quorate_cli
  PUBLIC quorate::node quorate::storage quorate::system
  PRIVATE CLI11::CLI11 spdlog::spdlog nlohmann_json::nlohmann_json PkgConfig::LIBRE2 gRPC::gpr quorate_build_flags)
if(TARGET absl::log_initialize)
  target_compile_definitions(quorate_cli PRIVATE QUORATE_CLI_HAS_ABSEIL_LOG)
  target_link_libraries(quorate_cli PRIVATE absl::log_entry absl::log_globals absl::log_initialize absl::log_sink_registry)
endif()
if(RDKAFKA_FOUND)
  target_compile_definitions(quorate_cli PUBLIC QUORATE_CLI_HAS_KAFKA_CLIENT)
  target_link_libraries(quorate_cli PRIVATE PkgConfig::RDKAFKA)
endif()
quorate_optimize_lightly(quorate_cli)

add_executable(quorate main.cc)
target_link_libraries(quorate PRIVATE quorate_cli quorate_build_flags)
quorate_optimize_lightly(quorate)
# build/<preset>/bin/quorate: where scripts and people find it.
set_target_properties(quorate PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
# Commands are short, and most of their time went into loading libraries. What tells the thread sanitizer of gRPC's order
# (tests/support/tsan_grpc.cc) stands before the shared ones.
if(BUILD_SHARED_LIBS)
  file(RELATIVE_PATH libraries /prefix/${CMAKE_INSTALL_BINDIR} /prefix/${CMAKE_INSTALL_LIBDIR})
  set_property(TARGET quorate APPEND PROPERTY INSTALL_RPATH $ORIGIN/${libraries})
elseif(QUORATE_STATIC_GRPC AND NOT QUORATE_SANITIZE)
  set(archives ${CMAKE_CURRENT_BINARY_DIR}/static_archives.txt)
  set_target_properties(quorate PROPERTIES QUORATE_STATIC_ARCHIVES ${archives}
    RULE_LAUNCH_LINK "\"${PROJECT_SOURCE_DIR}/cmake/link_static.sh\" \"${archives}\"")
endif()
