# client_records: Producer and Consumer.
quorate_room(client_records
  SOURCES batch_sender.cc consumer.cc partition_fetch.cc pending_calls.cc prefetcher.cc producer.cc read_epochs.cc
  COLD_SOURCES transaction_manager.cc consumer_offsets.cc group_member.cc
  DEPENDS quorate::client_core quorate::wire
  PRIVATE_DEPENDS PkgConfig::LIBZ)

# client: adds gRPC and OAuth to the admin client.
quorate_room(client
  SOURCES full_clients.cc member_checks.cc
  DEPENDS quorate::client_records quorate::grpc quorate::requests
  PRIVATE_DEPENDS quorate::oauth PkgConfig::LIBJANSSON)
quorate_optimize_lightly(quorate_client)
# Applications written for releases 0.1 and 0.2 get AdminClient by linking quorate::requests. The next line keeps
# them working.
target_link_libraries(quorate_requests INTERFACE quorate::client)
