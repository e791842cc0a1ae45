quorate_test(client PROGRAM node
  SOURCES ../../cluster/client/admin_cluster_test.cc ../../cluster/client/admin_protocol_test.cc
          ../../cluster/client/rpc_fallback_test.cc consumer_test.cc consumer_positions_test.cc
          consumer_restarts_test.cc frozen_leader_test.cc producer_test.cc
          producer_transactions_test.cc producer_waiting_test.cc records_crash_test.cc unclean_election_test.cc
  DEPENDS quorate::client quorate::kafka quorate::node)
