# storage: the log and the election state, in memory and in files.
quorate_room(storage
  SOURCES checkpoint.cc data_directory.cc file_election_state_store.cc file_log_store.cc file_snapshot_store.cc
          identity_files.cc journal_mark.cc layout.cc lost_tail.cc
          log_recovery.cc log_surgery.cc memory_snapshot_store.cc memory_stores.cc segment.cc segment_format.cc
          slot_file.cc snapshot_format.cc start_ledger.cc
          directory_marks.cc file_log_repair.cc segment_file.cc segment_map.cc segment_mask.cc
  DEPENDS quorate::base quorate::system
  PRIVATE_DEPENDS Threads::Threads)
