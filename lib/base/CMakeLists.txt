# base: what everything stands on, without threads, files or sockets.
quorate_room(base
  SOURCES batch.cc cluster_name.cc crc32c.cc crc64.cc invariant.cc java_escapes.cc lasting_condition.cc acl.cc client_quota.cc
          metrics.cc partition_of_key.cc portable_crc.cc response_budget.cc status.cc strand.cc types.cc utf8.cc voter_check.cc
  COLD_SOURCES cluster_identity.cc election_state.cc endpoint_text.cc java_regex.cc log_levels.cc metrics_builder.cc problem_list.cc prometheus_text.cc
               problem_kinds.cc recent_problems.cc roll.cc session_id.cc
  DEPENDS absl::status absl::statusor absl::strings absl::time absl::span absl::any_invocable absl::function_ref
          absl::flat_hash_map absl::node_hash_map absl::btree absl::hash absl::inlined_vector absl::str_format)
target_include_directories(quorate_base SYSTEM PRIVATE ${QUORATE_UTFCPP_HEADERS})
if(QUORATE_ISAL)
  target_link_libraries(quorate_base PRIVATE PkgConfig::ISAL)
  target_compile_definitions(quorate_base PRIVATE QUORATE_ISAL)
elseif(TARGET absl::crc32c)
  target_link_libraries(quorate_base PRIVATE absl::crc32c)
  target_compile_definitions(quorate_base PRIVATE QUORATE_ABSL_CRC32C)
endif()

# Kafka's errors are listed once, in the public header. KafkaErrorName and wire::ErrorCode include this form of the list.
set(errors_header ${PROJECT_SOURCE_DIR}/include/quorate/kafka_errors.h)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${errors_header})
file(READ ${errors_header} errors)
string(REGEX MATCHALL "constexpr int16_t k[A-Za-z0-9]+" errors "${errors}")
list(TRANSFORM errors REPLACE "constexpr int16_t k" "")
set(rows "")
foreach(error IN LISTS errors)
  string(REGEX REPLACE "([a-z0-9])([A-Z])" "\\1_\\2" name ${error})
  string(TOUPPER ${name} name)
  string(APPEND rows "QUORATE_KAFKA_ERROR(k${error}, \"${name}\")\n")
endforeach()
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/generated/base/kafka_errors.inc CONTENT "${rows}")
target_include_directories(quorate_base PRIVATE ${PROJECT_BINARY_DIR}/generated)

# system: the real clock, entropy, files and threads (quorate/system.h). What runs in the simulator doesn't link it.
quorate_room(system
  SOURCES host_handle.cc platform.cc platform_posix.cc posix_file_system.cc system_clock.cc system_random.cc
          thread_executor.cc thread_pool.cc threads.cc
  COLD_SOURCES memory_budget.cc probes.cc stderr_log_sink.cc text_file.cc
  DEPENDS quorate::base
  PRIVATE_DEPENDS Threads::Threads)
if(QUORATE_POSIX_FALLBACKS)
  target_compile_definitions(quorate_system PRIVATE QUORATE_POSIX_FALLBACKS)
endif()
