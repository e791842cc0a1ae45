# tests/fuzz uses this library too.
add_library(quorate_all_messages STATIC all_messages.cc)
target_include_directories(quorate_all_messages PRIVATE ${PROJECT_SOURCE_DIR}/lib ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(quorate_all_messages PUBLIC quorate::wire PRIVATE quorate_build_flags)
quorate_optimize_lightly(quorate_all_messages)

quorate_test(wire
  SOURCES allocations.cc ../broker/batches/batch_check_test.cc ../broker/batches/compression_test.cc invariants_test.cc
          random_frames_test.cc ../broker/batches/record_batch_test.cc recorded_frames_test.cc
  DEPENDS quorate_all_messages)
target_compile_definitions(test_wire PRIVATE QUORATE_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
# allocations.cc replaces operator new and operator delete with malloc() and free(). In a unity build the compiler would
# see the callers too, and warn that memory from operator new is passed to free().
set_source_files_properties(allocations.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
