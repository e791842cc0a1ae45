# requests_core: decodes, authorizes, routes and executes admin and controller requests.
quorate_proto(admin_proto PROTOS quorate/v1/admin.proto quorate/v1/broker.proto)

quorate_room(requests_core
  SOURCES active_controller.cc admin_types.cc admin_wire.cc broker_codec.cc change_log.cc describe_configs.cc
          forwarder.cc kafka_codec.cc request_table.cc service.cc shared_retention.cc stamp.cc strict_parse.cc
          admin/acls.cc admin/client_quotas.cc admin/configs.cc admin/create_partitions.cc admin/create_topics.cc
          admin/delete_topics.cc admin/describe_cluster.cc admin/describe_quorum.cc admin/describe_topics.cc
          admin/elect_leaders.cc admin/features.cc admin/quorum_changes.cc admin/reassignments.cc admin/scram_users.cc
          admin/settle_terms.cc admin/unregister_broker.cc admin/placement.cc admin/report_groups.cc
          admin/report_room.cc admin/confirm_elections.cc
  DEPENDS quorate::config quorate::controller quorate::metadata quorate::quorum quorate::tcp quorate::wire_core
  PRIVATE_DEPENDS quorate::admin_proto)
quorate_optimize_lightly(quorate_requests_core)
target_compile_options(quorate_admin_proto PRIVATE $<$<CONFIG:Release>:-O1>)
