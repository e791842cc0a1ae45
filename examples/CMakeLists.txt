quorate_add_to_layer(consensus hello_quorum many_groups replicated_sqlite test_your_state_machine)
if(QUORATE_GRPC)
  quorate_add_to_layer(consensus coordination durable_counter)
  # gRPC's headers use absl::Mutex, which some builds of Abseil offer only to code with NDEBUG (lib/transport).
  if(TARGET coordination_proto AND DEFINED QUORATE_ABSL_LINKS_WITHOUT_NDEBUG AND NOT QUORATE_ABSL_LINKS_WITHOUT_NDEBUG)
    target_compile_definitions(coordination_proto PUBLIC NDEBUG)
    set_target_properties(coordination coordination_client coordination_service coordination_test
      PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
  endif()
  quorate_add_to_layer(cluster embedded_service partitioned_workers sharded_kv tickets)
  quorate_add_to_layer(broker billing custom_adapters embedded_kafka sharded_store three_node_cluster)
endif()
quorate_use_precompiled_in(quorate_common_headers .)
