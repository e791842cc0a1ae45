# member: a quorum node with its directory and its port, and the router of calls by key.
if(QUORATE_TCP)
  quorate_room(member
    SOURCES certificate_watch.cc member_calls.cc member_security.cc own_log_store.cc quorum_member.cc
            key_codec.cc key_router.cc proposal_codec.cc run_until_signalled.cc safe_start.cc
    DEPENDS quorate::tcp quorate::quorum)
endif()

# service: proposals and reads from outside of the quorum's processes, over gRPC: the server's and the client's end.
if(QUORATE_GRPC)
  quorate_room(service
    SOURCES grpc_member.cc leader_poll.cc proposal_client.cc proposal_link.cc proposal_service.cc
            server_watch.cc service_core.cc service_session.cc topic_client.cc
    DEPENDS quorate::grpc quorate::member)
endif()
