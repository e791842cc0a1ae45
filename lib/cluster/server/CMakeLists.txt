# The server for the Kafka protocol. It has the connection handling, and one handler file per API.

# Generates a layer's header all.h, which declares the function of each handler and lists them in `array`. So one list
# both compiles and registers the handlers: list_groups.cc defines ServeListGroups, and so on.
function(quorate_list_handlers folder array)
  set(declarations "")
  set(functions "")
  foreach(handler IN LISTS ARGN)
    set(function Serve)
    string(REPLACE "_" ";" words ${handler})
    foreach(word IN LISTS words)
      string(SUBSTRING ${word} 0 1 first)
      string(SUBSTRING ${word} 1 -1 rest)
      string(TOUPPER ${first} first)
      string(APPEND function ${first}${rest})
    endforeach()
    string(APPEND declarations "void ${function}(const Backend& backend, ApiTable* table);\n")
    string(APPEND functions "    ${function},\n")
  endforeach()
  configure_file(${CMAKE_CURRENT_FUNCTION_LIST_DIR}/handlers/all.h.in ${PROJECT_BINARY_DIR}/generated/${folder}/all.h @ONLY)
endfunction()

set(cluster_handlers
  acls alter_configs alter_reassignments client_quotas controller_requests create_partitions create_topics
  delete_topics describe_cluster describe_configs describe_log_dirs describe_quorum describe_topic_partitions
  elect_leaders find_coordinator list_config_resources list_reassignments metadata quorate_admin raft_voters
  raft_replicas scram_credentials shard_messages unregister_broker update_features without_records)
quorate_list_handlers(cluster/server/handlers kServeClusterFunctions ${cluster_handlers})
list(TRANSFORM cluster_handlers REPLACE ".+" "handlers/\\0.cc")

# kafka_core: connections, and the APIs for metadata and administration.
quorate_room(kafka_core
  SOURCES api_table.cc bounds.cc connection.cc guard.cc replica_client.cc ruling.cc server.cc
  COLD_SOURCES api_versions.cc login.cc handlers/auto_create.cc handlers/backend.cc handlers/broker_loggers.cc handlers/errors.cc
          handlers/listener_view.cc ${cluster_handlers}
  SEEDED_SOURCES rpc_replica_channel.cc
  DEPENDS quorate::broker_core quorate::client_core)
