quorate_test(http PROGRAM kafka SOURCES cluster_facts_test.cc ../../net/http/http_listener_test.cc status_json_test.cc
  DEPENDS quorate::http quorate::system)
add_test(NAME problem_kinds COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/problem_kinds.py)
set_tests_properties(problem_kinds PROPERTIES TIMEOUT 120)
