quorate_test(shards PROGRAM node SOURCES log_memory_test.cc lost_logs_test.cc ownership_test.cc replication_test.cc)
