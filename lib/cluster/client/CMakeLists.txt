# client_core: the outgoing connection that speaks Kafka's protocol, and the admin client.
quorate_room(client_core
  SOURCES client_connection.cc errors.cc
  COLD_SOURCES client_login.cc cluster_client.cc consumer_protocol.cc owner_client.cc rpc_connection.cc server_connections.cc
          admin/admin_client.cc admin/cluster.cc admin/configs.cc admin/groups.cc admin/quorum.cc admin/records.cc admin/topics.cc
          admin/reassignments.cc admin/security.cc admin/sorting.cc admin/transactions.cc
  DEPENDS quorate::io quorate::requests_core quorate::security quorate::system)
