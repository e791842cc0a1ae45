# member: a quorum node with its directory and its port, the proposal service and its clients, all over TCP.
set(clients client/client_calls.cc by_key/all_partitions.cc by_key/key_codec.cc by_key/key_router.cc client/history_keeper.cc client/leader_poll.cc proposal_client.cc proposal_codec.cc
            proposal_link.cc client/server_watch.cc by_key/topic_client.cc member/queries.cc)
# TestQuorum has objects of its own in the archives, so that only its users link it.
set_source_files_properties(test_quorum/test_quorum.cc test_quorum/grpc_test_quorum.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(QUORATE_TCP)
  quorate_room(member
    SOURCES member/certificate_watch.cc member/leader_work.cc member/member_calls.cc member/member_security.cc
            member/own_log_store.cc
            member/own_methods.cc member/quorum_member.cc member/run_until_signalled.cc member/safe_start.cc
            test_quorum/test_quorum.cc
            client/client_creation.cc client/socket_links.cc member/member_clients.cc
            proposal_service.cc service_core.cc service_session.cc
    SEEDED_SOURCES ${clients}
    DEPENDS quorate::tcp quorate::quorum)
else()
  # The simulator builds them itself, and needs no sockets for that.
  list(TRANSFORM clients PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
  set_property(GLOBAL PROPERTY QUORATE_SEEDED_SOURCES_member ${clients})
endif()

# service: adds gRPC to the member, the proposal service and its clients.
if(QUORATE_GRPC)
  quorate_room(service
    SOURCES client/grpc_links.cc member/grpc_member.cc test_quorum/grpc_test_quorum.cc
    DEPENDS quorate::grpc quorate::member)
endif()
