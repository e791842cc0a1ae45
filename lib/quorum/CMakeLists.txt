quorate_room(quorum
  SOURCES calls.cc catch_up.cc observed_problems.cc commit_feed.cc engine.cc engine_context.cc health.cc host_node.cc
          host_version.cc level_gate.cc log_driver.cc member_survey.cc peer_links.cc pending.cc pending_reads.cc
          quorum_node.cc recover.cc snapshot_driver.cc snapshot_file.cc snapshot_schedule.cc snapshot_worker.cc
          session_table.cc watchers.cc local_call.cc early_calls.cc read_watch.cc soundness.cc group_validator.cc tenancy.cc
          damaged_log.cc log_healer.cc repair_link.cc scrubber.cc snapshot_receiver.cc start_repair.cc
          checkpoint_layout.cc checkpoint_store.cc incoming_checkpoint.cc directory_watch.cc disk_room.cc disk_watch.cc
          admission.cc follower_wait.cc applier.cc shared_window.cc window.cc host_intake.cc host_turns.cc
          any_member.cc comparisons.cc lag_notes.cc leader_calls.cc replica_comparison.cc side_link.cc voter_clocks.cc
          voter_plan.cc wanted_voters.cc write_session.cc writes.cc refusals.cc state_versions.cc voter_programs.cc
          checkpoint_offer.cc checkpoint_stream.cc database.cc database_note.cc inline_executor.cc note_budget.cc
  COLD_SOURCES quorum_recovery.cc new_quorum.cc backup_files.cc backup_taker.cc prepared_restore.cc covered_damage.cc
          directory_role.cc own_endpoints.cc
          roll_call.cc
  DEPENDS quorate::raft quorate::storage quorate::transport quorate::system)
