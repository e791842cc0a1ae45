if(NOT TARGET quorate_member)
  return()
endif()
list(APPEND sqlite_parts sqlite_files_test.cc sqlite_migrations_test.cc sqlite_property_test.cc sqlite_records_test.cc)
list(APPEND sqlite_parts sqlite_errors_test.cc sqlite_released_test.cc sqlite_rules_test.cc sqlite_simulation_test.cc)
list(APPEND sqlite_parts sqlite_key_test.cc sqlite_trials_test.cc sqlite_verdicts_test.cc sqlite_views_test.cc)
if(TARGET quorate_multiraft)
  list(APPEND sqlite_parts sqlite_comparison_test.cc sqlite_host_test.cc)
  set(sqlite_needs quorate::multiraft)
endif()
set(rocksdb_parts rocksdb_faults_test.cc rocksdb_ranges_test.cc rocksdb_views_test.cc)
foreach(database sqlite rocksdb)
  if(TARGET quorate_${database})
    quorate_test(${database} PROGRAM databases SOURCES ${database}_test.cc ${${database}_parts}
      DEPENDS quorate::${database} quorate::member quorate::testing ${${database}_needs})
  endif()
endforeach()
# The adapter and the simulator come from their archives, without the engine that their targets bring.
if(TARGET quorate_sqlite)
  quorate_test(sqlite_mutants SOURCES sqlite_mutants_test.cc LABELS mutants
    DEPENDS $<TARGET_FILE:quorate_sqlite> $<TARGET_FILE:quorate_testing> quorate_simulated PkgConfig::LIBSQLITE
            PkgConfig::LIBMPFR OpenSSL::Crypto)
  add_dependencies(test_sqlite_mutants quorate_sqlite quorate_testing)
endif()
