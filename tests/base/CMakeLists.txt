quorate_test(base PROGRAM raft
  SOURCES batch_test.cc executor_test.cc invariant_test.cc lasting_test.cc platform_test.cc posix_file_system_test.cc
          memory_limit_test.cc persistent_map_test.cc portable_crc_test.cc prometheus_text_test.cc retry_test.cc status_test.cc
          recognizable_test.cc types_test.cc utf8_test.cc version_test.cc voter_check_test.cc
  DEPENDS quorate::system)
