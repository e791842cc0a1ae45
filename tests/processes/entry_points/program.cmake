# The program uses only the API of release 0.5, so that tests/release/build_release.sh can add it to that release's build.
set(entry_point_sources client.cc cluster.cc faults.cc host.cc ledger.cc load.cc main.cc member.cc node.cc)
list(TRANSFORM entry_point_sources PREPEND ${CMAKE_CURRENT_LIST_DIR}/)
add_executable(entry_point ${entry_point_sources})
target_link_libraries(entry_point PRIVATE quorate::node quorate::service quorate::status quorate::multiraft quorate_build_flags)
