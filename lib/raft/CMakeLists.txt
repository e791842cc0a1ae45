# raft: the consensus core. Pure: no threads, no I/O, nothing but Abseil (tests/raft checks the symbols).
quorate_room(raft
  SOURCES candidacy.cc committed_prefix.cc control_records.cc core.cc core_state.cc discovery.cc disk_wait.cc election.cc
          follower.cc founding.cc history.cc lineage.cc joining.cc quorum_notes.cc readmission.cc
          leader.cc leader_link.cc leader_watch.cc lost_records.cc membership.cc
          membership_rules.cc outbox.cc progress.cc protocol.cc reads.cc recovery.cc
          replica_log.cc roles.cc round_trips.cc running_change.cc snapshot_fetch.cc
          snapshot_reads.cc sleep.cc snapshots.cc transfer.cc vote_rules.cc voter_set.cc
  DEPENDS quorate::base)
