quorate_room(quorum
  SOURCES calls/calls.cc apply/catch_up.cc health/observed_problems.cc apply/commit_feed.cc engine.cc engine_context.cc
          health/health.cc host_node.cc versions/host_version.cc versions/level_gate.cc disk/log_driver.cc
          membership/member_survey.cc peer_links.cc pending.cc calls/pending_reads.cc quorum_node.cc recover.cc
          snapshots/snapshot_driver.cc snapshot_file.cc snapshot_schedule.cc snapshot_worker.cc calls/session_table.cc
          watchers.cc apply/local_call.cc calls/early_calls.cc apply/read_watch.cc comparison/soundness.cc
          calls/group_validator.cc tenancy/tenancy.cc repair/damaged_log.cc repair/log_healer.cc repair/repair_link.cc
          repair/scrubber.cc snapshots/snapshot_receiver.cc repair/start_repair.cc snapshots/checkpoint_layout.cc
          snapshots/checkpoint_store.cc snapshots/incoming_checkpoint.cc disk/directory_watch.cc disk/disk_room.cc
          disk/disk_watch.cc overload/admission.cc overload/pay_down.cc apply/applier.cc overload/shared_window.cc
          overload/window.cc tenancy/host_intake.cc tenancy/host_turns.cc calls/any_member.cc comparison/comparisons.cc
          overload/lag.cc calls/leader_calls.cc comparison/replica_comparison.cc side_link.cc calls/voter_clocks.cc
          membership/voter_plan.cc membership/wanted_voters.cc calls/write_session.cc calls/writes.cc calls/refusals.cc
          versions/database_settings.cc calls/write_inbox.cc health/description.cc
          versions/state_versions.cc versions/voter_programs.cc snapshots/checkpoint_offer.cc
          snapshots/checkpoint_stream.cc state_on_disk/database.cc state_on_disk/database_note.cc
          apply/completions.cc calls/record_timer.cc apply/inline_executor.cc state_on_disk/note_budget.cc
          comparison/digest_taker.cc readers/reader_pool.cc readers/readers.cc
  COLD_SOURCES recovery/quorum_recovery.cc recovery/new_quorum.cc recovery/backup_files.cc recovery/backup_taker.cc
          recovery/prepared_restore.cc repair/covered_damage.cc disk/directory_role.cc membership/own_endpoints.cc
          membership/roll_call.cc health/lead_bars.cc comparison/routine_comparisons.cc versions/level_floor.cc
  DEPENDS quorate::raft quorate::storage quorate::transport quorate::system)
