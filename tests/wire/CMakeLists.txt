quorate_test(wire
  SOURCES allocations.cc batch_check_test.cc compression_test.cc invariants_test.cc random_frames_test.cc
          record_batch_test.cc recorded_frames_test.cc
  DEPENDS quorate::wire)
target_compile_definitions(test_wire PRIVATE QUORATE_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
# It replaces operator new for the whole program: a compiler that sees who calls it takes that for a mistake.
set_source_files_properties(allocations.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
