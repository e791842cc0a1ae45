# shares: the state of share groups' records, as pure state machines. Its log is __share_group_state.
quorate_room(shares
  SOURCES coordinator.cc records.cc window.cc
  DEPENDS quorate::base quorate::config quorate::metadata quorate::wire)
