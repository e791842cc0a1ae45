# journal: the bytes of all partitions: a shared journal, Kafka's files behind it, a catalog.
quorate_room(journal
  SOURCES adoption.cc batch_cleaner.cc catalog.cc catalog_codec.cc catalog_file.cc change.cc compaction_pass.cc
          compaction_survey.cc compactor.cc damage_tracker.cc damaged_ranges.cc
          disk_journal.cc frame_correction.cc frame_scanner.cc free_space.cc group_writer.cc
          journal_format.cc journal_segments.cc kafka_checkpoints.cc key_map.cc log_copy.cc log_file.cc log_reader.cc
          log_scanner.cc log_writer.cc names.cc offset_index.cc open_files.cc partition_directory.cc partition_log.cc
          index_audit.cc recovery.cc retention.cc scrubber.cc segment_scanner.cc
          settler.cc settler_round.cc tail.cc unusable_directories.cc write_loop.cc
  DEPENDS quorate::base quorate::system quorate::wire)
