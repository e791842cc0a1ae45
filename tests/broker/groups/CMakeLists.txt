set(worlds consumer_world.cc model_consumer.cc world_checker.cc world_host.cc world_members.cc)
quorate_test(groups
  SOURCES ${worlds} assignor_test.cc classic_group_test.cc consumer_group_test.cc consumer_random_test.cc
          consumer_records_test.cc damage_test.cc group_table_test.cc mixed_group_test.cc offsets_test.cc random_test.cc
          hosted_members_test.cc lossy_elections_test.cc records_test.cc share_group_test.cc static_members_test.cc subscription_test.cc
  DEPENDS quorate::groups)

# Builds a copy of the groups module with deliberate bugs that a test can switch on. The random simulations must find
# each bug (mutants_test.cc).
quorate_simulated(quorate_groups_simulated ROOMS groups DEPENDS quorate::base quorate::config quorate::metadata quorate::wire
  PRIVATE_DEPENDS PkgConfig::LIBRE2)
quorate_test(groups_mutants SOURCES ${worlds} mutants_test.cc DEPENDS quorate_groups_simulated LABELS mutants)

# The tests initialize only the request fields that they need.
target_compile_options(test_groups PRIVATE -Wno-missing-field-initializers)
target_compile_options(test_groups_mutants PRIVATE -Wno-missing-field-initializers)
