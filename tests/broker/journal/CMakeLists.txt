quorate_test(journal
  SOURCES catalog_test.cc changes_test.cc compaction_test.cc crash_model.cc crash_run.cc crash_test.cc
          damage_test.cc format_test.cc full_disk_test.cc invariants_test.cc journal_test.cc
          damaged_ranges_test.cc import_test.cc resources_test.cc start_test.cc times_test.cc unusable_directory_test.cc
          back_pressure_test.cc direct_writes_test.cc last_group_test.cc repair_test.cc routing_journal_test.cc
          spare_segments_test.cc odd_directories_test.cc move_crash_test.cc move_test.cc move_threads_test.cc
          segment_age_test.cc
  DEPENDS quorate::journal quorate::testing)

# A copy of the journal module with deliberate bugs. mutants_test.cc checks that the crash tests find those bugs.
quorate_simulated(quorate_journal_simulated ROOMS journal DEPENDS quorate::base quorate::system quorate::wire)
quorate_test(journal_mutants SOURCES crash_model.cc crash_run.cc mutants_test.cc
  DEPENDS quorate_journal_simulated quorate::testing LABELS mutants)
