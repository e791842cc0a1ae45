# transactions: the transaction coordinator as a pure state machine over the log of __transaction_state.
quorate_room(transactions
  SOURCES coordinator.cc records.cc requests.cc
  DEPENDS quorate::base quorate::config quorate::metadata quorate::wire
  PRIVATE_DEPENDS PkgConfig::LIBRE2)
