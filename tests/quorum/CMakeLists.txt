quorate_test(quorum
  SOURCES any_member_test.cc apply_stall_test.cc background_writer.cc completions_test.cc disk_stall_test.cc empty_disks_test.cc
          engine_test.cc giving_up_test.cc history_test.cc
          host_test.cc host_versions_test.cc releases_test.cc invariants_test.cc large_snapshot_test.cc large_state_test.cc
          backup_test.cc lasting_trouble_test.cc readiness_test.cc
          busy_member_test.cc member_events_test.cc level_gate_test.cc listed_members_test.cc narrow_link_test.cc
          lone_survivor_test.cc members_test.cc membership_test.cc moved_members_test.cc peer_versions_test.cc voter_plan_test.cc
          pending_test.cc quorum_cluster.cc quorum_node_test.cc recover_test.cc shutdown_test.cc
          snapshot_recovery_test.cc snapshot_schedule_test.cc snapshot_serving_test.cc snapshot_test.cc
          snapshot_worker_test.cc start_test.cc strand_test.cc threads_test.cc transfer_test.cc waiting_calls_test.cc
          guards_test.cc lost_voters_test.cc sessions_test.cc repair_test.cc applying_test.cc write_session_test.cc
          database_test.cc disk_state_machine_cast_test.cc overload_test.cc bound_writes_test.cc
          scheduled_records_test.cc busy_writes_test.cc
          deferred_answers_test.cc reader_pool_test.cc refusals_test.cc routine_comparisons_test.cc write_window_test.cc
  DEPENDS quorate::quorum quorate::testing)
