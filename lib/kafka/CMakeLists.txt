# kafka: the server for the Kafka protocol. It has the connection handling, and one handler file per API.
quorate_room(kafka
  SOURCES connection.cc replica_client.cc server.cc handlers/consumer_group_describe.cc
          handlers/consumer_group_heartbeat.cc handlers/delete_groups.cc handlers/delete_records.cc
          handlers/describe_groups.cc handlers/errors.cc handlers/fetch.cc handlers/heartbeat.cc
          handlers/init_producer_id.cc handlers/join_group.cc handlers/leave_group.cc handlers/list_groups.cc
          handlers/list_offsets.cc handlers/listener_view.cc handlers/metadata.cc handlers/offset_commit.cc
          handlers/offset_delete.cc handlers/offset_fetch.cc handlers/offset_for_leader_epoch.cc handlers/produce.cc
          handlers/sync_group.cc handlers/add_offsets_to_txn.cc handlers/add_partitions_to_txn.cc
          handlers/describe_producers.cc handlers/describe_transactions.cc handlers/end_txn.cc
          handlers/list_transactions.cc handlers/txn_offset_commit.cc handlers/write_txn_markers.cc access_rules.cc
          bounds.cc guard.cc
  COLD_SOURCES api_versions.cc login.cc handlers/alter_configs.cc handlers/auto_create.cc handlers/backend.cc
          handlers/create_partitions.cc handlers/create_topics.cc handlers/delete_topics.cc
          handlers/describe_cluster.cc handlers/describe_configs.cc handlers/describe_log_dirs.cc
          handlers/describe_quorum.cc handlers/describe_topic_partitions.cc handlers/elect_leaders.cc
          handlers/find_coordinator.cc handlers/list_config_resources.cc handlers/list_reassignments.cc
          handlers/quorate_admin.cc handlers/raft_voters.cc handlers/unregister_broker.cc handlers/update_features.cc
          handlers/alter_reassignments.cc handlers/controller_requests.cc
          handlers/acls.cc handlers/client_quotas.cc handlers/scram_credentials.cc
  SEEDED_SOURCES rpc_replica_channel.cc
  DEPENDS quorate::broker quorate::client quorate::config quorate::io quorate::requests quorate::system quorate::wire)
