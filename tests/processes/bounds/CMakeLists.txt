# The largest requests of every protocol, sent to a real process with little memory.
if(NOT TARGET quorate)
  return()
endif()
quorate_test(bounds PROGRAM cluster
  SOURCES capped_node.cc largest_requests_test.cc request_maker.cc usual_requests_test.cc
  DEPENDS quorate_all_messages quorate::admin_proto quorate::peer_proto quorate::kafka quorate::grpc
  LABELS cluster TIMEOUT 900)
