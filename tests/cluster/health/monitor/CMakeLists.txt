quorate_test(monitor PROGRAM node SOURCES health_check_test.cc single_copies_test.cc topic_scans_test.cc)
