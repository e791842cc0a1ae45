# kafka: the server for the Kafka protocol. It has the connection handling, and one handler file per API.

# These lists both compile and register the handlers: handlers/list_groups.cc defines ServeListGroups, and so on.
set(cluster_handlers
  acls alter_configs alter_reassignments client_quotas controller_requests create_partitions create_topics
  delete_topics describe_cluster describe_configs describe_log_dirs describe_quorum describe_topic_partitions
  elect_leaders find_coordinator list_config_resources list_reassignments metadata quorate_admin raft_voters
  raft_replicas scram_credentials shard_messages unregister_broker update_features without_records)
# The broker layer's.
set(hot_handlers fetch produce)
set(cold_handlers
  add_offsets_to_txn add_partitions_to_txn alter_replica_log_dirs consumer_group_describe consumer_group_heartbeat
  delete_groups delete_records describe_groups describe_producers describe_transactions end_txn heartbeat
  init_producer_id join_group leave_group list_groups list_offsets list_transactions offset_commit offset_delete
  offset_fetch offset_for_leader_epoch share_fetch share_groups sync_group txn_offset_commit write_txn_markers)

set(declarations "")
set(cluster_functions "")
set(broker_functions "")
foreach(handler IN LISTS cluster_handlers hot_handlers cold_handlers)
  set(function Serve)
  string(REPLACE "_" ";" words ${handler})
  foreach(word IN LISTS words)
    string(SUBSTRING ${word} 0 1 first)
    string(SUBSTRING ${word} 1 -1 rest)
    string(TOUPPER ${first} first)
    string(APPEND function ${first}${rest})
  endforeach()
  string(APPEND declarations "void ${function}(const Backend& backend, ApiTable* table);\n")
  if(handler IN_LIST cluster_handlers)
    string(APPEND cluster_functions "    ${function},\n")
  else()
    string(APPEND broker_functions "    ${function},\n")
  endif()
endforeach()
configure_file(handlers/all.h.in ${PROJECT_BINARY_DIR}/generated/cluster/server/handlers/all.h @ONLY)
list(TRANSFORM cluster_handlers REPLACE ".+" "handlers/\\0.cc")
list(TRANSFORM hot_handlers REPLACE ".+" "../../broker/handlers/\\0.cc")
list(TRANSFORM cold_handlers REPLACE ".+" "../../broker/handlers/\\0.cc")

# kafka_core: connections, and the APIs for metadata and administration.
quorate_room(kafka_core
  SOURCES api_table.cc bounds.cc connection.cc guard.cc replica_client.cc ruling.cc server.cc
  COLD_SOURCES api_versions.cc login.cc handlers/auto_create.cc handlers/backend.cc handlers/broker_loggers.cc handlers/errors.cc
          handlers/listener_view.cc ${cluster_handlers}
  SEEDED_SOURCES rpc_replica_channel.cc
  DEPENDS quorate::broker_core quorate::client_core)
if(NOT QUORATE_NODE)
  return()
endif()

# kafka: the APIs for records, groups and transactions.
quorate_room(kafka
  SOURCES ${hot_handlers}
  COLD_SOURCES ../../broker/handlers/replica_methods.cc ../../broker/handlers/broker_apis.cc ${cold_handlers}
  DEPENDS quorate::broker quorate::client quorate::kafka_core)
