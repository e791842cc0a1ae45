# client_core: Producer, Consumer, and the outgoing connection that speaks Kafka's protocol.
quorate_room(client_core
  SOURCES batch_sender.cc client_connection.cc consumer.cc errors.cc partition_fetch.cc pending_calls.cc prefetcher.cc
          partition_of_key.cc producer.cc
  COLD_SOURCES client_login.cc transaction_manager.cc consumer_offsets.cc group_member.cc
  DEPENDS quorate::io quorate::quorum quorate::security quorate::system quorate::wire
  PRIVATE_DEPENDS quorate::oauth)

# client: the admin client.
quorate_room(client
  SOURCES cluster_client.cc member_checks.cc owner_client.cc server_connections.cc admin/admin_client.cc admin/cluster.cc admin/configs.cc
          admin/groups.cc admin/quorum.cc admin/records.cc admin/topics.cc
          admin/reassignments.cc admin/security.cc admin/sorting.cc admin/transactions.cc
  DEPENDS quorate::client_core quorate::requests
  PRIVATE_DEPENDS quorate::oauth PkgConfig::LIBJANSSON)
quorate_optimize_lightly(quorate_client)
# Applications written for releases 0.1 and 0.2 get AdminClient by linking quorate::requests. The next line keeps
# them working.
target_link_libraries(quorate_requests INTERFACE quorate::client)
