# client_core: the outgoing connection that speaks Kafka's protocol, and the admin client.
quorate_room(client_core
  SOURCES client_connection.cc errors.cc
  COLD_SOURCES client_login.cc cluster_client.cc consumer_protocol.cc owner_client.cc rpc_connection.cc server_connections.cc
          admin/admin_client.cc admin/cluster.cc admin/configs.cc admin/groups.cc admin/quorum.cc admin/records.cc admin/topics.cc
          admin/reassignments.cc admin/security.cc admin/sorting.cc admin/transactions.cc
  DEPENDS quorate::io quorate::requests_core quorate::security quorate::system)
if(NOT QUORATE_NODE)
  return()
endif()

# client_records: Producer and Consumer.
quorate_room(client_records
  SOURCES ../../broker/client/batch_sender.cc ../../broker/client/consumer.cc ../../broker/client/partition_fetch.cc
          ../../broker/client/pending_calls.cc ../../broker/client/prefetcher.cc ../../broker/client/producer.cc
  COLD_SOURCES ../../broker/client/transaction_manager.cc ../../broker/client/consumer_offsets.cc
          ../../broker/client/group_member.cc
  DEPENDS quorate::client_core quorate::wire)

# client: adds gRPC and OAuth to the admin client.
quorate_room(client
  SOURCES ../../broker/client/full_clients.cc ../../broker/client/member_checks.cc
  DEPENDS quorate::client_records quorate::requests
  PRIVATE_DEPENDS quorate::oauth PkgConfig::LIBJANSSON)
quorate_optimize_lightly(quorate_client)
# Applications written for releases 0.1 and 0.2 get AdminClient by linking quorate::requests. The next line keeps
# them working.
target_link_libraries(quorate_requests INTERFACE quorate::client)
