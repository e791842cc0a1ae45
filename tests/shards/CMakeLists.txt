quorate_test(shards PROGRAM node SOURCES ownership_test.cc replication_test.cc)
