# journal: stores all partitions' records, in a shared write-ahead log and in segments in Kafka's format.
quorate_room(journal
  SOURCES disk_journal.cc free_space.cc file_names.cc placement_file.cc routing_journal.cc stored_routes.cc
          decompression_turn.cc
          catalog/append_times.cc catalog/catalog.cc catalog/catalog_file.cc catalog/change.cc catalog/damaged_ranges.cc
          catalog/extent.cc catalog/partition_log.cc compaction/compaction_pass.cc compaction/compactor.cc
          import/kafka_files.cc import/log_copy.cc import/unsettled_writes.cc
          move/call_gate.cc move/log_draft.cc move/move_marks.cc move/mover.cc move/source_log.cc
          segments/bad_blocks.cc segments/damage_tracker.cc segments/log_reader.cc segments/log_segment.cc
          segments/direct_io_appender.cc segments/direct_writer.cc
          segments/log_writer.cc segments/partition_directories.cc segments/repairer.cc segments/scrubber.cc
          segments/segment_scanner.cc segments/settler.cc segments/settler_round.cc segments/spare_segments.cc
          segments/stray_copy.cc
          wal/frame_codec.cc wal/frame_correction.cc wal/frame_scanner.cc wal/group_writer.cc wal/journal_segments.cc
          wal/purger.cc wal/recovery.cc wal/tail.cc wal/write_loop.cc wal/write_queue.cc
  DEPENDS quorate::base quorate::system quorate::wire)
