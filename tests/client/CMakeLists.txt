quorate_test(client PROGRAM node
  SOURCES admin_cluster_test.cc admin_protocol_test.cc rpc_fallback_test.cc
  DEPENDS quorate::client quorate::kafka quorate::node)
