set(world model_controller.cc model_log.cc world.cc world_brokers.cc world_checker.cc world_clients.cc)
quorate_test(partition
  SOURCES ${world} failures_test.cc invariants_test.cc isr_rules_test.cc random_test.cc replica_test.cc stalls_test.cc
  DEPENDS quorate::partition)

# Builds a copy of the partition module with deliberate bugs that a test can switch on. The random simulations must find
# each bug (mutants_test.cc).
quorate_simulated(quorate_partition_simulated ROOMS partition DEPENDS quorate::base quorate::wire)
quorate_test(partition_mutants SOURCES ${world} mutants_test.cc DEPENDS quorate_partition_simulated LABELS mutants)
