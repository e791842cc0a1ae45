if(NOT TARGET quorate)
  return()
endif()
include(program.cmake)
quorate_optimize_lightly(entry_point)
if(TARGET quorate_sqlite)
  target_sources(entry_point PRIVATE sql_ledger.cc)
  target_link_libraries(entry_point PRIVATE quorate::sqlite)
  target_compile_definitions(entry_point PRIVATE QUORATE_HAS_SQL_LEDGER)
endif()

function(entry_points_test name script)
  add_test(NAME ${name} COMMAND ${QUORATE_CLIENT_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script}
    $<TARGET_FILE:quorate> $<TARGET_FILE:entry_point> ${ARGN})
  quorate_label(TESTS ${name} LABELS cluster)
  quorate_timeout(${name} 1200)
endfunction()

entry_points_test(entry_points table.py --rows frozen_voter slow_start newcomers_cannot_load apply_hangs query_throws
  new_disk_cannot_open rollback_drops_a_topic unreachable_worker)
entry_points_test(entry_points_long table.py)
entry_points_test(entry_points_keepsake keepsake.py check)
quorate_label(TESTS entry_points_long LABELS long)
quorate_label(TESTS entry_points_keepsake LABELS release)
