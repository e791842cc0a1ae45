# partition: one replica of a partition as a pure state machine.
quorate_room(partition
  SOURCES followers.cc following.cc leading.cc log_state.cc producers.cc replica.cc
  DEPENDS quorate::base quorate::wire_core)
