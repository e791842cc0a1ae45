# node: controller and broker in one embeddable object.
quorate_room(node
  SOURCES data_plane.cc delta_merge.cc
          metadata_applier.cc
          publisher_hub.cc record_access.cc rpc_kafka.cc rpc_replicas.cc
  COLD_SOURCES broker_role.cc broker_watch.cc forwarding_channel.cc
          networks.cc node.cc node_impl.cc node_ports.cc partition_import.cc records_directory.cc
          status_board.cc stored_metadata.cc test_cluster.cc test_security.cc topic_settings.cc
          cluster_faults.cc error_responses.cc leader_mover.cc
          log_dirs.cc log_reporter.cc logins.cc
          access_control.cc broker_probes.cc
          first_format.cc kafka_partition.cc scram_users.cc
          cluster_survey.cc monitor.cc node_tls.cc
  DEPENDS quorate::broker quorate::client quorate::config quorate::controller quorate::groups quorate::grpc quorate::journal
          quorate::http quorate::kafka quorate::metadata quorate::quorum quorate::requests quorate::storage)
