quorate_test(auth PROGRAM node
  SOURCES access_test.cc access_walk_test.cc node_tls_test.cc scram_users_test.cc secured_cluster_test.cc
          share_access_test.cc anonymous_test.cc logins_test.cc)
