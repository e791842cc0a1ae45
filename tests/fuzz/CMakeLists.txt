# Every parser of bytes that come from outside, once as a libFuzzer program (preset fuzz, clang), and always as a
# replay of its corpus, which ctest runs (fault F-X05).
#
#   cmake --preset fuzz && cmake --build build/fuzz --target fuzz_batch
#   build/fuzz/tests/fuzz/fuzz_batch -max_total_time=60 tests/fuzz/corpus/batch
#
# A crash that it finds becomes a file of the corpus.
add_library(quorate_fuzz_replay OBJECT replay_main.cc)
target_include_directories(quorate_fuzz_replay PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(quorate_fuzz_replay PRIVATE quorate_build_flags)

function(fuzz_target name)
  cmake_parse_arguments(ARG "" "" "DEPENDS" ${ARGN})
  add_executable(fuzz_${name} ${name}_fuzz.cc)
  target_include_directories(fuzz_${name} PRIVATE ${PROJECT_SOURCE_DIR}/lib ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(fuzz_${name} PRIVATE ${ARG_DEPENDS} quorate_build_flags)
  if(QUORATE_FUZZ)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    set(arguments -runs=0)
  else()
    target_link_libraries(fuzz_${name} PRIVATE quorate_fuzz_replay)
    quorate_optimize_lightly(fuzz_${name})
    set(arguments)
  endif()
  add_test(NAME fuzz_${name} COMMAND fuzz_${name} ${arguments} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  set_tests_properties(fuzz_${name} PROPERTIES LABELS fuzz)
  quorate_timeout(fuzz_${name} 120)
endfunction()

fuzz_target(batch DEPENDS quorate::base)
fuzz_target(status DEPENDS quorate::base)
fuzz_target(snapshot DEPENDS quorate::storage)
fuzz_target(control_record DEPENDS quorate::raft)
if(QUORATE_GRPC)
  fuzz_target(metadata_record DEPENDS quorate::metadata)
  fuzz_target(peer_message DEPENDS quorate::tcp quorate::peer_proto)
  fuzz_target(tcp_frame DEPENDS quorate::tcp)
  fuzz_target(properties DEPENDS quorate::node)
  fuzz_target(proposal_message DEPENDS quorate::service)
  fuzz_target(admin DEPENDS quorate::requests)
  fuzz_target(kafka_message DEPENDS quorate_all_messages)
  fuzz_target(kafka_batch DEPENDS quorate::wire)
  fuzz_target(jaas DEPENDS quorate::security)
  fuzz_target(scram DEPENDS quorate::security)
  fuzz_target(frames DEPENDS quorate::io)
  fuzz_target(jks DEPENDS quorate::net)
  fuzz_target(mapping_rules DEPENDS quorate::net)
endif()
