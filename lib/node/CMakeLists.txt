# node: controller and broker in one embeddable object.
quorate_room(node
  SOURCES batch_sender.cc consumer.cc consumer_calls.cc consumer_core.cc data_plane.cc delta_merge.cc fetched_records.cc
          metadata_applier.cc outgoing_batch.cc partition_read.cc partitioner.cc producer.cc producer_core.cc
          publisher_hub.cc record_access.cc record_errors.cc rpc_kafka.cc rpc_replicas.cc
  COLD_SOURCES broker_role.cc broker_watch.cc consumer_offsets.cc coordinator_call.cc forwarding_channel.cc
          group_options.cc networks.cc node.cc node_impl.cc node_ports.cc partition_import.cc records_directory.cc
          status_board.cc stored_metadata.cc test_cluster.cc topic_settings.cc unsynced_files.cc
          log_dirs.cc log_reporter.cc
          broker_probes.cc
          first_format.cc
  DEPENDS quorate::broker quorate::config quorate::controller quorate::groups quorate::grpc quorate::journal
          quorate::kafka quorate::metadata quorate::quorum quorate::requests quorate::storage)
