set(sources admission_test.cc deficient_adapters_test.cc in_process_test.cc)
set(depends quorate::transport quorate::testing)
if(QUORATE_GRPC)
  list(APPEND sources full_port_test.cc grpc_address_test.cc grpc_measure_test.cc grpc_peer_test.cc grpc_rpc_test.cc grpc_stream_test.cc
       grpc_tls_test.cc out_queue_test.cc peer_codec_test.cc tcp_test.cc)
  list(APPEND depends quorate::grpc quorate::peer_proto absl::inlined_vector gRPC::grpc++)
endif()
quorate_test(transport SOURCES ${sources} DEPENDS ${depends})
