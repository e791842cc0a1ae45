# What all benchmarks share: figures, tables, pictures. Include as "support/results.h".
find_package(nlohmann_json REQUIRED)
add_library(quorate_bench_support STATIC histogram.cc machine.cc results.cc samples.cc svg.cc table_cell.cc
            text_histogram.cc)
target_include_directories(quorate_bench_support PUBLIC ${PROJECT_SOURCE_DIR}/bench PRIVATE ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(quorate_bench_support PUBLIC absl::status absl::statusor absl::strings absl::str_format absl::time
                      nlohmann_json::nlohmann_json PRIVATE quorate_build_flags)
quorate_optimize_lightly(quorate_bench_support)
