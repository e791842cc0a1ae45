quorate_test(config
  SOURCES kafka_files_test.cc keys_test.cc server_properties_test.cc topic_settings_test.cc
  DEPENDS quorate::config)
target_compile_definitions(test_config PRIVATE QUORATE_KAFKA_FILES="${CMAKE_CURRENT_SOURCE_DIR}/kafka_files")
