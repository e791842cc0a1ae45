quorate_test(transactions PROGRAM groups SOURCES transaction_coordinator_test.cc DEPENDS quorate::transactions)
