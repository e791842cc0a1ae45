if(NOT TARGET quorate_service)
  return()
endif()
# The codec is held against what protoc makes of the same messages. Only here, so it isn't installed.
quorate_proto(proposals_proto PROTOS quorate/v1/proposals.proto)
target_compile_options(quorate_proposals_proto PRIVATE $<$<CONFIG:Release>:-Og>)
get_property(rooms GLOBAL PROPERTY QUORATE_ROOMS)
list(REMOVE_ITEM rooms quorate_proposals_proto)
set_property(GLOBAL PROPERTY QUORATE_ROOMS ${rooms})
quorate_test(service
  SOURCES codec_test.cc election_test.cc failover_test.cc flow_test.cc gate_test.cc callbacks_test.cc kept_history_test.cc key_order_test.cc key_router_test.cc message_queue_test.cc proposal_cluster.cc
          leader_work_test.cc member_options_test.cc proposal_link_test.cc proposal_test.cc safe_start_test.cc secured_member_test.cc shared_port_test.cc
          all_partitions_test.cc hot_partition_test.cc deferred_query_test.cc doorman.cc protocol_choice_test.cc refusal_test.cc
  DEPENDS quorate::service quorate::status quorate::proposals_proto quorate::testing)
quorate_test(test_quorum PROGRAM service SOURCES test_quorum_test.cc DEPENDS quorate::service)
