# The room with seeded bugs in it: the random lives have to find them.
quorate_simulated(quorate_partition_simulated ROOMS partition DEPENDS quorate::base quorate::wire)

quorate_test(partition
  SOURCES invariants_test.cc model_controller.cc model_log.cc mutants_test.cc random_test.cc replica_test.cc world.cc
          world_brokers.cc world_clients.cc world_referee.cc
          failures_test.cc stalls_test.cc
  DEPENDS quorate_partition_simulated)
