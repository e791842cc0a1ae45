# node: controller and broker in one embeddable object.
quorate_room(node
  SOURCES data_plane.cc metadata_applier.cc publisher_hub.cc record_access.cc
  COLD_SOURCES broker_role.cc failure_detection.cc first_format.cc networks.cc node.cc node_impl.cc node_ports.cc
          status_board.cc stored_metadata.cc test_cluster.cc test_security.cc
          cluster_faults.cc leader_mover.cc log_dirs.cc log_reporter.cc access_control.cc
          scram_users.cc monitor.cc node_tls.cc log_doubts.cc
          transfer/import_checks.cc transfer/partition_export.cc transfer/partition_import.cc
          transfer/replica_importer.cc transfer/stopped_node.cc
  SEEDED_SOURCES rpc_replica_channel.cc
  DEPENDS quorate::broker quorate::client quorate::config quorate::controller quorate::groups quorate::grpc quorate::journal
          quorate::http quorate::kafka quorate::metadata quorate::quorum quorate::requests quorate::storage)
