quorate_test(metadata PROGRAM controller
  SOURCES concurrency_test.cc image_records_test.cc image_snapshot_test.cc image_test.cc invariants_test.cc
          partition_codec_test.cc persistent_test.cc record_codec_test.cc scale_test.cc sections_test.cc
          partition_set_test.cc security_sections_test.cc version_gate_test.cc
  DEPENDS quorate::metadata quorate::records_proto Threads::Threads)
