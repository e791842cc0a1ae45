# config: Kafka's property files and the table of all configuration keys.
quorate_room(config
  SOURCES broker_keys.cc option_fields.cc kafka_keys.cc key_fields.cc keys.cc listener_security.cc oauth_keys.cc options_check.cc
          properties.cc properties_reader.cc providers.cc sasl_keys.cc security_keys.cc server_properties.cc tls_keys.cc
          group_settings.cc topic_keys.cc topic_settings.cc
  DEPENDS quorate::base quorate::security quorate::system quorate::wire_core
  PRIVATE_DEPENDS PkgConfig::LIBRE2)
quorate_optimize_lightly(quorate_config)
