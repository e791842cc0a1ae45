# Builds a copy of the partition module with deliberate bugs that a test can switch on. The random simulations must find
# each bug (mutants_test.cc).
quorate_simulated(quorate_partition_simulated ROOMS partition DEPENDS quorate::base quorate::wire)

quorate_test(partition
  SOURCES invariants_test.cc model_controller.cc model_log.cc mutants_test.cc random_test.cc replica_test.cc world.cc
          world_brokers.cc world_clients.cc world_checker.cc
          failures_test.cc stalls_test.cc
  DEPENDS quorate_partition_simulated)
