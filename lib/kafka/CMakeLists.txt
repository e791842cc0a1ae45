# kafka: the server for the Kafka protocol. It has the connection handling, and one handler file per API.

# These lists both compile and register the handlers: handlers/list_groups.cc defines ServeListGroups, and so on.
set(hot_handlers fetch produce)
set(cold_handlers
  acls add_offsets_to_txn add_partitions_to_txn alter_configs alter_reassignments alter_replica_log_dirs client_quotas
  consumer_group_describe consumer_group_heartbeat controller_requests create_partitions create_topics delete_groups
  delete_records delete_topics
  describe_cluster describe_configs describe_groups describe_log_dirs describe_producers describe_quorum
  describe_topic_partitions describe_transactions elect_leaders end_txn find_coordinator heartbeat init_producer_id
  join_group leave_group list_config_resources list_groups list_offsets list_reassignments list_transactions metadata
  offset_commit offset_delete offset_fetch offset_for_leader_epoch quorate_admin raft_voters scram_credentials
  shard_messages share_fetch share_groups sync_group txn_offset_commit unregister_broker update_features
  write_txn_markers)

set(declarations "")
set(functions "")
foreach(handler IN LISTS hot_handlers cold_handlers)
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
configure_file(handlers/all.h.in ${PROJECT_BINARY_DIR}/generated/kafka/handlers/all.h @ONLY)
list(TRANSFORM hot_handlers REPLACE ".+" "handlers/\\0.cc")
list(TRANSFORM cold_handlers REPLACE ".+" "handlers/\\0.cc")

quorate_room(kafka
  SOURCES api_table.cc bounds.cc connection.cc guard.cc replica_client.cc ruling.cc server.cc ${hot_handlers}
  COLD_SOURCES api_versions.cc login.cc handlers/auto_create.cc handlers/backend.cc handlers/broker_loggers.cc handlers/errors.cc
          handlers/listener_view.cc ${cold_handlers}
  SEEDED_SOURCES rpc_replica_channel.cc
  DEPENDS quorate::broker quorate::client quorate::config quorate::io quorate::requests quorate::system quorate::wire)
