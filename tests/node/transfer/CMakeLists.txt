quorate_test(transfer PROGRAM node SOURCES import_test.cc)
