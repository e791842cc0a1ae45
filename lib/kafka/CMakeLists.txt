# kafka: the Kafka protocol at work: connections, and one handler file per API.
quorate_room(kafka
  SOURCES client_connection.cc connection.cc replica_client.cc server.cc handlers/errors.cc handlers/groups.cc
          handlers/listener_view.cc handlers/metadata.cc handlers/records.cc
  COLD_SOURCES api_versions.cc broker_versions.cc inspection_client.cc handlers/alter_configs.cc handlers/backend.cc
          handlers/coordinator_key.cc handlers/create_partitions.cc handlers/create_topics.cc handlers/delete_topics.cc
          handlers/describe_cluster.cc handlers/describe_configs.cc handlers/describe_log_dirs.cc
          handlers/describe_quorum.cc handlers/describe_topic_partitions.cc handlers/elect_leaders.cc
          handlers/find_coordinator.cc handlers/list_reassignments.cc handlers/raft_voters.cc
          handlers/unregister_broker.cc handlers/update_features.cc
  DEPENDS quorate::broker quorate::config quorate::io quorate::requests quorate::system quorate::wire)
