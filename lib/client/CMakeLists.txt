# client_core: a connection in Kafka's protocol, and Producer and Consumer. Records pass through all of it.
quorate_room(client_core
  SOURCES batch_sender.cc client_connection.cc consumer.cc errors.cc partition_fetch.cc pending_calls.cc prefetcher.cc
          producer.cc
  COLD_SOURCES consumer_offsets.cc group_assignor.cc group_member.cc
  DEPENDS quorate::io quorate::quorum quorate::system quorate::wire)

# client: the admin client.
quorate_room(client
  SOURCES broker_versions.cc inspection_client.cc
  DEPENDS quorate::client_core quorate::requests)
quorate_optimize_lightly(quorate_client)
