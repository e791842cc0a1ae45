# tests/release/build_release.sh adds this program to the build of an earlier release, before that has any target. So
# the program uses only the API of release 1.1.
set(entry_point_sources client.cc cluster.cc faults.cc host.cc ledger.cc load.cc main.cc member.cc node.cc own_votes.cc
  shortages.cc)
list(TRANSFORM entry_point_sources PREPEND ${CMAKE_CURRENT_LIST_DIR}/)
add_executable(entry_point ${entry_point_sources})
target_link_libraries(entry_point PRIVATE quorate::node quorate::service quorate::status quorate::multiraft
  quorate::requests quorate_build_flags)

function(entry_point_database database definition)
  set(exists $<TARGET_EXISTS:quorate_${database}>)
  list(TRANSFORM ARGN REPLACE "(.+)" "$<${exists}:${CMAKE_CURRENT_FUNCTION_LIST_DIR}/\\1>")
  target_sources(entry_point PRIVATE ${ARGN})
  target_link_libraries(entry_point PRIVATE $<${exists}:quorate::${database}>)
  target_compile_definitions(entry_point PRIVATE $<${exists}:${definition}>)
endfunction()
entry_point_database(sqlite QUORATE_HAS_SQL_LEDGER releases.cc sql_ledger.cc sql_script.cc)
entry_point_database(rocksdb QUORATE_HAS_ROCKS_LEDGER rocks_ledger.cc)
