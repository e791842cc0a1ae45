quorate_test(shares PROGRAM groups SOURCES share_coordinator_test.cc window_test.cc DEPENDS quorate::shares)
