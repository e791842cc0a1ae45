# net: one listening port for several protocols, told apart by their first bytes; connection limits; TLS.
quorate_room(net
  SOURCES accept_loop.cc connection_registry.cc resolver.cc sniffer.cc sockets.cc tls_session.cc
  COLD_SOURCES certificates.cc current_trust.cc jks.cc key_store.cc listen_check.cc local_address.cc member_check.cc own_keys.cc
          principal_mapper.cc tls_context.cc
  DEPENDS quorate::base quorate::system
  PRIVATE_DEPENDS OpenSSL::SSL OpenSSL::Crypto PkgConfig::LIBRE2 Threads::Threads)

# io: the threads that read and write connections, over Asio.
quorate_room(io
  SOURCES byte_budget.cc dial.cc frame_reader.cc frame_stream.cc io_threads.cc output_queue.cc relay.cc
  DEPENDS quorate::net
  PRIVATE_DEPENDS Threads::Threads)
target_include_directories(quorate_io SYSTEM PRIVATE ${QUORATE_ASIO_HEADERS})
if(QUORATE_SANITIZE MATCHES "thread" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # gcc warns that ThreadSanitizer doesn't see Asio's memory fences. quorate's own code doesn't rely on those fences.
  target_compile_options(quorate_io PRIVATE -Wno-tsan)
endif()

# For the targets that include beast.h. Older releases of Boost include these files through macros, in which beast.h
# renames the folder along with the namespace.
function(quorate_use_beast target)
  set(folder ${PROJECT_BINARY_DIR}/renamed)
  foreach(header preprocessor/iteration/detail/iter/forward1.hpp utility/detail/result_of_iterate.hpp)
    file(CONFIGURE OUTPUT ${folder}/quorate_boost/${header} CONTENT "#include <boost/${header}>\n")
  endforeach()
  target_include_directories(${target} SYSTEM PRIVATE ${QUORATE_BOOST_HEADERS} ${folder})
endfunction()
