# What tests and benchmarks share: child processes, waiting, command lines. Include as "support/process.h".
add_library(quorate_processes STATIC process.cc wait.cc)
target_include_directories(quorate_processes PUBLIC ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(quorate_processes PUBLIC absl::time absl::function_ref PRIVATE quorate_build_flags)
target_compile_features(quorate_processes PUBLIC cxx_std_20)

find_package(CLI11 REQUIRED)
add_library(quorate_flags STATIC flags.cc)
target_include_directories(quorate_flags PUBLIC ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(quorate_flags PRIVATE CLI11::CLI11 quorate_build_flags)
quorate_optimize_lightly(quorate_flags quorate_processes)
