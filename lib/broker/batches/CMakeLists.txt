# wire: record batches and their compression.
quorate_room(wire
  SOURCES batch_builder.cc batch_check.cc compression.cc compression_workspace.cc record_batch.cc records.cc
  DEPENDS quorate::wire_core
  PRIVATE_DEPENDS PkgConfig::LIBZ PkgConfig::LIBSNAPPY PkgConfig::LIBLZ4 PkgConfig::LIBZSTD)
