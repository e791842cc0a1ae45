# The short suites that run under the sanitizers (run.sh). The sanitizer builds aren't optimised, so the suites leave
# out the long random tests. The thread sanitizer runs only programs that start threads.
add_custom_target(short_suite)
add_custom_target(short_suite_consensus)
add_custom_target(short_suite_broker)
add_dependencies(short_suite short_suite_consensus short_suite_broker)

# short_test(NAME PROGRAM [ONLY STEM…] [EXCEPT STEM…] [WITHOUT_CASE PATTERN]): STEM names the file STEM_test.cc.
# The test joins the suite that the variable `suite` names.
function(short_test name program)
  cmake_parse_arguments(ARG "" "WITHOUT_CASE" "ONLY;EXCEPT" ${ARGN})
  get_target_property(files ${program} SOURCES)
  foreach(file IN LISTS files)
    string(REGEX REPLACE "^(.*/)?([^/]*)_test\\.cc$" "\\2" stem "${file}")
    if(stem STREQUAL file OR stem IN_LIST ARG_ONLY OR NOT (ARG_ONLY OR stem IN_LIST ARG_EXCEPT))
      set_property(TARGET ${program} APPEND PROPERTY QUORATE_SHORT_SOURCES "${file}")
    endif()
  endforeach()
  list(TRANSFORM ARG_EXCEPT REPLACE "(.+)" "~[#\\1_test]")
  string(JOIN "" filter "~[.]" ${ARG_EXCEPT})
  if(ARG_WITHOUT_CASE)
    string(APPEND filter "~${ARG_WITHOUT_CASE}")
  endif()
  if(ARG_ONLY)
    list(TRANSFORM ARG_ONLY REPLACE "(.+)" "[#\\1_test]${filter}")
    list(JOIN ARG_ONLY "," filter)
  endif()
  add_test(NAME short_${name} COMMAND ${program} --filenames-as-tags "${filter}")
  set_tests_properties(short_${name} PROPERTIES FAIL_REGULAR_EXPRESSION "No tests ran" TIMEOUT 900 LABELS ${suite})
  add_dependencies(${suite} ${program})
  set(programs ${programs} ${program} PARENT_SCOPE)
endfunction()

# Sets `result` to the stems of a test's files. The stems select that test when several share one program.
function(stems_of test result)
  get_property(stems GLOBAL PROPERTY QUORATE_STEMS_OF_${test})
  list(FILTER stems INCLUDE REGEX "_test$")
  list(TRANSFORM stems REPLACE "_test$" "")
  set(${result} ${stems} PARENT_SCOPE)
endfunction()
foreach(test http kafka net oauth quorum storage transport)
  stems_of(${test} ${test}_stems)
endforeach()
set(programs "")

set(suite short_suite_consensus)
list(FILTER storage_stems EXCLUDE REGEX "crash$")
short_test(transport test_transport ONLY ${transport_stems})
short_test(service test_service)
if(TARGET quorate_sqlite OR TARGET quorate_rocksdb)
  short_test(views test_databases ONLY sqlite_views rocksdb_views)
endif()
if(QUORATE_SANITIZE MATCHES "thread")
  short_test(base test_raft ONLY executor invariant persistent_map platform)
  short_test(storage test_quorum ONLY conformance real_directory)
  short_test(quorum test_quorum ONLY apply_stall host reader_pool shutdown strand threads)
  short_test(net test_transport ONLY ${net_stems})
  # The excluded case has 450 replicas, which take minutes in this build.
  short_test(multiraft test_multiraft ONLY quorum_host thread_pool WITHOUT_CASE "Hosts spread*")
else()
  # The excluded files run whole quorums for long, which takes minutes in this build. The preset asan has them.
  list(REMOVE_ITEM quorum_stems applying database empty_disks history large_snapshot lasting_trouble quorum_node repair
    snapshot_recovery waiting_calls)
  # These files take as long as all others, and one test of both would come close to the timeout.
  set(slow_quorum_stems apply_stall overload releases scheduled_records)
  list(REMOVE_ITEM quorum_stems ${slow_quorum_stems})
  short_test(storage test_quorum ONLY ${storage_stems})
  short_test(quorum test_quorum ONLY ${quorum_stems})
  short_test(quorum_slow test_quorum ONLY ${slow_quorum_stems})
  # UBSan needs a pipe to check an object's type, and reports a false error when the process has no descriptor left.
  short_test(raft test_raft WITHOUT_CASE "*(F-P09)"
    EXCEPT apply_stall arithmetic election lasting_trouble log_start random slow_link snapshot transfer)
  short_test(net test_transport ONLY ${net_stems} WITHOUT_CASE "the port survives running out of descriptors")
  short_test(multiraft test_multiraft WITHOUT_CASE "Hosts spread*")
endif()

set(suite short_suite_broker)
set(threaded_node_stems cluster_member host keyed_calls metadata_applier open_node publisher_hub raft_plane real_node
                        test_cluster)
short_test(kafka test_kafka ONLY ${kafka_stems})
short_test(http test_kafka ONLY ${http_stems} ${oauth_stems})
if(QUORATE_SANITIZE MATCHES "thread")
  short_test(journal test_journal ONLY move_threads)
  short_test(broker test_broker ONLY replicas_threads)
  short_test(node test_node ONLY ${threaded_node_stems} failure ownership replication)
else()
  short_test(journal test_journal EXCEPT crash move_crash)
  short_test(journal_crashes test_journal ONLY crash)
  set_tests_properties(short_journal_crashes PROPERTIES ENVIRONMENT QUORATE_JOURNAL_SEEDS=3)
  short_test(partition test_partition EXCEPT random)
  short_test(groups test_groups EXCEPT assignor consumer_random damage random)
  short_test(broker test_broker)
  # The excluded case needs three nodes to respond within 100 ms. On a busy machine, a sanitizer build is too slow.
  short_test(node test_node WITHOUT_CASE "Of three nodes one may go*"
    ONLY ${threaded_node_stems} broker_probes broker_watch consumer failing_disk failure groups log_dirs log_recovery node power_cut
         producer)
endif()

# Compiling takes longer than running, so the programs get only the tests that the suite runs.
foreach(program IN LISTS programs)
  get_target_property(files ${program} QUORATE_SHORT_SOURCES)
  list(REMOVE_DUPLICATES files)
  set_property(TARGET ${program} PROPERTY SOURCES ${files})
endforeach()

if(NOT QUORATE_SANITIZE MATCHES "thread")
  add_test(NAME short_cluster_simulator COMMAND quorate-cluster-sim --seeds 1..3)
  set_tests_properties(short_cluster_simulator PROPERTIES TIMEOUT 600 LABELS ${suite})
  add_dependencies(${suite} quorate-cluster-sim)
endif()
