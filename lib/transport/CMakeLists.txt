# transport: the in-process adapter, and the checks that all adapters share.
quorate_room(transport
  SOURCES admission.cc in_process.cc
  DEPENDS quorate::base)

# tcp: quorate's own protocol between nodes, and all that a transport over sockets needs.
if(QUORATE_TCP)
  quorate_proto(peer_proto PROTOS quorate/v1/peer.proto)
  quorate_room(tcp
    SOURCES peer_codec.cc peer_dialer.cc peer_door.cc peer_hub.cc peer_stream.cc peer_transport.cc proto_weight.cc
            public_codec.cc tcp_client.cc tcp_frames.cc tcp_listener.cc tcp_peer_stream.cc tcp_rpc_client.cc tcp_server.cc
            tcp_byte_stream.cc tcp_stream_client.cc method_guard.cc
    DEPENDS quorate::transport quorate::io quorate::security
    PRIVATE_DEPENDS quorate::peer_proto absl::inlined_vector Threads::Threads)
endif()

# grpc: the adapter over gRPC, with an accept loop of our own.
if(QUORATE_GRPC)
  quorate_room(grpc
    SOURCES grpc_byte_stream.cc grpc_bytes.cc grpc_channel.cc grpc_listener.cc grpc_peer_stream.cc grpc_rpc_client.cc
            grpc_relays.cc grpc_start.cc grpc_status.cc grpc_transport.cc
    DEPENDS quorate::tcp
    PRIVATE_DEPENDS absl::inlined_vector gRPC::grpc++ Threads::Threads)

  # gRPC's headers use absl::Mutex. Some builds of Abseil, such as conda-forge's, link only to code that has NDEBUG.
  # A vendored one has our flags, and a check can't link it before it is built.
  quorate_is_vendored(absl::statusor vendored)
  if(NOT vendored)
    include(CheckCXXSourceCompiles)
    include(CMakePushCheckState)
    cmake_push_check_state(RESET)
    set(CMAKE_REQUIRED_LIBRARIES absl::synchronization)
    set(CMAKE_REQUIRED_QUIET ON)
    check_cxx_source_compiles([[
      #undef NDEBUG
      #include <absl/synchronization/mutex.h>
      int main() { absl::Mutex mutex; }]] QUORATE_ABSL_LINKS_WITHOUT_NDEBUG)
    cmake_pop_check_state()
  endif()
  if(NOT vendored AND NOT QUORATE_ABSL_LINKS_WITHOUT_NDEBUG)
    target_compile_definitions(quorate_grpc PRIVATE NDEBUG)
    set_target_properties(quorate_grpc PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
  endif()
  if(QUORATE_SANITIZE MATCHES "thread")
    # Objects and not a library: their functions must stand before those of the shared libraries, in every program.
    set(support ${PROJECT_SOURCE_DIR}/tests/support)
    add_library(quorate_tsan_grpc OBJECT ${support}/tsan_grpc.cc ${support}/tsan_grpc_server.cc)
    target_link_libraries(quorate_tsan_grpc PRIVATE gRPC::grpc++ absl::status quorate_build_flags)
    set_source_files_properties(${support}/tsan_grpc.cc PROPERTIES COMPILE_OPTIONS -fno-sanitize=thread)
    target_link_libraries(quorate_grpc INTERFACE $<BUILD_INTERFACE:$<TARGET_OBJECTS:quorate_tsan_grpc>>)
  endif()
endif()
