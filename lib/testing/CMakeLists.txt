# testing: virtual time, a disk that can be taken away, the simulator, and the conformance suites for adapters.
quorate_room(testing
  SOURCES election_state_conformance.cc linearizability.cc manual_executor.cc sample_messages.cc sim_disk.cc
          sim_file_system.cc
          snapshot_conformance.cc storage_conformance.cc storage_conformance_model.cc storage_conformance_trim.cc
          transport_conformance.cc
          simulator/clients.cc simulator/cluster.cc simulator/cluster_ends.cc simulator/disk_audit.cc simulator/disk_rot.cc simulator/failure_report.cc simulator/file_storage.cc
          simulator/history.cc simulator/hooks.cc
          simulator/judge.cc simulator/lasting_trouble.cc simulator/lost_files.cc simulator/machine.cc simulator/machine_watch.cc simulator/message_digest.cc
          simulator/message_text.cc simulator/nemesis.cc simulator/nemesis_plots.cc simulator/nemesis_quorum.cc simulator/network.cc simulator/plan_draw.cc
          simulator/plan_text.cc simulator/referee.cc simulator/referee_commits.cc simulator/referee_disks.cc simulator/referee_elections.cc
          simulator/referee_leaders.cc simulator/referee_membership.cc
          simulator/run.cc simulator/run_simulation.cc simulator/scheduler.cc simulator/shrink.cc simulator/spies.cc simulator/state_table.cc
          simulator/store_workload.cc simulator/stranger.cc simulator/tamper.cc
  DEPENDS quorate::quorum absl::flat_hash_map)
# An object by itself: tests/simulator links the same archive behind hooks of its own.
set_source_files_properties(simulator/hooks.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
