quorate_test(storage PROGRAM quorum
  SOURCES long_log_test.cc lost_batch_test.cc reuse_test.cc
          checkpoint_recovery_test.cc conformance_test.cc crash_test.cc data_directory_test.cc election_state_test.cc formats_test.cc log_recovery_test.cc
          log_store_test.cc lost_tail_test.cc real_directory_test.cc snapshot_crash_test.cc snapshot_format_test.cc
          snapshot_store_test.cc start_ledger_test.cc trim_crash_test.cc trim_test.cc
  DEPENDS quorate::storage quorate::testing)
