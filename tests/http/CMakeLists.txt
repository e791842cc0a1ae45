quorate_test(http PROGRAM kafka SOURCES cluster_facts_test.cc http_listener_test.cc status_json_test.cc
  DEPENDS quorate::http quorate::system)
