# kafka: the APIs for records, groups and transactions. They plug into lib/cluster/server.
set(hot_handlers fetch produce)
set(cold_handlers
  add_offsets_to_txn add_partitions_to_txn alter_replica_log_dirs consumer_group_describe consumer_group_heartbeat
  delete_groups delete_records describe_groups describe_producers describe_transactions end_txn heartbeat
  init_producer_id join_group leave_group list_groups list_offsets list_transactions offset_commit offset_delete
  offset_fetch offset_for_leader_epoch share_fetch share_groups sync_group txn_offset_commit write_txn_markers)
quorate_list_handlers(broker/handlers kServeBrokerFunctions ${hot_handlers} ${cold_handlers})
list(TRANSFORM hot_handlers APPEND .cc)
list(TRANSFORM cold_handlers APPEND .cc)

quorate_room(kafka
  SOURCES ${hot_handlers}
  COLD_SOURCES broker_apis.cc ${cold_handlers}
  DEPENDS quorate::broker quorate::client quorate::kafka_core)
