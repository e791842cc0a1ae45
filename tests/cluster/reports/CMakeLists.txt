quorate_test(reports PROGRAM node SOURCES broker_probes_test.cc broker_watch_test.cc log_recovery_test.cc)
