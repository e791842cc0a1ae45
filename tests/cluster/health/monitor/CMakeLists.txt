quorate_test(monitor PROGRAM node SOURCES health_check_test.cc)
