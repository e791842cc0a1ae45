# partition: one replica of a partition as a pure state machine.
quorate_room(partition
  SOURCES epoch_list.cc followers.cc producers.cc replica.cc replica_follower.cc replica_invariants.cc
          replica_leader.cc replica_reads.cc waits.cc
  DEPENDS quorate::base quorate::wire)
