# One page of a folder of results. The page is a library of its own for its test (tests/bench).
add_library(quorate_bench_page STATIC page.cc)
target_link_libraries(quorate_bench_page PUBLIC quorate_bench_support PRIVATE quorate_build_flags)
add_executable(report main.cc)
target_link_libraries(report PRIVATE quorate_bench_page quorate_flags quorate_build_flags)
quorate_optimize_lightly(quorate_bench_page report)
