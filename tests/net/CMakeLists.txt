quorate_test(net PROGRAM transport
  SOURCES accept_loop_test.cc byte_budget_test.cc dial_test.cc frame_reader_test.cc frame_stream_test.cc
          invariants_test.cc key_store_test.cc listen_check_test.cc names_test.cc output_queue_test.cc sniffer_test.cc
          sockets_test.cc tls_test.cc
  DEPENDS quorate::io quorate::system OpenSSL::Crypto
  DEFINITIONS QUORATE_KEY_STORES="${CMAKE_CURRENT_SOURCE_DIR}/key_stores")
