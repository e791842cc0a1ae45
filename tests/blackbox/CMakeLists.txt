# Whole processes seen from outside: killed, paused, with broken disks. The host is a program of its own (bench/host),
# built as users get theirs.
quorate_test(blackbox PROGRAM cluster
  SOURCES bit_rot_test.cc checks.cc failing_disk_test.cc history.cc history_test.cc hosts.cc kill_test.cc load.cc
          loyal_client.cc pause_test.cc segment_files.cc small_disk.cc tracer.cc
  DEPENDS quorate_register_client quorate_processes quorate::storage quorate::system quorate::testing
  LABELS cluster wants_strace TIMEOUT 900
  DEFINITIONS QUORATE_REGISTER_HOST="$<TARGET_FILE:register_host>")
add_dependencies(test_cluster register_host)
set_tests_properties(blackbox PROPERTIES PROCESSORS 2)
