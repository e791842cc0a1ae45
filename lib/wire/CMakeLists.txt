# wire: Kafka's wire format. It covers messages and their encoding, record batches, compression and error codes.
quorate_room(wire
  SOURCES api.cc batch_builder.cc batch_check.cc codec.cc compression.cc compression_workspace.cc coordinator_key.cc
          frame.cc reader.cc record_batch.cc records.cc writer.cc messages/fetch.cc messages/produce.cc
  COLD_SOURCES field_printer.cc messages/api_versions.cc messages/cluster.cc
          messages/configs.cc messages/consumer_groups.cc
          messages/find_coordinator.cc messages/group_offsets.cc messages/groups.cc
          messages/log_offsets.cc messages/metadata.cc
          messages/quorate.cc messages/quorum.cc messages/partition_admin.cc messages/security.cc
          messages/topics.cc messages/transactions.cc
  DEPENDS quorate::base
  PRIVATE_DEPENDS PkgConfig::LIBZ PkgConfig::LIBSNAPPY PkgConfig::LIBLZ4 PkgConfig::LIBZSTD)
