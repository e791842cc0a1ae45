quorate_test(raft
  SOURCES one_core.cc readmission_test.cc tested_protocol.cc distance_test.cc
          apply_stall_test.cc arithmetic_test.cc cluster_disks.cc cluster_network.cc control_records_test.cc
          core_cluster.cc core_driver.cc core_parts_test.cc deposed_leader_test.cc disk_wait_test.cc
          election_rules_test.cc election_test.cc endings_test.cc fetch_rules_test.cc invariants_test.cc
          lasting_trouble_test.cc leader_loss_rules_test.cc log_start_test.cc lost_records_test.cc
          membership_moves_test.cc membership_races_test.cc membership_rules_test.cc membership_test.cc quorum_notes_test.cc random_test.cc
          reads_test.cc referee.cc replication_rules_test.cc silence_test.cc slow_link_test.cc snapshot_fetch_rules_test.cc
          snapshot_install_rules_test.cc snapshot_parts_test.cc snapshot_rules_test.cc snapshot_test.cc transfer_test.cc
          watermark_pace_test.cc busy_replica_test.cc
          counterexamples_test.cc long_work_test.cc held_records_test.cc remedies_test.cc scripted_quorum.cc
          session_checks_test.cc
  DEPENDS quorate::raft quorate::quorum)
add_test(NAME raft_links_no_more
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/links_no_more.sh $<TARGET_FILE:quorate_raft> $<TARGET_FILE:quorate_base>)
