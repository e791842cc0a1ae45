quorate_test(requests PROGRAM kafka
  SOURCES codec_test.cc config_test.cc decided_images_test.cc kafka_request_test.cc forwarder_test.cc
          ../../broker/quorum_admin/member_admin_test.cc ../../broker/quorum_admin/quorum_admin_test.cc requests_test.cc
          rows_test.cc
  DEPENDS quorate::admin_proto quorate::multiraft quorate::requests quorate::service quorate::testing)
