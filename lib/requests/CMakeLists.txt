# requests: decodes, authorizes, routes and executes admin and controller requests.
quorate_proto(admin_proto PROTOS quorate/v1/admin.proto quorate/v1/broker.proto)

quorate_room(requests
  SOURCES access_rules.cc active_controller.cc admin_codec.cc admin_codec_cluster.cc
          admin_codec_quorum.cc admin_codec_topics.cc admin_types.cc broker_codec.cc admin_codec_configs.cc
          admin_codec_security.cc describe_configs.cc forwarder.cc quorum_admin.cc request_table.cc
          change_log.cc service.cc stamp.cc strict_parse.cc
  DEPENDS quorate::config quorate::controller quorate::grpc quorate::metadata quorate::quorum
  PRIVATE_DEPENDS quorate::admin_proto)
quorate_optimize_lightly(quorate_requests)
target_compile_options(quorate_admin_proto PRIVATE $<$<CONFIG:Release>:-O1>)
