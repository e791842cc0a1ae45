quorate_room(quorum
  SOURCES
    engine.cc host_node.cc pending.cc quorum_node.cc recover.cc snapshot_file.cc snapshot_schedule.cc
    snapshot_worker.cc watchers.cc
    admin/comparison/comparisons.cc admin/comparison/digest_taker.cc admin/comparison/replica_comparison.cc
    admin/comparison/soundness.cc
    admin/health/description.cc admin/health/health.cc admin/health/shared_ids.cc admin/health/invariants.cc admin/health/observed_problems.cc
    admin/membership/member_survey.cc admin/membership/voter_plan.cc admin/membership/wanted_voters.cc
    admin/versions/host_version.cc admin/versions/voter_programs.cc
    context/disk_room.cc context/engine_context.cc context/host_intake.cc context/host_turns.cc
    context/inline_executor.cc context/level_gate.cc context/peer_links.cc context/side_link.cc context/tenancy.cc
    flow/lag.cc flow/shared_window.cc flow/slow_leader.cc flow/write_window.cc
    log/damaged_log.cc log/directory_watch.cc log/disk_watch.cc log/log_driver.cc log/repair_link.cc
    state/database_note.cc state/database_settings.cc state/refusals.cc state/session_table.cc state/state_context.cc
    state/message_records.cc state/outbox.cc state/state_versions.cc
    state/apply/applier.cc state/apply/catch_up.cc state/apply/commit_feed.cc state/apply/completions.cc
    state/apply/local_call.cc state/apply/read_watch.cc state/apply/trial_gate.cc state/apply/trial_runner.cc
    state/compaction/checkpoint_offer.cc state/compaction/snapshot_driver.cc
    state/database/database.cc state/database/note_budget.cc
    state/readers/reader_pool.cc state/readers/readers.cc
    state/repair/log_healer.cc state/repair/scrubber.cc state/repair/start_repair.cc
    state/snapshots/checkpoint_layout.cc state/snapshots/checkpoint_store.cc state/snapshots/checkpoint_stream.cc
    state/snapshots/incoming_checkpoint.cc state/snapshots/snapshot_receiver.cc
    writes/admission.cc writes/calls.cc writes/coming_voters.cc writes/early_calls.cc writes/group_validator.cc
    writes/leader_calls.cc writes/pending_reads.cc writes/record_timer.cc writes/voter_clocks.cc writes/write_inbox.cc writes/write_path.cc
    writes/numbered_writes.cc writes/proposal_size.cc writes/propose_codec.cc writes/trials.cc writes/write_session.cc writes/writes.cc
  COLD_SOURCES
    admin/comparison/routine_comparisons.cc
    admin/membership/own_endpoints.cc admin/membership/roll_call.cc
    admin/recovery/backup_taker.cc admin/recovery/new_quorum.cc admin/recovery/prepared_restore.cc
    admin/recovery/quorum_recovery.cc admin/recovery/replica_copy.cc
    context/leader_eligibility.cc context/level_floor.cc context/no_leader_text.cc context/quorum_metrics.cc
    log/directory_role.cc
    state/repair/covered_damage.cc state/snapshots/backup_files.cc
  SEEDED_SOURCES state/message_state.cc
  DEPENDS quorate::raft quorate::storage quorate::transport quorate::system)
